using System.Text.Json;

namespace Hyperspace.Host.Cli.Transcripts;

/// <summary>A user's request to an agent and the tool calls that handled it, as read from a transcript and before redaction.</summary>
/// <param name="Id">The run's id, derived from the request's time and text, so that a copied transcript yields the same id.</param>
/// <param name="At">The time of the request, or the minimum time value if the transcript has none.</param>
/// <param name="Request">The request text, or an empty string if the transcript has none.</param>
/// <param name="Answer">The agent's last message, or null if there is none.</param>
/// <param name="Calls">The tool calls in order. There is always at least one.</param>
/// <param name="Ending">The run's outcome.</param>
/// <param name="Locations">The folders and repositories that the agent worked in.</param>
/// <param name="Folder">The agent's working directory at the time of the request, or null if it is unknown.</param>
internal sealed record TranscriptRun(
    string Id,
    DateTimeOffset At,
    string Request,
    string? Answer,
    IReadOnlyList<TranscriptToolCall> Calls,
    TranscriptRunOutcome Ending,
    IReadOnlyCollection<string> Locations,
    string? Folder = null
)
{
    /// <summary>The working directories of the run's calls.</summary>
    public IReadOnlyList<string> CallFolders { get; init; } = [];
}

/// <summary>A tool call read from a transcript.</summary>
/// <param name="Name">The tool's name.</param>
/// <param name="Input">The call's parameters, or a plain string.</param>
/// <param name="Output">The call's output or error.</param>
/// <param name="Ok">Whether the call succeeded.</param>
/// <param name="Duration">The time between the call and its result.</param>
internal sealed record TranscriptToolCall(string Name, JsonElement Input, string Output, bool Ok, TimeSpan Duration);

/// <summary>The outcome of a run, as inferred from its transcript.</summary>
internal enum TranscriptRunOutcome
{
    /// <summary>The agent replied, and the user did not object.</summary>
    Answered,

    /// <summary>The user's next request began with a correction.</summary>
    Corrected,

    /// <summary>The agent replied after its last call was denied.</summary>
    Denied,

    /// <summary>The user interrupted the run.</summary>
    Interrupted,

    /// <summary>The run was aborted by an error.</summary>
    Failed,
}

/// <summary>The result of parsing a transcript.</summary>
/// <param name="Runs">The transcript's runs, in order.</param>
/// <param name="SkippedLines">The number of lines that were unreadable or too long.</param>
internal sealed record Transcript(IReadOnlyList<TranscriptRun> Runs, int SkippedLines);

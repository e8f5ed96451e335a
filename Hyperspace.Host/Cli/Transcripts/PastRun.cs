using System.Text.Json;

namespace Hyperspace.Host.Cli.Transcripts;

/// <summary>A request of a person to an agent, and the tool calls that answered it, as the transcript has them: nothing is taken out yet.</summary>
/// <param name="Id">Made of when it was asked and what: a transcript that was copied has the same one.</param>
/// <param name="At">When it was asked; the earliest time there is when the transcript doesn't say.</param>
/// <param name="Request">What was asked; empty when the transcript doesn't have it.</param>
/// <param name="Answer">The last thing that the agent said.</param>
/// <param name="Calls">What it did, in order; at least one call.</param>
/// <param name="Ending">How it ended.</param>
/// <param name="Places">Folders and repositories that it worked in.</param>
internal sealed record PastRun(
    string Id,
    DateTimeOffset At,
    string Request,
    string? Answer,
    IReadOnlyList<PastCall> Calls,
    PastEnding Ending,
    IReadOnlyCollection<string> Places
);

/// <summary>A tool call of a transcript.</summary>
/// <param name="Name">The tool's name.</param>
/// <param name="Input">Its parameters, or a text.</param>
/// <param name="Output">What came out, or the error; null when the transcript has none.</param>
/// <param name="Ok">Whether it did what was asked.</param>
/// <param name="Duration">From the call to its result.</param>
internal sealed record PastCall(string Name, JsonElement Input, string? Output, bool Ok, TimeSpan Duration);

/// <summary>How a run ended, as far as the transcript shows it.</summary>
internal enum PastEnding
{
    /// <summary>The agent answered, and nobody objected.</summary>
    Answered,

    /// <summary>The next request of the person began with an objection.</summary>
    Corrected,

    /// <summary>The person stopped it.</summary>
    Interrupted,

    /// <summary>It broke off with an error.</summary>
    Failed,
}

/// <summary>What a transcript gave.</summary>
/// <param name="Runs">Its runs, in order.</param>
/// <param name="SkippedLines">Lines that could not be read, or were too long.</param>
internal sealed record Transcript(IReadOnlyList<PastRun> Runs, int SkippedLines);

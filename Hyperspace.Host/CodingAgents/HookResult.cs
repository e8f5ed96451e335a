using System.Text.Json;

namespace Hyperspace.Host.CodingAgents;

/// <summary>The point in a session at which a hook runs.</summary>
internal enum HookMoment
{
    Other,
    Prompt,
    NewContext,
    BeforeCompaction,
    BeforeTool,
    AfterTool,
}

/// <summary>A tool's result, as a hook reports it.</summary>
/// <param name="Response">The tool's unchanged response, or null if there is none.</param>
/// <param name="Error">The error message, or null if the agent reported none.</param>
/// <param name="Output">A shell command's output, without the text that the agent adds.</param>
internal sealed record HookResult(JsonElement? Response, string? Error, string Output)
{
    /// <summary>A shell command's exit code, or 0 if it is unknown.</summary>
    public long ExitCode { get; init; }

    /// <summary>Whether the tool has only started, and continues in the background.</summary>
    public bool IsBackground { get; init; }

    /// <summary>Whether the agent would pass the hook's response to its model.</summary>
    public bool AcceptsContext { get; init; } = true;
}

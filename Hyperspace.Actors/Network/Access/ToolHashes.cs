using Hyperspace.Contracts.SelfImproving;

namespace Hyperspace.Actors.Network.Access;

/// <summary>Hashes the current definitions of tools, so that a lesson about a tool can be marked when the tool changes. This type is thread-safe.</summary>
public sealed class ToolHashes
{
    private volatile Func<string, string> _getCurrent = _ => "";

    /// <summary>
    /// Returns the hash of a tool's description and input schema as 16 hex digits, or an empty string if the tool is unknown. The lookup does no I/O.
    /// </summary>
    /// <param name="toolId">The tool ID, in the form <c>{peerId}/{name}</c>.</param>
    public string GetCurrent(string toolId) => _getCurrent(toolId);

    /// <summary>Returns whether a tool's definition has changed since a lesson was written. Returns false if either definition is unknown.</summary>
    public bool HasChanged(LessonTool tool) => tool.DefinitionHash.Length > 0 && GetCurrent(tool.Id) is { Length: > 0 } hash && hash != tool.DefinitionHash;

    /// <summary>Sets the lookup. Until it is set, every tool is unknown.</summary>
    internal void SetSource(Func<string, string> getCurrent) => _getCurrent = getCurrent;
}

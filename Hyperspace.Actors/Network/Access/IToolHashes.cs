using Hyperspace.Contracts.SelfImproving;

namespace Hyperspace.Actors.Network.Access;

/// <summary>
/// Hashes the current definitions of tools, so that a lesson about a tool can be marked when the tool changes. Implementations are thread-safe.
/// </summary>
public interface IToolHashes
{
    /// <summary>
    /// Returns the hash of a tool's description and input schema as 16 hex digits, or an empty string if the tool is unknown. The lookup does no I/O.
    /// </summary>
    /// <param name="toolId">The tool ID, in the form <c>{peerId}/{name}</c>.</param>
    string GetCurrent(string toolId);

    /// <summary>Returns whether a tool's definition has changed since a lesson was written. Returns false if either definition is unknown.</summary>
    bool HasChanged(LessonTool tool) => tool.DefinitionHash.Length > 0 && GetCurrent(tool.Id) is { Length: > 0 } hash && hash != tool.DefinitionHash;
}

namespace Hyperspace.Actors.Network.Access;

/// <summary>The set of tools that are advertised to every peer. The IDs of other tools must not be sent to strangers. This type is thread-safe.</summary>
public sealed class PublicTools
{
    private volatile Func<string, bool> _contains = _ => false;

    /// <summary>Returns whether a tool of this peer or another peer is public. Returns false for an unknown tool. The lookup does no I/O.</summary>
    /// <param name="toolId">The tool ID, in the form <c>{peerId}/{name}</c>.</param>
    public bool Contains(string toolId) => _contains(toolId);

    /// <summary>Sets the lookup. Until it is set, no tool is public.</summary>
    internal void SetSource(Func<string, bool> contains) => _contains = contains;
}

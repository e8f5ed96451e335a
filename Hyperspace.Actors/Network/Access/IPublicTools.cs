namespace Hyperspace.Actors.Network.Access;

/// <summary>The tools that are advertised to every peer. The IDs of other tools must not be sent to strangers. Implementations are thread-safe.</summary>
public interface IPublicTools
{
    /// <summary>Returns whether a tool of this peer or another peer is public. Returns false for an unknown tool. The lookup does no I/O.</summary>
    /// <param name="toolId">The tool ID, in the form <c>{peerId}/{name}</c>.</param>
    bool Contains(string toolId);

    /// <summary>Returns whether a built-in tool or a known public tool of any peer has a name. The lookup does no I/O.</summary>
    bool HasName(string name);
}

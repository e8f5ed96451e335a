namespace Hyperspace.Actors.Network.Records;

/// <summary>The effect of a hook's event on a coding agent's call to this peer.</summary>
public enum PeerCallChange
{
    /// <summary>The event neither starts nor ends a call.</summary>
    None,

    /// <summary>A call starts.</summary>
    Started,

    /// <summary>The session's call, if any, has ended.</summary>
    Ended,
}

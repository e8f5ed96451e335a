namespace Hyperspace.Actors.Cluster.Transport;

/// <summary>How the processes of one peer share its work.</summary>
internal static class ClusterLimits
{
    /// <summary>Shards of each region: so many processes can have a part of it.</summary>
    public const int Shards = 30;

    /// <summary>Connections to a port for processes that have not shown their certificate yet, each for five seconds at most; further ones wait.</summary>
    public const int Handshakes = 16;

    /// <summary>Largest message between processes, in bytes: a session with its whole trace fits.</summary>
    public const int MessageBytes = 64 * 1024 * 1024;

    /// <summary>How long a process may be silent before its shards go to the others. One whose connection breaks is removed at once.</summary>
    public static readonly TimeSpan Silence = TimeSpan.FromSeconds(5);

    /// <summary>How long new calls wait for a shard that is to move. If those under way have not ended by then, it stays.</summary>
    public static readonly TimeSpan ShardHold = TimeSpan.FromMilliseconds(500);

    /// <summary>How long a member waits for its copy of the tool registry to be as new as the gateway's.</summary>
    public static readonly TimeSpan CopyWait = TimeSpan.FromSeconds(5);
}

namespace Hyperspace.Actors.Runtime.Cluster.Forwarding;

/// <summary>Limits on the API connections that a follower forwards to the leader.</summary>
public static class ForwardingLimits
{
    /// <summary>The maximum number of API connections that one follower forwards at a time. Further connections wait to be accepted.</summary>
    public const int MaxConnections = 1024;

    /// <summary>The maximum number of concurrent connection attempts to the leader.</summary>
    public const int MaxConcurrentConnects = 16;

    /// <summary>The buffer size per connection and direction, in bytes. A sender waits while the buffer is full.</summary>
    public const int BufferBytes = 16 * 1024;

    /// <summary>
    /// How long an API request waits for a leader to be elected before it fails with HTTP 503. For comparison, a failover takes at most 15 seconds after the
    /// leader is killed.
    /// </summary>
    public static readonly TimeSpan LeaderWaitTimeout = TimeSpan.FromSeconds(20);

    /// <summary>The timeout for one attempt to connect to the leader. After a timeout, another attempt is made.</summary>
    public static readonly TimeSpan ConnectTimeout = TimeSpan.FromSeconds(5);
}

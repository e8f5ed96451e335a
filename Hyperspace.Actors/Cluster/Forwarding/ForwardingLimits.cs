namespace Hyperspace.Actors.Cluster.Forwarding;

/// <summary>How much a process that stands by carries to the API of the one that runs the peer.</summary>
public static class ForwardingLimits
{
    /// <summary>Connections of agents at one process that stands by; further ones wait to be accepted.</summary>
    public const int Connections = 1024;

    /// <summary>Connections to the process that runs the peer that are being opened at once.</summary>
    public const int Opening = 16;

    /// <summary>Bytes of a connection that are on their way in each direction; who sends more waits until they were taken.</summary>
    public const int BufferBytes = 16 * 1024;

    /// <summary>How long a connection waits while nobody runs the peer; then it is answered with 503. A killed process is replaced within 15 s.</summary>
    public static readonly TimeSpan Wait = TimeSpan.FromSeconds(20);

    /// <summary>How long it may take to connect to the process that runs the peer, before that is tried again.</summary>
    public static readonly TimeSpan Connect = TimeSpan.FromSeconds(5);
}

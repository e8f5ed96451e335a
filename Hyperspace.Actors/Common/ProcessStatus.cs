using System.Net;

namespace Hyperspace.Actors.Common;

/// <summary>
/// What a process of a peer shows to the others in the database, and what it reads there of the one that runs the peer. Both travel with the look that each
/// takes twice a second. Safe for concurrent use.
/// </summary>
public sealed class ProcessStatus
{
    private int _calls;
    private long _served;
    private volatile bool _isMember;
    private volatile GatewayEntry? _gateway;
    private volatile GatewayEntry? _activeGateway;
    private volatile bool _isWarmingUp;
    private volatile string? _address;
    private volatile string? _activeAddress;
    private volatile IPEndPoint? _api;

    /// <summary>Calls of MCP servers' tools that run in this process now.</summary>
    public int Calls => Volatile.Read(ref _calls);

    /// <summary>Where this process takes connections of those that stand by, as HOST:PORT; null: nowhere.</summary>
    public string? Address
    {
        get => _address;
        set => _address = value;
    }

    /// <summary>Where the process that runs the peer takes them, as this one read last while it stood by; null: nowhere.</summary>
    public string? ActiveAddress
    {
        get => _activeAddress;
        set => _activeAddress = value;
    }

    /// <summary>Calls of other peers that this process has served as one of a cluster, since it started.</summary>
    public long Served => Interlocked.Read(ref _served);

    /// <summary>The cluster that this process has founded; null: none.</summary>
    public GatewayEntry? Gateway
    {
        get => _gateway;
        set => _gateway = value;
    }

    /// <summary>The cluster of the process that runs the peer, as this one read last while it stood by; null: there is none.</summary>
    public GatewayEntry? ActiveGateway
    {
        get => _activeGateway;
        set => _activeGateway = value;
    }

    /// <summary>Whether this process is a member of that cluster.</summary>
    public bool IsMember
    {
        get => _isMember;
        set => _isMember = value;
    }

    /// <summary>Whether this process stands by and would need longer than others to take over.</summary>
    public bool IsWarmingUp
    {
        get => _isWarmingUp;
        set => _isWarmingUp = value;
    }

    /// <summary>The local API of this process, which those that stand by reach over <see cref="Address"/>; null: it does not run the peer.</summary>
    public IPEndPoint? Api
    {
        get => _api;
        set => _api = value;
    }

    /// <summary>A call more, or one less.</summary>
    internal void Count(int change) => Interlocked.Add(ref _calls, change);

    /// <summary>One more of <see cref="Served"/>.</summary>
    internal void CountServed() => Interlocked.Increment(ref _served);
}

/// <summary>What others need to join the cluster of the process that runs a peer.</summary>
/// <param name="Address">Its Akka address.</param>
/// <param name="Term">Its term, under which members write, too.</param>
/// <param name="Build">A digest of its code; members have the same.</param>
/// <param name="Settings">A digest of its settings for money; members have the same.</param>
public sealed record GatewayEntry(string Address, long Term, string Build, string Settings);

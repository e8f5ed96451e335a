namespace Hyperspace.Libp2p.Traffic;

/// <summary>The purpose of traffic, which determines whether it is charged to the <see cref="BackgroundBudget"/>.</summary>
public enum TrafficKind
{
    /// <summary>Traffic that is neither charged nor refused, such as a circle's sync.</summary>
    Exempt,

    /// <summary>A call that a user is waiting for. It is exempt, and its connection is kept and monitored closely.</summary>
    Call,

    /// <summary>Background traffic that this peer started.</summary>
    Own,

    /// <summary>Background traffic that another peer caused.</summary>
    Served,
}

/// <summary>The bytes counted under one protocol label. This type is thread-safe.</summary>
public sealed class TrafficAccount
{
    private readonly TrafficAccount? _processTotal;
    private long _sent;
    private long _received;

    internal TrafficAccount(string label, TrafficAccount? processTotal)
    {
        Label = label;
        _processTotal = processTotal;
    }

    /// <summary>The protocol label, such as <c>dht</c> or <c>rpc/tool</c>.</summary>
    public string Label { get; }

    /// <summary>The number of bytes sent.</summary>
    public long Sent => Interlocked.Read(ref _sent);

    /// <summary>The number of bytes received.</summary>
    public long Received => Interlocked.Read(ref _received);

    internal void Add(long sent, long received)
    {
        if (sent != 0)
        {
            Interlocked.Add(ref _sent, sent);
        }

        if (received != 0)
        {
            Interlocked.Add(ref _received, received);
        }

        _processTotal?.Add(sent, received);
    }
}

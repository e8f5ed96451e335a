using Hyperspace.Libp2p.Traffic;

namespace Hyperspace.Libp2p.Switch;

/// <summary>
/// Counts a connection's bytes by protocol, and tracks the requests and calls that use it. The properties are thread-safe. Call the methods under the
/// connection's lock.
/// </summary>
internal sealed class ConnectionTraffic(TrafficMeter meter, bool isInbound, TimeProvider time)
{
    private int _openRequests;
    private int _openCalls;

    /// <summary>Whether an RPC is in flight in either direction.</summary>
    public bool HasOpenRequests => Volatile.Read(ref _openRequests) > 0;

    /// <summary>Whether this peer made a user-facing call over this connection within the last <see cref="SwitchLimits.ProviderInUseFor"/>.</summary>
    public bool IsProviderInUse => LastOutboundCallAt is not 0 and var at && time.GetElapsedTime(at) < SwitchLimits.ProviderInUseFor;

    /// <summary>Whether a user-facing call is in flight in either direction, or ended within the last two seconds.</summary>
    public bool IsInCall => HasOpenCalls || (LastCallAt is not 0 and var at && time.GetElapsedTime(at) < TimeSpan.FromSeconds(2));

    /// <summary>Whether a user-facing call is in flight in either direction.</summary>
    public bool HasOpenCalls => Volatile.Read(ref _openCalls) > 0;

    /// <summary>Whether more than one user-facing call is in flight.</summary>
    public bool HasConcurrentCalls => Volatile.Read(ref _openCalls) > 1;

    /// <summary>The timestamp at which this peer's last call ended, or 0.</summary>
    public long LastOutboundCallAt { get; private set; }

    private long LastCallAt { get; set; }

    /// <inheritdoc cref="IPeerStream.CountAs"/>
    public void CountAs(PeerStream stream, TrafficAccount? account, TrafficKind kind)
    {
        // A stranger that connects must not drain this peer's own bucket through the requests that its connection triggers.
        kind = kind == TrafficKind.Own && isInbound ? TrafficKind.Served : kind;
        ref var traffic = ref stream.Traffic;
        if (account is not null && traffic.Sent + traffic.Received > 0)
        {
            meter.Count(account, kind, traffic.Sent, traffic.Received);
        }

        EndRequest(stream);
        traffic = new StreamTraffic
        {
            IsAssigned = true,
            Account = account,
            Kind = kind,
            IsOpenRequest = account is not null && !stream.State.IsRemoved,
        };
        _openRequests += traffic.IsOpenRequest ? 1 : 0;
        _openCalls += traffic.IsOpenRequest && kind == TrafficKind.Call ? 1 : 0;
    }

    public void CountData(PeerStream stream, int sent, int received)
    {
        ref var traffic = ref stream.Traffic;
        sent += traffic.Sent;
        received += traffic.Received;
        if (!traffic.IsAssigned && meter.Classify(stream.Protocol, stream.State.Inbound || isInbound) is var (account, kind))
        {
            traffic.IsAssigned = true;
            traffic.Account = account;
            traffic.Kind = kind;
        }

        traffic.Sent = traffic.IsAssigned ? 0 : sent;
        traffic.Received = traffic.IsAssigned ? 0 : received;
        if (traffic.Account is { } assigned && sent + received > 0)
        {
            meter.Count(assigned, traffic.Kind, sent, received);
        }
    }

    public void EndCounting(PeerStream stream)
    {
        CountData(stream, 0, 0);
        EndRequest(stream);
        ref var traffic = ref stream.Traffic;
        if (traffic.Sent + traffic.Received > 0)
        {
            meter.CountUnknown(traffic.Sent, traffic.Received, stream.State.Inbound || isInbound);
            traffic.Sent = 0;
            traffic.Received = 0;
        }
    }

    private void EndRequest(PeerStream stream)
    {
        if (!stream.Traffic.IsOpenRequest)
        {
            return;
        }

        stream.Traffic.IsOpenRequest = false;
        _openRequests--;
        if (stream.Traffic.Kind == TrafficKind.Call)
        {
            _openCalls--;
            LastCallAt = time.GetTimestamp();
            LastOutboundCallAt = stream.State.Inbound ? LastOutboundCallAt : LastCallAt;
        }
    }
}

/// <summary>The accounting state of a stream. Access it only under the connection's lock.</summary>
internal struct StreamTraffic
{
    /// <summary>Whether the account is known. Until then, bytes accumulate in <see cref="Sent"/> and <see cref="Received"/>.</summary>
    public bool IsAssigned;
    public bool IsOpenRequest;
    public TrafficAccount? Account;
    public TrafficKind Kind;
    public int Sent;
    public int Received;
}

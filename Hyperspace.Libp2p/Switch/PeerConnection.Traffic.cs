using Hyperspace.Libp2p.Traffic;

namespace Hyperspace.Libp2p.Switch;

/// <content>Counts the connection's bytes by protocol, and tracks the requests and calls that use it.</content>
internal sealed partial class PeerConnection
{
    private int _sentDataBytes;
    private int _receivedDataBytes;
    private int _openRequests;
    private int _openCalls;

    /// <summary>Whether an RPC is in flight in either direction.</summary>
    public bool HasOpenRequests => Volatile.Read(ref _openRequests) > 0;

    /// <summary>Whether this peer made a user-facing call over this connection within the last <see cref="SwitchLimits.ProviderInUseFor"/>.</summary>
    public bool IsProviderInUse => LastOutboundCallAt is not 0 and var at && _time.GetElapsedTime(at) < SwitchLimits.ProviderInUseFor;

    /// <summary>Whether a user-facing call is in flight in either direction, or ended within the last two seconds.</summary>
    public bool IsInCall => HasOpenCalls || (LastCallAt is not 0 and var at && _time.GetElapsedTime(at) < TimeSpan.FromSeconds(2));

    /// <summary>Whether a user-facing call is in flight in either direction.</summary>
    public bool HasOpenCalls => Volatile.Read(ref _openCalls) > 0;

    /// <summary>Whether an RPC is in flight or still arriving. A limited connection has no other lasting streams.</summary>
    public bool CarriesRequests => HasOpenRequests || (Limited && StreamCount > 0);

    private long LastCallAt { get; set; }

    private long LastOutboundCallAt { get; set; }

    /// <inheritdoc cref="IPeerStream.CountAs"/>
    public void CountAs(PeerStream stream, TrafficAccount? account, TrafficKind kind)
    {
        lock (_gate)
        {
            // A stranger that connects must not drain this peer's own bucket through the requests that its connection triggers.
            kind = kind == TrafficKind.Own && Inbound ? TrafficKind.Served : kind;
            ref var traffic = ref stream.Traffic;
            if (account is not null && traffic.Sent + traffic.Received > 0)
            {
                Meter.Count(account, kind, traffic.Sent, traffic.Received);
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
    }

    public List<PeerStream> GetCappedCalls()
    {
        lock (_gate)
        {
            return [.. _session.Streams.Select(stream => stream.Host).OfType<PeerStream>().Where(stream => stream.IsCappedCall)];
        }
    }

    /// <summary>Charges the rest of a write in advance, so that concurrent messages do not all break off. Returns false if the cap does not apply.</summary>
    private bool ChargeRelayCap(PeerStream stream, int bytes, bool isInsideWrite)
    {
        if (!stream.IsUnderRelayCap)
        {
            return false;
        }

        if (stream.SpendRelayCap(bytes))
        {
            return true;
        }

        lock (_gate)
        {
            WakeNextWriter();
        }

        throw stream.FailAtRelayCap(isInsideWrite);
    }

    // The members below are called under the lock.

    private void CountData(PeerStream stream, int sent, int received)
    {
        ref var traffic = ref stream.Traffic;
        sent = sent + traffic.Sent;
        received = received + traffic.Received;
        if (!traffic.IsAssigned && Meter.Classify(stream.Protocol, stream.State.Inbound || Inbound) is var (account, kind))
        {
            traffic.IsAssigned = true;
            traffic.Account = account;
            traffic.Kind = kind;
        }

        (traffic.Sent, traffic.Received) = traffic.IsAssigned ? (0, 0) : (sent, received);
        if (traffic.Account is { } assigned && sent + received > 0)
        {
            Meter.Count(assigned, traffic.Kind, sent, received);
        }
    }

    private void EndCounting(PeerStream stream)
    {
        CountData(stream, 0, 0);
        EndRequest(stream);
        ref var traffic = ref stream.Traffic;
        if (traffic.Sent + traffic.Received > 0)
        {
            Meter.CountUnknown(traffic.Sent, traffic.Received, stream.State.Inbound || Inbound);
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
            LastCallAt = _time.GetTimestamp();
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

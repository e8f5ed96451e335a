using System.Net;
using Google.Protobuf;
using Hyperspace.Libp2p.Keys;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Relay.Wire;
using Hyperspace.Libp2p.Switch;
using Hyperspace.Libp2p.Traffic;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace Hyperspace.Libp2p.Relay;

/// <summary>
/// The Circuit Relay v2 service (libp2p/specs relay/circuit-v2). It grants reservations, and it forwards connections to the peers that hold a reservation. The
/// service reaches a target peer only over an existing direct connection, never by dialing or through another relay. It rejects requests that arrive over a
/// relayed connection.
/// </summary>
public sealed class RelayService
{
    private const int MaxReservationAddresses = 16;

    /// <summary>The number of streams that a peer may open for requests, in addition to the streams that carry its circuits.</summary>
    private const int MaxRequestStreams = 8;

    // Connections that hold a reservation are trimmed after idle connections.
    private const string ReservationTag = "relay-client";
    private const int ReservationTagValue = 10;

    private static readonly string[] StopProtocolIds = [RelayMessages.StopProtocol];

    private readonly Lock _gate = new();
    private readonly Libp2pSwitch _switch;
    private readonly KeyPair _keys;
    private readonly RelayServiceOptions _options;
    private readonly TimeProvider _time;
    private readonly ILogger _logger;
    private readonly RelayAdmission _table;
    private readonly RelayBudget? _budget;

    /// <summary>Creates the service and registers the HOP protocol handler on <paramref name="peers"/>.</summary>
    /// <param name="peers">The switch.</param>
    /// <param name="keys">The switch's key pair, used to sign reservation vouchers.</param>
    /// <param name="options">The relay limits, or null for the defaults.</param>
    /// <param name="time">The time provider.</param>
    /// <param name="logger">The logger.</param>
    public RelayService(Libp2pSwitch peers, KeyPair keys, RelayServiceOptions? options = null, TimeProvider? time = null, ILogger<RelayService>? logger = null)
    {
        ArgumentNullException.ThrowIfNull(peers);
        _switch = peers;
        _keys = keys;
        _options = options ?? new RelayServiceOptions();
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(_options.BufferSize);
        _time = time ?? peers.TimeProvider;
        _logger = logger ?? NullLogger<RelayService>.Instance;
        _table = new RelayAdmission(_options);
        _budget = _options.DailyBudget is { } bytesPerDay ? new RelayBudget(bytesPerDay, peers.Traffic.Relayed) : null;
        SetEnabled(true);
    }

    /// <summary>The number of active reservations.</summary>
    public int ReservationCount
    {
        get
        {
            lock (_gate)
            {
                return _table.CountReservations(_time.GetUtcNow());
            }
        }
    }

    /// <summary>The number of open circuits.</summary>
    public int CircuitCount
    {
        get
        {
            lock (_gate)
            {
                return _table.CircuitCount;
            }
        }
    }

    // With a budget, only the reserve has limited circuits.
    private RelayLimit StrangerLimit => _options.CircuitLimit with { IsControlOnly = _budget is not null };

    private DateTime Today => _time.GetUtcNow().UtcDateTime.Date;

    private bool IsOverCap => _switch.Traffic.Budget.State.IsServingPaused || _budget?.IsSpent(_time.GetUtcNow()) == true;

    /// <summary>Starts or stops offering the HOP protocol, and notifies connected peers. Open circuits are not affected.</summary>
    public void SetEnabled(bool enabled)
    {
        if (enabled)
        {
            var maxCircuits = Math.Max(_options.MaxCircuitsPerPeer, RelayServiceLimits.MaxCircuitsPerRelay);
            _switch.Handle(RelayMessages.HopProtocol, ServeAsync, maxCircuits + MaxRequestStreams, runOnLimited: false);
        }
        else
        {
            _switch.Unhandle(RelayMessages.HopProtocol);
        }
    }

    private async Task ServeAsync(IPeerStream stream, CancellationToken cancellationToken)
    {
        var hop = (PeerStream)stream;
        HopMessage request;
        using (var timeout = new TimedCancellation(_options.HandshakeTimeout, _time, cancellationToken))
        {
            try
            {
                request = await RelayMessages.ReadAsync(hop, HopMessage.Parser, timeout.Token).ConfigureAwait(false);
            }
            catch (RelayProtocolException)
            {
                await RelayMessages.WriteAsync(hop, RelayMessages.CreateHopStatus(RelayStatus.MalformedMessage), timeout.Token).ConfigureAwait(false);
                return;
            }
        }

        // The IP group is null only for a relayed connection.
        var ip = IpGroup.From(hop.Connection.RemoteAddress);
        switch (request)
        {
            case { HasType: false }:
                await RespondAsync(hop, RelayMessages.CreateHopStatus(RelayStatus.MalformedMessage), cancellationToken).ConfigureAwait(false);
                break;
            case { Type: HopMessage.Types.Type.Status }:
                await RespondAsync(hop, RelayMessages.CreateHopStatus(RelayStatus.UnexpectedMessage), cancellationToken).ConfigureAwait(false);
                break;
            case var _ when ip is null:
                await RespondAsync(hop, RelayMessages.CreateHopStatus(RelayStatus.PermissionDenied), cancellationToken).ConfigureAwait(false);
                break;
            case { Type: HopMessage.Types.Type.Reserve }:
                await RespondAsync(hop, Reserve(hop.Connection, ip), cancellationToken).ConfigureAwait(false);
                break;
            default:
                await ConnectAsync(hop, request, ip, cancellationToken).ConfigureAwait(false);
                break;
        }
    }

    private HopMessage Reserve(PeerConnection connection, IPAddress ip)
    {
        var peer = connection.RemotePeer;
        if (IsOverCap && !_options.IsMember(peer))
        {
            return RelayMessages.CreateHopStatus(RelayStatus.ReservationRefused);
        }

        RelayStatus status;
        DateTimeOffset expires;
        bool watched;
        lock (_gate)
        {
            watched = _table.HasReservation(peer, _time.GetUtcNow());
            status = _table.Reserve(peer, ip.ToString(), _time.GetUtcNow(), out expires);
        }

        if (status != RelayStatus.Ok)
        {
            _logger.LogDebug("Refused a relay reservation for {Peer}: {Status}", peer, status);
            return RelayMessages.CreateHopStatus(status);
        }

        _switch.Tag(peer, ReservationTag, ReservationTagValue);
        _switch.Protect(peer, ReservationTag, _options.IsMember(peer));
        if (!watched)
        {
            ReleaseReservationOnDisconnect(connection);
        }

        var response = RelayMessages.CreateHopStatus(RelayStatus.Ok, GetLimit(_options.IsMember(peer), ip));
        response.Reservation = new Reservation
        {
            Expire = (ulong)expires.ToUnixTimeSeconds(),
            Voucher = ByteString.CopyFrom(new ReservationVoucher(_switch.LocalPeer, peer, expires).Seal(_keys)),
        };
        response.Reservation.Addrs.AddRange(
            _switch
                .ListenAddresses.VisibleFrom(_switch.GetDistance(peer))
                .Where(a => !a.IsRelayed)
                .OrderByDescending(RelayAddresses.IsGlobal)
                .Take(MaxReservationAddresses)
                .Select(a => ByteString.CopyFrom(a.WithPeer(_switch.LocalPeer).Bytes.Span))
        );
        return response;
    }

    /// <summary>Removes the peer's reservation when its last direct connection closes.</summary>
    private void ReleaseReservationOnDisconnect(PeerConnection connection) =>
        connection.ClosedToken.UnsafeRegister(
            _ =>
            {
                if (_switch.FindDirectConnection(connection.RemotePeer) is { } other)
                {
                    ReleaseReservationOnDisconnect(other);
                    return;
                }

                lock (_gate)
                {
                    _table.RemoveReservation(connection.RemotePeer);
                }

                _switch.Tag(connection.RemotePeer, ReservationTag, 0);
                _switch.Protect(connection.RemotePeer, ReservationTag, false);
            },
            null
        );

    private async Task ConnectAsync(PeerStream hop, HopMessage request, IPAddress ip, CancellationToken cancellationToken)
    {
        if (RelayMessages.ParsePeerId(request.Peer) is not { } target)
        {
            await RespondAsync(hop, RelayMessages.CreateHopStatus(RelayStatus.MalformedMessage), cancellationToken).ConfigureAwait(false);
            return;
        }

        RelayStatus status;
        Circuit? circuit;
        lock (_gate)
        {
            status = _table.OpenCircuit(hop.RemotePeer, target, ip.ToString(), _time.GetUtcNow(), out circuit);
        }

        if (circuit is null)
        {
            _logger.LogDebug("Refused a circuit from {Source} to {Target}: {Status}", hop.RemotePeer, target, status);
            await RespondAsync(hop, RelayMessages.CreateHopStatus(status), cancellationToken).ConfigureAwait(false);
            return;
        }

        try
        {
            await RelayCircuitAsync(hop, circuit, ip, cancellationToken).ConfigureAwait(false);
        }
        finally
        {
            lock (_gate)
            {
                _table.CloseCircuit(circuit);
            }
        }
    }

    private async Task RelayCircuitAsync(PeerStream hop, Circuit circuit, IPAddress ip, CancellationToken cancellationToken)
    {
        // The messages that open and close a circuit count too.
        if (!await MeterAsync(circuit, ip, StrangerLimit, TrafficLimits.HandshakeBytes, cancellationToken).ConfigureAwait(false))
        {
            await RespondAsync(hop, RelayMessages.CreateHopStatus(RelayStatus.ResourceLimitExceeded), cancellationToken).ConfigureAwait(false);
            return;
        }

        var day = Today;
        var limit = GetLimit(InvolvesMember(circuit), ip);
        var announced = limit with { Allowance = GetAllowance(circuit, ip) };
        await using var stop = await OpenStopAsync(circuit, announced, cancellationToken).ConfigureAwait(false);
        if (stop is null)
        {
            await RespondAsync(hop, RelayMessages.CreateHopStatus(RelayStatus.ConnectionFailed), cancellationToken).ConfigureAwait(false);
            return;
        }

        try
        {
            await RespondAsync(hop, RelayMessages.CreateHopStatus(RelayStatus.Ok, announced), cancellationToken).ConfigureAwait(false);
        }
        catch
        {
            stop.Reset();
            throw;
        }

        var account = _switch.Traffic.GetAccount("relay");
        var kind = InvolvesMember(circuit) ? TrafficKind.Exempt : TrafficKind.Served;
        hop.CountAs(account, kind);
        stop.CountAs(account, kind);
        CircuitMeter meter = (bytes, token) => IsAllowanceOutdated() ? new(false) : MeterAsync(circuit, ip, limit, bytes, token);
        var end = await CircuitPipe.RunAsync(hop, stop, limit, _options.BufferSize, _time, meter, cancellationToken).ConfigureAwait(false);
        _logger.LogDebug("Circuit from {Source} to {Target} ended: {End}", circuit.Source, circuit.Target, end);

        // The peers would keep to the old allowance. Their next circuit states the new one.
        bool IsAllowanceOutdated() => announced.Allowance is not null && (Today != day || InvolvesMember(circuit));
    }

    private RelayAllowance? GetAllowance(Circuit circuit, IPAddress source)
    {
        lock (_gate)
        {
            return InvolvesMember(circuit) ? null : _budget?.GetAllowance(source, _time.GetUtcNow());
        }
    }

    private bool InvolvesMember(Circuit circuit) => _options.IsMember(circuit.Source) || _options.IsMember(circuit.Target);

    private RelayLimit GetLimit(bool involvesMember, IPAddress source)
    {
        lock (_gate)
        {
            return involvesMember || _budget?.AllowsUnlimited(source, _time.GetUtcNow()) == true ? default : StrangerLimit;
        }
    }

    private async ValueTask<bool> MeterAsync(Circuit circuit, IPAddress source, RelayLimit limit, int bytes, CancellationToken cancellationToken)
    {
        // Membership is checked for each buffer, so that a removed member does not retain a free circuit.
        if (InvolvesMember(circuit))
        {
            return true;
        }

        TimeSpan? delay;
        lock (_gate)
        {
            var hasLostTerms = limit != StrangerLimit && limit != GetLimit(involvesMember: false, source);
            if (_options.MembersOnly || IsOverCap || hasLostTerms)
            {
                return false;
            }

            delay = _budget is null ? TimeSpan.Zero : _budget.Charge(source, TrafficMeter.GetWireBytes(bytes), _time.GetUtcNow());
        }

        await Task.Delay(delay ?? TimeSpan.Zero, _time, cancellationToken).ConfigureAwait(false);
        return delay is not null;
    }

    /// <summary>
    /// Opens a STOP stream to the target over an existing direct connection. Returns null if there is no such connection or the target does not accept the
    /// circuit.
    /// </summary>
    private async Task<PeerStream?> OpenStopAsync(Circuit circuit, RelayLimit limit, CancellationToken cancellationToken)
    {
        if (_switch.FindDirectConnection(circuit.Target) is not { } connection)
        {
            return null;
        }

        using var timeout = new TimedCancellation(_options.HandshakeTimeout, _time, cancellationToken, connection.ClosedToken);
        PeerStream? stop = null;
        try
        {
            stop = await connection.OpenAsync(StopProtocolIds, timeout.Token).ConfigureAwait(false);
            var request = new StopMessage
            {
                Type = StopMessage.Types.Type.Connect,
                Peer = new Peer { Id = ByteString.CopyFrom(circuit.Source.Bytes.Span) },
                Limit = limit.ToWire(),
                Allowance = limit.Allowance?.ToWire(),
            };
            await RelayMessages.WriteAsync(stop, request, timeout.Token).ConfigureAwait(false);
            var response = await RelayMessages.ReadAsync(stop, StopMessage.Parser, timeout.Token).ConfigureAwait(false);
            if (response is { Type: StopMessage.Types.Type.Status, Status: (uint)RelayStatus.Ok })
            {
                return stop;
            }

            _logger.LogDebug("Circuit refused by target {Target}: {Status}", circuit.Target, (RelayStatus)response.Status);
        }
        catch (Exception e) when (e is IOException or OperationCanceledException && !cancellationToken.IsCancellationRequested)
        {
            _logger.LogDebug("Failed to open a circuit to target {Target}: {Reason}", circuit.Target, e.Message);
        }

        if (stop is not null)
        {
            stop.Reset();
            await stop.DisposeAsync().ConfigureAwait(false);
        }

        return null;
    }

    private async Task RespondAsync(PeerStream hop, HopMessage response, CancellationToken cancellationToken)
    {
        using var timeout = new TimedCancellation(_options.HandshakeTimeout, _time, cancellationToken);
        await RelayMessages.WriteAsync(hop, response, timeout.Token).ConfigureAwait(false);
    }
}

using System.Threading.Channels;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Switch;
using Hyperspace.Libp2p.Transports;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Libp2p.Relay;

/// <summary>
/// Listens for inbound circuits through a relay, and refreshes this peer's reservation at the relay before it expires. The listener stops when the relay
/// connection closes or the reservation expires.
/// </summary>
internal sealed class CircuitListener : ITransportListener
{
    // Each change is sent to every connected peer and to the DHT, and the relay decides how often the reservation is refreshed.
    private static readonly TimeSpan MinAddressLifetime = TimeSpan.FromMinutes(5);

    private readonly Channel<RawConnection> _circuits = Channel.CreateBounded<RawConnection>(RelayServiceLimits.MaxWaitingCircuits);
    private readonly PeerConnection _relay;
    private readonly Multiaddr? _dialed;
    private readonly Func<PeerConnection, CancellationToken, Task<RelayReservation>> _reserve;
    private readonly Action _onAddressesChanged;
    private readonly TimeProvider _time;
    private readonly ILogger _logger;
    private readonly CancellationTokenSource _end;
    private Task _refreshLoop = Task.CompletedTask;
    private long _addressesChangedAt;
    private int _disposed;

    /// <param name="relay">The connection to the relay.</param>
    /// <param name="dialed">The address at which the relay was dialed, or null if unknown.</param>
    /// <param name="reserve">Requests a reservation from the relay.</param>
    /// <param name="onAddressesChanged">Called when the listen addresses change.</param>
    /// <param name="time">The time provider.</param>
    /// <param name="logger">The logger.</param>
    public CircuitListener(
        PeerConnection relay,
        Multiaddr? dialed,
        Func<PeerConnection, CancellationToken, Task<RelayReservation>> reserve,
        Action onAddressesChanged,
        TimeProvider time,
        ILogger logger
    )
    {
        _relay = relay;
        _dialed = dialed;
        _reserve = reserve;
        _onAddressesChanged = onAddressesChanged;
        _time = time;
        _logger = logger;
        _end = CancellationTokenSource.CreateLinkedTokenSource(relay.ClosedToken);
        Ended = _end.Token;
    }

    /// <summary>A token that is canceled when the listener stops accepting circuits.</summary>
    public CancellationToken Ended { get; }

    /// <summary>The latest reservation granted by the relay.</summary>
    public RelayReservation? Reservation { get; private set; }

    /// <inheritdoc/>
    public IReadOnlyList<Multiaddr> Addresses { get; private set; } = [];

    /// <summary>Makes the reservation and starts refreshing it.</summary>
    /// <exception cref="IOException">The relay did not grant a reservation.</exception>
    public async Task StartAsync(CancellationToken cancellationToken)
    {
        SetReservation(await _reserve(_relay, cancellationToken).ConfigureAwait(false));
        _refreshLoop = RefreshLoopAsync();
    }

    /// <summary>Queues an inbound circuit. Returns false if the queue is full or the listener has stopped.</summary>
    public bool TryEnqueue(RawConnection circuit) => _circuits.Writer.TryWrite(circuit);

    /// <inheritdoc/>
    public async ValueTask<RawConnection> AcceptAsync(CancellationToken cancellationToken)
    {
        try
        {
            return await _circuits.Reader.ReadAsync(cancellationToken).ConfigureAwait(false);
        }
        catch (ChannelClosedException)
        {
            throw new ObjectDisposedException(nameof(CircuitListener), $"The reservation at relay {_relay.RemotePeer} has ended.");
        }
    }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        if (Interlocked.Exchange(ref _disposed, 1) != 0)
        {
            return;
        }

        await _end.CancelAsync().ConfigureAwait(false);
        await _refreshLoop.ConfigureAwait(false);
        Close();
        _end.Dispose();
    }

    private async Task RefreshLoopAsync()
    {
        try
        {
            while (true)
            {
                await Task.Delay(RelayReservation.GetRefreshDelay(_time.GetUtcNow(), Reservation!.Expires), _time, Ended).ConfigureAwait(false);
                await RefreshAsync().ConfigureAwait(false);
            }
        }
        catch (Exception e) when (e is OperationCanceledException or IOException)
        {
            _logger.LogDebug("Reservation at relay {Relay} ended: {Reason}", _relay.RemotePeer, e.Message);
        }

        Close();
        await _end.CancelAsync().ConfigureAwait(false);
    }

    /// <summary>Refreshes the reservation. A failed refresh is retried until the current reservation expires.</summary>
    private async Task RefreshAsync()
    {
        try
        {
            SetReservation(await _reserve(_relay, Ended).ConfigureAwait(false));
        }
        catch (IOException e) when (Reservation!.Expires > _time.GetUtcNow())
        {
            _logger.LogDebug("Failed to refresh the reservation at relay {Relay}: {Reason}", _relay.RemotePeer, e.Message);
        }
    }

    private void SetReservation(RelayReservation reservation)
    {
        Reservation = reservation;
        var reported = _relay.Inbound ? reservation.Addresses : reservation.Addresses.Append(_relay.RemoteAddress.WithPeer(_relay.RemotePeer));
        Multiaddr[] addresses = [.. RelayAddresses.Select(_dialed, reported).Select(a => Multiaddr.Parse($"{a}/p2p-circuit"))];
        if (addresses.SequenceEqual(Addresses))
        {
            return;
        }

        if (Addresses.Count == 0 || _time.GetElapsedTime(_addressesChangedAt) >= MinAddressLifetime)
        {
            Addresses = addresses;
            _addressesChangedAt = _time.GetTimestamp();
            _onAddressesChanged();
        }
    }

    /// <summary>Stops accepting circuits and closes those still in the queue.</summary>
    private void Close()
    {
        _circuits.Writer.TryComplete();
        while (_circuits.Reader.TryRead(out var circuit))
        {
            circuit.Stream.Dispose();
        }
    }
}

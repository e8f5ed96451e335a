using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Switch;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace Hyperspace.Libp2p.Relay;

/// <summary>
/// Maintains a reservation at each configured relay, as long as reservations are enabled. If a relay is unreachable or refuses the reservation, the request is
/// retried with exponential backoff.
/// </summary>
public sealed class RelayReservationManager : IAsyncDisposable
{
    private static readonly TimeSpan InitialBackoff = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan MaxBackoff = TimeSpan.FromMinutes(5);

    private readonly Lock _gate = new();
    private readonly Libp2pSwitch _switch;
    private readonly IReadOnlyList<Multiaddr> _relays;
    private readonly TimeProvider _time;
    private readonly ILogger _logger;
    private CancellationTokenSource? _enabled;
    private Task _running = Task.CompletedTask;

    /// <summary>Creates the manager. No reservations are requested until <see cref="SetEnabled"/> is called.</summary>
    /// <param name="peers">The switch, which must have the relay transport (<see cref="RelayExtensions.UseRelays"/>).</param>
    /// <param name="relays">The relay addresses, each with its <c>/p2p</c> component.</param>
    /// <param name="time">The time provider.</param>
    /// <param name="logger">The logger.</param>
    /// <exception cref="ArgumentException">A relay address has no peer id.</exception>
    public RelayReservationManager(
        Libp2pSwitch peers,
        IReadOnlyList<Multiaddr> relays,
        TimeProvider? time = null,
        ILogger<RelayReservationManager>? logger = null
    )
    {
        ArgumentNullException.ThrowIfNull(relays);
        if (relays.FirstOrDefault(r => r.PeerId is null) is { } withoutPeerId)
        {
            throw new ArgumentException($"Relay address '{withoutPeerId}' has no peer id. Append /p2p/<peer id>.", nameof(relays));
        }

        _switch = peers;
        _relays = relays;
        _time = time ?? TimeProvider.System;
        _logger = logger ?? NullLogger<RelayReservationManager>.Instance;
    }

    /// <summary>Enables or disables the reservations. A publicly reachable peer does not need them.</summary>
    public void SetEnabled(bool enabled)
    {
        lock (_gate)
        {
            if (enabled && _enabled is null)
            {
                var stop = _enabled = new CancellationTokenSource();
                var previous = _running;
                _running = Task.Run(async () =>
                {
                    await previous.ConfigureAwait(false);
                    await Task.WhenAll(_relays.Select(r => MaintainReservationAsync(r, stop.Token))).ConfigureAwait(false);
                });
            }
            else if (!enabled)
            {
                _enabled?.Cancel();
                _enabled = null;
            }
        }
    }

    /// <summary>Releases the reservations.</summary>
    public async ValueTask DisposeAsync()
    {
        SetEnabled(false);
        await _running.ConfigureAwait(false);
    }

    private async Task MaintainReservationAsync(Multiaddr relay, CancellationToken stop)
    {
        var backoff = InitialBackoff;
        while (!stop.IsCancellationRequested)
        {
            try
            {
                var listener = await _switch.ListenAsync(Multiaddr.Parse($"{relay}/p2p-circuit"), stop).ConfigureAwait(false);
                await using (listener.ConfigureAwait(false))
                {
                    _logger.LogInformation("Reservation acquired: this peer is reachable through relay {Relay}", relay);
                    backoff = InitialBackoff;
                    await WaitUntilEndedAsync((CircuitListener)listener, stop).ConfigureAwait(false);
                }
            }
            catch (IOException e)
            {
                _logger.LogInformation("Reservation at relay {Relay} failed: {Reason}", relay, e.Message);
            }
            catch (Exception e) when (e is OperationCanceledException or ObjectDisposedException)
            {
                return;
            }

            await Task.Delay(backoff, _time, stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            backoff = backoff * 2 < MaxBackoff ? backoff * 2 : MaxBackoff;
        }
    }

    private static async Task WaitUntilEndedAsync(CircuitListener listener, CancellationToken stop)
    {
        using var linked = CancellationTokenSource.CreateLinkedTokenSource(listener.Ended, stop);
        await Task.Delay(Timeout.Infinite, linked.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }
}

using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Switch;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace Hyperspace.Libp2p.Relay;

/// <summary>
/// Maintains a reservation at each configured relay while enabled. If a relay is unreachable or refuses, the reservation is retried with exponential backoff.
/// </summary>
public sealed class RelayReservations : IAsyncDisposable
{
    private static readonly TimeSpan FirstPause = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan LongestPause = TimeSpan.FromMinutes(5);

    private readonly Lock _gate = new();
    private readonly Libp2pSwitch _switch;
    private readonly IReadOnlyList<Multiaddr> _relays;
    private readonly TimeProvider _time;
    private readonly ILogger _logger;
    private CancellationTokenSource? _wanted;
    private Task _keeping = Task.CompletedTask;

    /// <summary>Creates the manager. No reservations are requested until <see cref="Want"/> is called.</summary>
    /// <param name="peers">The switch, which must have the relay transport (<see cref="RelayExtensions.UseRelays"/>).</param>
    /// <param name="relays">The relay addresses, each with its <c>/p2p</c> component.</param>
    /// <param name="time">The time provider.</param>
    /// <param name="logger">The logger.</param>
    /// <exception cref="ArgumentException">A relay address has no peer id.</exception>
    public RelayReservations(Libp2pSwitch peers, IReadOnlyList<Multiaddr> relays, TimeProvider? time = null, ILogger<RelayReservations>? logger = null)
    {
        ArgumentNullException.ThrowIfNull(relays);
        if (relays.FirstOrDefault(r => r.PeerId is null) is { } nameless)
        {
            throw new ArgumentException($"Relay address '{nameless}' has no peer id. Append /p2p/<peer id>.", nameof(relays));
        }

        _switch = peers;
        _relays = relays;
        _time = time ?? TimeProvider.System;
        _logger = logger ?? NullLogger<RelayReservations>.Instance;
    }

    /// <summary>Enables or disables the reservations. A publicly reachable peer does not need them.</summary>
    public void Want(bool wanted)
    {
        lock (_gate)
        {
            if (wanted && _wanted is null)
            {
                var stop = _wanted = new CancellationTokenSource();
                var before = _keeping;
                _keeping = Task.Run(async () =>
                {
                    await before.ConfigureAwait(false);
                    await Task.WhenAll(_relays.Select(r => KeepAsync(r, stop.Token))).ConfigureAwait(false);
                });
            }
            else if (!wanted)
            {
                _wanted?.Cancel();
                _wanted = null;
            }
        }
    }

    /// <summary>Releases the reservations.</summary>
    public async ValueTask DisposeAsync()
    {
        Want(false);
        await _keeping.ConfigureAwait(false);
    }

    private async Task KeepAsync(Multiaddr relay, CancellationToken stop)
    {
        var pause = FirstPause;
        while (!stop.IsCancellationRequested)
        {
            try
            {
                var listener = await _switch.ListenAsync(Multiaddr.Parse($"{relay}/p2p-circuit"), stop).ConfigureAwait(false);
                await using (listener.ConfigureAwait(false))
                {
                    _logger.LogInformation("Reservation acquired: this peer is reachable through relay {Relay}", relay);
                    pause = FirstPause;
                    await UntilEndAsync((CircuitListener)listener, stop).ConfigureAwait(false);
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

            await Task.Delay(pause, _time, stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            pause = pause * 2 < LongestPause ? pause * 2 : LongestPause;
        }
    }

    private static async Task UntilEndAsync(CircuitListener listener, CancellationToken stop)
    {
        using var either = CancellationTokenSource.CreateLinkedTokenSource(listener.Ended, stop);
        await Task.Delay(Timeout.Infinite, either.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }
}

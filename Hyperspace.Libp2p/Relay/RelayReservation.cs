using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Relay.Wire;

namespace Hyperspace.Libp2p.Relay;

/// <summary>A reservation that a relay granted to this peer.</summary>
/// <param name="Relay">The relay's peer id.</param>
/// <param name="Expires">The time at which the reservation expires.</param>
/// <param name="Addresses">The relay's addresses, each with its <c>/p2p</c> component. They are reported by the relay and not verified.</param>
/// <param name="Limit">The limits that apply to each circuit.</param>
/// <param name="Voucher">The reservation voucher signed by the relay, or null if it sent none.</param>
internal sealed record RelayReservation(PeerId Relay, DateTimeOffset Expires, IReadOnlyList<Multiaddr> Addresses, RelayLimit Limit, ReservationVoucher? Voucher)
{
    private static readonly TimeSpan MaxRefreshLead = TimeSpan.FromMinutes(5);
    private static readonly TimeSpan MaxRefreshDelay = TimeSpan.FromHours(12);
    private static readonly TimeSpan MinRefreshDelay = TimeSpan.FromSeconds(1);

    /// <summary>
    /// Returns how long to wait before refreshing the relay reservation. The refresh is normally due five minutes before expiry. If less than 20 minutes
    /// remain, it is due after three quarters of the remaining time. The delay is at most 12 hours. It is at least one second, so that a relay cannot force
    /// this peer to send requests in a tight loop.
    /// </summary>
    public static TimeSpan GetRefreshDelay(DateTimeOffset now, DateTimeOffset expires)
    {
        var remaining = expires - now;
        var wait = remaining - (remaining / 4 < MaxRefreshLead ? remaining / 4 : MaxRefreshLead);
        if (wait < MinRefreshDelay)
        {
            return MinRefreshDelay;
        }

        if (wait > MaxRefreshDelay)
        {
            return MaxRefreshDelay;
        }

        return wait;
    }

    /// <summary>Validates a relay's response to RESERVE and returns the reservation.</summary>
    /// <exception cref="RelayRefusedException">The relay refused the reservation.</exception>
    /// <exception cref="RelayProtocolException">
    /// The response is not a STATUS message, the reservation has already expired, or the voucher is invalid.
    /// </exception>
    public static RelayReservation FromResponse(HopMessage response, PeerId relay, PeerId local, DateTimeOffset now)
    {
        if (response is not { HasType: true, Type: HopMessage.Types.Type.Status, HasStatus: true })
        {
            throw new RelayProtocolException($"Invalid RESERVE response from relay {relay}: expected a STATUS message.");
        }

        if ((RelayStatus)response.Status != RelayStatus.Ok)
        {
            throw new RelayRefusedException($"Relay {relay} refused the reservation: {(RelayStatus)response.Status}.", (RelayStatus)response.Status);
        }

        if (response.Reservation is not { HasExpire: true } reservation || !UnixSeconds.TryRead(reservation.Expire, out var expires) || expires <= now)
        {
            throw new RelayProtocolException(
                $"The reservation from relay {relay} has no valid expiry time or has already expired. Check the clocks of this machine and the relay."
            );
        }

        var addresses = RelayMessages
            .ParseAddresses(reservation.Addrs)
            .Where(a => a is { IsRelayed: false, IsOversized: false } && (a.PeerId is null || a.PeerId == relay))
            .Select(a => a.WithPeer(relay))
            .Distinct();
        return new RelayReservation(relay, expires, [.. addresses], RelayLimit.FromWire(response.Limit), ReadVoucher(reservation, relay, local));
    }

    private static ReservationVoucher? ReadVoucher(Reservation reservation, PeerId relay, PeerId local)
    {
        if (!reservation.HasVoucher)
        {
            return null;
        }

        if (ReservationVoucher.TryOpen(reservation.Voucher.Span, relay) is { } voucher && voucher.Peer == local)
        {
            return voucher;
        }

        throw new RelayProtocolException($"Invalid reservation voucher from relay {relay}: expected a voucher signed by the relay for this peer.");
    }
}

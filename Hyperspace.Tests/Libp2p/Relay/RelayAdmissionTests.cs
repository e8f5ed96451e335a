using FsCheck;
using FsCheck.Fluent;
using FsCheck.Xunit;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Keys;
using Hyperspace.Libp2p.Relay;

namespace Hyperspace.Tests.Libp2p.Relay;

public class RelayAdmissionTests
{
    private static readonly DateTimeOffset Start = new(2026, 1, 1, 0, 0, 0, TimeSpan.Zero);
    private static readonly PeerId[] Peers = [.. Enumerable.Range(1, 6).Select(PeerOf)];
    private static readonly RelayServiceOptions Small = new()
    {
        ReservationTtl = TimeSpan.FromMinutes(10),
        MaxReservations = 3,
        MaxReservationsPerIp = 2,
        MaxCircuits = 4,
        MaxCircuitsPerPeer = 2,
        RequestsPerMinutePerIp = 1000,
    };

    [Fact]
    public void Reservation_expires_after_its_TTL_and_a_refresh_extends_it()
    {
        var table = new RelayAdmission(Small);
        Assert.Equal(RelayStatus.Ok, table.Reserve(Peers[0], "a", Start, out var first));
        Assert.Equal(Start + Small.ReservationTtl, first);
        Assert.Equal(RelayStatus.Ok, table.Reserve(Peers[0], "a", Start.AddMinutes(9), out var second));
        Assert.Equal(Start.AddMinutes(19), second);
        Assert.Equal(1, table.CountReservations(Start.AddMinutes(18)));
        Assert.True(table.HasReservation(Peers[0], second.AddTicks(-1)));
        Assert.False(table.HasReservation(Peers[0], second));
        Assert.Equal(RelayStatus.NoReservation, table.OpenCircuit(Peers[1], Peers[0], "b", second, out _));
    }

    [Fact]
    public void Reservation_over_the_per_IP_or_total_limit_is_rejected_until_another_expires()
    {
        var table = new RelayAdmission(Small);
        Assert.Equal(RelayStatus.Ok, table.Reserve(Peers[0], "a", Start, out _));
        Assert.Equal(RelayStatus.Ok, table.Reserve(Peers[1], "a", Start, out _));
        Assert.Equal(RelayStatus.ReservationRefused, table.Reserve(Peers[2], "a", Start, out _));
        Assert.Equal(RelayStatus.Ok, table.Reserve(Peers[2], "b", Start.AddMinutes(1), out _));
        Assert.Equal(RelayStatus.ReservationRefused, table.Reserve(Peers[3], "b", Start.AddMinutes(1), out _));
        Assert.Equal(RelayStatus.Ok, table.Reserve(Peers[0], "b", Start.AddMinutes(2), out _));
        Assert.Equal(RelayStatus.Ok, table.Reserve(Peers[3], "a", Start + Small.ReservationTtl, out _));
    }

    [Fact]
    public void Request_flood_is_rate_limited_per_IP()
    {
        var table = new RelayAdmission(Small with { RequestsPerMinutePerIp = 10 });
        var answers = Enumerable.Range(0, 1000).Select(_ => table.Reserve(Peers[0], "a", Start, out var _)).ToArray();
        Assert.Equal(10, answers.Count(a => a == RelayStatus.Ok));
        Assert.Equal(RelayStatus.ResourceLimitExceeded, table.OpenCircuit(Peers[1], Peers[0], "a", Start, out _));
        Assert.Equal(RelayStatus.Ok, table.Reserve(Peers[1], "b", Start, out _));
        Assert.Equal(RelayStatus.Ok, table.Reserve(Peers[0], "a", Start.AddMinutes(1), out _));
    }

    [Fact]
    public void Member_gets_a_reservation_and_a_circuit_when_strangers_have_used_every_slot()
    {
        var table = new RelayAdmission(Small with { MaxReservations = 1, MaxCircuits = 1, IsMember = peer => peer == Peers[5] });
        Assert.Equal(RelayStatus.Ok, table.Reserve(Peers[0], "a", Start, out _));
        Assert.Equal(RelayStatus.Ok, table.OpenCircuit(Peers[1], Peers[0], "a", Start, out _));
        Assert.Equal(RelayStatus.ReservationRefused, table.Reserve(Peers[2], "a", Start, out _));
        Assert.Equal(RelayStatus.ResourceLimitExceeded, table.OpenCircuit(Peers[2], Peers[0], "a", Start, out _));

        Assert.Equal(RelayStatus.Ok, table.Reserve(Peers[5], "a", Start, out _));
        Assert.Equal(RelayStatus.Ok, table.OpenCircuit(Peers[5], Peers[0], "a", Start, out _));
        Assert.Equal(RelayStatus.Ok, table.OpenCircuit(Peers[2], Peers[5], "a", Start, out _));
    }

    [Fact]
    public void Strangers_cannot_use_all_circuits_to_a_member()
    {
        var table = new RelayAdmission(Small with { IsMember = peer => peer == Peers[0] || peer == Peers[1] });
        table.Reserve(Peers[0], "a", Start, out _);
        var opened = Enumerable.Range(10, 100).Count(seed => table.OpenCircuit(PeerOf(seed), Peers[0], "b", Start, out _) == RelayStatus.Ok);
        Assert.Equal(RelayServiceLimits.MaxCircuitsPerRelay / 2, opened);
        Assert.Equal(RelayStatus.Ok, table.OpenCircuit(Peers[1], Peers[0], "b", Start, out _));
    }

    [Fact]
    public void One_host_cannot_hold_all_circuits_that_never_expire()
    {
        var table = new RelayAdmission(Small with { DailyBudget = 1, MaxCircuits = 3 * RelayServiceLimits.BudgetShares, MaxCircuitsPerPeer = 4 });
        table.Reserve(Peers[0], "a", Start, out _);
        table.Reserve(Peers[1], "a", Start, out _);
        Circuit[] Flood(PeerId target, string ip) =>
            [
                .. Enumerable
                    .Range(10, 10)
                    .Select(seed => table.OpenCircuit(PeerOf(seed), target, ip, Start, out var c) == RelayStatus.Ok ? c : null)
                    .OfType<Circuit>(),
            ];

        var held = Flood(Peers[0], "b");
        Assert.Equal((2, 1, 2), (held.Length, Flood(Peers[1], "b").Length, Flood(Peers[0], "c").Length));
        table.CloseCircuit(held[0]);
        Assert.Single(Flood(Peers[0], "b"));
    }

    [Fact]
    public void Circuit_to_self_or_to_a_disconnected_peer_is_rejected()
    {
        var table = new RelayAdmission(Small);
        table.Reserve(Peers[0], "a", Start, out _);
        Assert.Equal(RelayStatus.PermissionDenied, table.OpenCircuit(Peers[0], Peers[0], "a", Start, out _));
        table.RemoveReservation(Peers[0]);
        Assert.Equal(RelayStatus.NoReservation, table.OpenCircuit(Peers[1], Peers[0], "a", Start, out _));
    }

    /// <summary>
    /// For any sequence of reservations, circuits, disconnects and clock advances, no limit is exceeded and circuits open only to peers that have a
    /// reservation.
    /// </summary>
    [Property(MaxTest = 300)]
    public Property No_sequence_of_requests_exceeds_a_limit() => Prop.ForAll(Gen.Choose(0, (5 * 6 * 6) - 1).ArrayOf().ToArbitrary(), steps =>
        {
            var table = new RelayAdmission(Small);
            var now = Start;
            var reserved = new Dictionary<PeerId, (string Ip, DateTimeOffset Expires)>();
            var open = new List<Circuit>();
            foreach (var step in steps)
            {
                var (kind, a, b) = (step / 36, step / 6 % 6, step % 6);
                var (x, y, ip) = (Peers[a], Peers[b], a < 3 ? "one" : "two");
                switch (kind)
                {
                    case 0 when table.Reserve(x, ip, now, out var expires) == RelayStatus.Ok:
                        reserved[x] = (ip, expires);
                        break;
                    case 1 when table.OpenCircuit(x, y, ip, now, out var circuit) == RelayStatus.Ok:
                        Assert.True(reserved.TryGetValue(y, out var r) && r.Expires > now);
                        Assert.NotEqual(x, y);
                        open.Add(circuit!);
                        break;
                    case 2 when open.Count > 0:
                        table.CloseCircuit(open[b % open.Count]);
                        open.RemoveAt(b % open.Count);
                        break;
                    case 3:
                        table.RemoveReservation(x);
                        reserved.Remove(x);
                        break;
                    case 4:
                        now += TimeSpan.FromMinutes(b);
                        break;
                }

                var live = reserved.Where(r => r.Value.Expires > now).ToArray();
                Assert.Equal(live.Length, table.CountReservations(now));
                Assert.True(live.Length <= Small.MaxReservations);
                Assert.All(live.GroupBy(r => r.Value.Ip), g => Assert.True(g.Count() <= Small.MaxReservationsPerIp));
                Assert.Equal(open.Count, table.CircuitCount);
                Assert.True(open.Count <= Small.MaxCircuits);
                Assert.All(open.GroupBy(c => c.Source), g => Assert.True(g.Count() <= Small.MaxCircuitsPerPeer));
                Assert.All(open.GroupBy(c => c.Target), g => Assert.True(g.Count() <= Small.MaxCircuitsPerPeer));
            }
        });

    [Property]
    public bool Refresh_is_due_before_expiry_but_no_sooner_than_one_second(uint secondsLeft)
    {
        var wait = RelayReservation.GetRefreshDelay(Start, Start.AddSeconds(secondsLeft % 10_000_000));
        return wait >= TimeSpan.FromSeconds(1) && (wait < TimeSpan.FromSeconds(secondsLeft % 10_000_000) || wait == TimeSpan.FromSeconds(1));
    }

    [Fact]
    public void Rate_limiter_bounds_its_keys_and_evicts_idle_keys()
    {
        var rates = new KeyedRateLimiter<int>(2, 100);
        Assert.All(Enumerable.Range(0, 100), k => Assert.True(rates.TryTake(k, Start)));
        Assert.False(rates.TryTake(100, Start));
        Assert.Equal(100, rates.Count);
        Assert.True(rates.TryTake(100, Start.AddMinutes(1)));
        Assert.Equal(1, rates.Count);
    }

    private static PeerId PeerOf(int seed)
    {
        var bytes = new byte[32];
        bytes[0] = (byte)seed;
        using var keys = KeyPair.FromSeed(bytes);
        return keys.PeerId;
    }
}

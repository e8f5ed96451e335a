using System.Net;
using Hyperspace.Libp2p.Kademlia;
using Hyperspace.Libp2p.Keys;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Relay;

namespace Hyperspace.Tests.Libp2p.Relay;

public class RelaySelectionTests
{
    [Fact]
    public void Relays_are_selected_by_rank_and_an_existing_reservation_wins_a_tie()
    {
        var (other, idle) = (Candidate(RelayRank.Other, RelayState.Reserved), Candidate(RelayRank.Preferred));
        var (held, member) = (Candidate(RelayRank.Preferred, RelayState.Reserved), Candidate(RelayRank.Trusted));
        Assert.Equal([member.Relay, held.Relay], RelaySelection.Select([other, idle, held, member], 2));
    }

    [Fact]
    public void Strangers_that_claim_to_be_preferred_get_both_reservations_only_if_no_other_relay_responds()
    {
        var (first, second) = (Candidate(RelayRank.Preferred, RelayState.Reserved), Candidate(RelayRank.Preferred, RelayState.Reserved));
        var (other, silent) = (Candidate(), Candidate(state: RelayState.Doubtful));
        Assert.Equal([first.Relay, other.Relay], RelaySelection.Select([first, second, other], 2));
        Assert.Equal([first.Relay, silent.Relay, second.Relay], RelaySelection.Select([first, second, silent], 2));
    }

    [Fact]
    public void Doubtful_relay_is_tried_but_does_not_fill_a_slot()
    {
        RelayCandidate[] relays = [Candidate(RelayRank.Trusted, RelayState.Doubtful), Candidate(), Candidate(), Candidate()];
        Assert.Equal(relays[..3].Select(r => r.Relay), RelaySelection.Select(relays, 2));
    }

    [Fact]
    public void All_configured_relays_are_selected_unless_the_peer_is_public()
    {
        RelayCandidate[] relays = [Candidate(RelayRank.Configured), Candidate(RelayRank.Configured), Candidate(RelayRank.Configured), Candidate()];
        Assert.Equal(relays[..3].Select(r => r.Relay), RelaySelection.Select(relays, 2));
        Assert.Empty(RelaySelection.Select(relays, 0));
    }

    [Fact]
    public void Relay_with_IPv4_is_added_when_the_best_relays_have_only_IPv6()
    {
        RelayCandidate[] relays = [.. Enumerable.Range(0, 5).Select(index => Candidate() with { HasIPv4 = index > 2 })];
        Assert.Equal([relays[0].Relay, relays[1].Relay, relays[3].Relay], RelaySelection.Select(relays, 2));
    }

    [Fact]
    public void One_host_with_two_peer_ids_gets_one_reservation()
    {
        var host = IPAddress.Parse("11.1.0.2");
        RelayCandidate[] relays = [Candidate() with { Host = host }, Candidate() with { Host = host }, Candidate()];
        Assert.Equal([relays[0].Relay, relays[2].Relay], RelaySelection.Select(relays, 2));
    }

    [Fact]
    public void One_global_address_of_each_kind_is_announced_for_a_relay()
    {
        var reported = Parse(
            "/ip4/127.0.0.1/tcp/1",
            "/ip4/10.0.0.1/tcp/1",
            "/ip4/11.1.0.2/tcp/3/ws",
            "/ip4/11.1.0.2/tcp/1",
            "/ip4/11.1.0.2/tcp/2",
            "/ip6/2606:4700::1/tcp/1",
            "/dns4/relay.example/tcp/443/tls/ws"
        );
        Assert.Equal([reported[3], reported[5], reported[6]], RelayAddresses.Select(null, reported));
        Assert.Equal([reported[1], reported[0]], RelayAddresses.Select(null, reported[..2]));
        Assert.Equal([reported[3]], RelayAddresses.Select(reported[3], reported[..2]));
    }

    [Fact]
    public void Relay_address_of_a_laptop_with_many_interfaces_fits_into_a_DHT_message()
    {
        var circuit = Multiaddr.Parse($"/ip4/11.1.0.2/tcp/4001/p2p/{Candidate().Relay}/p2p-circuit");
        var global = Multiaddr.Parse("/ip6/2606:4700::1/tcp/7421");
        Multiaddr[] addresses = [.. Enumerable.Range(1, 10).Select(n => Multiaddr.Parse($"/ip4/172.16.{n}.1/tcp/7421")), global, circuit];
        Assert.Equal([global, addresses[0], circuit, .. addresses[1..10]], KademliaMessages.Prioritize(addresses, 8));
    }

    private static Multiaddr[] Parse(params string[] addresses) => [.. addresses.Select(Multiaddr.Parse)];

    private static RelayCandidate Candidate(RelayRank rank = RelayRank.Other, RelayState state = RelayState.Connected)
    {
        using var keys = KeyPair.Generate();
        return new RelayCandidate(keys.PeerId, rank, state, HasIPv4: true, Host: null);
    }
}

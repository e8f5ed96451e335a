using System.Collections.Concurrent;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Cluster.Transport;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Multiformats;

namespace Hyperspace.Actors.Tools.Invocation;

/// <summary>
/// Remembers the followers to which sellers have referred this buyer. A follower is dialed in the background and used only while it is connected, so an
/// unreachable follower delays no call. This type is thread-safe.
/// </summary>
internal sealed class Referrals(ISwitch network, TimeProvider time)
{
    private readonly ConcurrentDictionary<(PeerId Seller, string Tool), (PeerId Follower, long At)> _followers = new();

    /// <summary>Returns the connected follower that sells a seller's tool to this buyer, or null.</summary>
    public PeerId? Find(PeerId seller, string tool) =>
        FindCurrent(seller, tool) is { } follower
        && IsConnected(follower)
        && network.Find(follower)?.AgentVersion == PeerCluster.SalesAgent
        && !network.IsUnresponsive(follower)
            ? follower
            : null;

    /// <summary>Stops using a follower that declined a call or failed.</summary>
    public void Remove(PeerId seller, string tool) => _followers.TryRemove((seller, tool), out _);

    /// <summary>Stores a referral that the seller itself sent, and connects to its follower. Ignores addresses that are nearer than the seller.</summary>
    public async Task FollowAsync(PeerId seller, string tool, MemberReferral referral)
    {
        var distance = network.GetDistance(seller);
        var addresses = referral
            .Addresses.Take(ClusterLimits.MaxReferralAddresses)
            .Select(text => Multiaddr.TryParse(text, out var address) ? address : null)
            .OfType<Multiaddr>()
            .Where(address => address.Components is [{ Protocol: "ip4" or "ip6" }, { Protocol: "tcp" }, { Protocol: "p2p" }])
            .Where(address => network.IsUsable(address.WithoutPeer(), distance))
            .ToList();
        if (addresses is not [{ PeerId: { } follower }, ..] || follower == FindCurrent(seller, tool))
        {
            return;
        }

        if (_followers.Count >= ClusterLimits.MaxReferrals)
        {
            _followers.Clear();
        }

        _followers[(seller, tool)] = (follower, time.GetTimestamp());
        foreach (var address in addresses.Where(address => address.PeerId == follower).TakeWhile(_ => !IsConnected(follower)))
        {
            // If every dial fails, the seller's leader serves the calls.
            await ((Task)network.DialLearnedAsync(address, CancellationToken.None)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private PeerId? FindCurrent(PeerId seller, string tool) =>
        _followers.TryGetValue((seller, tool), out var known) && time.GetElapsedTime(known.At) < ClusterLimits.ReferralLifetime ? known.Follower : null;

    private bool IsConnected(PeerId follower) => network.GetRemoteIps(follower).Count > 0;
}

using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Circles.Membership;

/// <summary>The unique names of a circle's current and former members. A member can rename itself only to a name that no other member has or wants.</summary>
internal sealed class CircleNames(Roster roster, IEnumerable<(string PeerId, MemberProfile Profile)> profiles)
{
    private readonly Dictionary<string, string> _chosen = profiles
        .Where(member => roster.Find(member.PeerId) is { IsGuest: false })
        .GroupBy(member => MemberProfiles.GetSkeleton(member.Profile.DisplayName))
        .Where(wish => wish.Key.Length > 0 && wish.Count() == 1 && !roster.Names.ContainsKey(wish.Key))
        .ToDictionary(wish => wish.First().PeerId, wish => wish.First().Profile.DisplayName);

    /// <summary>Returns a peer's name, or null if the peer was never admitted.</summary>
    public string? GetName(string peerId) => _chosen.GetValueOrDefault(peerId) ?? roster.Find(peerId)?.Name;

    /// <summary>Returns the ID that all devices of a peer's owner share.</summary>
    public string GetPerson(string peerId) => roster.Find(peerId)?.Person ?? peerId;

    /// <summary>Returns the ID of the peer that has a name. A peer ID always means that peer, even if another member took it as its name.</summary>
    public string Resolve(string idOrName) =>
        Libp2p.PeerId.TryParse(idOrName, out var peer) ? peer.ToString() : roster.Peers.Keys.FirstOrDefault(id => GetName(id) == idOrName) ?? idOrName;
}

using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Network.Circles.Membership;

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

    /// <summary>Returns whether a name could mean a peer. A peer whose name was taken, as after a reinstallation, still answers to it.</summary>
    public bool IsCalled(string peerId, string name)
    {
        if (GetName(peerId) is not { } own)
        {
            return false;
        }

        var withoutSuffix = own.Split('#')[0];
        return own == name || MemberProfiles.GetSkeleton(withoutSuffix) == MemberProfiles.GetSkeleton(name);
    }

    /// <summary>Returns the peers that an ID or a name means. They belong to one person. An ID can also mean a former member.</summary>
    /// <param name="idOrName">A peer ID, the name of a device, or the name of a person whose first device is gone.</param>
    /// <param name="isCandidate">Selects the peers that a name can mean.</param>
    public Reply<List<AdmittedPeer>> Resolve(string idOrName, Func<AdmittedPeer, bool> isCandidate)
    {
        var found = FindPeers(idOrName, isCandidate);
        if (found.Count == 0)
        {
            return new Refusal(
                ErrorCodes.NotFound,
                $"'{idOrName}' is not a member, so nothing was changed. Call circle.members to list the members, or circle.revoke to exclude guests."
            );
        }

        if (found.DistinctBy(peer => peer.Person).Count() > 1)
        {
            return Ambiguous(idOrName, found);
        }

        var named = found.FindAll(peer => IsCalled(peer.PeerId, idOrName));
        return named.Count > 0 ? named : found;
    }

    /// <summary>Returns the refusal for a name that could mean several peers.</summary>
    public Refusal Ambiguous(string name, IEnumerable<AdmittedPeer> peers)
    {
        var choices = peers.Select(peer => $"{GetName(peer.PeerId)} is {peer.PeerId}").Order(StringComparer.Ordinal).Take(CircleLimits.MaxDevices);
        return new(ErrorCodes.Conflict, $"'{name}' is ambiguous, so nothing was changed. Pass a peer ID: {string.Join(", ", choices)}.");
    }

    private List<AdmittedPeer> FindPeers(string idOrName, Func<AdmittedPeer, bool> isCandidate)
    {
        // An ID always means that peer, even if another member took it as its name.
        if (Libp2p.PeerId.TryParse(idOrName, out var id))
        {
            return [.. roster.Peers.Values.Where(peer => peer.PeerId == id.ToString())];
        }

        var candidates = roster.Peers.Values.Where(isCandidate);
        return [.. candidates.Where(peer => IsCalled(peer.PeerId, idOrName) || IsCalled(peer.Person, idOrName))];
    }
}

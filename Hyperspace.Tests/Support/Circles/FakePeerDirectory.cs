using System.Collections.Concurrent;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Contracts.Circles;

namespace Hyperspace.Tests.Circles;

/// <summary>A directory for tests that run actors without a whole peer.</summary>
/// <param name="self">The local peer's ID.</param>
/// <param name="others">The relation of every peer for which none was set.</param>
internal sealed class FakePeerDirectory(string self = "", PeerRelation others = PeerRelation.Trusted) : IPeerDirectory
{
    private readonly ConcurrentDictionary<string, PeerRelation> _relations = new();

    public event Action? Changed;

    public long Version { get; private set; } = 1;

    public IReadOnlyList<CircleInfo> Circles { get; private set; } = [];

    public IReadOnlyCollection<string> TrustedPeers => [.. _relations.Where(peer => peer.Value == PeerRelation.Trusted).Select(peer => peer.Key)];

    public PeerRelation GetRelation(string peerId) => peerId == self ? PeerRelation.Self : _relations.GetValueOrDefault(peerId, others);

    /// <summary>The person behind each linked device.</summary>
    public Dictionary<string, string> People { get; } = [];

    public string GetPerson(string peerId, Audience audience) => audience.CircleId is null ? peerId : People.GetValueOrDefault(peerId, peerId);

    public string? GetDisplayName(string peerId) => null;

    public Audience DefaultAudience => Circles.Count > 0 ? Circles[0].Audience : Audience.Private;

    public void Set(string peerId, PeerRelation relation)
    {
        _relations[peerId] = relation;
        Version++;
        Changed?.Invoke();
    }

    /// <summary>Adds a circle. Directories that add the same name get the same circle ID.</summary>
    public CircleInfo AddCircle(string name, params IReadOnlyList<string> members)
    {
        var id = Convert.ToHexStringLower(System.Security.Cryptography.SHA256.HashData(System.Text.Encoding.UTF8.GetBytes(name)));
        Circles = [.. Circles, new CircleInfo(id, name, members.Append(self).ToHashSet(), SharesResults: false)];
        members.ToList().ForEach(member => Set(member, PeerRelation.Member));
        Changed?.Invoke();
        return Circles[^1];
    }
}

using System.Collections.Frozen;
using Hyperspace.Actors.Access;
using Hyperspace.Actors.Cluster.Transport;
using Hyperspace.Contracts.Circles;

namespace Hyperspace.Actors.Circles.Membership;

/// <summary>The content of a <see cref="PeerDirectory"/>, in a form that can be sent to the peer's other processes. It contains no keys.</summary>
/// <param name="Circles">The circles of which this peer is a member, and the trusted and blocked peers.</param>
/// <param name="PrivateFolders">The project folders in which text stays private by default.</param>
internal sealed record DirectoryCopy(CircleList Circles, IReadOnlyList<string> PrivateFolders)
{
    /// <summary>Rebuilds the content in a cluster member, which does not need the private folders.</summary>
    public static DirectoryCopy From(IReadOnlyList<object> values)
    {
        var peers = values.OfType<ListedPeer>().ToLookup(peer => peer.IsBlocked, peer => peer.Id);
        return new(new CircleList([.. values.OfType<CircleView>()], [.. peers[false]], [.. peers[true]]), []);
    }

    /// <summary>Returns one replicated entry for each circle, and for each trusted or blocked peer.</summary>
    public IEnumerable<(string, object)> ToEntries() =>
        [
            .. Circles.Circles.Select(circle => (circle.Id, circle)),
            .. Circles.Trusted.Select(peer => ($"trusted/{peer}", new ListedPeer(peer, IsBlocked: false))),
            .. Circles.Blocked.Select(peer => ($"blocked/{peer}", new ListedPeer(peer, IsBlocked: true))),
        ];

    internal sealed record ListedPeer(string Id, bool IsBlocked) : IInternalMessage;
}

/// <summary>The <see cref="IPeerDirectory"/> of a process. The circles actor updates it.</summary>
/// <param name="self">This peer's ID.</param>
/// <param name="displayName">This peer's display name.</param>
internal sealed class PeerDirectory(string self, string displayName) : IPeerDirectory
{
    private volatile Snapshot _current = new(new DirectoryCopy(new CircleList([], [], []), []), 0);

    /// <inheritdoc/>
    public event Action? Changed;

    /// <inheritdoc/>
    public long Version => _current.Version;

    /// <inheritdoc/>
    public IReadOnlyList<CircleInfo> Circles => _current.Circles;

    /// <inheritdoc/>
    public IReadOnlyCollection<string> TrustedPeers => _current.Copy.Circles.Trusted;

    /// <summary>The current content.</summary>
    public DirectoryCopy Copy => _current.Copy;

    /// <inheritdoc/>
    public PeerRelation GetRelation(string peerId) => peerId == self ? PeerRelation.Self : _current.Relations.GetValueOrDefault(peerId);

    /// <inheritdoc/>
    public string? GetDisplayName(string peerId) => peerId == self ? displayName : _current.Names.GetValueOrDefault(peerId);

    /// <inheritdoc/>
    public Audience GetDefaultAudience(string? folder = null) => FindFolderSetting(folder) ?? _current.Defaults.GetValueOrDefault("", Audience.Private);

    /// <inheritdoc/>
    public bool IsDefaultWorker(string peerId, string? folder) =>
        this.IsInAudience(peerId, GetDefaultAudience(folder)) || (_current.Copy.Circles.Trusted.Contains(peerId) && !IsPrivateFolder(folder));

    /// <inheritdoc/>
    public bool IsPrivateFolder(string? folder) => FindFolderSetting(folder) is { IsPrivate: true };

    /// <summary>Replaces the content. Calls must not overlap.</summary>
    public void Update(DirectoryCopy copy)
    {
        _current = new Snapshot(copy, _current.Version + 1);
        Changed?.Invoke();
    }

    private Audience? FindFolderSetting(string? folder)
    {
        var defaults = _current.Defaults;
        var path = folder is null || defaults.Keys.All(key => key.Length == 0) ? null : ProjectFolders.Normalize(folder);
        for (; path is not null; path = Path.GetDirectoryName(path))
        {
            if (defaults.TryGetValue(path, out var audience))
            {
                return audience;
            }
        }

        return null;
    }

    private sealed class Snapshot
    {
        public Snapshot(DirectoryCopy copy, long version)
        {
            (Copy, Version) = (copy, version);
            var (circles, trusted, blocked) = copy.Circles;
            Circles =
            [
                .. circles.Select(c => new CircleInfo(c.Id, c.Name, c.Members.Select(member => member.PeerId).ToFrozenSet(), c.SharesResults)
                {
                    ReviewSinceMs = c.ReviewSinceMs,
                    Reviewers = c.Reviewers,
                }),
            ];

            // Later assignments take precedence.
            trusted.ToList().ForEach(peer => Relations[peer] = PeerRelation.Trusted);
            foreach (var circle in circles)
            {
                foreach (var member in circle.Members)
                {
                    Relations[member.PeerId] = PeerRelation.Member;

                    // The first circle wins, so that the admin of a later circle cannot rename a known peer.
                    Names.TryAdd(member.PeerId, member.DisplayName);
                }

                foreach (var folder in circle.IsDefault ? circle.Folders.Append("") : circle.Folders)
                {
                    Defaults[folder] = Audience.ForCircle(circle.Id);
                }
            }

            blocked.ToList().ForEach(peer => Relations[peer] = PeerRelation.Blocked);
            copy.PrivateFolders.ToList().ForEach(folder => Defaults[folder] = Audience.Private);
        }

        public DirectoryCopy Copy { get; }

        public long Version { get; }

        public IReadOnlyList<CircleInfo> Circles { get; }

        public Dictionary<string, PeerRelation> Relations { get; } = [];

        public Dictionary<string, string> Names { get; } = [];

        public Dictionary<string, Audience> Defaults { get; } = [];
    }
}

using System.Collections.Frozen;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Cluster.Transport;
using Hyperspace.Contracts.Circles;

namespace Hyperspace.Actors.Network.Circles.Membership;

/// <summary>The content of a <see cref="PeerDirectory"/>, in a form that can be sent to the peer's other processes. It contains no keys.</summary>
/// <param name="Circles">The circles of which this peer is a member, and the trusted and blocked peers.</param>
/// <param name="Bindings">The audiences that the user chose. The empty folder holds the choice for the whole peer.</param>
internal sealed record DirectoryCopy(CircleList Circles, IReadOnlyList<ProjectBinding> Bindings)
{
    /// <summary>The names of current and former members, by circle ID. Only the leader has them.</summary>
    public Dictionary<string, CircleNames> Names { get; init; } = [];

    /// <summary>See <see cref="IPeerDirectory.LostCircles"/>. Only the leader has them.</summary>
    public IReadOnlyList<string> LostCircles { get; init; } = [];

    /// <summary>Rebuilds the content in a follower, which does not need the bindings.</summary>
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
    private volatile Snapshot _current = new(new DirectoryCopy(new CircleList([], [], []), []), version: 0, self, () => ProjectCatalog.Empty);
    private volatile ProjectCatalog _catalog = ProjectCatalog.Empty;

    /// <inheritdoc/>
    public event Action? Changed;

    /// <inheritdoc/>
    public long Version => _current.Version;

    /// <inheritdoc/>
    public IReadOnlyList<CircleInfo> Circles => _current.Circles;

    /// <inheritdoc/>
    public IReadOnlyCollection<string> TrustedPeers => _current.Copy.Circles.Trusted;

    /// <inheritdoc/>
    public IReadOnlyList<string> LostCircles => Copy.LostCircles;

    /// <summary>The current content.</summary>
    public DirectoryCopy Copy => _current.Copy;

    /// <inheritdoc/>
    public PeerRelation GetRelation(string peerId) => peerId == self ? PeerRelation.Self : _current.Relations.GetValueOrDefault(peerId);

    /// <inheritdoc/>
    public string? GetDisplayName(string peerId)
    {
        if (peerId == self)
        {
            return displayName;
        }

        if (_current.Names.GetValueOrDefault(peerId) is { } known)
        {
            return known;
        }

        return Copy.Names.Values.Select(names => names.GetName(peerId)).FirstOrDefault(name => name is not null);
    }

    /// <inheritdoc/>
    public string? GetDisplayName(string peerId, Audience audience) => Copy.Names.GetValueOrDefault(audience.Value)?.GetName(peerId);

    /// <inheritdoc/>
    public string GetPerson(string peerId, Audience audience) => Copy.Names.GetValueOrDefault(audience.Value)?.GetPerson(peerId) ?? peerId;

    /// <inheritdoc/>
    public Audience DefaultAudience => Projects.Resolve(null).Audience;

    /// <inheritdoc/>
    public ProjectBindings Projects => _current.Projects;

    /// <summary>Replaces the content. Calls must not overlap.</summary>
    public void Update(DirectoryCopy copy)
    {
        _current = new Snapshot(copy, _current.Version + 1, self, () => _catalog);
        Changed?.Invoke();
    }

    /// <summary>Replaces the circles' repositories and the known checkouts.</summary>
    public void SetCatalog(ProjectCatalog catalog) => _catalog = catalog;

    private sealed class Snapshot
    {
        public Snapshot(DirectoryCopy copy, long version, string self, Func<ProjectCatalog> getCatalog)
        {
            Copy = copy;
            Version = version;
            Circles = [.. copy.Circles.Circles.Select(circle => ToInfo(circle, self))];
            IndexPeers(copy.Circles, self);
            Projects = new ProjectBindings([.. copy.Bindings.Where(binding => binding.Folder.Length > 0)], GetFallback(copy))
            {
                GetCatalog = getCatalog,
                Circles = [.. Circles.Select(circle => circle.Audience)],
            };
        }

        public DirectoryCopy Copy { get; }

        public long Version { get; }

        public IReadOnlyList<CircleInfo> Circles { get; }

        public Dictionary<string, PeerRelation> Relations { get; } = [];

        public Dictionary<string, string> Names { get; } = [];

        public ProjectBindings Projects { get; }

        // Tools, models, tasks and credit are offered to CircleInfo.Members, so leaving the readers out enforces their role for every feature.
        private static bool IsFullMember(CircleView circle, CircleMemberView member, string self) =>
            member.PeerId == self || (member.Role > CircleRole.Reader && !circle.NeedsUpgrade);

        private static CircleInfo ToInfo(CircleView circle, string self)
        {
            var fullMembers = circle.Members.Where(member => IsFullMember(circle, member, self)).Select(member => member.PeerId);
            var guests = circle.Members.Where(member => member.ExpiresAt is not null).Select(member => member.PeerId);
            var own = circle.Members.FirstOrDefault(member => member.PeerId == self);
            return new CircleInfo(circle.Id, circle.Name, fullMembers.ToFrozenSet(), circle.SharesResults)
            {
                Predecessor = circle.Predecessor,
                IsFirst = circle.IsFirst,
                IsReadOnly = own?.Role == CircleRole.Reader,
                ExpiresAt = own?.ExpiresAt,
                Reviewed = [.. circle.Members.Where(member => circle.IsReviewed && member.Role != CircleRole.Admin).Select(member => member.PeerId)],
                Restricted = [.. circle.TakenDownAuthors, .. guests],
            };
        }

        private static ProjectScope GetFallback(DirectoryCopy copy)
        {
            var circles = copy.Circles.Circles;
            return circles.FirstOrDefault(circle => circle.IsDefault) switch
            {
                { } chosen => new ProjectScope(Audience.ForCircle(chosen.Id), ScopeKind.Default),
                null when copy.Bindings.Any(b => b.Folder.Length == 0) => new ProjectScope(Audience.Private, ScopeKind.Bound),
                null => new ProjectScope(Audience.Private, circles.Count == 0 ? ScopeKind.Default : ScopeKind.Unbound),
            };
        }

        private void IndexPeers(CircleList list, string self)
        {
            var (circles, trusted, blocked) = list;

            // Later assignments take precedence.
            foreach (var peer in trusted)
            {
                Relations[peer] = PeerRelation.Trusted;
            }

            foreach (var circle in circles)
            {
                foreach (var member in circle.Members)
                {
                    if (IsFullMember(circle, member, self))
                    {
                        Relations[member.PeerId] = PeerRelation.Member;
                    }
                    else
                    {
                        Relations.TryAdd(member.PeerId, PeerRelation.Reader);
                    }

                    // The first circle wins, so that the admin of a later circle cannot rename a known peer.
                    Names.TryAdd(member.PeerId, member.DisplayName);
                }
            }

            foreach (var peer in blocked)
            {
                Relations[peer] = PeerRelation.Blocked;
            }
        }
    }
}

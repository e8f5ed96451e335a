using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Contracts.Circles;

namespace Hyperspace.Actors.Network.Access;

/// <summary>A circle of which this peer is a member.</summary>
/// <param name="Id">The circle's ID, which is the same on every member.</param>
/// <param name="Name">The circle's local name.</param>
/// <param name="Members">The peer IDs of this peer and of the other members, except readers.</param>
/// <param name="SharesResults">Whether this peer includes tool results in the runs that it shares with the circle.</param>
public sealed record CircleInfo(string Id, string Name, IReadOnlySet<string> Members, bool SharesResults)
{
    /// <summary>The audience that consists of the circle's members.</summary>
    public Audience Audience => Audience.ForCircle(Id);

    /// <inheritdoc cref="CircleView.Predecessor"/>
    public string? Predecessor { get; init; }

    /// <inheritdoc cref="CircleView.IsFirst"/>
    public bool IsFirst { get; init; }

    /// <summary>Whether this peer is only a reader, so that its text stays private.</summary>
    public bool IsReadOnly { get; init; }

    /// <summary>The time at which this peer's stay as a guest ends, or null if it is no guest.</summary>
    public DateTimeOffset? ExpiresAt { get; init; }

    /// <summary>The peer IDs of the members whose text needs an admin's approval.</summary>
    public IReadOnlyList<string> Reviewed { get; init; } = [];

    /// <summary>The peer IDs of the other members whose public text is not trusted: guests, and authors of text that is taken down.</summary>
    public IReadOnlyList<string> Restricted { get; init; } = [];
}

/// <summary>
/// The user's trust decisions: circles, trusted peers and blocked peers. Reads are thread-safe and cost one lookup. The directory is available in every process
/// of a peer. Until it is loaded, every other peer is a stranger.
/// </summary>
public interface IPeerDirectory
{
    /// <summary>Raised after a change, on an arbitrary thread. Handlers must return quickly.</summary>
    event Action? Changed;

    /// <summary>A counter that increases with every change. Use it to invalidate cached values.</summary>
    long Version { get; }

    /// <summary>The circles of which this peer is a member.</summary>
    IReadOnlyList<CircleInfo> Circles { get; }

    /// <summary>The names of the circles in which this peer's membership has expired or was ended by an admin.</summary>
    IReadOnlyList<string> LostCircles => [];

    /// <summary>The IDs of the peers that the user trusts individually.</summary>
    IReadOnlyCollection<string> TrustedPeers => [];

    /// <summary>Returns a peer's relation to this peer.</summary>
    PeerRelation GetRelation(string peerId);

    /// <summary>Returns the name of a current or former member of one circle, or null.</summary>
    string? GetDisplayName(string peerId, Audience audience) => null;

    /// <summary>Returns the display name of this peer or of a current or former circle member, or null for any other peer.</summary>
    string? GetDisplayName(string peerId);

    /// <summary>Returns an ID that is equal for all linked devices of one person in a circle. For any other audience, returns the peer's own ID.</summary>
    string GetPerson(string peerId, Audience audience) => peerId;

    /// <summary>The audience of a request that has no project: a circle, or private. Never public.</summary>
    Audience DefaultAudience { get; }

    /// <summary>The user's choices of audiences for project folders.</summary>
    ProjectBindings Projects => new([], new ProjectScope(DefaultAudience, ScopeKind.Default));
}

/// <summary>Access checks that are based on an <see cref="IPeerDirectory"/>.</summary>
public static class PeerDirectoryExtensions
{
    /// <summary>The name of the public audience in the API and the CLI.</summary>
    public const string PublicName = "public";

    /// <summary>The name of the private audience in the API and the CLI.</summary>
    public const string PrivateName = "private";

    /// <summary>Returns whether a peer is this peer, a circle member or a trusted peer.</summary>
    public static bool IsTrusted(this IPeerDirectory directory, string peerId) =>
        directory.GetRelation(peerId) is PeerRelation.Self or PeerRelation.Member or PeerRelation.Trusted;

    /// <summary>Returns whether the transport exempts a peer from the limits for strangers: the peer is trusted, or reads a circle.</summary>
    public static bool IsKnown(this IPeerDirectory directory, string peerId) =>
        directory.GetRelation(peerId) is not (PeerRelation.Stranger or PeerRelation.Blocked);

    /// <summary>
    /// Returns whether a record is trusted. A circle record stays trusted after its author leaves, unless the author is blocked. Use this overload only for
    /// records that come from the record store or that are public.
    /// </summary>
    public static bool IsTrusted(this IPeerDirectory directory, string author, Audience audience) =>
        directory.GetRelation(author) switch
        {
            // Publishing must not be a way around review, a takedown or a guest's expiry.
            PeerRelation.Member when audience.IsPublic => directory.TrustedPeers.Contains(author)
                || !directory.Circles.Any(circle => DistrustsPublicText(circle, author)),
            PeerRelation.Blocked => false,
            _ => directory.IsTrusted(author) || directory.FindCircle(audience) is not null,
        };

    /// <summary>Returns whether a member's descriptions of tools may reach agents only through a circle's review.</summary>
    public static bool NeedsReview(this IPeerDirectory directory, string peerId) =>
        directory.Circles.Any(circle => circle.Members.Contains(peerId) && circle.Reviewed.Contains(peerId)) && !directory.TrustedPeers.Contains(peerId);

    /// <summary>Returns the directory as a scope sees it: other circles do not exist, and their members are strangers.</summary>
    public static IPeerDirectory In(this IPeerDirectory directory, ProjectScope scope) =>
        scope.Kind == ScopeKind.Peer ? directory : new ScopedDirectory(directory, scope);

    /// <summary>Adds the facts about the peer's circles that decide which earlier records a scope includes.</summary>
    public static ProjectScope Complete(this IPeerDirectory directory, ProjectScope scope)
    {
        var owner = scope.Audience.Owner;
        var hasPrivateProjects = directory.Projects.HasPrivateProjects || scope.IsPrivateProject;
        var hasNoOtherCircle = directory.Circles.All(circle => circle.Id == owner);
        var isFirstCircle = directory.Circles.Any(circle => circle.IsFirst && circle.Id == owner);
        return scope with
        {
            ProjectIds = directory.FindCircle(scope.Audience)?.Predecessor is { } replaced ? [.. scope.ProjectIds, replaced] : scope.ProjectIds,
            OtherCircles = [.. directory.Circles.Select(circle => circle.Id).Where(id => id != owner)],
            IsOnlyScope = hasNoOtherCircle && !hasPrivateProjects,
            IsFirstScope = (hasNoOtherCircle || isFirstCircle) && !hasPrivateProjects,
        };
    }

    /// <summary>Returns the scope of the agents that read an audience's records: its circle or project, else the default if that includes them.</summary>
    public static ProjectScope GetReaderScope(this IPeerDirectory directory, Audience audience)
    {
        var own = new ProjectScope(directory.FindCircle(Audience.ForCircle(audience.Owner))?.Audience ?? Audience.PrivateTo(audience.Owner));
        if (!own.Audience.IsPrivate || own.IsPrivateProject)
        {
            return directory.Complete(own);
        }

        var usual = directory.Complete(new(directory.DefaultAudience));
        return usual.Includes(own.Audience) ? usual : directory.Complete(new(Audience.Private));
    }

    /// <summary>Returns a scope itself or, if it includes everything, the scope of the agents for which it writes.</summary>
    public static ProjectScope GetReaderScope(this IPeerDirectory directory, ProjectScope scope) =>
        scope.IsUnrestricted ? directory.GetReaderScope(directory.In(scope).DefaultAudience) : scope;

    /// <summary>Returns the audience of a run, lesson or vote that names none. Public sharing never overrides the audience of a project.</summary>
    public static Audience GetSharingAudience(this IPeerDirectory directory, ProjectScope scope, ShareMode share)
    {
        var sharesPublicly = share == ShareMode.Public && scope.Kind is ScopeKind.Default or ScopeKind.Peer;
        return sharesPublicly ? scope.Confine(Audience.Public) : directory.In(scope).DefaultAudience;
    }

    /// <summary>Returns whether a peer belongs to an audience.</summary>
    public static bool IsInAudience(this IPeerDirectory directory, string peerId, Audience audience) =>
        directory.GetRelation(peerId) switch
        {
            PeerRelation.Self => true,
            PeerRelation.Blocked => false,
            _ when audience.IsPublic => true,
            _ => directory.FindCircle(audience) is { } circle && circle.Members.Contains(peerId),
        };

    /// <summary>Returns the circle of an audience, or null if the audience is not one of this peer's circles.</summary>
    public static CircleInfo? FindCircle(this IPeerDirectory directory, Audience audience) =>
        audience.CircleId is { } id ? directory.Circles.FirstOrDefault(circle => circle.Id == id) : null;

    /// <summary>Returns the audience for records of payments with another peer: the first common circle, or the public if there is none.</summary>
    public static Audience GetPaymentAudience(this IPeerDirectory directory, string peerId) =>
        directory.Circles.FirstOrDefault(circle => circle.Members.Contains(peerId))?.Audience ?? Audience.Public;

    /// <summary>Returns the name of an audience for results: <c>private</c>, <c>public</c> or a circle's name.</summary>
    public static string GetAudienceName(this IPeerDirectory directory, Audience audience)
    {
        if (audience.IsPublic)
        {
            return PublicName;
        }

        if (audience.IsPrivate)
        {
            return PrivateName;
        }

        return directory.FindCircle(audience)?.Name ?? "a former circle";
    }

    private static bool DistrustsPublicText(CircleInfo circle, string author) =>
        circle.Members.Contains(author) && (circle.Restricted.Contains(author) || circle.Reviewed.Contains(author));

    private sealed class ScopedDirectory(IPeerDirectory all, ProjectScope scope) : IPeerDirectory
    {
        public event Action? Changed
        {
            add => all.Changed += value;
            remove => all.Changed -= value;
        }

        public long Version => all.Version;

        public IReadOnlyList<CircleInfo> Circles
        {
            get
            {
                if (scope.IsUnrestricted)
                {
                    return all.Circles;
                }

                if (all.FindCircle(scope.Audience) is { } circle)
                {
                    return [circle];
                }

                return [];
            }
        }

        public IReadOnlyCollection<string> TrustedPeers => all.TrustedPeers;

        public Audience DefaultAudience => scope.Confine(scope.Audience);

        public string GetPerson(string peerId, Audience audience) => all.GetPerson(peerId, audience);

        public PeerRelation GetRelation(string peerId)
        {
            var relation = all.GetRelation(peerId);
            if (relation != PeerRelation.Member || scope.IsUnrestricted || all.IsInAudience(peerId, scope.Audience))
            {
                return relation;
            }

            return TrustedPeers.Contains(peerId) ? PeerRelation.Trusted : PeerRelation.Stranger;
        }

        public string? GetDisplayName(string peerId)
        {
            if (all.GetDisplayName(peerId, scope.Audience) is { } name)
            {
                return name;
            }

            if (!scope.IsUnrestricted && GetRelation(peerId) is PeerRelation.Stranger or PeerRelation.Reader)
            {
                return null;
            }

            return all.GetDisplayName(peerId);
        }
    }
}

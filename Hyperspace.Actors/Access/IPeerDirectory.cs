using Hyperspace.Actors.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;

namespace Hyperspace.Actors.Access;

/// <summary>A circle of which this peer is a member.</summary>
/// <param name="Id">The circle's ID, which is the same on every member.</param>
/// <param name="Name">The circle's local name.</param>
/// <param name="Members">The peer IDs of the members, including this peer.</param>
/// <param name="SharesResults">Whether this peer includes tool results in the runs that it shares with the circle.</param>
public sealed record CircleInfo(string Id, string Name, IReadOnlySet<string> Members, bool SharesResults)
{
    /// <summary>The audience that consists of the circle's members.</summary>
    public Audience Audience => Audience.ForCircle(Id);

    /// <inheritdoc cref="CircleView.ReviewSinceMs"/>
    public ulong? ReviewSinceMs { get; init; }

    /// <inheritdoc cref="CircleView.Reviewers"/>
    public IReadOnlyList<string> Reviewers { get; init; } = [];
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

    /// <summary>The IDs of the peers that the user trusts individually.</summary>
    IReadOnlyCollection<string> TrustedPeers => [];

    /// <summary>Returns a peer's relation to this peer.</summary>
    PeerRelation GetRelation(string peerId);

    /// <summary>Returns the display name of this peer or of a circle member, or null for any other peer.</summary>
    string? GetDisplayName(string peerId);

    /// <summary>Returns the default audience for text: a circle, or private if there is none. The result is never public.</summary>
    /// <param name="folder">The absolute path of the agent's working directory, or null for the peer-wide default.</param>
    Audience GetDefaultAudience(string? folder = null);

    /// <summary>
    /// Returns whether a peer may receive a task that specifies no audience. This peer, members of the folder's default circle and individually trusted
    /// peers qualify. In a private folder, only this peer qualifies.
    /// </summary>
    /// <param name="peerId">The worker's peer ID.</param>
    /// <param name="folder">The absolute path of the agent's working directory, or null for the peer-wide default.</param>
    bool IsDefaultWorker(string peerId, string? folder);

    /// <summary>Returns whether the user has made a folder private. A folder without a setting inherits that of its nearest configured parent.</summary>
    bool IsPrivateFolder(string? folder) => false;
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

    /// <summary>
    /// Returns whether a record is trusted. A circle record stays trusted after its author leaves, unless the author is blocked. Use this overload only for
    /// records that arrived through <see cref="ICircleRecords"/> or that are public.
    /// </summary>
    public static bool IsTrusted(this IPeerDirectory directory, string author, Audience audience) =>
        directory.IsTrusted(author) || (directory.FindCircle(audience) is not null && directory.GetRelation(author) != PeerRelation.Blocked);

    /// <summary>Returns whether a peer belongs to an audience.</summary>
    public static bool IsInAudience(this IPeerDirectory directory, string peerId, Audience audience) =>
        directory.GetRelation(peerId) switch
        {
            PeerRelation.Self => true,
            PeerRelation.Blocked => false,
            _ => audience.IsPublic || directory.FindCircle(audience)?.Members.Contains(peerId) == true,
        };

    /// <summary>Returns the circle of an audience, or null if the audience is not one of this peer's circles.</summary>
    public static CircleInfo? FindCircle(this IPeerDirectory directory, Audience audience) =>
        audience.CircleId is { } id ? directory.Circles.FirstOrDefault(circle => circle.Id == id) : null;

    /// <summary>Returns the audience for records of payments with another peer: the first common circle, or the public if there is none.</summary>
    public static Audience GetPaymentAudience(this IPeerDirectory directory, string peerId) =>
        directory.Circles.FirstOrDefault(circle => circle.Members.Contains(peerId))?.Audience ?? Audience.Public;

    /// <summary>Resolves the <c>audience</c> parameter of a request.</summary>
    /// <param name="directory">The directory.</param>
    /// <param name="name"><c>private</c>, <c>public</c>, a circle's name, or null for the default audience.</param>
    /// <param name="folder">The absolute path of the agent's working directory, or null if it is unknown.</param>
    public static Reply<Audience> ResolveAudience(this IPeerDirectory directory, string? name, string? folder = null) =>
        name switch
        {
            null => directory.GetDefaultAudience(folder),
            PublicName => Audience.Public,
            PrivateName => Audience.Private,
            _ when directory.Circles.FirstOrDefault(circle => circle.Name == name) is { } circle => circle.Audience,
            _ => new Refusal(
                ErrorCodes.InvalidParams,
                $"Unknown audience '{Truncation.ToLength(name, 64)}'. Nothing was shared. "
                    + $"Use one of: {string.Join(", ", directory.Circles.Select(circle => circle.Name).Prepend(PrivateName).Append(PublicName))}."
            ),
        };

    /// <summary>Returns the name of an audience for results: <c>private</c>, <c>public</c> or a circle's name.</summary>
    public static string GetAudienceName(this IPeerDirectory directory, Audience audience) =>
        audience.IsPublic ? PublicName
        : audience.IsPrivate ? PrivateName
        : directory.FindCircle(audience)?.Name ?? "a former circle";
}

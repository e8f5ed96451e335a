using System.Security.Cryptography;
using System.Text;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Contracts.Circles;

/// <summary>The reason that a request has its <see cref="ProjectScope"/>.</summary>
public enum ScopeKind
{
    /// <summary>The user chose the audience for the project, the token or the request.</summary>
    Bound,

    /// <summary>The peer's default audience applies.</summary>
    Default,

    /// <summary>The request could belong to several audiences, so it is private until the user chooses one.</summary>
    Unbound,

    /// <summary>The user asked for all circles. The request can read and call everything, and writes to its project's audience.</summary>
    All,

    /// <summary>The request comes from the peer itself. It can read and call everything, and writes to the peer's default audience.</summary>
    Peer,
}

/// <summary>The part of a peer's data that a request may read, write, call and export.</summary>
/// <remarks>
/// The API resolves one scope per request, from the caller's token, folder and named circle, and sets it on every <see cref="ScopedCommand"/>.
/// Each store then applies it in three steps:
/// <list type="number">
/// <item><see cref="Includes"/> admits a record by its audience, which separates circles and private projects.</item>
/// <item><see cref="Allows"/>, <see cref="Owns"/> and <see cref="OwnsText"/> separate tenants. A token owns data if it has all of its writer's task
/// types.</item>
/// <item><see cref="Limit"/> narrows the audience of new text, by the caller's place and by the outside text that the caller has read.</item>
/// </list>
/// A token's request cannot widen its scope. A record outside the scope is treated as missing, and text never gets a wider audience than was requested.
/// </remarks>
/// <param name="Audience">The audience of the request's text: a circle, or private. Never public.</param>
/// <param name="Kind">The reason for the audience.</param>
public sealed record ProjectScope(Audience Audience, ScopeKind Kind = ScopeKind.Bound)
{
    private const int TenantIdBytes = 8;
    private const double OwnPathBonus = 0.2;
    private const double MaxSidePenalty = 0.1;

    /// <summary>The prefix that distinguishes a project from a circle as an <see cref="Audience.Owner"/>.</summary>
    public const string ProjectPrefix = "project-";

    /// <summary>The scope that includes everything.</summary>
    public static ProjectScope Unrestricted { get; } = new(Audience.Private, ScopeKind.Peer);

    /// <summary>The name of the request's repository, or null if there is none.</summary>
    public string? Project { get; init; }

    /// <summary>The other names under which the project's lessons were recorded, such as those of its earlier remotes and its forks.</summary>
    public IReadOnlyList<string> ProjectAliases { get; init; } = [];

    /// <summary>The name of a listed project that resembles this unlisted repository, or null. A person must confirm that they are the same.</summary>
    public string? RelatedProject { get; init; }

    /// <summary>Whether a person has listed or bound the place, with its present remote.</summary>
    public bool IsListed { get; init; }

    /// <summary>Whether the request's text stays private, because it comes from a coding agent that worked outside the circle's repositories.</summary>
    public bool IsConfined { get; init; }

    /// <summary>The unlisted working tree that causes <see cref="IsConfined"/>, or null if the agent worked in no repository.</summary>
    public string? UnlistedCheckout { get; init; }

    /// <summary>Whether the caller named the audience of its text. The request is then refused instead of getting another audience.</summary>
    public bool IsAudienceExplicit { get; init; }

    /// <summary>Whether a program's code named the audience, so that a stranger's text cannot have chosen it. The text keeps its origin.</summary>
    public bool IsAudienceFinal { get; init; }

    /// <summary>The path of the request's working tree, or null if there is none.</summary>
    public string? Checkout { get; init; }

    /// <summary>The request's folder relative to the repository's root, with forward slashes. Empty for the root.</summary>
    public string Location { get; init; } = "";

    /// <summary>The origin of the lessons and notes that the request writes.</summary>
    public TextOrigin Origin { get; init; }

    /// <summary>The owner IDs of the request's project. Through them, a project keeps its private records after it is bound to a circle.</summary>
    public IReadOnlyList<string> ProjectIds { get; init; } = [];

    /// <summary>The IDs of the peer's other circles. If null, the scope includes only its own and public records.</summary>
    public IReadOnlyList<string>? OtherCircles { get; init; }

    /// <summary>Whether the peer has no other circle and no private project.</summary>
    public bool IsOnlyScope { get; init; }

    /// <summary>Whether the scope is the only one, or would be the only one without later circles. It keeps the earlier records.</summary>
    public bool IsFirstScope { get; init; }

    /// <summary>Whether the request must not change public records, because its token is bound to one audience.</summary>
    public bool IsTokenBound { get; init; }

    /// <summary>The ID of the agent token whose limit applies to the request's payments, or null.</summary>
    public string? TokenId { get; init; }

    /// <summary>The only task types whose lessons, runs and sessions the request may use, or null for all. A token names them.</summary>
    public IReadOnlyList<string>? TaskTypes { get; init; }

    /// <summary>The owner of the request's sessions, tasks and text, or null without a token. It names no token, so a replacement keeps them.</summary>
    public string? Tenant => TaskTypes is null ? null : string.Join(',', TaskTypes.Order(StringComparer.Ordinal));

    /// <summary>The hashes of the task types, joined, which mark the request's lessons and notes. Empty without a token.</summary>
    public string TenantId => string.Concat((TaskTypes ?? []).Order(StringComparer.Ordinal).Select(Hash));

    /// <summary>The namespace of the tenant's idempotency keys and item names, or null for its own name. It passes to a token's replacement.</summary>
    public string? KeySpace { get; init; }

    /// <summary>A hash of <see cref="KeySpace"/> that separates the keys which tenants choose, or an empty string without a token.</summary>
    public string TenantKey => Tenant is { } tenant ? Hash(KeySpace ?? tenant) : "";

    /// <summary>Whether a tenant also reads the team's lessons without a task type. A remote token does not, because it serves customers.</summary>
    public bool ReadsGeneralLessons { get; init; }

    /// <summary>The IDs, names and patterns of the only tools that the request may call, or null for all. A token names them.</summary>
    public IReadOnlyList<string>? Tools { get; init; }

    /// <summary>The IDs of other owners' sessions that a provider may use, because it is working on their tasks.</summary>
    public IReadOnlyList<string> LentSessions { get; init; } = [];

    /// <summary>The caller for which the request's agent works, or null. The request receives only the lessons that this caller may read too.</summary>
    public WorkCaller? OnBehalfOf { get; init; }

    /// <summary>Returns a key that is equal for scopes with the same content. The record's own equality compares its lists by reference.</summary>
    public object ToKey()
    {
        IReadOnlyList<string>?[] lists = [ProjectAliases, ProjectIds, OtherCircles, TaskTypes, Tools, LentSessions];
        var rest = this with { ProjectAliases = [], ProjectIds = [], OtherCircles = null, TaskTypes = null, Tools = null, LentSessions = [] };
        return (rest, string.Join('\0', lists.Select(list => $"{list?.Count}\n{string.Join('\n', list ?? [])}")));
    }

    /// <summary>Whether the scope includes everything.</summary>
    public bool IsUnrestricted => Kind is ScopeKind.All or ScopeKind.Peer;

    /// <summary>Whether the scope is that of a single private project.</summary>
    public bool IsPrivateProject => IsProject(Audience.Owner);

    /// <summary>A key that separates the caches and IDs of scopes. Empty for the first scope, so that entering a circle changes no ID.</summary>
    public string Partition =>
        this switch
        {
            { Tenant: { } tenant } => $"{Audience.Value}({KeySpace ?? tenant})",
            { IsUnrestricted: true } => "*",
            { IsFirstScope: true } => "",
            _ => Audience.Value,
        };

    /// <summary>The audience of the scope's records that stay on this peer.</summary>
    public Audience Private => Audience.PrivateTo(Audience.Owner);

    /// <summary>Returns whether a request in this scope may read and change the data of a task type.</summary>
    public bool Allows(string taskType) => TaskTypes?.Contains(taskType) ?? true;

    /// <summary>Returns whether the scope may use a session, a task or a thread, by the <see cref="Tenant"/> that created it.</summary>
    public bool Owns(string? tenant) => TaskTypes is null || tenant?.Split(',').All(Allows) == true;

    /// <summary>Returns whether the scope may change a lesson or a note, by the <see cref="TenantId"/> that wrote it.</summary>
    public bool OwnsText(string tenantId) => TaskTypes is null || IsTenantOf(tenantId);

    /// <summary>Returns whether the scope has a token with all task types of a <see cref="TenantId"/>. Older text has a <see cref="TenantKey"/>.</summary>
    public bool IsTenantOf(string tenantId)
    {
        var hashes = tenantId.Chunk(2 * TenantIdBytes).Select(digits => new string(digits));
        return TaskTypes is not null && tenantId.Length > 0 && (tenantId == TenantKey || !hashes.Except(TaskTypes.Select(Hash)).Any());
    }

    /// <summary>Returns this scope for a stored <see cref="Tenant"/>.</summary>
    public ProjectScope ForTenant(string? tenant) => this with { TaskTypes = tenant?.Split(',') };

    /// <summary>Returns whether a request in this scope may see a record.</summary>
    /// <param name="audience">The record's audience.</param>
    /// <param name="project">The name of the repository in which the record was written, or null if it is unknown.</param>
    public bool Includes(Audience audience, string? project = null)
    {
        var owner = audience.Owner;
        if (IsUnrestricted || audience.IsPublic || owner == Audience.Owner || ProjectIds.Contains(owner))
        {
            return true;
        }

        var isOrphaned = !IsProject(owner) && OtherCircles is not null && !OtherCircles.Contains(owner);
        if (!isOrphaned)
        {
            return false;
        }

        // A record from before the first circle, or from a circle that the user has left, stays available wherever it cannot reach the wrong circle.
        var isOwnProject = project is not null && (project == Project || ProjectAliases.Contains(project));
        var predatesFirstScope = owner.Length == 0 && IsFirstScope;
        return Audience.IsPrivate || isOwnProject || predatesFirstScope;
    }

    /// <summary>Returns whether a name refers to a project. A bare name such as <c>shop</c> matches <c>team/shop</c> and <c>shop@0b5bf91</c>.</summary>
    public static bool Matches(string? project, string name) =>
        name.Equals(project, StringComparison.OrdinalIgnoreCase) || name.Equals(project?.Split('/')[^1].Split('@')[0], StringComparison.OrdinalIgnoreCase);

    /// <summary>Returns whether a record's project is the request's project, under any of its names.</summary>
    public bool IsInProject(string name) => Matches(Project, name) || ProjectAliases.Contains(name);

    /// <summary>Returns the audience of text from the place in which the caller works. See <see cref="IsConfined"/>.</summary>
    public Audience Confine(Audience wanted) => IsConfined && !wanted.IsPrivate ? Private : wanted;

    /// <summary>Returns the refusal of an explicit audience that <see cref="Limit"/> would change, or null.</summary>
    public Refusal? Validate(Audience wanted, TextOrigin origin)
    {
        if (!IsAudienceExplicit || Limit(wanted, origin) == wanted)
        {
            return null;
        }

        const string AfterStranger =
            "The text was written after reading a stranger's text, so only a person can share it. Omit the audience to hold it for approval, or ask the user.";
        return new(ErrorCodes.OperationDenied, $"Nothing was saved or shared. {(IsConfined ? ExplainConfinement() : AfterStranger)}");
    }

    /// <summary>Explains why the scope is confined, and names the commands that share its text.</summary>
    public string ExplainConfinement()
    {
        const string ShareOne = "To share one lesson, the user can run 'hyperspace lessons publish ID --audience CIRCLE'.";
        if (UnlistedCheckout is null)
        {
            return $"Agents share only their work in the circle's repositories. {ShareOne}";
        }

        var link = RelatedProject is null ? "" : $" It resembles the circle's project {RelatedProject}, but only a person can confirm that link.";
        return $"The circle does not list the repository {UnlistedCheckout}.{link} To list it, the user can run 'hyperspace circle add-repo' there. {ShareOne}";
    }

    /// <summary>Returns the audience that a lesson or note gets now. After a stranger's text, it is private until a person approves it.</summary>
    public Audience Limit(Audience wanted, TextOrigin origin)
    {
        wanted = Confine(wanted);
        if (origin < TextOrigin.Stranger || (IsAudienceFinal && origin == Origin))
        {
            return wanted;
        }

        if (wanted.IsPublic)
        {
            return Private;
        }

        return Audience.PrivateTo(wanted.Owner);
    }

    /// <summary>Returns a bonus from -0.1 to 0.2 for a location in the project: positive on the request's own path, and negative beside it.</summary>
    public double GetNearness(string location)
    {
        var own = Location.Split('/');
        var other = location.Split('/');
        var shared = own.AsSpan().CommonPrefixLength(other);
        if (Location.Length == 0 || location.Length == 0)
        {
            return 0;
        }

        if (shared == Math.Min(own.Length, other.Length))
        {
            return OwnPathBonus;
        }

        return -MaxSidePenalty / (shared + 1);
    }

    /// <summary>Returns whether the scope may delete or replace one of this peer's records.</summary>
    /// <inheritdoc cref="Includes" path="/param"/>
    public bool CanChange(Audience audience, string? project) => Includes(audience, project) && !(audience.IsPublic && IsTokenBound);

    /// <summary>Returns whether the scope may find and call a tool or model. Those without an owner, such as built-in tools, always qualify.</summary>
    public bool CanCall(Audience audience) => audience.Owner.Length == 0 || Includes(audience);

    /// <summary>Returns whether lists and searches show a tool, given by its ID. <see cref="Tools"/> must name a private one.</summary>
    public bool CanFind(string toolId, Audience audience) =>
        CanCall(audience) && (Tools is null || !audience.IsPrivate || Tools.Contains(toolId) || Tools.Contains(toolId.Split('/')[^1]));

    /// <summary>Creates the refusal for something that exists only outside the request's scope.</summary>
    public static Refusal Outside(string code, string subject) =>
        new(code, $"{subject} belongs to another circle or project. Nothing was done. The user can work in that project, or name its circle with --circle.");

    private static bool IsProject(string owner) => owner.StartsWith(ProjectPrefix, StringComparison.Ordinal);

    private static string Hash(string text) => Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(text)), 0, TenantIdBytes);
}

/// <summary>A command whose effect depends on the caller's scope. The local API sets the scope of every such command.</summary>
public abstract record ScopedCommand
{
    /// <summary>The caller's scope. Product code must set it, which a test enforces.</summary>
    public ProjectScope Scope { get; init; } = ProjectScope.Unrestricted;
}

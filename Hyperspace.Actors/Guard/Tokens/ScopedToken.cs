using System.Collections.Immutable;
using Google.Protobuf;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tasks;

namespace Hyperspace.Actors.Guard.Tokens;

/// <summary>The purpose of a token, which determines its permissions. The numbers are stored in the journal.</summary>
public enum TokenScope
{
    /// <summary>Model requests, up to the token's spending limit.</summary>
    Models = 0,

    /// <summary>An agent's work: calling tools, delegating tasks, and using lessons and notes, up to the token's spending limit.</summary>
    Agent = 1,

    /// <summary>Reading metrics.</summary>
    Metrics = 2,

    /// <summary>Capability searches, for another peer's <c>--matrix</c> option.</summary>
    Search = 3,

    /// <summary>A browser's dashboard session.</summary>
    Dashboard = 4,

    /// <summary>The code in a sign-in link, which can only be exchanged for a dashboard session.</summary>
    Link = 5,

    /// <summary>The middleware's methods, for the task types and tools of a <see cref="TokenGrant"/>. It passes the remote listener.</summary>
    Remote = 6,

    /// <summary>An agent's work, and the tools and workers that the token serves over its own connection.</summary>
    Provider = 7,

    /// <summary>A person's link, which rates the runs of a <see cref="TokenGrant"/>'s task types in a browser. It passes the remote listener.</summary>
    Review = 8,
}

/// <summary>The listeners that accept a token. The numbers are stored in the journal.</summary>
public enum TokenReach
{
    /// <summary>The local API and Akka.Remote. Only the tokens of an earlier version have this reach.</summary>
    Legacy = 0,

    /// <summary>The local API.</summary>
    Local = 1,

    /// <summary>Every listener.</summary>
    Remote = 2,
}

/// <summary>The data and tools that a token was given. Tokens with the same task types are one tenant.</summary>
/// <param name="TaskTypes">The task types whose lessons, runs and sessions it may use. The first is its default.</param>
/// <param name="Tools">The tools that it may call: IDs, names, or prefixes of names that end in <c>*</c>. A local token that names none may call all.</param>
public sealed record TokenGrant(IReadOnlyList<string> TaskTypes, IReadOnlyList<string> Tools)
{
    /// <summary>The prefix of an entry of <see cref="Tools"/> that grants an object at the model provider, such as a vector store.</summary>
    public const string ProviderPrefix = "provider:";

    /// <inheritdoc cref="ProjectScope.KeySpace"/>
    public string? KeySpace { get; init; }

    /// <summary>Returns whether an entry of <see cref="Tools"/> starts with <see cref="ProviderPrefix"/>.</summary>
    public static bool IsProviderObject(string entry) => entry.StartsWith(ProviderPrefix, StringComparison.Ordinal);
}

/// <summary>A token that allows part of the local API. It does not contain the secret.</summary>
/// <param name="Name">The name that the user chose.</param>
/// <param name="Limit">The maximum amount that the token can spend over its lifetime. Other currencies count at face value.</param>
/// <param name="CreatedAt">The creation time.</param>
public sealed record ScopedToken(string Name, Amount Limit, DateTimeOffset CreatedAt) : ISyncedOnDemand
{
    /// <summary>The token's purpose.</summary>
    public TokenScope Scope { get; init; }

    /// <summary>The listeners that the token's creator chose.</summary>
    public TokenReach Reach { get; init; }

    /// <summary>Whether the token works from another machine, by its creator's choice or by its scope.</summary>
    public bool IsRemote => Reach == TokenReach.Remote || Scope is TokenScope.Remote or TokenScope.Review;

    /// <summary>Whether the Akka.Remote listener accepts the token.</summary>
    public bool IsAkkaKey => Reach != TokenReach.Local && Scope is TokenScope.Agent or TokenScope.Provider or TokenScope.Search;

    /// <summary>The only audience that the token may use, or null if the token is not bound.</summary>
    public Audience? Audience { get; init; }

    /// <summary>The task types and tools that the user named, or null. <see cref="GetGrant"/> adds the default.</summary>
    public TokenGrant? Grant { get; init; }

    /// <summary>Whether the token's scope allows payments.</summary>
    public bool CanSpend => Scope is TokenScope.Agent or TokenScope.Provider or TokenScope.Models or TokenScope.Remote;

    /// <summary>The expiry time, or null if the token never expires.</summary>
    public DateTimeOffset? ExpiresAt { get; init; }

    /// <summary>The cost of the finished requests, and the reservations of requests that a crash interrupted.</summary>
    public Amount Spent => Amount.MicroUsdc(UsedMicro) - Reserved;

    /// <summary>The amount that is reserved for requests in flight.</summary>
    public Amount Reserved => Amount.MicroUsdc(Reservations.Values.Aggregate(0UL, (sum, micro) => sum + micro));

    /// <summary>The part of the limit that is neither spent nor reserved. Zero for a scope that cannot spend.</summary>
    public Amount Remaining => Amount.MicroUsdc(CanSpend && Limit.MicroUnits > UsedMicro ? Limit.MicroUnits - UsedMicro : 0);

    /// <summary>The token's ID. Unlike the name, it is never reused.</summary>
    public string Id => GetId(SecretHash.Span);

    /// <summary>The SHA-256 hash of the secret.</summary>
    public ByteString SecretHash { get; init; } = ByteString.Empty;

    /// <summary>The sum of <see cref="Spent"/> and <see cref="Reserved"/>, in micro-USDC.</summary>
    internal ulong UsedMicro { get; init; }

    /// <summary>The reserved micro-USDC by request ID. They are not persisted, so after a crash they count as spent.</summary>
    internal ImmutableDictionary<string, ulong> Reservations { get; init; } = [];

    /// <summary>The further micro-USDC that a provider may bill for each request. They are not persisted, so a crash frees them.</summary>
    internal ImmutableDictionary<string, ulong> Holds { get; init; } = [];

    /// <summary>The UTC day of the latest paid reservation, in days since 0001-01-01.</summary>
    internal int Day { get; init; }

    /// <summary>The part of <see cref="UsedMicro"/> from before <see cref="Day"/>.</summary>
    internal ulong EarlierMicro { get; init; }

    internal bool IsRevoked { get; init; }

    // A browser's token must end with the process, because the next program on the port can serve a page that reads it.
    internal bool IsPersistent => Scope is not (TokenScope.Dashboard or TokenScope.Link);

    /// <summary>Returns the ID of the token whose secret has a SHA-256 hash.</summary>
    public static string GetId(ReadOnlySpan<byte> secretHash) => Convert.ToHexStringLower(secretHash[..8]);

    /// <summary>Returns the task type of a token that was given none. Its prefix keeps it apart from the task types that people choose later.</summary>
    public static string GetDefaultTaskType(string name) => TaskTypes.Normalize($"token.{name}");

    /// <summary>Returns the token's grant, or null for a scope that owns no data. By default, a token's only task type is named after it.</summary>
    public TokenGrant? GetGrant() => Grant ?? (CanSpend ? new([GetDefaultTaskType(Name)], []) : null);

    internal string GetTenant() => string.Join(',', (GetGrant()?.TaskTypes ?? []).Order(StringComparer.Ordinal));

    internal string GetKeySpace() => Grant?.KeySpace ?? GetTenant();

    internal ulong GetUsedMicroOn(int day) => day > Day ? 0 : UsedMicro - Math.Min(UsedMicro, EarlierMicro);

    internal bool IsExpired(DateTimeOffset now) => ExpiresAt <= now;
}

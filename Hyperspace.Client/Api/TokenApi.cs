using System.ComponentModel.DataAnnotations;

namespace Hyperspace.Client.Api;

/// <summary>Creates a token that allows part of this API. No token can register programs, read keys or create tokens.</summary>
/// <param name="Name">The token's name: 1 to 64 ASCII letters, digits, dots, underscores or hyphens.</param>
/// <param name="Scope">
/// The token's purpose: "agent" (MCP, A2A, Agent Protocol and the equivalent methods), "provider" (an agent that also serves tools and tasks over its
/// connection), "remote" (middleware on another machine), "review" (a person's link to rate runs), "models" (/v1), "metrics" or "search".
/// </param>
/// <param name="ExpiresInSeconds">The token's lifetime, in seconds. The default is 90 days.</param>
/// <param name="Audience">The only audience that the token may use: a circle's name, or "private". Defaults to that of a bound project.</param>
/// <param name="Limit">The total, in USDC, that an "agent", "provider", "remote" or "models" token can spend. Defaults to 1. With 0, it cannot pay.</param>
/// <param name="TaskTypes">A task type whose lessons and runs the token may use. The first is its default. A local token gets token.NAME.</param>
/// <param name="Tools">
/// A tool that the token may call: an ID, or a name in this circle, which can end in *. Without any, a local token calls all.
/// provider:ID grants a file or another object at the model provider.
/// </param>
/// <param name="Remote">Whether the token also works from another machine. The scopes "remote" and "review" always do.</param>
[Method("token.create", Allow.Owner, ResultText.Trusted)]
public sealed record TokenCreate(
    [MaxLength(64)] string Name,
    [AllowedValues("agent", "provider", "remote", "review", "models", "metrics", "search")] string Scope = "agent",
    [Range(1, 366 * 86_400)] int ExpiresInSeconds = 90 * 86_400,
    [MaxLength(64)] string? Audience = null,
    decimal? Limit = null,
    [MaxLength(32), MaxItemLength(64)] IReadOnlyList<string>? TaskTypes = null,
    [MaxLength(512), MaxItemLength(256)] IReadOnlyList<string>? Tools = null,
    bool Remote = false
) : IRequest<CreatedToken>;

/// <summary>Lists the valid tokens and dashboard sessions, without their secrets.</summary>
[Method("token.list", Allow.Owner, ResultText.Trusted), Repeatable]
public sealed record TokenList : IRequest<IReadOnlyList<TokenInfo>>;

/// <summary>Changes a token's limit, expiry or circle. The token keeps its secret and its spending. Only a new circle closes its connections.</summary>
/// <param name="Name">The token's name.</param>
/// <param name="Limit">The new total, in USDC, that the token can spend, including its spending so far.</param>
/// <param name="ExpiresInSeconds">The token's new lifetime from now, in seconds.</param>
/// <param name="Audience">The name of the circle to which a "review" or "remote" token moves. Requires a person.</param>
[Method("token.update", Allow.Owner, ResultText.Trusted), Repeatable]
public sealed record TokenUpdate(
    [MaxLength(64)] string Name,
    decimal? Limit = null,
    [Range(1, 366 * 86_400)] int? ExpiresInSeconds = null,
    [MaxLength(64)] string? Audience = null
) : IRequest<TokenInfo>;

/// <summary>Revokes and deletes a token, closes its open connections, and returns it.</summary>
/// <param name="Name">The token's name.</param>
[Method("token.revoke", Allow.Owner, ResultText.Trusted)]
public sealed record TokenRevoke([MaxLength(64)] string Name) : IRequest<TokenInfo>;

/// <summary>A scoped token.</summary>
/// <param name="Name">The token's name.</param>
/// <param name="Scope">The token's purpose: a scope of token.create, "dashboard", or "link" for an unused sign-in link.</param>
/// <param name="Audience">The only audience that the token may use, or null if the token is not bound.</param>
/// <param name="Limit">The maximum amount, in USDC, that the token can spend in total. Null for a scope that cannot spend.</param>
/// <param name="Spent">The amount spent, in USDC. It includes the reservations of requests that a crash interrupted.</param>
/// <param name="Reserved">The amount, in USDC, that is reserved for requests in flight.</param>
/// <param name="ExpiresAt">The expiry time, or null if the token never expires.</param>
/// <param name="TaskTypes">The token's task types. Tokens with the same ones are one tenant. Null for a scope that has no runs.</param>
/// <param name="Tools">The tools that were named for the token, or null.</param>
/// <param name="Warnings">After creating or updating the token, the limits and data that it shares with other tokens. Otherwise null.</param>
/// <param name="Lessons">After revoking a review link, the IDs of the remaining lessons that it wrote or taught. Otherwise null.</param>
/// <param name="Remote">Whether the token works from another machine.</param>
public sealed record TokenInfo(
    string Name,
    string Scope,
    string? Audience,
    decimal? Limit,
    decimal Spent,
    decimal Reserved,
    DateTimeOffset? ExpiresAt,
    IReadOnlyList<string>? TaskTypes = null,
    IReadOnlyList<string>? Tools = null,
    IReadOnlyList<string>? Warnings = null,
    IReadOnlyList<string>? Lessons = null,
    bool Remote = false
);

/// <summary>A new token.</summary>
/// <param name="Token">The token's settings.</param>
/// <param name="Secret">The bearer token. The peer stores only its hash, so it cannot be read again.</param>
public sealed record CreatedToken(TokenInfo Token, string Secret);

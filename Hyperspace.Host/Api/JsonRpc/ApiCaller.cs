using Hyperspace.Actors.Tokens;
using Hyperspace.Client.Api;
using Hyperspace.Contracts.Circles;
using Microsoft.AspNetCore.Http;

namespace Hyperspace.Host.Api.JsonRpc;

/// <summary>The client behind a local request, and its permissions. A path that is not listed here is available only to the owner.</summary>
/// <param name="Scope">The scope of the client's token, or null for the owner.</param>
/// <param name="Audience">The only audience that the client may use, or null if its token is not bound.</param>
/// <param name="TokenId">The ID of the client's scoped token, or null if it has none.</param>
internal sealed record ApiCaller(TokenScope? Scope, Audience? Audience = null, string? TokenId = null)
{
    private static readonly AsyncLocal<ApiCaller?> Ambient = new();

    /// <summary>The client that has the API token from the data directory.</summary>
    public static ApiCaller Owner { get; } = new(Scope: null);

    /// <summary>The client of the current request. Code that runs without a token, such as a hook, has the permissions of an unbound agent.</summary>
    public static ApiCaller Current
    {
        get => Ambient.Value ?? new(TokenScope.Agent);
        set => Ambient.Value = value;
    }

    public bool IsOwner => Scope is null;

    public bool IsDashboard => Scope == TokenScope.Dashboard;

    /// <summary>Returns whether the client may call an API method, by any route.</summary>
    public bool MayCall(Allow allowed) =>
        Scope switch
        {
            null => true,
            TokenScope.Agent => allowed.HasFlag(Allow.Agent),
            TokenScope.Dashboard => allowed.HasFlag(Allow.Dashboard),
            TokenScope.Search => allowed.HasFlag(Allow.Search),
            _ => false,
        };

    /// <summary>Returns whether the client may send requests to an HTTP path.</summary>
    public bool MayOpen(PathString path) =>
        (Scope, path.Value?.Split('/').ElementAtOrDefault(1))
            is
                (null, _)
                or
                (TokenScope.Agent, "rpc" or "ws" or "mcp" or "a2a" or "agent-protocol")
                or
                (TokenScope.Dashboard, "ws")
                or
                (TokenScope.Models, "v1")
                or
                (TokenScope.Metrics, "metrics")
                or
                (TokenScope.Search, "rpc");
}

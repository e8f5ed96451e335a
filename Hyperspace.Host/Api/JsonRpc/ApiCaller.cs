using Hyperspace.Actors.Guard.Tokens;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.State;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Hyperspace.Host.CodingAgents;
using Microsoft.AspNetCore.Http;

namespace Hyperspace.Host.Api.JsonRpc;

/// <summary>The kind of a local caller.</summary>
internal enum CallerKind
{
    /// <summary>An SDK's client, a script, or any caller that is not known to be of another kind.</summary>
    Program,

    /// <summary>A coding agent's shell or model request.</summary>
    CodingAgent,

    /// <summary>An MCP client. It is a coding agent that names no audience.</summary>
    McpClient,

    /// <summary>A person at a terminal or in the dashboard, or a script that has a person's grant.</summary>
    Person,
}

/// <summary>The client behind a local request: its permissions, its kind and its place. The defaults grant the least trust.</summary>
/// <param name="Scope">The scope of the client's token, or null for the owner.</param>
/// <param name="Audience">The only audience that the client may use, or null if its token is not bound.</param>
/// <param name="TokenId">The ID of the client's scoped token, or null if it has none.</param>
internal sealed record ApiCaller(TokenScope? Scope, Audience? Audience = null, string? TokenId = null)
{
    /// <summary>The message that refuses a program's approval.</summary>
    public const string PersonRequired = "Only a person can approve this. Nothing was changed. Ask the user to do it in their own terminal.";

    /// <summary>The client that has the API token from the data directory.</summary>
    public static ApiCaller Owner { get; } = new(Scope: null);

    /// <summary>A client without a token: a hook, a resumed webhook or an agent card's reader. It has the permissions of an unbound agent.</summary>
    public static ApiCaller Anonymous { get; } = new(TokenScope.Agent);

    /// <summary>The caller of code that runs outside an authenticated request. It is a program that may call no method and has no project scope.</summary>
    public static ApiCaller Unknown { get; } = Anonymous with { IsUnknown = true };

    /// <summary>Whether the caller is <see cref="Unknown"/> or was derived from it.</summary>
    public bool IsUnknown { get; private init; }

    /// <summary>The task types and tools of the caller's token, or null if the caller is no tenant.</summary>
    public TokenGrant? Grant { get; init; }

    /// <summary>The leader's confirmation of the caller's token, or null unless a follower serves the request.</summary>
    public AgentPass? Pass { get; init; }

    /// <summary>The name of the caller's review link, or null for any other caller.</summary>
    public string? ReviewLink { get; init; }

    /// <summary>Whether the caller is the gateway's own middleware, which acts for a token.</summary>
    public bool IsGateway { get; init; }

    /// <summary>The settings that the gateway stores with the run that it records, or null for any other caller.</summary>
    public string? GatewaySettings { get; init; }

    /// <summary>The budget that the sessions which the caller begins share, or null. Only an MCP client has one.</summary>
    public SessionId? SharedBudget { get; init; }

    /// <summary>The <see cref="Contracts.Tasks.TaskRequest.RepeatKey"/> of the task that the caller begins, or null. Only an MCP client has one.</summary>
    public string? RepeatKey { get; init; }

    public CallerKind Kind { get; init; }

    /// <summary>The working directory, or null if it is unknown.</summary>
    public string? Folder { get; init; }

    /// <summary>The name of the circle to use instead of the project's, or null.</summary>
    public string? Circle { get; init; }

    /// <inheritdoc cref="ProjectScope.OnBehalfOf"/>
    public WorkCaller? OnBehalfOf { get; init; }

    /// <summary>Whether the request comes from the command line, whose options an agent can choose.</summary>
    public bool IsCommand { get; init; }

    /// <summary>The caller's identity in the <see cref="ExposureLog"/>.</summary>
    public LocalReader Reader { get; init; } = LocalReader.ForScript(null);

    /// <summary>The working trees in which hooks have seen the caller work.</summary>
    public IReadOnlyList<string> Checkouts { get; init; } = [];

    /// <summary>Whether the results of API calls reach the caller. An MCP tool that filters results reports the remaining text itself.</summary>
    public bool ReadsResults { get; init; } = true;

    public bool IsPerson => Kind == CallerKind.Person;

    public bool IsCodingAgent => Kind is CallerKind.CodingAgent or CallerKind.McpClient;

    public bool IsOwner => Scope is null;

    /// <summary>Whether the token's scope allows only the tools and task types that it names.</summary>
    public bool IsGrantOnly => Scope is TokenScope.Remote or TokenScope.Review;

    /// <summary>Whether the request may come from another machine, whose folders and headers mean nothing here. It does not change the permissions.</summary>
    public bool IsRemote
    {
        get => field || IsGrantOnly;
        private init;
    }

    /// <summary>The only tools that the client may call, or null if it may call all.</summary>
    public IReadOnlyList<string>? Tools => IsGrantOnly || Grant?.Tools.Count > 0 ? Grant?.Tools : null;

    public bool IsDashboard => Scope == TokenScope.Dashboard;

    /// <summary>The ID of the provider token to whose offers the client is confined, or null for any other client.</summary>
    public string? ProviderId => Scope == TokenScope.Provider ? TokenId : null;

    /// <summary>Returns the holder of a scoped token.</summary>
    public static ApiCaller For(ScopedToken token) =>
        new(token.Scope, token.Audience, token.Id) { Grant = token.GetGrant(), ReviewLink = token.Scope == TokenScope.Review ? token.Name : null };

    /// <summary>Returns the holder of a scoped token on another machine.</summary>
    /// <remarks>An older Akka.Remote key still selects its audience by folder. Ignoring that would send private text to the default circle.</remarks>
    public static ApiCaller ForRemote(ScopedToken token) =>
        For(token) with
        {
            IsRemote = token is not { Reach: TokenReach.Legacy, IsAkkaKey: true },
            Reader = LocalReader.ForToken(token.Id, isCodingAgent: false),
        };

    /// <summary>Returns this token's holder with the kind, place and identity that an HTTP request states.</summary>
    public ApiCaller Identify(HttpRequest http)
    {
        var onBehalfOf = RequestScope.ReadWorkCaller(http.Headers[RequestScope.OnBehalfOfHeader]);

        // A remote caller's other headers describe another machine, and could name another tenant's client.
        if (IsRemote)
        {
            return this with { Reader = LocalReader.ForToken(TokenId!, isCodingAgent: false), OnBehalfOf = onBehalfOf };
        }

        var caller = this with
        {
            Kind = GetKind(http),
            Folder = Read(http, HyperspaceClientOptions.ProjectHeader) ?? Read(http, RequestScope.FolderHeader),
            Circle = Read(http, RequestScope.CircleHeader),
            OnBehalfOf = onBehalfOf,
            IsCommand = http.Headers.ContainsKey(RequestScope.UserHeader),
        };
        return caller with { Reader = caller.GetReader(http) };
    }

    /// <summary>Refuses an approval that does not come from a person. The message omits the grant for scripts, because an agent would use it.</summary>
    /// <exception cref="JsonRpcException">The caller is an agent or a program.</exception>
    public void RequirePerson()
    {
        if (!IsPerson)
        {
            throw JsonRpcException.FromRefusal(new(Contracts.ErrorCodes.OperationDenied, PersonRequired));
        }
    }

    /// <summary>Returns whether the client may call an API method, by any route.</summary>
    public bool MayCall(Allow allowed) =>
        Scope switch
        {
            _ when IsUnknown => false,
            null => true,
            TokenScope.Agent => allowed.HasFlag(Allow.Agent),
            TokenScope.Provider => allowed.HasFlag(Allow.Agent) || allowed.HasFlag(Allow.Provider),
            TokenScope.Dashboard => allowed.HasFlag(Allow.Dashboard),
            TokenScope.Search => allowed.HasFlag(Allow.Search),
            TokenScope.Remote => allowed.HasFlag(Allow.Remote),
            TokenScope.Review => allowed.HasFlag(Allow.Review),
            _ => false,
        };

    /// <summary>Returns whether the client may send requests to an HTTP path.</summary>
    public bool MayOpen(PathString path) =>
        (Scope, path.Value?.Split('/').ElementAtOrDefault(1))
            is
                (null, _)
                or
                (TokenScope.Agent or TokenScope.Provider, "rpc" or "ws" or "files" or "mcp" or "a2a" or "agent-protocol")
                or
                (TokenScope.Dashboard, "ws" or "files")
                or
                (TokenScope.Models or TokenScope.Remote, "v1")
                or
                (TokenScope.Metrics, "metrics")
                or
                (TokenScope.Search or TokenScope.Remote or TokenScope.Review, "rpc");

    private static string? Read(HttpRequest http, string header) =>
        http.Headers[header].ToString() is { Length: > 0 } value ? Uri.UnescapeDataString(value) : null;

    public static bool NamesCodingAgent(string userAgent) => KnownClients.UserAgents.Any(name => userAgent.Contains(name, StringComparison.OrdinalIgnoreCase));

    private CallerKind GetKind(HttpRequest http) =>
        Read(http, RequestScope.UserHeader) switch
        {
            _ when IsDashboard => CallerKind.Person,
            _ when http.Path.StartsWithSegments("/mcp") => CallerKind.McpClient,
            "person" when IsOwner && http.Path.Value is "/rpc" or "/ws" => CallerKind.Person,
            "agent" => CallerKind.CodingAgent,

            // A stranger's model controls the whole agent that it serves, including that agent's MCP calls and shell.
            _ when http.Path.StartsWithSegments("/v1") && NamesCodingAgent(http.Headers.UserAgent.ToString()) => CallerKind.CodingAgent,
            _ => CallerKind.Program,
        };

    private LocalReader GetReader(HttpRequest http) =>
        this switch
        {
            { Kind: CallerKind.Program } when Read(http, HyperspaceClientOptions.ClientHeader) is { } client => LocalReader.ForClient(TokenId + client),
            { Kind: not CallerKind.CodingAgent, TokenId: { } token } => LocalReader.ForToken(token, IsCodingAgent),
            { IsCodingAgent: true } => LocalReader.ForCodingAgent(Read(http, RequestScope.RunHeader), Folder),
            _ => LocalReader.ForScript(Folder),
        };
}

using System.Text.Json;
using Hyperspace.Actors.Guard.Tokens;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Api.JsonRpc;

/// <summary>
/// Holds the <see cref="ApiCaller"/> of the current request, and resolves its <see cref="ProjectScope"/> once, on first use. Precedence: the token's audience,
/// the circle that the user named, the project's audience, the peer's default.
/// </summary>
internal static class RequestScope
{
    /// <summary>The HTTP header that names the circle to use instead of the project's: a circle's name, <c>private</c> or <see cref="AllCircles"/>.</summary>
    public const string CircleHeader = "Hyperspace-Circle";

    /// <summary>The HTTP header that carries the folder that tools may read for an MCP client, URL-encoded. It is also the default project folder.</summary>
    public const string FolderHeader = "Hyperspace-Folder";

    /// <summary>The HTTP header that carries the run ID. All calls on the MCP connection belong to that run.</summary>
    public const string RunHeader = "Hyperspace-Run";

    /// <summary>The HTTP header in which the command line reports its user: <c>person</c> or <c>agent</c>. Any other user is a program.</summary>
    public const string UserHeader = "Hyperspace-User";

    /// <summary>The HTTP header that carries the <c>onBehalfOf</c> of the task or call on which the client works.</summary>
    public const string OnBehalfOfHeader = "Hyperspace-On-Behalf-Of";

    /// <summary>The name that selects the data of all circles and projects.</summary>
    public const string AllCircles = "all";

    /// <summary>The start of the name of a folder that holds a working copy of <c>hyperspace practice</c>.</summary>
    public const string PracticeFolderPrefix = "hyperspace-practice-copy-";

    /// <summary>The notice for a request whose scope is <see cref="ScopeKind.Unbound"/>.</summary>
    public const string UnboundNotice =
        "This project is not bound to a circle, so its text stays private, and no circle's lessons or tools are available. "
        + "To bind it, the user can run 'hyperspace circle use NAME --folder .' in the project. 'hyperspace circle list' shows the names.";

    private const int MaxEchoedNameLength = 64;

    private static readonly AsyncLocal<Request?> Current = new();

    /// <summary>Whether the current request has used its scope, and the scope is unbound.</summary>
    public static bool IsUnbound => Current.Value?.Scope?.Kind == ScopeKind.Unbound;

    /// <summary>The caller's working directory, or null if it is unknown or does not exist on this machine.</summary>
    public static string? LocalFolder => Caller.Folder is { } folder && Path.IsPathFullyQualified(folder) && Directory.Exists(folder) ? folder : null;

    /// <summary>The client of the current request, or <see cref="ApiCaller.Unknown"/> outside a request.</summary>
    public static ApiCaller Caller => Current.Value?.Caller ?? ApiCaller.Unknown;

    /// <summary>The notice that accompanies the current request's result, or null.</summary>
    public static string? Notice
    {
        get => IsUnbound ? UnboundNotice : Current.Value?.Notice;
        set => Current.Value?.Notice = value;
    }

    private static Audience? TokenAudience => Caller.Audience;

    /// <summary>Begins a caller's request. It lasts until the calling async method returns.</summary>
    /// <param name="caller">The caller.</param>
    /// <param name="scope">The request's scope, or null to resolve it from the caller.</param>
    public static void Begin(ApiCaller caller, ProjectScope? scope = null) => Current.Value = new Request(caller) { Scope = scope };

    /// <summary>Declares that the results of API calls are not passed on to the agent, until the calling async method returns.</summary>
    public static void BeginInternal() => Begin(Caller with { ReadsResults = false }, Current.Value?.Scope);

    /// <summary>Begins the scope of an API call. The <c>folder</c> of <c>tool.invoke</c> selects files, so it does not replace a known project.</summary>
    public static void Begin(ApiMethod method, JsonElement parameters)
    {
        var folder = Caller.IsRemote || (method.Name == "tool.invoke" && Caller.Folder is not null) ? null : parameters.FindString("folder");
        Begin(Caller with { Folder = folder ?? Caller.Folder, OnBehalfOf = ReadWorkCaller(parameters.FindString("onBehalfOf")) ?? Caller.OnBehalfOf });
    }

    /// <summary>Reads an <c>onBehalfOf</c>, or returns null if there is none. A damaged value allows only public lessons.</summary>
    public static WorkCaller? ReadWorkCaller(string? text) => string.IsNullOrEmpty(text) ? null : WorkCaller.Parse(text) ?? WorkCaller.Stranger;

    /// <summary>Replaces the scope for the rest of the current API call.</summary>
    public static void Replace(ProjectScope scope) => Current.Value?.Scope = scope;

    /// <summary>Returns the scope of the current request.</summary>
    /// <exception cref="JsonRpcException">The request names an unknown circle, or a project or circle that its token may not use.</exception>
    public static ProjectScope GetRequestScope(this IPeerDirectory directory) => directory.CaptureScope()();

    /// <summary>Resolves the <c>audience</c> parameter of the current request. A null name selects the scope's audience.</summary>
    /// <exception cref="JsonRpcException">The name is not <c>private</c>, <c>public</c> or a circle that the request's token may use.</exception>
    public static Audience ResolveAudience(this IPeerDirectory directory, string? name) => ResolveAudience(directory, name, directory.GetRequestScope());

    /// <summary>Returns whether the peer can hold data that the current request must not see. Data of unknown origin is then left out of lists.</summary>
    public static bool HasOtherScopes(this IPeerDirectory directory) => directory.GetRequestScope() is { IsUnrestricted: false, IsOnlyScope: false };

    /// <summary>Returns the directory as the request's token may see it. A token that is bound to an audience sees no other circle.</summary>
    public static IPeerDirectory ForToken(this IPeerDirectory directory) => TokenAudience is { } limit ? directory.In(new(limit)) : directory;

    /// <summary>Returns the name of the request's project, or null if the request names an audience outside the project.</summary>
    public static string? GetProjectFor(this IPeerDirectory directory, string? audienceName)
    {
        var scope = directory.GetRequestScope();
        var audience = directory.ResolveAudience(audienceName);
        return audience.IsPrivate || audience == scope.Audience ? scope.Project : null;
    }

    /// <summary>Returns a function that gives the current request's scope on any thread.</summary>
    public static Func<ProjectScope> CaptureScope(this IPeerDirectory directory)
    {
        var request = Current.Value ?? new Request(ApiCaller.Unknown);
        return () => request.Scope ??= Confine(directory, request.Caller, Resolve(directory, request.Caller)) with { OnBehalfOf = request.Caller.OnBehalfOf };
    }

    /// <summary>Explains why a scope's text is private, and how to share it.</summary>
    public static string ExplainPrivate(ProjectScope scope) =>
        scope.Kind switch
        {
            _ when scope.IsConfined => scope.ExplainConfinement(),
            ScopeKind.Unbound => UnboundNotice,
            ScopeKind.Bound => "The user made this project private. 'hyperspace circle use NAME --folder .' changes that.",
            _ => "This peer has no default circle. To share, the user can run 'hyperspace circle create NAME'.",
        };

    /// <summary>Refuses a request from a project for data that mixes several circles.</summary>
    /// <exception cref="JsonRpcException">The peer has a circle outside the scope of the request's project or token.</exception>
    public static void RequireAllCircles(this IPeerDirectory directory)
    {
        // A provider receives only the data of its own offers.
        var isScoped = Caller.ProviderId is null && (Caller.Folder is not null || TokenAudience is not null);
        if (isScoped && directory.GetRequestScope() is { IsUnrestricted: false, OtherCircles.Count: > 0 })
        {
            throw Denied($"This list includes the activity of other circles. To see it, pass --circle {AllCircles}.");
        }
    }

    // A person chooses the circle of a token or in an MCP client's HTTP headers. An agent can pass --circle to any command, including 'mcp'.
    private static ProjectScope Confine(IPeerDirectory directory, ApiCaller caller, ProjectScope scope)
    {
        var isChosen = caller is { Audience: not null } or { Kind: CallerKind.McpClient, IsCommand: false, Circle: not (null or AllCircles) };
        return caller.IsCodingAgent && !isChosen ? directory.Projects.ConfineAgent(scope, caller.Folder, caller.Checkouts) : scope;
    }

    private static ProjectScope Resolve(IPeerDirectory directory, ApiCaller caller)
    {
        // The default scope would lack the audience and the spending limit of the lost caller's token.
        if (caller.IsUnknown)
        {
            throw Denied("The request's caller is unknown, so the request was refused. Report this as a bug.");
        }

        // The copy lacks its project's audience, and a recalled lesson would spoil the comparison.
        if (caller.Folder is { } folder && folder.Contains(PracticeFolderPrefix, StringComparison.Ordinal))
        {
            throw Denied("Hyperspace is not available during a practice run. Continue without it.");
        }

        // These tokens belong to another machine, which has no project here.
        if (caller.Scope == TokenScope.Search || caller.IsRemote)
        {
            caller = caller with { Folder = null, Circle = null };
        }

        var scope = directory.Projects.Resolve(caller.Folder);
        if (caller.Audience is { } limit)
        {
            if (scope is { Kind: ScopeKind.Bound, Audience.Owner.Length: > 0 } && scope.Audience != limit)
            {
                throw Denied("The token and the project have different audiences. Create a token in the project, with --circle.");
            }

            scope = new ProjectScope(limit);
        }
        else if (caller.IsDashboard || RequestsAllCircles(directory, caller))
        {
            return scope with { Kind = ScopeKind.All };
        }

        if (caller.Circle is { } name)
        {
            scope = SwitchAudience(scope, ResolveAudience(directory, name, scope));
        }

        return directory.Complete(scope) with
        {
            IsTokenBound = caller.Audience is not null,

            // A model request reserves its token's limit step by step, with or without a session.
            TokenId = caller.Scope is TokenScope.Agent or TokenScope.Provider or TokenScope.Search or TokenScope.Remote ? caller.TokenId : null,
            TaskTypes = caller.Grant?.TaskTypes,
            KeySpace = caller.Grant?.KeySpace,
            Tools = caller.Tools,
            ReadsGeneralLessons = !caller.IsGrantOnly,
        };
    }

    private static bool RequestsAllCircles(IPeerDirectory directory, ApiCaller caller) =>
        caller.IsOwner && caller.Circle == AllCircles && !directory.Circles.Any(circle => circle.Name == AllCircles);

    private static ProjectScope SwitchAudience(ProjectScope scope, Audience audience) =>
        audience switch
        {
            _ when audience == scope.Audience => scope,
            { IsPublic: true } => throw JsonRpcException.BadParams("'public' is not a circle. Pass it as the audience instead."),
            { IsPrivate: true } => new ProjectScope(Audience.PrivateTo(scope.ProjectIds.FirstOrDefault(""))),
            _ => new ProjectScope(audience),
        };

    private static Audience ResolveAudience(IPeerDirectory directory, string? name, ProjectScope scope)
    {
        var circles = directory.ForToken().Circles;
        return name switch
        {
            null => directory.In(scope).DefaultAudience,
            PeerDirectoryExtensions.PrivateName => scope.Private,
            PeerDirectoryExtensions.PublicName when TokenAudience is null => Audience.Public,
            PeerDirectoryExtensions.PublicName => throw Denied("The token is limited to one audience, so it cannot publish."),
            _ => circles.FirstOrDefault(circle => circle.Name == name)?.Audience ?? throw UnknownAudience(name, circles.Select(circle => circle.Name)),
        };
    }

    private static JsonRpcException UnknownAudience(string name, IEnumerable<string> circles)
    {
        var choices = string.Join(", ", circles.Prepend(PeerDirectoryExtensions.PrivateName).Append(PeerDirectoryExtensions.PublicName));
        var message = $"Unknown audience '{Truncation.ToLength(name, MaxEchoedNameLength)}'. Nothing was shared. Use one of: {choices}.";
        return JsonRpcException.FromRefusal(new Refusal(ErrorCodes.InvalidParams, message));
    }

    private static JsonRpcException Denied(string message) => JsonRpcException.FromRefusal(new Refusal(ErrorCodes.OperationDenied, message));

    private sealed record Request(ApiCaller Caller)
    {
        public string? Notice { get; set; }

        public ProjectScope? Scope { get; set; }
    }
}

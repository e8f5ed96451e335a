using System.Text.Json;
using Hyperspace.Actors.Access;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Records;
using Hyperspace.Actors.Tokens;
using Hyperspace.Client;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Hyperspace.Host.Common;
using Microsoft.AspNetCore.Http;

namespace Hyperspace.Host.Api.JsonRpc;

/// <summary>
/// Resolves the <see cref="ProjectScope"/> of the current request, once and on first use. Precedence: the token's audience, the circle that the user named, the
/// project's audience, the peer's default.
/// </summary>
internal static class RequestScope
{
    /// <summary>The HTTP header that names the circle to use instead of the project's: a circle's name, <c>private</c> or <see cref="AllCircles"/>.</summary>
    public const string CircleHeader = "Hyperspace-Circle";

    /// <summary>The HTTP header that carries the folder that tools may read for an MCP client, URL-encoded. It is also the default project folder.</summary>
    public const string FolderHeader = "Hyperspace-Folder";

    /// <summary>The HTTP header that carries the run ID. All calls on the MCP connection belong to that run.</summary>
    public const string RunHeader = "Hyperspace-Run";

    /// <summary>The HTTP header in which the command line reports its user: <c>person</c> or <c>agent</c>.</summary>
    public const string UserHeader = "Hyperspace-User";

    /// <summary>The name that selects the data of all circles and projects.</summary>
    public const string AllCircles = "all";

    /// <summary>The start of the name of a folder that holds a working copy of <c>hyperspace practice</c>.</summary>
    public const string PracticeFolderPrefix = "hyperspace-practice-copy-";

    /// <summary>The notice for a request whose scope is <see cref="ScopeKind.Unbound"/>.</summary>
    public const string UnboundNotice =
        "This project is not bound to a circle, so its text stays private, and no circle's lessons or tools are available. "
        + "To bind it, the user can run 'hyperspace circle use NAME --folder .' in the project. 'hyperspace circle list' shows the names.";

    private static readonly AsyncLocal<Request?> Current = new();

    /// <summary>Whether the current request has used its scope, and the scope is unbound.</summary>
    public static bool IsUnbound => Current.Value?.Scope?.Kind == ScopeKind.Unbound;

    /// <summary>The caller's working directory, or null if it is unknown or does not exist on this machine.</summary>
    public static string? LocalFolder => Current.Value?.Folder is { } folder && Path.IsPathFullyQualified(folder) && Directory.Exists(folder) ? folder : null;

    /// <summary>Whether a person makes the current request, in the dashboard or in a shell that does not belong to an agent.</summary>
    public static bool IsPerson => ApiCaller.Current.IsDashboard || (ApiCaller.Current.IsOwner && Current.Value?.IsPerson == true);

    /// <summary>Whether the current request comes from an agent's shell. A program that uses an SDK is neither that nor a person.</summary>
    public static bool IsAgentShell => Current.Value?.IsPerson == false;

    /// <summary>The caller's name in the <see cref="ExposureLog"/>.</summary>
    public static string Reader =>
        ApiCaller.Current is { Scope: TokenScope.Agent, TokenId: { } token } ? token : Current.Value?.Run?.Insert(0, ExposureLog.Run) ?? "";

    private static Audience? TokenAudience => ApiCaller.Current.Audience;

    /// <summary>Begins the scope of an HTTP request. It lasts until the calling async method returns.</summary>
    public static void Begin(HttpRequest http)
    {
        string? Read(string name) => http.Headers[name].ToString() is { Length: > 0 } value ? Uri.UnescapeDataString(value) : null;
        Current.Value = new Request(
            Read(HyperspaceClientOptions.ProjectHeader) ?? Read(FolderHeader),
            Read(CircleHeader),
            Read(RunHeader),
            Read(UserHeader) is not { } user ? null : user == "person" && http.Path.Value is "/rpc" or "/ws"
        );
    }

    /// <summary>Begins the scope of a call on a connection, whose folder is the default. It lasts until the calling async method returns.</summary>
    public static void Begin(string? folder) =>
        Current.Value = new Request(folder ?? Current.Value?.Folder, Current.Value?.Circle, Current.Value?.Run, Current.Value?.IsPerson);

    /// <summary>Begins the scope of an API call. The <c>folder</c> of <c>tool.invoke</c> selects files, so it does not replace a known project.</summary>
    public static void Begin(ApiMethod method, JsonElement parameters) =>
        Begin(method.Name == "tool.invoke" && Current.Value?.Folder is not null ? null : parameters.FindString("folder"));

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
    public static string? GetProjectFor(this IPeerDirectory directory, string? audienceName) =>
        directory.GetRequestScope() is var scope
        && directory.ResolveAudience(audienceName) is var audience
        && (audience.IsPrivate || audience == scope.Audience)
            ? scope.Project
            : null;

    /// <summary>Returns a function that gives the current request's scope on any thread.</summary>
    public static Func<ProjectScope> CaptureScope(this IPeerDirectory directory)
    {
        var (request, caller) = (Current.Value ?? new Request(null, null), ApiCaller.Current);
        return () => request.Scope ??= Resolve(directory, request, caller);
    }

    /// <summary>Refuses an approval that does not come from a person.</summary>
    /// <exception cref="JsonRpcException">The caller is an agent or a program.</exception>
    public static void RequirePerson()
    {
        if (!IsPerson)
        {
            throw Denied("Only a person can approve this. Nothing was changed. Ask the user to do it in their own terminal or in the dashboard.");
        }
    }

    /// <summary>Explains why a scope's text is private, and how to share it.</summary>
    public static string ExplainPrivate(ProjectScope scope) =>
        scope.Kind switch
        {
            ScopeKind.Unbound => UnboundNotice,
            ScopeKind.Bound => "The user made this project private. 'hyperspace circle use NAME --folder .' changes that.",
            _ => "This peer has no default circle. To share, the user can run 'hyperspace circle create NAME'.",
        };

    /// <summary>Refuses a request from a project for data that mixes several circles.</summary>
    /// <exception cref="JsonRpcException">The peer has a circle outside the scope of the request's project or token.</exception>
    public static void RequireAllCircles(this IPeerDirectory directory)
    {
        if (
            (Current.Value?.Folder is not null || TokenAudience is not null)
            && directory.GetRequestScope() is { IsUnrestricted: false, OtherCircles.Count: > 0 }
        )
        {
            throw Denied($"This list includes the activity of other circles. To see it, pass --circle {AllCircles}.");
        }
    }

    private static ProjectScope Resolve(IPeerDirectory directory, Request request, ApiCaller caller)
    {
        // The copy lacks its project's audience, and a recalled lesson would spoil the comparison.
        if (request.Folder?.Contains(PracticeFolderPrefix, StringComparison.Ordinal) == true)
        {
            throw Denied("Hyperspace is not available during a practice run. Continue without it.");
        }

        // A search token belongs to another peer, which has no project here.
        request = caller.Scope == TokenScope.Search ? new Request(null, null) : request;
        var scope = directory.Projects.Resolve(request.Folder);
        if (caller.Audience is { } limit)
        {
            scope =
                scope is { Kind: ScopeKind.Bound, Audience.Owner.Length: > 0 } && scope.Audience != limit
                    ? throw Denied("The token and the project have different audiences. Create a token in the project, with --circle.")
                    : new ProjectScope(limit);
        }
        else if (caller.IsDashboard || (caller.IsOwner && request.Circle == AllCircles && !directory.Circles.Any(circle => circle.Name == AllCircles)))
        {
            return scope with { Kind = ScopeKind.All };
        }

        if (request.Circle is { } name && ResolveAudience(directory, name, scope) is var named && named != scope.Audience)
        {
            scope =
                named.IsPublic ? throw JsonRpcException.BadParams("'public' is not a circle. Pass it as the audience instead.")
                : named.IsPrivate ? new ProjectScope(Audience.PrivateTo(scope.ProjectIds.FirstOrDefault("")))
                : new ProjectScope(named);
        }

        return scope with
        {
            OtherCircles = [.. directory.Circles.Select(circle => circle.Id).Where(id => id != scope.Audience.Owner)],
            IsOnlyScope =
                directory.Circles.All(circle => circle.Id == scope.Audience.Owner) && !directory.Projects.HasPrivateProjects && !scope.IsPrivateProject,
            IsTokenBound = caller.Audience is not null,
        };
    }

    private static Audience ResolveAudience(IPeerDirectory directory, string? name, ProjectScope scope)
    {
        var circles = directory.ForToken().Circles;
        return name switch
        {
            null => directory.In(scope).DefaultAudience,
            PeerDirectoryExtensions.PrivateName => scope.Private,
            PeerDirectoryExtensions.PublicName => TokenAudience is null
                ? Audience.Public
                : throw Denied("The token is limited to one audience, so it cannot publish."),
            _ => circles.FirstOrDefault(circle => circle.Name == name)?.Audience
                ?? throw JsonRpcException.FromRefusal(
                    new Refusal(
                        ErrorCodes.InvalidParams,
                        $"Unknown audience '{Truncation.ToLength(name, 64)}'. Nothing was shared. "
                            + $"Use one of: private, {string.Concat(circles.Select(c => c.Name + ", "))}public."
                    )
                ),
        };
    }

    private static JsonRpcException Denied(string message) => JsonRpcException.FromRefusal(new Refusal(ErrorCodes.OperationDenied, message));

    private sealed record Request(string? Folder, string? Circle, string? Run = null, bool? IsPerson = null)
    {
        public ProjectScope? Scope { get; set; }
    }
}

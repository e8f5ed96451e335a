using System.Globalization;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Recursive;
using Hyperspace.Actors.Tools.Discovery;
using Hyperspace.Client;
using Hyperspace.Host.Api;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Common;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;
using ModelContextProtocol.AspNetCore;
using ModelContextProtocol.Protocol;
using ModelContextProtocol.Server;

namespace Hyperspace.Host.Endpoints.Mcp;

/// <summary>
/// Serves the peer as an MCP server at <c>/mcp</c>, with the same access checks as the rest of the local API. The endpoint is stateless, so clients of any MCP
/// protocol version keep working after the peer restarts.
/// </summary>
internal static class McpEndpoint
{
    /// <summary>The HTTP header that carries the run ID. All calls on the MCP connection belong to that run.</summary>
    public const string RunHeader = RequestScope.RunHeader;

    /// <summary>
    /// The HTTP header that carries a call's idempotency key. A call that arrives twice with the same key is executed and paid for only once.
    /// </summary>
    public const string CallHeader = "Hyperspace-Call";

    /// <summary>The header that carries the client's total budget, in USDC.</summary>
    public const string BudgetHeader = "Hyperspace-Budget";

    /// <summary>
    /// The HTTP header that lists the network tools to expose as separate MCP tools. Its value is a comma-separated list of PEER/NAME or PEER/NAME#FINGERPRINT
    /// entries.
    /// </summary>
    public const string PinHeader = "Hyperspace-Pin";

    /// <summary>The path to which a client sends DELETE, with its run's headers, when its agent exits.</summary>
    public const string RunPath = "/mcp/run";

    private const string InvalidBudget = $"Invalid {BudgetHeader} header: expected an amount in USDC, such as 0.5. Nothing was run or paid.";
    private const int MaxFolderCharacters = 8192;

    public static IServiceCollection AddMcpEndpoint(this IServiceCollection services)
    {
        services.AddSingleton<IHyperspaceApi>(s => new InProcessApi(s.GetRequiredService<JsonRpcDispatcher>()));
        services.AddSingleton<AgentRunCache>();
        services.AddSingleton<RecentCalls>();
        services.AddSingleton<PinnedToolResolver>();
        services.AddSingleton<PlaybookPrompts>();
        services.AddSingleton<ToolLessons>();
        services
            .AddMcpServer(options =>
            {
                options.ServerInfo = new Implementation { Name = "hyperspace", Version = ProductVersion.Current };
                options.ServerInstructions = McpHandshake.Instructions;
                RevisionFilter.AddTo(options);
            })
            .WithHttpTransport(http =>
            {
                http.SessionMode = HttpServerSessionMode.Stateless;
                http.ConfigureSessionOptions = ConfigureSessionAsync;
            });
        services
            .AddOptions<McpServerOptions>()
            .Configure<IServiceProvider>(
                (options, peer) =>
                    new TaskExtension(
                        new Lazy<IHyperspaceApi>(peer.GetRequiredService<IHyperspaceApi>),
                        new Lazy<IPeerDirectory>(peer.GetRequiredService<IPeerDirectory>)
                    ).AddTo(options)
            );
        return services;
    }

    public static void MapMcpEndpoint(this WebApplication app)
    {
        app.MapDelete(RunPath, CloseRunAsync);
        app.MapMcp("/mcp")
            .AddEndpointFilter(
                async (call, next) =>
                {
                    if (call.HttpContext.Request.Headers.ContainsKey(BudgetHeader) && GetBudget(call.HttpContext) is null)
                    {
                        return Results.Text(InvalidBudget, statusCode: StatusCodes.Status400BadRequest);
                    }

                    // Resolving this service any earlier would create the actor system before the server can report that it is starting.
                    var requests = app.Services.GetRequiredService<RecentCalls>();
                    await requests.InspectAsync(call.HttpContext.Request, IdentifyClient(call.HttpContext));
                    return await next(call);
                }
            );
    }

    private static async Task ConfigureSessionAsync(HttpContext context, McpServerOptions options, CancellationToken cancellationToken)
    {
        var services = context.RequestServices;
        var caller = CreateCaller(context);
        var pinned = await services.GetRequiredService<PinnedToolResolver>().ResolveAsync(context.Request.Headers[PinHeader], caller, cancellationToken);
        options.ToolCollection = [.. BuiltInTools.All.Select(tool => tool.Create(caller))];
        foreach (var tool in pinned)
        {
            // A pinned tool never replaces another tool with the same name.
            options.ToolCollection.TryAdd(tool);
        }

        var playbooks = services.GetRequiredService<PlaybookPrompts>();
        var traces = new SessionTraceResources(caller, services.GetRequiredService<IHyperspaceApi>(), services.GetRequiredService<OutsideText>());
        options.Handlers = new McpServerHandlers
        {
            ListPromptsHandler = (_, ct) => playbooks.ListAsync(ct),
            GetPromptHandler = (request, ct) => playbooks.GetAsync(request.Params!, ct),
            ListResourcesHandler = (_, _) => ValueTask.FromResult(traces.List()),
            ListResourceTemplatesHandler = (_, _) => ValueTask.FromResult(SessionTraceResources.ListTemplates()),
            ReadResourceHandler = (request, ct) =>
                ShownFiles.IsLink(request.Params!.Uri)
                    ? ShownFiles.ReadAsync(services.GetRequiredService<ClientFiles>(), request.Params.Uri, ct)
                    : traces.ReadAsync(request.Params.Uri, ct),
        };
    }

    private static AgentCaller CreateCaller(HttpContext context)
    {
        var services = context.RequestServices;
        var directory = services.GetRequiredService<IPeerDirectory>();
        var scope = directory.GetRequestScope();
        return new AgentCaller(
            services.GetRequiredService<AgentRunCache>(),
            directory.In(scope),
            services.GetRequiredService<CachedTools>(),
            services.GetRequiredService<ToolLessons>(),
            GetHeader(context, RunHeader),
            GetBudget(context),
            GetHeader(context, CallHeader) is { } callId ? RequestScope.Caller.TokenId + callId : null,
            GetHeader(context, RequestScope.FolderHeader, MaxFolderCharacters) is { } folder ? Uri.UnescapeDataString(folder) : null
        )
        {
            Scope = scope,
            Outside = services.GetRequiredService<OutsideText>(),
            Client = IdentifyClient(context),
            Calls = services.GetRequiredService<RecentCalls>(),
            Tasks = services.GetRequiredService<PeerTasks>(),
        };
    }

    private static async Task CloseRunAsync(HttpContext context)
    {
        if (GetHeader(context, RunHeader) is not { } id)
        {
            context.Response.StatusCode = StatusCodes.Status400BadRequest;
            await context.Response.WriteAsync($"The {RunHeader} header is missing.");
            return;
        }

        await CreateCaller(context).GetRun(id).CloseAsync();
        context.Response.StatusCode = StatusCodes.Status204NoContent;
    }

    // Python writes a small amount with an exponent.
    private static decimal? GetBudget(HttpContext context) =>
        decimal.TryParse(
            GetHeader(context, BudgetHeader),
            NumberStyles.AllowDecimalPoint | NumberStyles.AllowExponent,
            CultureInfo.InvariantCulture,
            out var budget
        )
            ? budget
            : null;

    // A stateless server has no session ID, so the headers that a client sends with every request identify it.
    private static string IdentifyClient(HttpContext context)
    {
        var name = GetHeader(context, RunHeader) ?? context.Request.Headers.UserAgent.ToString();
        var budget = GetBudget(context)?.ToString("0.######", CultureInfo.InvariantCulture);
        var folder = GetHeader(context, RequestScope.FolderHeader, MaxFolderCharacters);
        return $"{RequestScope.Caller.TokenId}\n{name}\n{budget}\n{folder}";
    }

    private static string? GetHeader(HttpContext context, string name, int maxLength = AgentRunCache.MaxIdCharacters) =>
        context.Request.Headers[name].ToString() is { Length: > 0 } value && value.Length <= maxLength ? value : null;
}

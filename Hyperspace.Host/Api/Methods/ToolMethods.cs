using System.Text.Json;
using System.Text.Json.Serialization;
using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Recursive;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Search;
using Hyperspace.Actors.Tools;
using Hyperspace.Actors.Tools.Discovery;
using Hyperspace.Actors.Tools.Shop;
using Hyperspace.Client;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Activity;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tools;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Hyperspace.Libp2p;
using Dto = Hyperspace.Client.Api;

namespace Hyperspace.Host.Api.Methods;

/// <summary>Implements the <c>tool.*</c> and <c>bridge.*</c> API methods.</summary>
internal sealed class ToolMethods(
    PeerActors actors,
    ActorSystem system,
    IPeerDirectory directory,
    InterruptedCalls calls,
    CachedTools cached,
    SalesCheck sales,
    VectorStore? vectors = null
) : IApiMethods
{
    private static readonly TimeSpan TimeoutMargin = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan StdioStartTimeout = TimeSpan.FromMinutes(5);
    private static readonly TimeSpan HttpStartTimeout = TimeSpan.FromMinutes(1);

    private static readonly Dictionary<string, string> None = [];

    // Store a provider's settings as they were passed, without nulls for omitted fields.
    private static readonly JsonSerializerOptions ProviderJsonOptions = new(ApiJson.Options) { DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull };

    public IEnumerable<ApiMethod> All() =>
        [
            ApiMethod.Create((Dto.ToolRegister request, CancellationToken ct) => RegisterAsync(request, ct)),
            ApiMethod.Create(
                async (Dto.ToolUnregister request, CancellationToken ct) =>
                {
                    var unregister = new ToolCommands.Unregister(request.Name, Offers.OfCaller);
                    var removed = await actors.AskAsync<ActorKeys.Tools, ToolRegistered>(unregister, cancellationToken: ct);
                    return new Dto.ToolName(removed.ToolId);
                }
            ),
            ApiMethod.Create(
                async (Dto.ToolPrice request, CancellationToken ct) =>
                {
                    var currency = request.Currency is { } code ? Currency.Parse(code) : (Currency?)null;
                    var change = new ToolCommands.SetPrice(request.Name, request.Price.ToAmount(Currency.Usdc).MicroUnits, currency, Offers.OfCaller);
                    return await DescribeAsync(await actors.AskAsync<ActorKeys.Tools, ToolRegistered>(change, cancellationToken: ct));
                }
            ),
            ApiMethod.Create(
                async (Dto.ToolList request, CancellationToken ct) =>
                {
                    var tools = await ListAsync(request, ct);
                    var served = await CountServedAsync(ct);
                    return ApiResults.MapAll(tools.Where(tool => actors.Scope.CanCall(tool.Definition.Audience)), tool =>
                        ApiResults.From(tool, directory) with
                        {
                            Load = ToLoad(cached.GetLoad(tool), served.GetValueOrDefault(tool.Definition.Name)),
                        }
                    );
                }
            ),
            ApiMethod.Create(
                async (Dto.ToolCalls request, CancellationToken ct) =>
                {
                    var query = new ListServedCalls(request.Tool, request.Caller is { } caller ? new(caller) : null, request.Limit, request.Offset);
                    var history = await actors.AskAsync<ActorKeys.CallHistory, CallHistory>(query, cancellationToken: ct);
                    return ApiResults.MapAll(history.Calls, call => ToApi(call, directory));
                }
            ),
            ApiMethod.Create((Dto.ToolDiscover request, CancellationToken ct) => DiscoverAsync(request, ct)),
            ApiMethod.Create((Dto.ToolInvoke request, INotificationSink? client, CancellationToken ct) => InvokeAsync(request, client, ct)),
            ApiMethod.Create(
                async (Dto.ToolCancel request, CancellationToken _) =>
                {
                    var session = await actors.GetSessionAsync(request.SessionId, CancellationToken.None);
                    return new Dto.ToolCancellation(await calls.CancelAsync(session.Id, request.IdempotencyKey));
                }
            ),
            ApiMethod.Create(
                (Dto.ToolStream request, INotificationSink? client, CancellationToken ct) => ToolStreams.ServeAsync(request, client, actors, system, ct)
            ),
            ApiMethod.Create((Dto.ToolRecover request, CancellationToken ct) => RecoverAsync(request, ct)),
            ApiMethod.Create((Dto.BridgeRegisterMcpServer request, CancellationToken ct) => RegisterMcpServerAsync(request, ct)),
            ApiMethod.Create(
                async (Dto.BridgePrepareMcpLogin request, CancellationToken ct) =>
                {
                    var login = await actors.AskAsync<ActorKeys.Tools, McpLoginPrepared>(new ToolCommands.PrepareMcpLogin(request.Url), cancellationToken: ct);
                    return new Dto.PreparedLogin(login.Scopes, login.ResourceMetadata);
                }
            ),
            ApiMethod.Create(
                async (Dto.BridgeStoreMcpLogin request, CancellationToken ct) =>
                {
                    var store = new ToolCommands.StoreMcpLogin(request.Url, request.Login.GetRawText());
                    var stored = await actors.AskAsync<ActorKeys.Tools, McpLoginStored>(store, cancellationToken: ct);
                    return new Dto.StoredLogin(stored.Servers);
                }
            ),
        ];

    private async Task<IEnumerable<DiscoveredTool>> ListAsync(Dto.ToolList request, CancellationToken ct)
    {
        if (request.IncludeCircles)
        {
            return cached.ListTrusted(actors.Scope).Where(tool => tool.Relation is PeerRelation.Self or PeerRelation.Member);
        }

        var own = await actors.AskAsync<ActorKeys.Tools, ToolList>(new ToolCommands.List(Offers.OfCaller), cancellationToken: ct);
        return own.Tools;
    }

    private async Task<Dto.ToolOffer> RegisterAsync(Dto.ToolRegister request, CancellationToken ct)
    {
        var definition = new ToolDefinition(
            request.Name,
            request.Description,
            request.Capabilities ?? [],
            request.InputSchema.GetRawText(),
            (request.Price ?? 0).ToAmount(request.Currency),
            request.PerTokens
        );
        var provider = new ToolProvider(request.Provider.Type, JsonSerializer.Serialize(request.Provider, ProviderJsonOptions));
        var register = new ToolCommands.Register(definition, provider)
        {
            IsPriceOmitted = request.Price is null,
            Audience = Offers.ResolveAudience(directory, request.Audience),
        };
        return await DescribeAsync(await actors.AskAsync<ActorKeys.Tools, ToolRegistered>(register, cancellationToken: ct));
    }

    private async Task<Dto.Either<IReadOnlyList<Dto.Tool>, Dto.Discovery>> DiscoverAsync(Dto.ToolDiscover request, CancellationToken ct)
    {
        await (vectors?.PrepareDiscoveryAsync(request.Query, actors.Scope) ?? Task.CompletedTask).WaitAsync(ct);
        var timeout = TimeSpan.FromMilliseconds(request.TimeoutMs);
        var discover = new ToolCommands.Discover(
            request.Query,
            request.Capabilities ?? [],
            request.MinReputation,
            request.MaxPrice?.ToAmount(request.Currency),
            request.Limit,
            timeout
        )
        {
            MinScore = request.MinScore,

            // Browsing must not raise the price that an agent's call may pay.
            QuotesPrices = !RequestScope.Caller.IsDashboard,
        };
        var found = await actors.AskAsync<ActorKeys.Tools, DiscoveryResult>(discover, timeout + TimeoutMargin, ct);
        var tools = ApiResults.MapAll(found.Tools, tool => ApiResults.From(tool, directory));
        if (!request.Explain)
        {
            return new(tools);
        }

        var tiers = ApiResults.MapAll(found.Tiers, t => new Dto.DiscoveryTier(t.Name, t.Found, ApiResults.ToMilliseconds(t.Duration)));
        return new(new Dto.Discovery(tools, found.Reason, tiers));
    }

    // A tool's list must not depend on the call history, whose failure the peer's health already reports.
    private async Task<Dictionary<string, ServedCount>> CountServedAsync(CancellationToken ct)
    {
        var history = await actors.GetAsync<ActorKeys.CallHistory>(ct);
        var counts = await history.AskEntityAsync<ServedCounts>(new CountServedCalls(), PeerTasks.MaxWait, cancellationToken: ct);
        return (counts.Value?.Tools ?? []).ToDictionary(count => count.Tool);
    }

    private static Dto.ToolLoad? ToLoad((int Busy, int Slots, int Waiting)? load, ServedCount? served) =>
        load is var (busy, slots, waiting) ? new(busy, slots, waiting, served?.Completed ?? 0, served?.Failed ?? 0) : null;

    private async Task<Dto.ToolResult> InvokeAsync(Dto.ToolInvoke request, INotificationSink? client, CancellationToken ct)
    {
        var timeout = request.TimeoutMs is { } ms ? TimeSpan.FromMilliseconds(ms) : ToolCommands.DefaultTimeout;
        var invoke = new ToolCommands.Invoke(new ToolId(request.ToolId), request.Params.ToText() ?? "{}", new SessionId(request.SessionId), timeout)
        {
            KeepsChargedRun = request.IdempotencyKey is not null,
            HandlerSessionId = SessionId.FromNullable(request.HandlerSessionId),
            Scope = actors.Scope,
            IdempotencyKey = request.IdempotencyKey,
            Traceparent = TraceContext.Current,
            NeedsInlineFiles = RequestScope.Caller.IsGrantOnly,
            // Naming a folder grants access to its files, which only the owner may do.
            Folder = RequestScope.Caller.IsOwner ? ValidateFolder(request.Folder) : null,
        };
        if (request.MaxPrice is { } maxPrice)
        {
            var session = await actors.GetSessionAsync(request.SessionId, ct);
            invoke = invoke with { MaxPrice = new ToolPrice(maxPrice.ToAmount(session.Budget.Max.Currency)) };
        }

        var onProgress = ToolProgressObserver.Find(request.ProgressId, client);
        if (request.Fallback is { } query)
        {
            if (invoke.IdempotencyKey is null || string.IsNullOrWhiteSpace(query))
            {
                throw JsonRpcException.BadParams("'fallback' needs a search query, and an 'idempotencyKey' so that a retry cannot pay a second tool.");
            }

            var found = await actors.AskAsync<ActorKeys.Tools, DiscoveryResult>(ToolFallback.CreateSearch(query, invoke.Scope), cancellationToken: ct);
            var fallback = new ToolFallback(TryAsync, ActorRegistry.For(system), directory, cached, system.GetClock());
            var (last, tried) = await fallback.InvokeAsync(invoke, query, found.Tools);
            return last.IsRefused ? throw JsonRpcException.FromRefusal(last.Refusal) : ApiResults.From(last.Value, invoke.Params) with { Tried = tried };
        }

        var result = await calls.InvokeAsync(invoke, onProgress, ct);
        return ApiResults.From(result, invoke.Params);

        async Task<Reply<InvocationResult>> TryAsync(ToolCommands.Invoke attempt)
        {
            try
            {
                return await calls.InvokeAsync(attempt, onProgress, ct);
            }
            catch (JsonRpcException e) when (e.StableCode is { } code)
            {
                return new Refusal(code, e.Message) { Data = e.Details };
            }
        }
    }

    private async Task<Dto.BridgedTools> RegisterMcpServerAsync(Dto.BridgeRegisterMcpServer request, CancellationToken ct)
    {
        var isCommand = request.Url.StartsWith("stdio:", StringComparison.OrdinalIgnoreCase);
        var command = ToCommand(request, directory, isCommand);
        var registered = await actors.AskAsync<ActorKeys.Tools, McpServerRegistered>(command, command.StartTimeout + TimeoutMargin + TimeoutMargin, ct);

        var notice = registered.Available is null
            ? null
            : "No tools were offered. Call this method again, and set \"tools\" to the names of the tools that other peers may "
                + "run. You can also pass \"tools\":[\"*\"] to offer all of them.";
        return new Dto.BridgedTools(
            registered.ToolIds,
            registered.Skipped,
            registered.Withdrawn,
            directory.GetAudienceName(registered.Audience),
            directory.DescribeAccess(registered.Audience, await sales.CheckToolsAsync(registered.ToolIds)),
            registered.Available,
            notice,
            CreateWarning(registered)
        );
    }

    private static ToolCommands.RegisterMcpServer ToCommand(Dto.BridgeRegisterMcpServer request, IPeerDirectory directory, bool isCommand)
    {
        var defaultTimeout = isCommand ? StdioStartTimeout : HttpStartTimeout;
        return new ToolCommands.RegisterMcpServer(
            request.Url,
            request.Args ?? [],
            request.Env ?? None,
            request.Tools,
            (request.Price ?? 0).ToAmount(request.Currency),
            request.Capabilities ?? []
        )
        {
            Headers = request.Headers ?? None,
            IsPriceOmitted = request.Price is null,
            IsStateless = request.Stateless,
            Name = request.Name,
            WorkingDirectory = request.Cwd ?? (isCommand ? RequestScope.LocalFolder : null),
            Sandbox = new SandboxSettings(request.AllowRead ?? [], request.AllowWrite ?? [], request.NoSandbox) { AllowHosts = request.AllowHosts ?? [] },
            Audience = Offers.ResolveAudience(directory, request.Audience),
            StartTimeout = request.StartTimeoutMs is { } ms ? TimeSpan.FromMilliseconds(ms) : defaultTimeout,
        };
    }

    private static string? CreateWarning(McpServerRegistered registered)
    {
        string?[] warnings =
        [
            registered.SandboxWarning,
            registered.WorkingDirectoryProblem is { } problem ? $"{problem} The server runs in the peer's working directory instead." : null,
            registered.ToolListWarning,
        ];
        return string.Join(' ', warnings.OfType<string>()) is { Length: > 0 } warning ? warning : null;
    }

    private static Dto.IncomingCall ToApi(CallServed call, IPeerDirectory directory) =>
        new(
            call.At,
            call.Tool,
            call.Caller?.Value ?? "",
            ApiResults.ToTrust(directory.GetRelation(call.Caller?.Value ?? "")),
            call.Arguments,
            call.InputTokens,
            call.OutputTokens,
            call.Earned.ToDecimal(),
            call.Earned.Currency.Code,
            ApiResults.ToMilliseconds(call.Duration),
            call.Error
        );

    private async Task<Dto.ToolOffer> DescribeAsync(ToolRegistered tool) =>
        new(tool.ToolId, directory.GetAudienceName(tool.Audience), directory.DescribeAccess(tool.Audience, await sales.CheckToolsAsync([tool.ToolId])));

    // Clients send their working folder with every call. Tools that read files check whether this peer can access it.
    private static string? ValidateFolder(string? folder)
    {
        if (folder is null)
        {
            return null;
        }

        if (!Path.IsPathFullyQualified(folder))
        {
            throw JsonRpcException.BadParams($"'folder' must be an absolute path, but was '{folder}'.");
        }

        return Path.TrimEndingDirectorySeparator(folder);
    }

    private async Task<Dto.ToolResult> RecoverAsync(Dto.ToolRecover request, CancellationToken ct)
    {
        SessionView session;
        try
        {
            session = await actors.GetStepsAsync(request.SessionId, from: 0, ct);
        }
        catch (JsonRpcException e) when (e.StableCode == Contracts.ErrorCodes.SessionNotFound)
        {
            var message = $"Session '{request.SessionId}' was not found. Pass the session that made the original call, and use the same project or token.";
            throw JsonRpcException.FromRefusal(new(Contracts.ErrorCodes.SessionNotFound, message));
        }

        var found = await RecoveredResults.FindAsync(system, session, request.ResultId, actors.Scope, ct);
        var result = found.Value ?? throw JsonRpcException.FromRefusal(found.Refusal!);

        // The ID names only the seller. The step names the tool, which may have read a web page.
        var trackOutsideText = actors.Outside.Watch();
        var steps = session.Trace.Where(step => step.Output?.Contains(request.ResultId, StringComparison.Ordinal) == true).ToList();
        await trackOutsideText(steps.Count == 0 ? Contracts.Wire.TextOrigin.Web : ApiResults.From(session with { Trace = steps }).Trace);
        return ApiResults.From(result, "{}");
    }
}

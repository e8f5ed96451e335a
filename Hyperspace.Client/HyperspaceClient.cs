using System.Collections.Concurrent;
using System.Runtime.CompilerServices;
using System.Text.Json;
using Hyperspace.Client.Api;
using Hyperspace.Client.Serving;
using Hyperspace.Client.Transport;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Client;

/// <summary>
/// A client for a peer on this machine or on another. It waits while the peer restarts, and holds back a burst. An interrupted call is retried only if the
/// retry cannot cause duplicate work or a duplicate payment. This type is thread-safe.
/// </summary>
public sealed class HyperspaceClient : IHyperspaceApi, IHyperspaceFiles, IDisposable, IAsyncDisposable
{
    /// <summary>The name of the source of the client's spans, for OpenTelemetry's <c>AddSource</c>.</summary>
    public const string ActivitySourceName = "Hyperspace.Client";

    private const string SessionNotFound = "SESSION_NOT_FOUND";

    // The peer keeps only a few uploads open.
    private const int MaxUploads = 16;

    private static readonly TimeSpan StorageRetryDelay = TimeSpan.FromSeconds(1);

    private readonly SemaphoreSlim _uploads = new(MaxUploads);
    private readonly HyperspaceClientOptions _options;
    private readonly ConcurrentDictionary<OfferHandle, bool> _offers = new();

    // The traces that state.begin returned, with their sessions' IDs.
    private readonly ConditionalWeakTable<object, string> _begunTraces = [];
    private readonly string _sessionKey = Guid.CreateVersion7().ToString("N");
    private string? _sessionId;

    /// <summary>Creates a client. The client does not look for the running peer until the first call.</summary>
    /// <param name="options">The options, or null for the defaults.</param>
    /// <param name="services">The source of the logger and of the handlers' services. Without it, errors go to standard error.</param>
    /// <exception cref="HyperspaceException">The URL is invalid, or has no token.</exception>
    public HyperspaceClient(HyperspaceClientOptions? options = null, IServiceProvider? services = null)
    {
        _options = options is null ? new() : options with { };
        Services = services;
        Log = services?.GetService<ILogger<HyperspaceClient>>() ?? ClientLog.StandardError;
        Connection = new(_options.CreateTransport?.Invoke(Log) ?? new HttpTransport(_options), _options, Log);
    }

    internal ClientConnection Connection { get; }

    internal ILogger Log { get; }

    internal IServiceProvider? Services { get; }

    /// <summary>The task of the calling handler, if this client serves it.</summary>
    private TaskContext? RunningTask => TaskContext.Current is { } task && task.Client == this ? task : null;

    /// <inheritdoc/>
    public Task<TResult> CallAsync<TResult>(IRequest<TResult> request, CancellationToken cancellationToken = default) =>
        SendAsync<TResult>(request, connectTimeout: null, cancellationToken);

    /// <inheritdoc/>
    public async Task<StoredFile> UploadAsync(Stream content, string? name = null, string? mimeType = null, CancellationToken cancellationToken = default)
    {
        var upload = new FileUpload(content, name, mimeType);
        while (true)
        {
            try
            {
                return await SendAsync(upload, cancellationToken).ConfigureAwait(false);
            }
            catch (HyperspaceException e) when (e.Code == "JOURNAL_FAILED" && upload.IsRepeatable && RunningTask is not null)
            {
                // A task's file waits for a full disk, as its text does.
                await Task.Delay(StorageRetryDelay, ClientConnection.Clock, cancellationToken).ConfigureAwait(false);
            }
        }
    }

    /// <inheritdoc/>
    public Task DownloadAsync(JsonElement file, Stream target, CancellationToken cancellationToken = default)
    {
        var download = new FileDownload(StoredFile.From(file), target);
        return Connection.Route == PeerRoute.AkkaRemote
            ? FilePieces.DownloadAsync(this, download, cancellationToken)
            : Connection.TransferAsync(download, cancellationToken);
    }

    /// <summary>Calls a tool and charges the client's default session, which begins with the first call.</summary>
    /// <param name="tool">The tool's ID, or the name of a tool of this peer, a circle member or a trusted peer.</param>
    /// <param name="parameters">An object that is serialized as the tool's parameters.</param>
    /// <param name="maxPrice">The maximum price of the call. Defaults to the tool's last discovered price.</param>
    /// <param name="cancellationToken">Stops the tool, and has its price refunded.</param>
    /// <exception cref="HyperspaceException">The tool was not found, the peer rejected the call, or the tool failed.</exception>
    public async Task<ToolResult> CallToolAsync(string tool, object? parameters = null, decimal? maxPrice = null, CancellationToken cancellationToken = default)
    {
        var id = tool;
        if (!tool.Contains('/', StringComparison.Ordinal))
        {
            id = await FindToolAsync(tool, cancellationToken).ConfigureAwait(false);
        }

        var session = _sessionId ?? await BeginSessionAsync(cancellationToken).ConfigureAwait(false);
        var invoke = new ToolInvoke(id, session, parameters, maxPrice, IdempotencyKey: PreparedCall.NewCallKey());
        ToolResult result;
        try
        {
            result = await CallAsync(invoke, cancellationToken).ConfigureAwait(false);
        }
        catch (HyperspaceException e) when (e.Code == SessionNotFound)
        {
            // The peer deletes idle sessions. Both requests keep their keys, so a false error neither renews the budget nor pays twice.
            await BeginSessionAsync(cancellationToken).ConfigureAwait(false);
            result = await CallAsync(invoke, cancellationToken).ConfigureAwait(false);
        }

        return result.Ok ? result : throw new HyperspaceException(ToolErrors.Read(result), "TOOL_FAILED");
    }

    /// <summary>Delegates a task, and returns when it has ended or has a question. For a plan or a conversation, send a <see cref="RecursiveRun"/>.</summary>
    /// <param name="taskType">The task type that a worker must serve.</param>
    /// <param name="input">A string, a record or other data. A <see cref="StoredFile"/> can stand anywhere in it.</param>
    /// <param name="budget">The maximum cost in USDC. Without it or a session, a handler's subtask draws on its task, and any other must be free.</param>
    /// <param name="audience">The peers whose workers may receive the task: "private", a circle's name or "public" (default: trusted peers).</param>
    /// <param name="idempotencyKey">A key of your own, with which a later process receives the same task instead of paying again.</param>
    /// <param name="sessionId">The session that pays, from <see cref="StateBegin"/>. Give a batch one, so that its tasks can replace a lost worker.</param>
    /// <param name="shareLessons">Whether a worker outside your circle also receives the task type's active lessons. A stranger can keep them.</param>
    /// <param name="cancellationToken">Cancels the task. With an idempotency key, it cancels only the waiting.</param>
    /// <exception cref="HyperspaceException">The peer rejected the task or is unreachable. A failed task is returned instead.</exception>
    public Task<TaskResult> RunTaskAsync(
        string taskType,
        object input,
        decimal? budget = null,
        string? audience = null,
        string? idempotencyKey = null,
        string? sessionId = null,
        bool shareLessons = false,
        CancellationToken cancellationToken = default
    )
    {
        var terms = budget is { } max ? new BudgetTerms(max) : null;
        var run = new RecursiveRun(input, taskType, SessionId: sessionId, Budget: terms, IdempotencyKey: idempotencyKey, Audience: audience);
        return CallAsync(run with { ShareLessons = shareLessons }, cancellationToken);
    }

    /// <summary>Offers a function as a tool until the returned offer is disposed. It replaces this client's earlier offer of the name.</summary>
    /// <param name="name">The tool name.</param>
    /// <param name="description">A description of the tool, written for agents.</param>
    /// <param name="function">
    /// The function, which may be asynchronous. Its parameters, or the properties of its only record, become the tool's parameters. It can also take services,
    /// an <see cref="AssignedCall"/> and a <see cref="CancellationToken"/>. It returns a string, a <see cref="StoredFile"/> or data. If it throws, the caller
    /// is refunded.
    /// </param>
    /// <param name="price">The price per call in USDC, or null for a free tool.</param>
    /// <param name="audience">The peers that can call the tool: "public", "private" or a circle's name (default: your circle, or private).</param>
    /// <param name="atOnce">The maximum number of concurrent calls, from 1 to 100. Further calls wait.</param>
    /// <param name="shareLessons">Whether work for any caller receives your circle's lessons (default: only those that the caller may read).</param>
    /// <param name="cancellationToken">Cancels the registration.</param>
    /// <exception cref="HyperspaceException">The peer rejected the tool or is unreachable.</exception>
    public Task<OfferHandle> OfferAsync(
        string name,
        string description,
        Delegate function,
        decimal? price = null,
        string? audience = null,
        int atOnce = 100,
        bool shareLessons = false,
        CancellationToken cancellationToken = default
    ) =>
        StartOfferAsync(
            FunctionHandler.ForTool(function, new(name, description, default, price, AtOnce: atOnce, Audience: audience, ShareLessons: shareLessons), Services),
            cancellationToken
        );

    /// <summary>Serves tasks of one type until the returned offer is disposed. It replaces this client's earlier worker of the type.</summary>
    /// <param name="taskType">The task type.</param>
    /// <param name="handler">
    /// The handler, which may be asynchronous. It takes the input as a string, a record or a <see cref="StoredFile"/>. It can also take services, a
    /// <see cref="TaskContext"/> and a <see cref="CancellationToken"/>. It returns a string, a file or data. If it throws, the caller is refunded.
    /// </param>
    /// <param name="price">The price per task in USDC, or null for a free worker.</param>
    /// <param name="audience">The peers that can send tasks: "public", "private" or a circle's name (default: your circle, or private).</param>
    /// <param name="atOnce">The maximum number of concurrent tasks, from 1 to 100. Further tasks wait, unpaid.</param>
    /// <param name="description">A description of the work, written for agents.</param>
    /// <param name="shareLessons">Whether work for any caller receives your circle's lessons (default: only those that the caller may read).</param>
    /// <param name="cancellationToken">Cancels the registration.</param>
    /// <exception cref="HyperspaceException">The peer rejected the worker or is unreachable.</exception>
    public Task<OfferHandle> ServeAsync(
        string taskType,
        Delegate handler,
        decimal? price = null,
        string? audience = null,
        int atOnce = 1,
        string description = "",
        bool shareLessons = false,
        CancellationToken cancellationToken = default
    ) =>
        StartOfferAsync(
            FunctionHandler.ForTasks(handler, new(taskType, description, price, AtOnce: atOnce, Audience: audience, ShareLessons: shareLessons), Services),
            cancellationToken
        );

    /// <summary>Lets the offers' running work finish, ends the default session, if a call began it, and disposes the client.</summary>
    public async ValueTask DisposeAsync()
    {
        using (this)
        {
            await DrainAsync().ConfigureAwait(false);
            if (Interlocked.Exchange(ref _sessionId, null) is { } session)
            {
                try
                {
                    await CallBrieflyAsync(new StateEnd(session, From: -1), CancellationToken.None).ConfigureAwait(false);
                }
                catch (HyperspaceException e) when (e.Code is SessionNotFound or HyperspaceException.NoPeer or HyperspaceException.ConnectionLost)
                {
                    // The peer deletes an idle session by itself.
                }
            }
        }
    }

    /// <summary>Disposes the client, and ends its offers without waiting for their calls.</summary>
    public void Dispose()
    {
        AbortOffers();
        Connection.Dispose();
    }

    /// <summary>Calls a method without waiting for a peer that is down.</summary>
    internal Task<TResult> CallBrieflyAsync<TResult>(IRequest<TResult> request, CancellationToken cancellationToken) =>
        SendAsync<TResult>(request, ClientConnection.BriefConnectTimeout, cancellationToken);

    /// <summary>Calls a method whose result is assignable to a type.</summary>
    internal async Task<TResult> SendAsync<TResult>(IRequest request, TimeSpan? connectTimeout, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(request);
        var sent = request switch
        {
            ToolInvoke { Folder: null } invoke when Connection.Route is PeerRoute.DataDirectory or PeerRoute.LocalUrl => invoke with
            {
                Folder = _options.Folder,
            },
            // The other SDKs update a session's trace in place, and the announcement's loop relies on that.
            SelfImprovingRecordTrajectory { Steps: { } steps } run when _begunTraces.TryGetValue(steps, out var id) => run with
            {
                Steps = (await CallAsync(new StateGet(id), cancellationToken).ConfigureAwait(false)).Trace,
            },
            _ => request,
        };
        var result = await Connection.CallAsync(ServedCaller.AddTo(NameHandler(sent)), connectTimeout, cancellationToken).ConfigureAwait(false);
        try
        {
            var value = result.Deserialize(request.ResultType, ApiJson.Options)!;
            if (request is StateBegin && value is Session session)
            {
                _begunTraces.Add(session.Trace, session.Id);
            }

            if (request is StateEnd && value is Session ended && ended.RunningTasks + ended.RunningCalls > 0)
            {
                Log.SessionStillRuns(ended.Id, ended.RunningTasks, ended.RunningCalls);
            }

            return (TResult)value;
        }
        catch (JsonException e)
        {
            throw new HyperspaceException(
                $"The result is unreadable. Use the package of the peer's version. {e.Message}",
                HyperspaceException.ConnectionLost,
                e
            );
        }
    }

    /// <summary>Ties a handler's request to its task, so that both are canceled together. Its session pays only for a task that it awaits.</summary>
    internal IRequest NameHandler(IRequest request) =>
        (request, RunningTask?.SessionId) switch
        {
            (_, null) => request,
            (RecursiveRun { HandlerSessionId: null, Wait: false, SessionId: null, Budget: null } run, var handler) => run with
            {
                HandlerSessionId = handler,
                Budget = 0,
            },
            (RecursiveRun { HandlerSessionId: null } run, var handler) => run with { HandlerSessionId = handler },
            (RecursiveResume { HandlerSessionId: null } resume, var handler) => resume with { HandlerSessionId = handler },
            (ToolStream { HandlerSessionId: null } stream, var handler) => stream with { HandlerSessionId = handler },
            (ToolInvoke { HandlerSessionId: null } call, var handler) => call with { HandlerSessionId = handler },
            _ => request,
        };

    internal void AbortOffers() => _offers.Keys.ToList().ForEach(offer => offer.Abort());

    /// <summary>Closes the offers after their running work.</summary>
    internal Task DrainAsync() => Task.WhenAll(_offers.Keys.Select(offer => offer.DisposeAsync().AsTask()));

    /// <summary>Starts an offer that keeps trying to register.</summary>
    internal OfferHandle BeginOffer(OfferedService service)
    {
        var offer = new OfferHandle(this, service) { DrainTimeout = _options.DrainTimeout };
        _offers.TryAdd(offer, true);
        _ = offer.Completion.ContinueWith(ended => _offers.TryRemove(offer, out _), TaskScheduler.Default);
        return offer;
    }

    /// <summary>Starts an offer, and returns when the peer has registered it.</summary>
    internal async Task<OfferHandle> StartOfferAsync(OfferedService service, CancellationToken cancellationToken)
    {
        var earlier = _offers.Keys;
        var offer = BeginOffer(service);
        await offer.WaitForRegistrationAsync(cancellationToken).ConfigureAwait(false);
        foreach (var replaced in earlier.Where(other => other.ToolId == offer.ToolId))
        {
            // Its running work finishes in the background.
            _ = replaced.CloseAsync(TimeSpan.MaxValue);
        }

        return offer;
    }

    private async Task<StoredFile> SendAsync(FileUpload upload, CancellationToken cancellationToken)
    {
        await _uploads.WaitAsync(cancellationToken).ConfigureAwait(false);
        try
        {
            if (Connection.Route == PeerRoute.AkkaRemote)
            {
                return await FilePieces.UploadAsync(this, upload, cancellationToken).ConfigureAwait(false);
            }

            await Connection.TransferAsync(upload, cancellationToken).ConfigureAwait(false);
            return upload.File!;
        }
        finally
        {
            _uploads.Release();
        }
    }

    // The idempotency key determines the session's ID, so concurrent calls share one session.
    private async Task<string> BeginSessionAsync(CancellationToken cancellationToken)
    {
        var session = await CallAsync(new StateBegin(_options.Budget, IdempotencyKey: _sessionKey), cancellationToken).ConfigureAwait(false);
        _sessionId = session.Id;
        return session.Id;
    }

    // Any stranger can register any name, so a name never selects a stranger's tool.
    private async Task<string> FindToolAsync(string name, CancellationToken cancellationToken)
    {
        var found = await CallAsync(new ToolDiscover(name, MinScore: 0, Limit: 100), cancellationToken).ConfigureAwait(false);
        var trusted = found.List!.FirstOrDefault(tool => tool.Name == name && tool.Trust != "stranger");
        return trusted?.Id
            ?? throw new HyperspaceException($"No trusted peer offers a tool named '{name}'. Pass a tool ID from tool.discover.", "TOOL_NOT_FOUND");
    }
}

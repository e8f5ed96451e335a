using System.Diagnostics;
using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Client.Api;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Client.Transport;

/// <summary>The parameters and the name of a notification, or a call's result without a name.</summary>
internal sealed record PeerMessage(string? Method, JsonNode? Json)
{
    public bool IsResult => Method is null;

    public T Read<T>() => Json.Deserialize<T>(ApiJson.Options)!;
}

/// <summary>Adds retries, backpressure, timeouts, errors and traces to any transport. This type is thread-safe.</summary>
internal sealed class ClientConnection(IPeerTransport transport, HyperspaceClientOptions options, ILogger log) : IDisposable
{
    public static readonly TimeSpan DefaultConnectTimeout = TimeSpan.FromMinutes(1);

    /// <summary>The connect timeout of a request whose sender has another way to cope with an outage.</summary>
    public static readonly TimeSpan BriefConnectTimeout = TimeSpan.FromMilliseconds(500);

    public static readonly ActivitySource Traces = new(HyperspaceClient.ActivitySourceName);

#pragma warning disable RS0030 // The client waits for another process.
    public static readonly TimeProvider Clock = TimeProvider.System;
#pragma warning restore RS0030

    private static readonly TimeSpan BusyTimeout = TimeSpan.FromMinutes(10);
    private static readonly TimeSpan CancelTimeout = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan StaleAddressTimeout = TimeSpan.FromSeconds(5);

    private readonly CallLimiter _limiter = new(transport.Route);
    private readonly BurstCounter _bursts = new();

    // A later process can continue the tasks of a session that has an idempotency key.
    private readonly RecentIds _keyedSessions = new();

    // The tasks that returned a question to an interruptible request. The wait after the answer continues that request.
    private readonly RecentIds _askingTasks = new();
    private volatile bool _hasReachedPeer;

    public PeerRoute Route => transport.Route;

    public TimeSpan ConnectTimeout =>
        options.ConnectTimeout switch
        {
            null => DefaultConnectTimeout,
            { Ticks: < 0 } => TimeSpan.MaxValue,
            { } timeout => timeout,
        };

    private WaitMonitor Waits => LazyInitializer.EnsureInitialized(ref field, () => new(request => SendAsync(request, TimeSpan.Zero, default), log));

    private AwaitedWork Awaited => LazyInitializer.EnsureInitialized(ref field, () => new((request, limit) => SendAsync(request, null, limit), log));

    /// <summary>Returns a request's result. A null timeout selects the client's.</summary>
    /// <exception cref="HyperspaceException">The peer rejected the request or is unreachable.</exception>
    public Task<JsonNode?> CallAsync(IRequest request, TimeSpan? connectTimeout, CancellationToken cancellationToken)
    {
        _bursts.Add(request);
        return request switch
        {
            StateBegin { IdempotencyKey: not null } => BeginKeyedSessionAsync(request, connectTimeout, cancellationToken),
            RecursiveRun { Wait: true, IdempotencyKey: null } run => RunTaskAsync(run, connectTimeout, cancellationToken),
            ToolInvoke call => InvokeAsync(call with { IdempotencyKey = call.IdempotencyKey ?? PreparedCall.NewCallKey() }, connectTimeout, cancellationToken),
            RecursiveAnswer { Wait: true } answer => ContinueTaskAsync(answer with { Wait = false }, connectTimeout, cancellationToken),
            RecursiveAnswer { Round: null } answer => AnswerOpenQuestionAsync(answer, connectTimeout, cancellationToken),
            RecursiveResume { Wait: true } resume => ContinueTaskAsync(resume with { Wait = false }, connectTimeout, cancellationToken),
            _ => SendInTurnAsync(request, work: null, connectTimeout, cancellationToken),
        };
    }

    /// <summary>Yields a call's messages up to its result. A subscription never ends by itself, and has a result for each connection.</summary>
    /// <param name="createRequest">Returns the request for the next connection.</param>
    /// <param name="connectTimeout">The time to wait for an unreachable peer, or null for the client's.</param>
    /// <param name="cancellationToken">Ends the call.</param>
    /// <exception cref="HyperspaceException">The peer rejected the request or is unreachable.</exception>
    public async IAsyncEnumerable<PeerMessage> StreamAsync(
        Func<IRequest> createRequest,
        TimeSpan? connectTimeout,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        var retries = CreateRetries(connectTimeout);
        while (true)
        {
            var request = createRequest();
            var call = new PreparedCall(request);
            var messages = transport.StreamAsync(call, cancellationToken).GetAsyncEnumerator(cancellationToken);
            await using var closing = messages.ConfigureAwait(false);
            while (await ReadAsync(call, messages).ConfigureAwait(false) is { } message)
            {
                _hasReachedPeer = true;
                retries.Reset();
                yield return message;
                if (message.IsResult && request is not (GossipSubscribe or ToolServe or RecursiveServe))
                {
                    yield break;
                }
            }
        }

        // Returns null when the next connection is due.
        async Task<PeerMessage?> ReadAsync(PreparedCall call, IAsyncEnumerator<JsonNode> messages)
        {
            try
            {
                var hasNext = await messages.MoveNextAsync().ConfigureAwait(false);
                var json = hasNext ? messages.Current : throw new NoResponseException(AttemptFailure.Lost, "The peer closed the connection.");
                return (string?)json["method"] is { } method ? new(method, json["params"]) : new(Method: null, PreparedCall.GetResult(json));
            }
            catch (Exception e) when (retries.IsTransient(e))
            {
                await retries.WaitAsync(call, e, cancellationToken).ConfigureAwait(false);
                return null;
            }
        }
    }

    /// <summary>Transfers a file over HTTP. No timeout applies, because the duration depends on the file.</summary>
    /// <exception cref="HyperspaceException">The peer refused the file or is unreachable.</exception>
    public async Task TransferAsync(FileTransfer transfer, CancellationToken cancellationToken)
    {
        var retries = CreateRetries(timeout: null, isTransfer: true);
        while (true)
        {
            try
            {
                await ((HttpTransport)transport).TransferAsync(transfer, cancellationToken).ConfigureAwait(false);
                _hasReachedPeer = true;
                return;
            }
            catch (NoResponseException e)
            {
                _hasReachedPeer |= e.Failure == AttemptFailure.Lost;
                await retries.WaitAsync(transfer, e, cancellationToken).ConfigureAwait(false);
            }
        }
    }

    public void Dispose() => transport.Dispose();

    // A script whose peer was never started fails at once.
    private RetryState CreateRetries(TimeSpan? timeout, bool isTransfer = false) =>
        new(
            (failure, wasUnanswered) =>
                timeout
                ?? failure switch
                {
                    AttemptFailure.Busy => BusyTimeout,

                    // Each attempt that a balancer sends to a frozen process uses up half of the usual time.
                    _ when isTransfer && wasUnanswered && options.ConnectTimeout is null => BusyTimeout,
                    _ when _hasReachedPeer || options.ConnectTimeout is not null || transport.Route != PeerRoute.DataDirectory => ConnectTimeout,
                    AttemptFailure.NoAddress => TimeSpan.Zero,
                    _ => StaleAddressTimeout,
                },
            Clock
        );

    private Task<JsonNode?> SendInTurnAsync(IRequest request, Interruptible? work, TimeSpan? connectTimeout, CancellationToken cancellationToken)
    {
        return _limiter.RunAsync(request, () => AwaitAsync(work, Watch, cancellationToken), cancellationToken);

        Task<JsonNode?> Watch() => CallLimiter.WaitsForTask(request) ? Waits.WatchAsync(request, Send) : Send();

        Task<JsonNode?> Send() => SendAsync(request, connectTimeout, cancellationToken);
    }

    private async Task<JsonNode?> AwaitAsync(Interruptible? work, Func<Task<JsonNode?>> request, CancellationToken cancellationToken)
    {
        var result = await Awaited.RunAsync(work, request, cancellationToken).ConfigureAwait(false);
        if (work is { Call: null } && (string?)result!["status"] == "input-required")
        {
            _askingTasks.Add((string)result["taskId"]!);
        }

        return result;
    }

    private async Task<JsonNode?> BeginKeyedSessionAsync(IRequest request, TimeSpan? connectTimeout, CancellationToken cancellationToken)
    {
        var session = await SendInTurnAsync(request, work: null, connectTimeout, cancellationToken).ConfigureAwait(false);
        _keyedSessions.Add((string)session!["id"]!);
        return session;
    }

    private Task<JsonNode?> RunTaskAsync(RecursiveRun run, TimeSpan? connectTimeout, CancellationToken cancellationToken)
    {
        var key = Guid.CreateVersion7().ToString("N");
        var work = _keyedSessions.Contains(run.SessionId) ? null : new Interruptible(key, IsInHandler: run.HandlerSessionId is not null);
        return SendInTurnAsync(run with { IdempotencyKey = key }, work, connectTimeout, cancellationToken);
    }

    private Task<JsonNode?> InvokeAsync(ToolInvoke call, TimeSpan? connectTimeout, CancellationToken cancellationToken)
    {
        var work = new Interruptible(Call: new(call.SessionId, call.IdempotencyKey!), IsInHandler: call.HandlerSessionId is not null);
        return SendInTurnAsync(call, PreparedCall.IsGenerated(call.IdempotencyKey!) ? work : null, connectTimeout, cancellationToken);
    }

    // An answer that names its question is safe to repeat. If no single question matches, the peer rejects the answer with the reason.
    private async Task<JsonNode?> AnswerOpenQuestionAsync(RecursiveAnswer answer, TimeSpan? connectTimeout, CancellationToken cancellationToken)
    {
        var task = await CallAsync(new RecursiveGet(answer.TaskId, ProgressOnly: true), connectTimeout, cancellationToken).ConfigureAwait(false);
        var questions = task!["questions"].Deserialize<List<OpenQuestion>>(ApiJson.Options);
        if (questions?.FindAll(open => answer.StepId is null || open.StepId == answer.StepId) is [var question])
        {
            answer = answer with { StepId = question.StepId, Round = question.Round };
        }

        return await _limiter.RunAsync(answer, () => SendAsync(answer, connectTimeout, cancellationToken), cancellationToken).ConfigureAwait(false);
    }

    private Task<JsonNode?> ContinueTaskAsync(IRequest request, TimeSpan? connectTimeout, CancellationToken cancellationToken)
    {
        var isInHandler = TaskContext.Current is not null;
        var work = request switch
        {
            RecursiveAnswer answer when _askingTasks.Contains(answer.TaskId) => new Interruptible(TaskId: answer.TaskId, IsInHandler: isInHandler),
            RecursiveResume resume when !_keyedSessions.Contains(resume.SessionId) => new Interruptible(ResumedId: resume.TaskId, IsInHandler: isInHandler),
            _ => null,
        };
        return AwaitAsync(work, () => SendThenWaitAsync(request, connectTimeout, cancellationToken), cancellationToken);
    }

    // The wait is a request of its own, which is safe to repeat even if the first one is not.
    private async Task<JsonNode?> SendThenWaitAsync(IRequest request, TimeSpan? connectTimeout, CancellationToken cancellationToken)
    {
        var taskId = (string)(await CallAsync(request, connectTimeout, cancellationToken).ConfigureAwait(false))!["taskId"]!;
        try
        {
            return await CallAsync(new RecursiveGet(taskId, Wait: true), connectTimeout, cancellationToken).ConfigureAwait(false);
        }
        catch (HyperspaceException e) when (e.Code == HyperspaceException.NoPeer)
        {
            throw new HyperspaceException($"{e.Message} Task {taskId} continues. Wait for it with recursive.get.", HyperspaceException.ConnectionLost, e);
        }
    }

    private async Task<JsonNode?> SendAsync(IRequest request, TimeSpan? connectTimeout, CancellationToken cancellationToken)
    {
        using var trace = Traces.StartActivity(PreparedCall.GetMethod(request), ActivityKind.Client)?.SetTag("rpc.system.name", "jsonrpc");
        var call = new PreparedCall(_bursts.Annotate(request));
        using var timeout = new CancellationTokenSource(CallLimiter.WaitsForTask(request) ? Timeout.InfiniteTimeSpan : options.Timeout, Clock);
        using var ended = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, timeout.Token);
        try
        {
            return await RetryAsync(call, CreateRetries(connectTimeout), ended.Token).ConfigureAwait(false);
        }
        catch (HyperspaceException e)
        {
            e.IdempotencyKey = call.Key;
            trace?.SetStatus(ActivityStatusCode.Error).SetTag("error.type", e.Code);
            throw;
        }
        catch (OperationCanceledException) when (request is ToolInvoke canceled && cancellationToken.IsCancellationRequested)
        {
            // If this request fails, the peer cancels the call when no retry arrives.
            using var limit = new CancellationTokenSource(CancelTimeout, Clock);
            await ((Task)CallAsync(new ToolCancel(canceled.SessionId, call.Key!), null, limit.Token)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            throw;
        }
        catch (OperationCanceledException e) when (timeout.IsCancellationRequested)
        {
            var message = $"{call.Method} timed out after {options.Timeout.TotalSeconds} s, and may have taken effect. Raise the Timeout option.";
            throw new HyperspaceException(message, HyperspaceException.ConnectionLost, e) { IdempotencyKey = call.Key };
        }
    }

    private async Task<JsonNode?> RetryAsync(PreparedCall call, RetryState retries, CancellationToken cancellationToken)
    {
        while (true)
        {
            try
            {
                var response = await transport.CallAsync(call, cancellationToken).ConfigureAwait(false);
                _hasReachedPeer = true;
                return PreparedCall.GetResult(response);
            }
            catch (Exception e) when (retries.IsTransient(e))
            {
                _hasReachedPeer |= e is NoResponseException { Failure: AttemptFailure.Lost };
                await retries.WaitAsync(call, e, cancellationToken).ConfigureAwait(false);
            }
        }
    }
}

using Hyperspace.Actors.Common;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Telemetry;
using Hyperspace.Actors.Tools.Definitions;
using Hyperspace.Actors.Tools.Runners;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tools;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Tools.Invocation;

/// <summary>
/// The base class for local and remote tool calls within a session. A call reserves part of the session's budget. When the call ends, the reserved amount is
/// either charged (committed) or released. The reservation outlives the call only if the payment's outcome is still unknown. The call's time, cost and outcome
/// are recorded in the session's trace.
/// </summary>
internal abstract partial class ToolCall(InvocationServices services, ToolCommands.Invoke command, string requestId)
{
    private const int MaxTraceLength = 16 * 1024;
    private static readonly TimeSpan InitialResolveBackoff = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan MaxResolveBackoff = TimeSpan.FromMinutes(5);
    private readonly DateTimeOffset _startedAt = services.Peer.Time.GetUtcNow();
    private readonly long _started = services.Peer.Time.GetTimestamp();

    private readonly TaskCompletionSource _aborted = new(TaskCreationOptions.RunContinuationsAsynchronously);

    // In a cluster, pins the paying channel to its current process.
    private string? _reservationId;

    /// <summary>Receives the tool's progress reports, or null if the caller wants none.</summary>
    public Action<ToolProgress>? OnProgress { get; set; }

    protected InvocationServices Services => services;

    protected ToolCommands.Invoke Command => command;

    /// <summary>The call's request id. The same id identifies the call's budget reservation and its payment.</summary>
    protected string RequestId { get; private set; } = requestId;

    /// <summary>The time at which the call started.</summary>
    protected DateTimeOffset StartedAt => _startedAt;

    protected TimeSpan Elapsed => services.Peer.Time.GetElapsedTime(_started);

    protected TimeSpan RemainingTime => command.Timeout - Elapsed;

    /// <summary>A task that completes when the caller aborts the call.</summary>
    protected Task Aborted => _aborted.Task;

    /// <summary>Whether a cancellation was sent to the provider. If true, a late result or a refund is expected shortly.</summary>
    public bool IsCanceling { get; protected set; }

    /// <summary>Marks the call as aborted if the command refers to it, and returns whether it does.</summary>
    public bool TryAbort(ToolCommands.Abort abort) =>
        !command.CancelsEarlierCall && (command.SessionId, command.IdempotencyKey ?? command.CallId) == (abort.SessionId, abort.Key) && _aborted.TrySetResult();

    /// <summary>Generates a unique request id.</summary>
    public static string NewRequestId() => Guid.CreateVersion7().ToString("N");

    /// <summary>Creates a local or remote call for a command, or returns a refusal if the command is invalid.</summary>
    public static (ToolCall? Call, Refusal? Refusal) Create(InvocationServices services, ToolCommands.Invoke command, string requestId) =>
        Create(services, command.ToolId, command.Scope, command.Timeout, (provider, name) =>
            provider == services.Catalog.Self
                ? new LocalToolCall(services, command, requestId, name)
                : new RemoteToolCall(services, command, requestId, provider, name)
        );

    /// <summary>Creates a call. Returns a refusal if the tool id or timeout is invalid, or if the tool is outside the scope.</summary>
    protected static (ToolCall? Call, Refusal? Refusal) Create(
        InvocationServices services,
        ToolId toolId,
        ProjectScope scope,
        TimeSpan timeout,
        Func<PeerId, string, ToolCall> createCall
    )
    {
        if (ToolDefinitionValidation.ParseId(toolId) is not var (provider, name))
        {
            return (null, new Refusal(ErrorCodes.ToolNotFound, "Invalid toolId: expected {peerId}/{name}, as returned by tool.discover."));
        }

        var known =
            provider == services.Catalog.Self ? services.Catalog.FindForLocalCall(name)?.Definition : services.Store.FindInCircles(provider, name)?.Find(name);
        if (known is not null && !scope.CanCall(known.Audience))
        {
            return (null, ProjectScope.Outside(ErrorCodes.ToolNotFound, "The tool"));
        }

        return timeout <= TimeSpan.Zero || timeout > TimeSpan.FromMinutes(10)
            ? (null, new Refusal(ErrorCodes.InvalidParams, "timeoutMs must be between 1 and 600000."))
            : (createCall(provider, name), null);
    }

    /// <summary>
    /// Executes the call and invokes <paramref name="respond"/> once with an <see cref="InvocationResult"/> or a <see cref="Refusal"/>. If the outcome of the
    /// payment is unknown, this method may keep running after it responds, in order to determine that outcome.
    /// </summary>
    /// <param name="respond">Receives the result.</param>
    /// <param name="deadline">Canceled when the command times out.</param>
    /// <param name="stopping">Canceled when this peer shuts down.</param>
    public async Task RunAsync(Action<object> respond, CancellationToken deadline, CancellationToken stopping)
    {
        var tool = command.ToolId.Value[(command.ToolId.Value.IndexOf('/', StringComparison.Ordinal) + 1)..];
        var activity = PeerTelemetry.StartTool(tool, command.Traceparent);
        activity?.SetTag("gen_ai.conversation.id", command.SessionId.Value);
        try
        {
            await (
                command.IdempotencyKey is { } key
                    ? RunIdempotentAsync(key, RecordAndRespond, deadline, stopping)
                    : ExecuteAsync(RecordAndRespond, deadline, stopping)
            ).ConfigureAwait(false);
        }
        finally
        {
            services.Cluster?.RunningCalls.TryRemove(_reservationId ?? "", out _);
            activity?.Dispose();
        }

        void RecordAndRespond(Reply<InvocationResult> reply)
        {
            var error =
                reply.IsRefused ? reply.Refusal.Code
                : reply.Value.Ok ? null
                : reply.Value.Error ?? "";
            PeerTelemetry.End(activity, error);
            PeerTelemetry.Record(PeerTelemetry.ToolCalls, tool, error, Elapsed);
            OnResponse(reply.ToMessage());
            respond(reply.ToMessage());
        }
    }

    /// <summary>Called with the call's response just before it is delivered.</summary>
    protected virtual void OnResponse(object value) { }

    /// <inheritdoc cref="RunAsync"/>
    protected abstract Task ExecuteAsync(Action<Reply<InvocationResult>> respond, CancellationToken deadline, CancellationToken stopping);

    /// <summary>
    /// Assigns a new request id so that the call can reserve and pay a different amount. Before calling this method, release the budget reserved under the old
    /// id without paying.
    /// </summary>
    protected void RenewRequestId() => RequestId = NewRequestId();

    /// <summary>Reserves an amount in the session's budget. Returns null on success, or the session's refusal.</summary>
    protected async Task<Refusal?> ReserveAsync(Amount amount, string? channelKey)
    {
        if (services.Cluster is { } cluster)
        {
            cluster.RunningCalls.TryRemove(_reservationId ?? "", out _);
            cluster.RunningCalls[_reservationId = RequestId] = true;
        }

        var reply = await services
            .AskSessionAsync<Reserved>(
                new SessionCommands.Reserve(command.SessionId, RequestId, amount, command.ToolId.Value, channelKey, Fingerprint)
                {
                    IdempotencyKey = command.IdempotencyKey,
                    Scope = command.Scope,
                }
            )
            .ConfigureAwait(false);
        return reply.Refusal switch
        {
            { Code: ErrorCodes.Conflict } refusal when command.IdempotencyKey is not null => _keyConflict = refusal,
            { Code: ErrorCodes.PaymentPending } timeoutRefusal => AbandonReservation(timeoutRefusal),
            var refusal => refusal,
        };
    }

    /// <summary>
    /// Releases a budget reservation that may or may not exist, because the request to create it timed out. If the session processes that request late, the
    /// amount would otherwise stay reserved forever. This method does not wait for the session's reply.
    /// </summary>
    private Refusal AbandonReservation(Refusal timeoutRefusal)
    {
        var step = CreateTraceStep(Amount.Zero(Currency.Usdc), ok: false, timeoutRefusal.ToErrorText(), null);
        _ = services.AskSessionAsync<SessionView>(new SessionCommands.Release(command.SessionId, RequestId, step));
        return timeoutRefusal;
    }

    /// <summary>Records a failed call in the session's trace and returns the refusal. Used when the call fails before any budget is reserved.</summary>
    protected async Task<Refusal> TraceAndRefuseAsync(Refusal refusal) =>
        await ReserveAsync(Amount.Zero(Currency.Usdc), channelKey: null).ConfigureAwait(false) ?? await ReleaseAsync(refusal).ConfigureAwait(false);

    /// <summary>Releases the call's budget reservation and records a failed step in the session's trace.</summary>
    /// <param name="refusal">The reason for the failure.</param>
    /// <param name="mayHaveRun">Whether the tool was called and its outcome is unknown. If true, the call's idempotency key remains in use.</param>
    protected async Task<Refusal> ReleaseAsync(Refusal refusal, bool mayHaveRun = false)
    {
        var step = CreateTraceStep(Amount.Zero(Currency.Usdc), ok: false, refusal.ToErrorText(), null);
        await CompleteReservationAsync(new SessionCommands.Release(command.SessionId, RequestId, step) { MayHaveRun = mayHaveRun }, isFree: true)
            .ConfigureAwait(false);
        return refusal;
    }

    /// <summary>Charges the call's cost to the session's budget, and records the call's result in the session.</summary>
    /// <param name="run">The tool's result.</param>
    /// <param name="cost">The amount paid.</param>
    /// <param name="receipt">The payee's receipt.</param>
    /// <param name="mayBeRefunded">
    /// Whether the call failed without a refund or its outcome is unknown. If true, the session later queries the payee for a refund.
    /// </param>
    /// <param name="isLost">Whether the call was paid but its result never arrived. A retry with the same idempotency key may still get the result.</param>
    protected async Task<InvocationResult> CommitAsync(ToolRunResult run, Amount cost, PaymentReceipt? receipt, bool mayBeRefunded = false, bool isLost = false)
    {
        var result = CreateResult(run, cost, receipt) with { IsLost = isLost };
        var commit = new SessionCommands.Commit(command.SessionId, RequestId, cost, CreateTraceStep(result))
        {
            MayBeRefunded = mayBeRefunded && !cost.IsZero,
            Result = isLost || command.IdempotencyKey is null ? null : CacheResult(result),
        };

        // Return the result even if the session could not persist it. The tool ran, and an error would make the caller run it again.
        return await CompleteReservationAsync(commit, cost.IsZero).ConfigureAwait(false) is { Value: { } session } ? result with { Session = session } : result;
    }

    /// <summary>
    /// Asks the session to commit or release the call's budget reservation. A session forgets the reservations of free calls when it restarts, for example
    /// after a failed journal write. If the reservation is missing for that reason, this method creates it again and retries.
    /// </summary>
    private async Task<Reply<SessionView>> CompleteReservationAsync(ISessionMessage end, bool isFree)
    {
        var reply = await services.AskSessionAsync<SessionView>(end).ConfigureAwait(false);
        return
            reply.Refusal is { Code: ErrorCodes.Conflict }
            && isFree
            && command.IdempotencyKey is null
            && await ReserveAsync(Amount.Zero(Currency.Usdc), channelKey: null).ConfigureAwait(false) is null
            ? await services.AskSessionAsync<SessionView>(end).ConfigureAwait(false)
            : reply;
    }

    /// <summary>Builds a call's result from the tool's output and the cost.</summary>
    protected InvocationResult CreateResult(ToolRunResult run, Amount cost, PaymentReceipt? receipt) =>
        new(run.Ok, run.Content, run.Structured, run.Error, Elapsed, cost, receipt) { Blocks = run.Blocks, TruncationNote = run.TruncationNote };

    /// <summary>Polls with exponential backoff until the payee reports this request's payment as accepted or refused.</summary>
    /// <exception cref="OperationCanceledException">This peer is shutting down. The session resolves the payment after the restart.</exception>
    protected async Task<PaymentStatus> PollPaymentOutcomeAsync(ChannelKey channelKey, CancellationToken stopping)
    {
        for (var wait = InitialResolveBackoff; ; wait = wait * 2 < MaxResolveBackoff ? wait * 2 : MaxResolveBackoff)
        {
            await Task.Delay(wait, services.Peer.Time, stopping).ConfigureAwait(false);
            var resolve = new PayerChannelCommands.Resolve(channelKey, RequestId) { SessionId = command.SessionId };
            if (await services.AskChannelAsync<PaymentStatus>(resolve).ConfigureAwait(false) is { Value: { Outcome: not PaymentOutcome.Unknown } payment })
            {
                return payment;
            }
        }
    }

    /// <summary>
    /// Prepares a call to a local tool. Finds the tool, checks that its streaming mode matches the call, and validates the parameters. Then creates a budget
    /// reservation of zero in the session, because local calls are free, and checks that the tool is ready to run. Returns the tool or a refusal. A refusal is
    /// also recorded in the session's trace.
    /// </summary>
    protected async Task<(RegisteredTool? Tool, Refusal? Refusal)> PrepareLocalToolAsync(string name, bool streams, CancellationToken deadline)
    {
        if (services.Catalog.FindForLocalCall(name) is not { } tool || tool.Definition.Streams != streams)
        {
            var missing = streams
                ? $"This peer has no streaming tool '{name}'. Use tool.list to see which tools stream."
                : $"This peer has no non-streaming tool '{name}'. Use tool.discover to list the available tools.";
            return (null, await RefuseAsync(new Refusal(ErrorCodes.ToolNotFound, missing)).ConfigureAwait(false));
        }

        if (services.Catalog.Schemas.Validate(tool.Definition.InputSchema, command.Params) is { } invalid)
        {
            return (null, await RefuseAsync(invalid).ConfigureAwait(false));
        }

        if (await ReserveAsync(Amount.Zero(tool.Definition.Price.Currency), channelKey: null).ConfigureAwait(false) is { } refused)
        {
            return (null, refused);
        }

        return
            await services
                .Catalog.Runners.GetRunner(tool.Provider)
                .PrepareAsync(tool.Definition, tool.Provider.Configuration, null, deadline)
                .ConfigureAwait(false)
                is { } unready
            ? (null, await ReleaseAsync(unready).ConfigureAwait(false))
            : (tool, null);

        async Task<Refusal> RefuseAsync(Refusal refusal)
        {
            var block = await services.Catalog.FindBlockAsync(services.Catalog.FindRegistered(name), caller: null, deadline).ConfigureAwait(false);
            return await TraceAndRefuseAsync(block ?? refusal).ConfigureAwait(false);
        }
    }

    /// <summary>The kind of step to record in the session's trace.</summary>
    protected virtual string StepKind => StepKinds.Tool;

    protected Refusal TimedOut(string subject = "The tool") =>
        new(ErrorCodes.Timeout, $"{subject} timed out after {command.Timeout.TotalMilliseconds:0} ms. Increase timeoutMs.");

    private TraceStep CreateTraceStep(InvocationResult result) => CreateTraceStep(result.Cost, result.Ok, result.Error, result.Content);

    private TraceStep CreateTraceStep(Amount cost, bool ok, string? error, string? output) =>
        new(
            0,
            StepKind,
            command.ToolId.Value,
            _startedAt,
            Elapsed,
            cost,
            ok,
            error,
            Truncation.ToLength(command.Params, MaxTraceLength),
            output is null ? null : Truncation.ToLength(output, MaxTraceLength)
        );
}

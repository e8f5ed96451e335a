using Google.Protobuf;
using Hyperspace.Actors.Guard;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Micropayments.Quotas;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Files;
using Hyperspace.Actors.Runtime.RateLimits;
using Hyperspace.Actors.Runtime.Telemetry;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Definitions;
using Hyperspace.Actors.Tools.Queueing;
using Hyperspace.Actors.Tools.Runners;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Tools;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Tools.Invocation;

/// <summary>
/// A local or remote tool call within a session. This class enforces the timeouts and the idempotency key: a duplicate waits for the original call and gets its
/// result.
/// </summary>
internal abstract class ToolCall : IDisposable
{
    private const int MaxGracePeriods = 8;

    // Allows time for the journal writes after a timeout. The tool itself is canceled at the deadline.
    private static readonly TimeSpan GracePeriod = TimeSpan.FromMilliseconds(500);

    private static readonly Refusal Interrupted = new(
        ErrorCodes.AlreadyServed,
        "This call was interrupted, so it is unknown whether the tool ran. Nothing was paid. Make a new call to run it."
    );

    private readonly TimedCancellation _timer;
    private readonly TaskCompletionSource _aborted = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly string _fingerprint;
    private readonly long _started;
    private Refusal? _lastDeferral;
    private volatile bool _isCanceled;

    protected ToolCall(InvocationServices services, ToolCommands.Invoke command, string name)
    {
        Services = services;
        Command = command;
        Parameters = command.Params;
        Name = name;
        _started = services.Peer.Time.GetTimestamp();
        _timer = new TimedCancellation(RemainingTime, services.Peer.Time);
        Deadline = _timer.Token;
        _fingerprint = ToolResultCache.ComputeFingerprint(command.ToolId.Value, command.Params);
        Reservation = new(services.Registry, services.Peer.Time, command.SessionId, StepKinds.Tool, command.ToolId.Value, _fingerprint)
        {
            IdempotencyKey = command.IdempotencyKey,
            Scope = command.Scope,
            Cluster = services.Cluster,
            IsTaskStep = command.IsTaskStep,
            Input = command.IsTaskStep ? TraceStep.ReferToTask(command.Params) : command.Params,
        };
    }

    public ToolCommands.Invoke Command { get; }

    /// <summary>Receives the tool's progress reports, or null if the caller wants none.</summary>
    public Action<ToolProgress>? OnProgress { get; set; }

    protected InvocationServices Services { get; }

    protected string Name { get; }

    protected Reservation Reservation { get; }

    /// <summary>The parameters that the tool receives. After <see cref="BindParameters"/>, they have the names of its schema.</summary>
    protected string Parameters { get; private set; }

    /// <summary>The files in the parameters.</summary>
    protected IReadOnlyList<FileRef> InputFiles => field ??= FileRef.FindAll(Command.Params);

    /// <summary>A token that is canceled when the call times out or is aborted.</summary>
    protected CancellationToken Deadline { get; }

    /// <summary>A task that completes when the caller aborts the call, or when this peer stops.</summary>
    protected Task Aborted => _aborted.Task;

    /// <summary>Whether a cancellation was sent to the provider, so that a late result or a refund is expected shortly.</summary>
    protected bool IsCanceling { get; set; }

    protected TimeSpan RemainingTime => TimeSpan.FromTicks(Math.Max(0, (Command.Timeout - Elapsed).Ticks));

    /// <summary>The time for which the call can still wait for a server that returns status 429.</summary>
    protected TimeSpan RemainingWait => TimeSpan.FromTicks(Math.Max(0, ((Command.MaxWait ?? Command.Timeout) - Elapsed).Ticks));

    /// <summary>Whether most of a token's deadline of under a minute has passed. One tenant's haste must not exclude a seller for all.</summary>
    protected bool IsCutShort => Command is { Scope.TokenId: not null, Timeout.TotalMinutes: < 1 } && RemainingTime < Elapsed;

    /// <summary>The call's turn at its provider, or null if it has none.</summary>
    protected QueueTurn? Turn { get; private set; }

    /// <summary>Whether the last try found the provider busy or absent, so that the call waits and is tried again.</summary>
    protected bool IsDeferred { get; private set; }

    /// <summary>Whether <see cref="Cancel"/> was called.</summary>
    protected bool IsCanceled => _isCanceled;

    /// <summary>Whether the caller can repeat the call for its result, so that the tool outlasts the call's deadline.</summary>
    protected bool CallerHasKey => !_isCanceled && ToolCommands.IsCallersKey(Command.IdempotencyKey);

    protected string RetryAdvice =>
        CallerHasKey
            ? "Repeat the call with the same idempotencyKey to get its result. It will not be run or charged again."
            : "Check the session's trace for the outcome.";

    protected CallKey LocalKey => new(Services.Catalog.Self.ToString(), Reservation.Id);

    /// <summary>The party that receives the call's result.</summary>
    protected WorkCaller Caller => Command.Caller ?? WorkCaller.Of(Command.Scope, LocalKey.Caller);

    /// <summary>The call's tag from <see cref="ResultTags"/>, or empty unless it serves an end user.</summary>
    protected ByteString ResultTag =>
        Reservation.ServesEndUsers ? field ??= ResultTags.Compute(LocalKey.Caller, Command.Scope, Command.IdempotencyKey ?? Reservation.Id) : ByteString.Empty;

    /// <summary>Ties an agent's call to its tenant. Empty for any other tool, and for a step's <c>contextId</c>, which is already tied.</summary>
    protected string ConversationTag =>
        field ??= FindConversation() is { } id ? Services.Peer.Identity.DeriveConversationId(Command.Scope.Audience, Command.Scope.Tenant, id) : "";

    // The tag by which an erasure finds this peer's copies of the call's result and files.
    private ByteString LocalTag => ResultTag.IsEmpty ? ResultTags.ForReservation(Reservation.Id) : ResultTag;

    private TimeSpan Elapsed => Services.Peer.Time.GetElapsedTime(_started);

    /// <summary>Creates a call, which is a stream if it has a reader. Returns a refusal if the command is invalid or the tool is outside its scope.</summary>
    public static Reply<ToolCall> Create(InvocationServices services, ToolCommands.Invoke command, TokenRecipient? reader)
    {
        if (ToolDefinitionValidation.ParseId(command.ToolId) is not var (provider, name))
        {
            return new Refusal(ErrorCodes.ToolNotFound, "Invalid tool ID: expected {peerId}/{name}, as returned by a search.");
        }

        var isLocal = provider == services.Catalog.Self;
        var known = isLocal ? services.Catalog.FindForLocalCall(name)?.Definition : services.Store.FindInCircles(provider, name)?.Find(name);
        if (known is not null && !command.Scope.CanCall(known.Audience))
        {
            return ProjectScope.Outside(ErrorCodes.ToolNotFound, "The tool");
        }

        if (command.Timeout <= TimeSpan.Zero || command.Timeout > ToolLimits.MaxRunDuration)
        {
            return new Refusal(ErrorCodes.InvalidParams, "timeoutMs must be between 1 and 600000.");
        }

        if (reader is not null && FileRef.FindAll(command.Params).Count > 0)
        {
            return new Refusal(ErrorCodes.InvalidParams, "A streaming tool cannot receive files. Pass their text, or a link.");
        }

        if (isLocal)
        {
            return new LocalToolCall(services, command, name, reader);
        }

        if (reader is null)
        {
            return new RemoteToolCall(services, command, provider, name);
        }

        return new RemoteToolStream(services, command, provider, name, reader);
    }

    /// <summary>Ends the call as if its deadline had passed.</summary>
    public void Abort()
    {
        if (_aborted.TrySetResult())
        {
            _timer.CancelAsync().LogFailure(Services.Peer.Log, "cancel a tool call");
        }
    }

    /// <summary>Ends the call, stops its tool and claims the refund, even if the caller has a key with which to repeat it.</summary>
    public void Cancel()
    {
        _isCanceled = true;
        Abort();
    }

    /// <summary>Runs the call, and responds once. A call that misses its deadline responds shortly afterward, and keeps running until it is recorded.</summary>
    public async Task RunAsync(Action<Reply<InvocationResult>> respond)
    {
        using var activity = PeerTelemetry.StartTool(Name, Command.Traceparent)?.SetTag("gen_ai.conversation.id", Command.SessionId.Value);
        var run = ExecuteWithFilesAsync();
        await ((Task)run).WaitAsync(Deadline).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

        // Each period has its own timer, so that they do not all elapse while this process is suspended.
        for (var periods = 0; !run.IsCompleted && periods < (IsCanceling || Aborted.IsCompleted ? MaxGracePeriods : 1); periods++)
        {
            await ((Task)run).WaitAsync(GracePeriod, Services.Peer.Time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        Reply<InvocationResult> reply;
        if (run.IsCompleted)
        {
            reply = await run.ConfigureAwait(false);
        }
        else
        {
            reply = Append(TimedOut(), RetryAdvice);
        }

        var error = reply.IsRefused ? reply.Refusal.Code : reply.Value.Error;
        PeerTelemetry.End(activity, error);
        PeerTelemetry.Record(PeerTelemetry.ToolCalls, Name, error, Elapsed);
        if (this is not LocalToolCall)
        {
            Services.Log.RecordOutbound(Command.ToolId, reply.ToMessage(), Elapsed, Reservation.ServesEndUsers);
        }

        respond(reply);
        await run.ConfigureAwait(false);
    }

    public void Dispose()
    {
        Reservation.Unlist();
        _aborted.TrySetResult();
        _timer.Dispose();
    }

    /// <summary>Tries the call once.</summary>
    protected abstract Task<Reply<InvocationResult>> ExecuteAsync();

    /// <summary>Sets <see cref="Parameters"/> for a tool's schema, and returns a refusal if they do not match it.</summary>
    protected Refusal? BindParameters(string schema)
    {
        var matched = Services.Catalog.Schemas.MatchNames(schema, Command.Params);
        Parameters = matched.Value ?? Command.Params;
        return matched.Refusal ?? Services.Catalog.Schemas.Validate(schema, Parameters);
    }

    /// <summary>Waits in this peer's queue, unless the call already has its turn. Returns a refusal if the wait ends without a turn.</summary>
    protected async ValueTask<Refusal?> WaitForTurnAsync()
    {
        if (Turn is not null || Command.Waiting == CallWaiting.Never)
        {
            return null;
        }

        var target = new SlotTarget(Command.ToolId.Value[..^(Name.Length + 1)], Name);
        var reason = WaitReason.Busy;
        var work = new QueuedWork(target, Command.SessionId.Value, [new QueueCandidate(target)])
        {
            IsRepeat = _lastDeferral is not null,
            AbsenceTimeout = Command.Waiting == CallWaiting.WhileBusy ? TimeSpan.Zero : QueueLimits.RestartTimeout,
            Owner = (Command.Scope.Audience, Command.Scope.Tenant),
            OnWaiting = (current, _) => reason = current,
        };
        var entered = await Services.Queue.EnterAsync(work, Deadline).ConfigureAwait(false);
        Turn = entered.Value;
        return entered.IsRefused ? ExplainWait(entered.Refusal, reason) with { IsUnsent = true } : null;
    }

    /// <summary>Ends the turn of a try that neither ran nor paid, because the provider was busy or absent.</summary>
    protected Refusal Defer(Refusal refusal)
    {
        EndTurn(TurnOutcomes.OfDeferral(refusal.Code)!.Value);
        IsDeferred = true;
        _lastDeferral = refusal with { IsUnsent = true };
        return _lastDeferral;
    }

    /// <summary>Frees the key of an accepted call that did not reach its tool and has cost nothing, so that it can wait or go to another provider.</summary>
    protected async Task<Refusal> DeferUnrunAsync(ToolRunResult run)
    {
        var error = ErrorText.Parse(run.Error!);
        if (error.Code == ErrorCodes.BackendLimited)
        {
            // The call has already waited at its server for as long as that could help.
            EndTurn(TurnOutcome.Limited);
            var ended = Aborted.IsCompleted ? Append(TimedOut(), "Nothing was run or paid.") : error with { Data = RateLimit.ToErrorData(run.RetryAfter) };
            return await Reservation.ReleaseAsync(ended with { IsUnsent = true }).ConfigureAwait(false);
        }

        // Only a step outlasts the stop of its own peer.
        if (error == RateLimitedRun.Drained && this is LocalToolCall && !Command.IsTaskStep)
        {
            return await Reservation.ReleaseAsync(CallQueue.Stopping with { IsUnsent = true }).ConfigureAwait(false);
        }

        var deferred = Defer(error.Code == ErrorCodes.RateLimited ? error : new(ErrorCodes.PeerUnreachable, $"{error.Message} Nothing was run or paid."));
        await Reservation.WithdrawAsync().ConfigureAwait(false);
        return deferred;
    }

    protected void EndTurn(TurnOutcome outcome, string? error = null)
    {
        // A call that its caller stopped says nothing about the provider.
        Turn?.End(outcome == TurnOutcome.Failed && Deadline.IsCancellationRequested ? TurnOutcome.Unused : outcome, error);
        Turn = null;
    }

    /// <summary>Retrieves the result of an earlier call that neither the session nor this process has stored.</summary>
    protected virtual Task<Reply<InvocationResult>> FetchAsync(IdempotencyLookupResult earlier) =>
        Task.FromResult<Reply<InvocationResult>>(earlier is { Result: null, Cost.IsZero: true } ? Interrupted : ExplainExpired(earlier.Cost));

    /// <summary>Fetches the files of a stored outcome that this peer has since deleted. Returns a refusal if they did not arrive.</summary>
    protected virtual Task<Refusal?> RestoreFilesAsync(ToolOutcome outcome) => Task.FromResult<Refusal?>(null);

    /// <summary>Charges the session and records the result. A lost result is not stored, so that a retry requests it from the provider.</summary>
    protected async Task<InvocationResult> CommitAsync(
        ToolRunResult run,
        Amount cost,
        PaymentAccepted? receipt = null,
        bool mayBeRefunded = false,
        bool isLost = false
    )
    {
        if (Command.Scope.Tenant is { } tenant)
        {
            Services.Observed.Add(tenant, Command.ToolId.Value);
        }

        var result = CreateResult(run, cost, receipt);
        var traced = Command.IsTaskStep ? TraceStep.ReferToTask(run.Content) : run.Content;
        var stored = isLost || Command.IdempotencyKey is null ? null : Store(run.ToOutcome(result.Duration), receipt);

        // The result is returned even if the session could not persist it, because an error would make the caller run the tool again.
        var session = await Reservation.CommitAsync(cost, run.Error, traced, stored, mayBeRefunded).ConfigureAwait(false);
        return result with { IsLost = isLost, Session = session };
    }

    protected InvocationResult CreateResult(ToolRunResult run, Amount cost, PaymentAccepted? paid)
    {
        var receipt = paid is null
            ? null
            : new PaymentReceipt(
                ChannelIds.ToId(paid.ChannelId.Span),
                paid.RequestId,
                new(paid.AcceptedMicro, cost.Currency),
                new(paid.SpentMicro, cost.Currency)
            );
        return new(run.Ok, run.Content, run.Structured, run.Error, Elapsed, cost, receipt)
        {
            Blocks = run.Blocks,
            TruncationNote = run.TruncationNote,
            IsRejected = run.IsRejected,
            RunId = run.RunId,
            RelaysStranger = run.RelaysStranger,
        };
    }

    /// <summary>Returns a result in the form that the session stores. A result that the session does not keep is cached in this process.</summary>
    protected KeptAnswer Store(ToolOutcome outcome, PaymentAccepted? receipt)
    {
        var stored = new KeptAnswer { Receipt = receipt };
        outcome.Tag = LocalTag;

        if (outcome.CalculateSize() <= ToolResultCache.LargeThresholdBytes && !IsSecret(outcome))
        {
            stored.EncryptedOutcome = UnsafeByteOperations.UnsafeWrap(Services.Peer.Cipher.Encrypt(outcome.ToByteArray()));
        }

        if (stored.EncryptedOutcome.IsEmpty || stored.CalculateSize() > ToolResultCache.LargeThresholdBytes)
        {
            Services.Results.Add(LocalKey, _fingerprint, outcome, isPaid: true);
        }

        return stored;
    }

    protected Refusal TimedOut() =>
        new(
            ErrorCodes.Timeout,
            Aborted.IsCompleted
                ? "The call was canceled."
                : $"The call timed out after {Command.Timeout.TotalMilliseconds:0} ms. To wait longer, set a higher timeoutMs."
        );

    protected static Refusal Append(Refusal error, string advice) => error with { Message = $"{error.Message} {advice}" };

    private static Refusal ExplainExpired(Amount cost) =>
        new(ErrorCodes.AlreadyServed, $"This call was already made and cost {cost}, but its result is no longer stored. Make a new call to run it again.");

    // A message without a contextId is a conversation of its own, which only the same session can repeat after the agent's peer has restarted.
    private string? FindConversation()
    {
        var mayCallA2aAgent =
            !Name.StartsWith(WorkerTags.TypePrefix, StringComparison.Ordinal) && Command.Params.Contains("\"message\"", StringComparison.Ordinal);
        return FindContextId() switch
        {
            { Length: > 0 } id => Command.IsTaskStep ? null : id,
            _ => mayCallA2aAgent ? $"{Command.SessionId.Value}\n{_fingerprint}" : null,
        };
    }

    private string? FindContextId()
    {
        if (!Command.Params.Contains("contextId", StringComparison.Ordinal))
        {
            return null;
        }

        using var parameters = StrictJson.Parse(Command.Params);
        return parameters.RootElement.GetStringOrNull("contextId");
    }

    // A caller's own key promises the exact result even after a restart.
    private bool IsSecret(ToolOutcome outcome) =>
        Reservation.ServesEndUsers || (!CallerHasKey && Redactor.FindCredential($"{outcome.Content} {outcome.Structured} {outcome.Error}") is not null);

    private Refusal ExplainWait(Refusal ended, WaitReason reason)
    {
        var hasTimedOut = ended == CallQueue.Canceled && !Aborted.IsCompleted;
        if (ended == CallQueue.Absent || (hasTimedOut && reason == WaitReason.Absent))
        {
            return TurnOutcomes.OfDeferral(_lastDeferral?.Code) == TurnOutcome.Absent ? _lastDeferral! : CallQueue.Absent;
        }

        var awaited = reason == WaitReason.Failing ? "a tool that keeps failing" : "a free slot";
        return ended == CallQueue.Canceled ? Append(TimedOut(), _lastDeferral?.Message ?? $"It was waiting for {awaited}, so nothing was run or paid.") : ended;
    }

    private async Task<Reply<InvocationResult>> ExecuteWithFilesAsync()
    {
        var store = Services.Files.Store;
        using var pin = store.Pin(InputFiles);
        if (!Command.CancelsEarlierCall && store.Validate(InputFiles, Command.Scope) is { } denied)
        {
            return denied;
        }

        Reply<InvocationResult> reply;
        if (Command.IdempotencyKey is null)
        {
            reply = await ExecuteInTurnAsync().ConfigureAwait(false);
        }
        else
        {
            reply = await ExecuteOnceAsync().ConfigureAwait(false);
        }

        if (reply.Value is not { Ok: true } result || Command.IsTaskStep)
        {
            // A task grants the files of its steps itself. An erasure must also reach the input of a failed call, whose own error comes first.
            var holdsInput = !Command.CancelsEarlierCall && !(Command.IsTaskStep && ResultTag.IsEmpty);
            _ = await store.GrantAsync(holdsInput ? InputFiles : [], FileHolder.Call(LocalTag)).ConfigureAwait(false);
            return reply;
        }

        var files = FileRef.FindAll(result.Structured);
        var used = Command.CancelsEarlierCall ? files : [.. InputFiles, .. files];
        if (await store.GrantAsync(used, FileHolder.For(Command.Scope), FileHolder.Call(LocalTag)).ConfigureAwait(false) is { } failure)
        {
            return Append(failure, RetryAdvice);
        }

        if (store.Validate(files, Command.Scope) is not null)
        {
            return ExplainExpired(result.Cost);
        }

        return await FileBlocks.CompleteAsync(store, result, FileHolder.For(Command.Scope), FileHolder.Call(LocalTag)).ConfigureAwait(false);
    }

    private async Task<Reply<InvocationResult>> ExecuteInTurnAsync()
    {
        try
        {
            var reply = await ExecuteAsync().ConfigureAwait(false);
            while (IsDeferred && Command.Waiting != CallWaiting.Never)
            {
                IsDeferred = false;
                Reservation.Id = Reservation.NewId();
                var ended = await WaitForTurnAsync().ConfigureAwait(false);
                if (ended is null)
                {
                    reply = await ExecuteAsync().ConfigureAwait(false);
                }
                else
                {
                    reply = await Reservation.RejectAsync(ended).ConfigureAwait(false);
                }
            }

            EndTurn(reply.IsRefused ? TurnOutcome.Unused : TurnOutcomes.OfResult(reply.Value), reply.Value?.Error);
            return reply;
        }
        finally
        {
            EndTurn(TurnOutcome.Unused);
        }
    }

    private ToolOutcome? ReadOutcome(KeptAnswer? stored) =>
        stored is not null && Services.Peer.Cipher.Decrypt(stored.EncryptedOutcome.Span) is { } bytes ? ToolOutcome.Parser.ParseFrom(bytes) : stored?.Outcome;

    private async Task<Reply<InvocationResult>> ExecuteOnceAsync()
    {
        while (true)
        {
            var found = await Reservation.LookUpAsync(RemainingTime + GracePeriod).ConfigureAwait(false);
            if (found.IsRefused)
            {
                return found.Refusal.Code is ErrorCodes.PaymentPending or ErrorCodes.RateLimited
                    ? new(ErrorCodes.Timeout, $"The call is still in progress. {RetryAdvice}")
                    : found.Refusal;
            }

            if (found.Value is { ReservationId: { } id } earlier)
            {
                Reservation.Id = id;
                var repeated = await ReplayAsync(earlier).ConfigureAwait(false);
                if (Reservation.Replaces != id)
                {
                    return repeated;
                }

                Reservation.Id = Reservation.NewId();
            }

            // A concurrent call with the same key may reserve first. The next lookup then waits for its result.
            Reply<InvocationResult> reply;
            if (Command.CancelsEarlierCall)
            {
                reply = new Refusal(ErrorCodes.NotFound, "The call was never sent, so nothing was run or paid.");
            }
            else
            {
                reply = await ExecuteInTurnAsync().ConfigureAwait(false);
            }

            if (!Reservation.HasConflict)
            {
                return reply;
            }
        }
    }

    /// <summary>Returns the result of an earlier call with the same key, from the session, this process's cache or the provider.</summary>
    private async Task<Reply<InvocationResult>> ReplayAsync(IdempotencyLookupResult earlier)
    {
        var stored = earlier.Result;
        var outcome = ReadOutcome(stored) ?? Services.Results.Find(LocalKey, _fingerprint).Outcome;
        if (outcome is null)
        {
            return await FetchAsync(earlier).ConfigureAwait(false);
        }

        var failure = await RestoreFilesAsync(outcome).ConfigureAwait(false);
        if (failure is not null)
        {
            return failure.Code == ErrorCodes.ToolFailed ? ExplainExpired(earlier.Cost) : Append(failure, RetryAdvice);
        }

        return CreateResult(ToolRunResult.FromOutcome(outcome), earlier.Cost, stored?.Receipt) with
        {
            Duration = TimeSpan.FromMicroseconds(outcome.DurationUs),
            Refunded = outcome.Ok || stored?.Receipt is null ? default : earlier.Amount - earlier.Cost,
        };
    }
}

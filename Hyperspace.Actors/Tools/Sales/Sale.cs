using System.Data.Common;
using System.Diagnostics;
using System.Runtime.CompilerServices;
using System.Threading.Channels;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Micropayments.Metering;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Telemetry;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Definitions;
using Hyperspace.Actors.Tools.Files;
using Hyperspace.Actors.Tools.Invocation;
using Hyperspace.Actors.Tools.Queueing;
using Hyperspace.Actors.Tools.Runners;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Inference;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tools;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Tools.Sales;

/// <summary>
/// The sale of one tool call, as a stored and refundable result or as a metered stream. A payment is accepted only after the call has passed all checks, and
/// buys one run. A retry receives that run's result or its refund, whatever has happened to the tool, its price or the load since.
/// </summary>
internal sealed class Sale(Seller seller, ToolOrder order, Payment payment)
{
    // A batch is one journal write and one frame. A crash between the two costs the payer one batch.
    private const int MaxBatchTokens = 64;
    private const int MaxBatchLength = 256 * 1024;

    private static readonly Refusal Conflict = new(
        ErrorCodes.Conflict,
        "This request id, key or payment was already used for a different call. Use a new one."
    );
    private static readonly Refusal Full = new(
        ErrorCodes.RateLimited,
        "This peer has reached its limit of concurrent paid calls. Nothing was charged. Try again later."
    );
    private static readonly Refusal Unreadable = new(ErrorCodes.PaymentPending, "The stored result is temporarily unavailable. Retry with the same payment.");

    private readonly string _fingerprint = order.Fingerprint + payment.ResultScope;
    private readonly TaskCompletionSource _canceled = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private Lazy<Task<Reply<ToolOutcome>>> _result = null!;
    private Slot? _slot;
    private volatile ITimer? _renewal;

    /// <summary>Receives the tool's progress reports. A retry that joins a running sale takes them over.</summary>
    public Action<ToolProgress>? OnProgress { get; set; }

    /// <summary>The result, after <see cref="StartAsync"/> has succeeded.</summary>
    public Task<Reply<ToolOutcome>> Result => _result.Value;

    public bool IsPaid => !payment.Authorized.IsZero;

    private CallKey Key => new(payment.Account, payment.RequestId);
    private RegisteredTool Tool => order.Tool!;
    private string Parameters => order.Parameters.Length == 0 ? "{}" : order.Parameters;
    private TimeProvider Time => seller.Peer.Time;

    /// <summary>Starts the sale and waits for its result. Cancellation stops only the wait for a paid run.</summary>
    public async Task<Reply<ToolOutcome>> RunAsync(CancellationToken cancellationToken)
    {
        var refusal = await StartAsync(cancellationToken).ConfigureAwait(false);
        if (refusal is not null)
        {
            return refusal;
        }

        return await Result.WaitAsync(cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Checks the call, accepts its payment, and starts or joins the run. Returns a refusal, or null.</summary>
    public async ValueTask<Refusal?> StartAsync(CancellationToken cancellationToken)
    {
        if (seller.CheckResponses(payment.Account) is { } rejected)
        {
            return rejected;
        }

        if (seller.Results.Find(Key, _fingerprint).IsConflict)
        {
            return Conflict;
        }

        var isKnown = seller.HasCall(Key);
        var share = TryTakeShare();
        var isRunning = false;
        try
        {
            // A new call is checked before its payment is accepted, so that a refusal costs nothing.
            var refusal = order.Refusal;
            if (!isKnown)
            {
                refusal = await ValidateAsync(hasShare: share is not null, cancellationToken).ConfigureAwait(false);
            }

            if (refusal is not null && !isKnown)
            {
                // A call that was paid earlier is still owed its result or its refund.
                var wasPaid = await WasPaidAsync().ConfigureAwait(false);
                if (!wasPaid)
                {
                    return refusal;
                }
            }

            if (await payment.AcceptAsync(isRetry: isKnown || refusal is not null).ConfigureAwait(false) is { } unpaid)
            {
                return unpaid;
            }

            // The run starts before anything is sent, so that a broken connection cannot leave a payment without a run.
            var isDetached = IsPaid || isKnown || share is not null;
            _result = new(() => CompleteAsync(refusal, share, isDetached ? null : cancellationToken));
            var running = isDetached ? seller.Running.GetOrAdd(Key, this) : this;
            if (running == this)
            {
                // Reading the lazy result starts the run, which then owns the slot.
                isRunning = true;
                _ = Result;
                return null;
            }

            return Join(running);
        }
        catch (DbException)
        {
            return Unreadable;
        }
        finally
        {
            if (!isRunning)
            {
                _slot?.Dispose();
                share?.Dispose();
            }
        }
    }

    /// <summary>Stops the run. With <paramref name="keepsChargedRun"/>, a run that would not be refunded continues.</summary>
    public void Cancel(bool keepsChargedRun)
    {
        if (!IsPaid || !keepsChargedRun || seller.Peer.Options.RefundsFailedCalls)
        {
            _canceled.TrySetResult();
        }
    }

    private IDisposable? TryTakeShare()
    {
        if (!IsPaid && !order.RunsToEnd)
        {
            return null;
        }

        var runs = IsPaid ? seller.PaidRuns : seller.FreeRuns;
        return runs.TryEnter(payment.Account, seller.IsStranger(payment.Account));
    }

    /// <summary>Runs a streaming tool whose slot is taken and whose payment is accepted, and meters its tokens.</summary>
    public IAsyncEnumerable<ChatEvent> StreamAsync(CancellationToken cancellationToken)
    {
        var started = Time.GetTimestamp();
        return new Meter(payment, usage => Tool.Definition.GetCost(usage.Output), Report).RunAsync(ReadBatchesAsync(cancellationToken), cancellationToken);

        void Report(TokenUsage usage, ModelError? error) =>
            seller.Report(order.Name, order.Parameters, payment, Time.GetElapsedTime(started), ToErrorText(error), usage);
    }

    /// <summary>Formats the error of a stream as a tool's error. Returns null for null.</summary>
    public static string? ToErrorText(ModelError? error) => error is null ? null : ErrorText.Format(error.Code.ToUpperInvariant(), error.Message);

    private static ToolOutcome Fail(string code, string message) => new() { Error = ErrorText.Format(code, message) };

    private async ValueTask<Refusal?> ValidateAsync(bool hasShare, CancellationToken cancellationToken)
    {
        if (await payment.ValidateAsync().ConfigureAwait(false) is { } invalid)
        {
            return invalid;
        }

        var refusal = await seller.PrepareAsync(order, payment.Account, cancellationToken).ConfigureAwait(false);
        if (refusal is null && !order.Cancels)
        {
            var busy = await TakeSlotAsync(cancellationToken).ConfigureAwait(false);
            if (busy is not null)
            {
                return busy;
            }
        }

        if (refusal is null && !IsPaid)
        {
            refusal = await seller.Quotas.AdmitFreeCallAsync(payment.Account).ConfigureAwait(false);
        }
        else if (refusal is null && !hasShare)
        {
            refusal = Full;
        }

        // An HTTP client must not mistake the tool's state for an error in its request.
        return refusal is not null && order.Caller is null ? refusal with { Code = ErrorCodes.PeerUnreachable } : refusal;
    }

    private async ValueTask<Refusal?> TakeSlotAsync(CancellationToken cancellationToken)
    {
        // A peer waits in its own queue, so only an HTTP buyer waits here.
        var pause = order.Caller is null ? seller.Refunds.GetDelay(new(payment.Account), order.Name) : default;
        if (pause > TimeSpan.Zero && pause < payment.GetTimeLeft(QueueLimits.HttpWaitTimeout) / 2)
        {
            await seller.Refunds.WaitAsync(new(payment.Account), order.Name, cancellationToken).ConfigureAwait(false);
        }

        var taken = await seller.TakeSlotAsync(order, payment, cancellationToken).ConfigureAwait(false);
        _slot = taken.Value;
        if (taken.IsRefused)
        {
            return taken.Refusal;
        }

        // The pause is enforced only here, so every accepted call that fails is refunded.
        var mayStart = seller.Refunds.TryStart(new(payment.Account), order.Name);
        return mayStart ? null : RefundThrottle.Paused;
    }

    private async Task<bool> WasPaidAsync()
    {
        if (!IsPaid)
        {
            return false;
        }

        if (await payment.WasAcceptedAsync().ConfigureAwait(false))
        {
            return true;
        }

        var stored = await seller.Results.FindPaidAsync(Key, _fingerprint).ConfigureAwait(false);
        return stored.Outcome is not null;
    }

    private Refusal? Join(Sale running)
    {
        if (running._fingerprint != _fingerprint)
        {
            return Conflict;
        }

        if (order.Cancels)
        {
            running.Cancel(order.KeepsChargedRun);
        }

        running._renewal?.Change(ToolLimits.RenewalTimeout, Timeout.InfiniteTimeSpan);
        _result = running._result;
        running.OnProgress = OnProgress ?? running.OnProgress;
        return null;
    }

    /// <param name="refusal">The reason that the tool cannot run, or null.</param>
    /// <param name="share">The caller's share of this process's runs, to release at the end.</param>
    /// <param name="caller">Cancels a run that ends with its caller. Null if the run is detached.</param>
    private async Task<Reply<ToolOutcome>> CompleteAsync(Refusal? refusal, IDisposable? share, CancellationToken? caller)
    {
        try
        {
            (ToolOutcome? Outcome, bool IsConflict) stored;
            if (payment.IsRetry)
            {
                stored = await seller.Results.FindPaidAsync(Key, _fingerprint).ConfigureAwait(false);
            }
            else
            {
                stored = seller.Results.Find(Key, _fingerprint);
            }

            if (stored.IsConflict)
            {
                return Conflict;
            }

            if (stored.Outcome is not null || payment.IsUsed)
            {
                return await payment.ReplayAsync(stored.Outcome).ConfigureAwait(false);
            }

            ToolOutcome outcome;
            if (order.Cancels)
            {
                outcome = ToolRunResult.Canceled.ToOutcome(default);
            }
            else if (refusal is not null)
            {
                outcome = Fail(refusal.Code, refusal.Message);
            }
            else
            {
                _slot?.MarkUsed();
                outcome = await ExecuteAsync(caller).ConfigureAwait(false);
                _slot?.Dispose();
            }

            return await SettleAsync(outcome, caller).ConfigureAwait(false);
        }
        catch (DbException)
        {
            return Unreadable;
        }
        finally
        {
            seller.Running.TryRemove(KeyValuePair.Create(Key, this));
            _slot?.Dispose();
            share?.Dispose();
        }
    }

    /// <summary>Charges or refunds a finished run, and stores its outcome for retries.</summary>
    private async ValueTask<Reply<ToolOutcome>> SettleAsync(ToolOutcome outcome, CancellationToken? caller)
    {
        outcome.Tag = order.ResultTag;
        var cost = order.Tool is { Definition.Streams: true } ? MeteredCall.GetCost(Tool.Definition, outcome) : payment.Authorized;
        if (IsPaid && !outcome.NotRun && order.Tool is not null && seller.Peer.Options.RefundsFailedCalls)
        {
            seller.Refunds.Record(new(payment.Account), order.Name, TurnOutcomes.OfRun(outcome.Ok, outcome.Rejected));
        }

        if (!outcome.Ok && (outcome.NotRun || seller.Peer.Options.RefundsFailedCalls))
        {
            var isCanceled = order.Cancels || _canceled.Task.IsCompleted;
            outcome = await payment.RefundAsync(new FailedCall(outcome, cost, isCanceled, Store)).ConfigureAwait(false);
        }

        Refusal? unpaid = null;
        if (outcome.Refund.IsEmpty)
        {
            unpaid = await payment.SettleAsync(cost, Store(outcome)).ConfigureAwait(false);
        }

        // The outcome is cached only after the settlement, so that a retry cannot receive a result whose payment failed.
        var isAbandoned = !outcome.Ok && caller is { IsCancellationRequested: true };
        if (unpaid is null && payment.IsFinal(outcome) && !isAbandoned)
        {
            seller.Results.Add(Key, _fingerprint, outcome, IsPaid);
        }

        Report(outcome);
        return unpaid is null ? outcome : unpaid;
    }

    // A teammate's end user is this peer's too. A stranger cannot keep its calls out of the seller's history.
    private void Report(ToolOutcome outcome)
    {
        var (error, detail) = outcome.Ok ? (null, "") : (outcome.Error, outcome.Content);
        var duration = TimeSpan.FromMicroseconds(outcome.DurationUs);
        if (order.ResultTag.IsEmpty || seller.IsStranger(payment.Account))
        {
            seller.Report(order.Name, order.Parameters, payment, duration, error, errorDetail: detail);
        }
        else
        {
            seller.Report(order.Name, arguments: "", payment, duration, ErrorText.Conceal(error));
        }
    }

    private void ObserveSilence(TimeSpan duration)
    {
        if (duration >= ToolLimits.SuspiciousSilence && Tool.Provider.Type != AgentRunner.TypeName)
        {
            seller.Backends.RecordSilenceAsync(Tool, payment.Account).LogFailure(seller.Peer.Log, "probe a tool's backend");
        }
    }

    private async ValueTask ObserveBackendAsync(BackendStatus status, string? error)
    {
        if (status != BackendStatus.Up)
        {
            await seller.Backends.RecordFailureAsync(Tool, payment.Account, error!, status).ConfigureAwait(false);
        }
        else if (error is null || ErrorText.HasCode(error, ErrorCodes.ToolFailed))
        {
            seller.Backends.Clear(Tool.Definition.Name);
        }
    }

    private PaidOutcome? Store(ToolOutcome outcome) => IsPaid && payment.IsFinal(outcome) ? ToolResultCache.ToPaidOutcome(Key, _fingerprint, outcome) : null;

    private async Task<ToolOutcome> ExecuteAsync(CancellationToken? caller)
    {
        var maxDuration = payment.GetTimeLeft(seller.GetMaxDuration(order));
        using var limit = caller is null ? new CancellationTokenSource(maxDuration, Time) : null;
        var stop = caller ?? limit!.Token;

        // A caller that no longer repeats its order can neither receive the result nor cancel the run.
        using var renewal = seller.IsRenewable(order)
            ? Time.CreateTimer(_ => _canceled.TrySetResult(), state: null, ToolLimits.RenewalTimeout, Timeout.InfiniteTimeSpan)
            : null;
        _renewal = renewal;

        // The entry point has already decided whether to trace this call.
        var started = Time.GetTimestamp();
        var activity = Activity.Current is null ? null : PeerTelemetry.StartTool(order.Name);
        ToolRunResult run;
        try
        {
            Task<ToolRunResult> running;
            if (Tool.Definition.Streams)
            {
                running = MeteredCall.RunAsync(Tool.Definition, ReadTokensAsync, Time, stop);
            }
            else
            {
                running = CallAsync(stop);
            }

            if (limit is not null)
            {
                var first = await Task.WhenAny(running, _canceled.Task).ConfigureAwait(false);
                if (first != running)
                {
                    await limit.CancelAsync().ConfigureAwait(false);
                }
            }

            var finished = await running.ConfigureAwait(false);
            run = await seller.DeliverFilesAsync(order, finished).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (stop.IsCancellationRequested)
        {
            ObserveSilence(Time.GetElapsedTime(started));
            var when = maxDuration < seller.GetMaxDuration(order) ? "before its payment expired" : $"within {maxDuration.TotalMinutes:0} minutes";
            run =
                limit is null || _canceled.Task.IsCompleted
                    ? ToolRunResult.Canceled
                    : ToolRunResult.Failure(ErrorCodes.Timeout, $"The tool did not finish {when}.");
        }
        catch (Exception e)
        {
            seller.Log.LogUnhandled(e, order.Name);
            run = ToolRunResult.Failure(ErrorCodes.Internal, "The tool failed because of an internal error on the provider.");
        }

        PeerTelemetry.End(activity, run.Error);
        if (order.RequiresCompleteResult && run.Ok && ToolRunResult.CheckComplete(run.Content, run.TruncationNote) is { } incomplete)
        {
            run = ToolRunResult.Failure(incomplete.Code, incomplete.Message);
        }

        return run.ToOutcome(Time.GetElapsedTime(started));
    }

    private async Task<ToolRunResult> CallAsync(CancellationToken stop)
    {
        if (await seller.RecordInputFilesAsync(order).ConfigureAwait(false) is { } failure)
        {
            return ToolRunResult.Failure(failure.Code, failure.Message);
        }

        var runner = seller.Catalog.Runners.GetRunner(Tool.Provider);
        var call = new PricedCall(Key, ToolPrice.From(Tool.Definition))
        {
            OnProgress = OnProgress is null ? null : progress => OnProgress(progress),
            ConversationTag = order.ConversationTag,
            Lessons = order.Lessons,
            Caller = order.Caller is null ? WorkCaller.Stranger with { Peer = Key.Caller } : WorkCaller.FromWire(Key.Caller, order.Readers),
        };
        var parameters = runner.WithCaller(Parameters, order.Caller);
        var run = await Limit(call).RunAsync(() => FileCalls.RunAsync(seller.Files, seller.Catalog, Tool, parameters, call, stop), stop).ConfigureAwait(false);
        await ObserveBackendAsync(run.Backend, run.Error).ConfigureAwait(false);
        return run;
    }

    // As for a slot, an HTTP buyer waits for at most half of the time until its payment expires.
    private RateLimitedRun Limit(PricedCall call)
    {
        var maxWait = order.WaitsUntil - Time.GetUtcNow() ?? payment.GetTimeLeft(2 * QueueLimits.HttpWaitTimeout) / 2;
        var maxDuration = seller.GetMaxDuration(order);
        return new(order.Name, call, maxWait < maxDuration ? maxWait : maxDuration, Time, seller.Slots.Draining.Token) { IsTaskStep = order.Renews };
    }

    private async IAsyncEnumerable<ToolToken> ReadTokensAsync([EnumeratorCancellation] CancellationToken stop)
    {
        var runner = seller.Catalog.Runners.GetRunner(Tool.Provider);
        var call = new PricedCall(Key, ToolPrice.From(Tool.Definition));
        var tokens = runner.StreamAsync(Tool.Definition, Tool.Provider.Configuration, Parameters, call, stop);
        await foreach (var token in Limit(call).StreamAsync(tokens, stop).ConfigureAwait(false))
        {
            await ObserveBackendAsync(token.Backend, token.Error).ConfigureAwait(false);
            yield return token;
        }
    }

    // Tokens that arrive during a journal write are charged together. The queue is bounded, so a paused stream also pauses the tool.
    private async IAsyncEnumerable<ChatEvent> ReadBatchesAsync([EnumeratorCancellation] CancellationToken cancellationToken)
    {
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var queue = Channel.CreateBounded<string>(ToolLimits.MaxBufferedTokens);
        var pump = PumpAsync();
        var total = 0L;
        try
        {
            while (await queue.Reader.WaitToReadAsync(cancellationToken).ConfigureAwait(false))
            {
                var texts = new List<string>();
                var length = 0;
                while (texts.Count < MaxBatchTokens && length < MaxBatchLength && queue.Reader.TryRead(out var text))
                {
                    texts.Add(text);
                    length += text.Length;
                }

                total += texts.Count;
                yield return new TokenBatch(texts.ToArray());
            }

            var error = await pump.ConfigureAwait(false);
            var usage = new TokenUsage(Input: 0, CachedInput: 0, Output: total);
            yield return error is not null ? Meter.Fail(ErrorText.Parse(error)) : new ChatEvent.Finished("stop", usage);
        }
        finally
        {
            await stop.CancelAsync().ConfigureAwait(false);
            await ((Task)pump).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        async Task<string?> PumpAsync()
        {
            try
            {
                await foreach (var token in ReadTokensAsync(stop.Token).ConfigureAwait(false))
                {
                    if (token.Error is not null)
                    {
                        return token.Error;
                    }

                    await queue.Writer.WriteAsync(token.Text, stop.Token).ConfigureAwait(false);
                }

                return null;
            }
            finally
            {
                queue.Writer.Complete();
            }
        }
    }
}

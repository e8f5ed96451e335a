using System.Runtime.CompilerServices;
using Akka.Actor;
using Akka.Event;
using Akka.Hosting;
using Google.Protobuf;
using Hyperspace.Actors.Cluster.Sharding;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Definitions;
using Hyperspace.Actors.Tools.Runners;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Tools.Invocation;

/// <summary>
/// Serves the <c>tool.invoke</c> RPC method for this peer's tools. A payment is accepted only after the call has passed all checks. A paid call runs only once,
/// and only after its voucher is persisted.
/// </summary>
internal sealed partial class ToolInvokeHandler(
    InboundToolCalls calls,
    IReadOnlyActorRegistry registry,
    ToolResultCache results,
    InFlightToolRuns paidRuns,
    InFlightToolRuns freeRuns,
    UnsentResponseLimiter responseBudget,
    TimeProvider time,
    long? processId
)
{
    private static readonly TimeSpan AcceptTimeout = TimeSpan.FromSeconds(10);

    // Allows for the time to report an outcome, and for differences between the processes' clocks.
    private static readonly TimeSpan LeaseMargin = TimeSpan.FromMinutes(5);

    /// <summary>The paid tool calls that are currently running, including calls paid for over HTTP.</summary>
    public InFlightToolRuns PaidRuns => paidRuns;

    /// <summary>The cached results, which HTTP sales share.</summary>
    public ToolResultCache Results => results;

    /// <summary>The limit on unsent responses, which HTTP sales share.</summary>
    public UnsentResponseLimiter ResponseBudget => responseBudget;

    /// <summary>Returns whether this process is running a call or has cached its result.</summary>
    public bool HasCall(CallKey key) => paidRuns.IsRunning(key) || freeRuns.IsRunning(key) || results.Find(key, fingerprint: "").IsConflict;

    /// <summary>Creates the handler for this process. <paramref name="processId"/> is the process's ID in its cluster, if it has one.</summary>
    public static ToolInvokeHandler Create(
        InboundToolCalls calls,
        IReadOnlyActorRegistry registry,
        ToolResultCache results,
        UnsentResponseLimiter responseBudget,
        TimeProvider time,
        ILoggingAdapter log,
        long? processId = null
    )
    {
        var (paid, free) = (
            new InFlightToolRuns(results, time, LogUnhandledException),
            new InFlightToolRuns(results, time, LogUnhandledException, ToolLimits.MaxFreeRuns, arePaid: false)
        );
        return new ToolInvokeHandler(calls, registry, results, paid, free, responseBudget, time, processId);

        void LogUnhandledException(Exception exception) => log.Error(exception, "Unhandled exception in a tool while serving an external call");
    }

    /// <summary>
    /// Checks whether a new call can be accepted. Returns a refusal frame if the peer is shutting down or too many large responses are still being sent.
    /// Otherwise, returns null.
    /// </summary>
    /// <param name="callScope">The result of <see cref="InboundToolCalls.TryBeginAsync"/>.</param>
    /// <param name="responseBudget">The budget for responses in flight.</param>
    /// <param name="caller">The caller's peer id.</param>
    public static byte[]? CheckAdmission(IDisposable? callScope, UnsentResponseLimiter responseBudget, string caller) =>
        callScope is null ? Refused(InboundToolCalls.ShuttingDown)
        : responseBudget.IsFullFor(caller)
            ? Refused(ErrorCodes.RateLimited, "Too many large responses are still being sent to you. Finish reading them, then try again.")
        : null;

    /// <summary>Serves <c>tool.invoke</c>.</summary>
    public IAsyncEnumerable<ReadOnlyMemory<byte>> InvokeAsync(RpcCall call, CancellationToken cancellationToken)
    {
        var request = InboundToolCalls.Parse(call.Payload, ToolInvocation.Parser, r => r.RequestId);

        // A limited relay's bytes are needed for the result.
        return request.WantsProgress && call.LimitedPath is null
            ? calls.WithProgress(new CallKey(call.Caller.ToString(), request.RequestId), stop => ServeAsync(call, request, stop), cancellationToken)
            : ServeAsync(call, request, cancellationToken);
    }

    private async IAsyncEnumerable<ReadOnlyMemory<byte>> ServeAsync(
        RpcCall call,
        ToolInvocation request,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        using var callScope = await calls.TryBeginAsync(cancellationToken).ConfigureAwait(false);
        var caller = call.Caller.ToString();
        if (CheckAdmission(callScope, responseBudget, caller) is { } busy)
        {
            yield return busy;
            yield break;
        }

        var fingerprint = ToolResultCache.ComputeFingerprint(request.Tool, request.Params);
        var key = new CallKey(caller, request.RequestId);
        var (result, isConflict) = results.Find(key, fingerprint);
        if (isConflict)
        {
            yield return Refused(ErrorCodes.Conflict, "This request id was already used for a different call. Use a new request id.");
            yield break;
        }

        CancelIfRequested();
        var (tool, refusal) = calls.Find(request.Tool, request.Params, streams: false, call.Caller);
        if (tool is null)
        {
            // A stored outcome remains valid after the tool is changed or removed.
            result ??= await FindPaidOutcomeAsync().ConfigureAwait(false);
            yield return result is null
                ? Refused(await calls.FindBlockAsync(request.Tool, call.Caller, cancellationToken).ConfigureAwait(false) ?? refusal!)
                : Frame(new ToolInvocationFrame { Outcome = await WithholdIfRefundedAsync(request, result).ConfigureAwait(false) });
            yield break;
        }

        var price = tool.Definition.Price;
        if (!price.IsZero && request.Voucher is null)
        {
            yield return Frame(new ToolInvocationFrame { PaymentRequired = calls.CreateChallenge(tool.Definition) });
            yield break;
        }

        // A retry joins the run in flight, regardless of the current load or price.
        var isNew = result is null && !paidRuns.IsRunning(key) && !freeRuns.IsRunning(key);
        if (isNew && await ValidateAsync(tool, request, caller, cancellationToken).ConfigureAwait(false) is { } validationError)
        {
            result = await FindPaidOutcomeAsync().ConfigureAwait(false);
            if (result is null)
            {
                yield return Refused(validationError);
                yield break;
            }
        }

        VoucherAccepted? paid = null;
        SignedEnvelope? receipt = null;
        if (!price.IsZero)
        {
            // A stored outcome was already paid for, regardless of the current price.
            var reply = await AcceptVoucherAsync(call, request, tool, result is null ? price : Contracts.Money.Amount.Zero(price.Currency))
                .ConfigureAwait(false);
            if (reply.Value is not VoucherAccepted accepted)
            {
                yield return reply.Value is VoucherRefused refused ? Refused(refused) : Refused(reply.Refusal!);
                yield break;
            }

            (paid, receipt) = (accepted, calls.SealReceipt(call.Caller, request.RequestId, tool.Definition, price));
            yield return Frame(
                new ToolInvocationFrame
                {
                    PaymentAccepted = new PaymentAccepted
                    {
                        ChannelId = request.Voucher!.ChannelId,
                        RequestId = request.RequestId,
                        AcceptedMicro = accepted.Accepted.MicroUnits,
                        SpentMicro = accepted.Spent.MicroUnits,
                        ServiceReceipt = ByteString.CopyFrom(receipt.Bytes.Span),
                    },
                }
            );
        }

        // The tool is free now, but this request may have been paid for earlier. If so, do not run it again.
        var earlierPayment = result is null && price.IsZero ? await GetEarlierPaymentAsync(request).ConfigureAwait(false) : null;
        if (earlierPayment is not null && paidRuns.IsRunning(key))
        {
            result = await paidRuns.JoinAsync(key, fingerprint, RunFreeAsync, static _ => { }, cancellationToken).ConfigureAwait(false);
        }

        if (result is null && (paid is { IsDuplicate: true } || earlierPayment is not null))
        {
            (result, isConflict) = await FindPaidAsync(key, fingerprint).ConfigureAwait(false);
            if (isConflict)
            {
                yield return Refused(ErrorCodes.Conflict, "This request id was already used for a different call. Use a new request id.");
                yield break;
            }

            if (result is null && (paid is null || paid.WasDelivered || (paid.WasPaidBeforeRecovery && !paidRuns.IsRunning(key))))
            {
                receipt ??= calls.SealReceipt(call.Caller, request.RequestId, tool.Definition, earlierPayment!.Value);

                // The run may have finished since the last lookup.
                result = results.Find(key, fingerprint).Outcome ?? await RefundLostCallAsync(call.Caller, request, receipt!, paid).ConfigureAwait(false);
                if (result is null)
                {
                    yield return Refused(
                        ErrorCodes.AlreadyServed,
                        "This request was already paid for, but its result is not available. The request was not run or charged again."
                    );
                    yield break;
                }
            }
        }

        var joinsFreeRun = request.ToEnd && (request.Cancel || !freeRuns.IsFull(calls.IsStranger(caller))) && freeRuns.IsRunning(key);
        if (result is null && paid is null && !joinsFreeRun && await calls.AdmitFreeCallAsync(caller).ConfigureAwait(false) is { } overQuota)
        {
            yield return Refused(overQuota);
            yield break;
        }

        if (result is null && paid is not null)
        {
            // The run may have started while the voucher was checked.
            CancelIfRequested();
            result = await paidRuns
                .JoinAsync(
                    key,
                    fingerprint,
                    RunToolAsync,
                    async outcome =>
                        calls.ReportServed(
                            tool,
                            request.Params,
                            new(caller),
                            price,
                            !outcome.Ok ? (await RefundAsync(call.Caller, request, price, receipt!, outcome).ConfigureAwait(false)).Outcome
                                : call.LimitedPath is null ? outcome
                                : await RefundIfUndeliverableAsync(call, request, price, receipt!, outcome).ConfigureAwait(false)
                        ),
                    outcome =>
                    {
                        ChannelFaults.Hit(ChannelFaults.PayeeServed);
                        var delivered = new PayeeChannelCommands.Delivered(paid.ChannelId, request.RequestId)
                        {
                            Outcome = outcome.Refund.IsEmpty ? ToolResultCache.ToPaidOutcome(key, fingerprint, outcome) : null,
                        };
                        ReportDelivery(delivered);
                    },
                    cancellationToken,
                    calls.GetMaxRunDuration(tool)
                )
                .ConfigureAwait(false);
            if (result is null)
            {
                yield return Refused(ErrorCodes.Conflict, "This request id was already used for a different call. Use a new request id.");
                yield break;
            }
        }
        else if (result is null && (joinsFreeRun || (request.ToEnd && !freeRuns.IsFull(calls.IsStranger(caller)))))
        {
            result = await freeRuns
                .JoinAsync(key, fingerprint, RunFreeAsync, static _ => { }, cancellationToken, calls.GetMaxRunDuration(tool))
                .ConfigureAwait(false);
            if (result is null)
            {
                yield return Refused(ErrorCodes.Conflict, "This request id was already used for a different call. Use a new request id.");
                yield break;
            }
        }
        else if (result is null)
        {
            result = await RunFreeAsync(cancellationToken).ConfigureAwait(false);
            results.Add(key, fingerprint, result, isPaid: false);
        }

        result = paid is { IsDuplicate: false } ? result : await WithholdIfRefundedAsync(request, result).ConfigureAwait(false);
        using var trackedResponse = responseBudget.Track(caller, result.CalculateSize());
        yield return Frame(new ToolInvocationFrame { Outcome = result });

        void CancelIfRequested()
        {
            if (request.Cancel)
            {
                freeRuns.Cancel(key);
                if (calls.RefundsFailedCalls || !request.KeepIfCharged)
                {
                    paidRuns.Cancel(key);
                }
            }
        }

        // A call that was interrupted right after its payment has no run. Its cancellation takes the run's place, so that the payment is refunded.
        async Task<ToolOutcome> RunToolAsync(CancellationToken limit)
        {
            var outcome = request.Cancel
                ? InFlightToolRuns.CreateCanceledOutcome()
                : await calls.RunAsync(tool, request.Params, key, call.Caller, limit).ConfigureAwait(false);
            return request.CompleteOnly && outcome.Ok && ToolRunResult.CheckComplete(outcome.Content, outcome.LeftOut) is { } error
                ? new ToolOutcome { Error = error.ToErrorText(), DurationUs = outcome.DurationUs }
                : outcome;
        }

        // A caller must not be able to hide a call from the owner by canceling it.
        async Task<ToolOutcome> RunFreeAsync(CancellationToken limit)
        {
            ToolOutcome? outcome = null;
            try
            {
                return outcome = await RunToolAsync(limit).ConfigureAwait(false);
            }
            finally
            {
                calls.ReportServed(tool, request.Params, new(caller), price, outcome ?? InFlightToolRuns.CreateCanceledOutcome());
            }
        }

        async Task<ToolOutcome?> FindPaidOutcomeAsync() =>
            request.Voucher is null ? null : (await FindPaidAsync(key, fingerprint).ConfigureAwait(false)).Outcome;
    }

    /// <summary>
    /// Checks that the caller agreed to the tool's price, that the tool is ready, and that the limit on concurrent paid runs is not reached. Returns a refusal,
    /// or null if the call can be paid and run.
    /// </summary>
    private async ValueTask<Refusal?> ValidateAsync(RegisteredTool tool, ToolInvocation request, string caller, CancellationToken cancellationToken) =>
        InboundToolCalls.ValidateAgreedPrice(tool.Definition, request.Agreed)
        ?? (request.Cancel ? null : await calls.PrepareAsync(tool, caller, cancellationToken).ConfigureAwait(false))
        ?? (
            !tool.Definition.Price.IsZero && paidRuns.IsFull(calls.IsStranger(caller))
                ? new Refusal(ErrorCodes.RateLimited, "This peer has reached its limit of concurrent paid calls. Try again later.")
                : null
        );

    // Ignores the call's cancellation: the voucher may already be persisted, so its outcome must be awaited.
    private async Task<Reply<IVoucherReply>> AcceptVoucherAsync(RpcCall call, ToolInvocation request, RegisteredTool tool, Contracts.Money.Amount price)
    {
        if (!registry.TryGet<ActorKeys.PayeeChannels>(out var channels))
        {
            return new Refusal(ErrorCodes.ChannelNotFound, "This peer does not accept payments.");
        }

        if (request.Voucher!.ChannelId.Length != 32)
        {
            return new Refusal(ErrorCodes.ChannelNotFound, "Invalid channel id in the voucher: expected 32 bytes.");
        }

        try
        {
            if (ChannelRpc.ToFirstOpen(request.Opening, request.Voucher.ChannelId, new(call.Caller.ToString())) is { } open)
            {
                // If the opening is rejected, the voucher fails with CHANNEL_NOT_FOUND, and the payer learns the reason from channel.terms.
                await channels.AskEntityAsync<object>(open, AcceptTimeout).ConfigureAwait(false);
            }

            var channelId = ChannelIds.ToId(request.Voucher.ChannelId.Span);
            var accept = new PayeeChannelCommands.Accept(channelId, new(call.Caller.ToString()), request.RequestId, request.Voucher, price)
            {
                IsForToolRun = true,
                Run = processId is { } process ? new CallLease(process, time.GetUtcNow() + calls.GetMaxRunDuration(tool) + LeaseMargin) : null,
                Tool = request.Tool,
            };
            var reply = await channels.AskEntityAsync<IVoucherReply>(accept, AcceptTimeout).ConfigureAwait(false);
            return reply.Value is VoucherAccepted { IsRunningElsewhere: true }
                ? throw new RpcException(RpcStatus.Unavailable, "Another process of the provider is still running this call. Retry with the same request id.")
                : reply;
        }
        catch (AskTimeoutException e)
        {
            throw new RpcException(RpcStatus.Unavailable, "The payment's outcome is not known yet. Check it with channel.status.", e);
        }
    }

    // In a cluster, the channel's process can fail while this one keeps running. The report is then resent, so that the call does not count as lost.
    private void ReportDelivery(PayeeChannelCommands.Delivered delivered)
    {
        var channels = registry.Get<ActorKeys.PayeeChannels>();
        if (processId is null)
        {
            channels.Tell(delivered, ActorRefs.NoSender);
        }
        else
        {
            _ = channels.AskEntityAsync<PayeeChannelView>(delivered, LeaseMargin, (_, _) => InboundToolCalls.ShuttingDown);
        }
    }

    private static byte[] Refused(Refusal refusal) => Refused(refusal.Code, refusal.Message);

    private static byte[] Refused(string code, string message) =>
        Frame(
            new ToolInvocationFrame
            {
                Refused = new ToolRefused { Code = code, Message = message },
            }
        );

    private static byte[] Refused(VoucherRefused refused)
    {
        var standing = refused.Channel is { } channel ? ChannelRpc.ToStanding(channel) : null;
        return Frame(
            new ToolInvocationFrame
            {
                Refused = new ToolRefused
                {
                    Code = refused.Code,
                    Message = refused.Message,
                    Standing = standing,
                },
            }
        );
    }

    private static byte[] Frame(ToolInvocationFrame frame) => frame.ToByteArray();
}

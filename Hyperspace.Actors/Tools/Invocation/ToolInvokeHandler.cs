using System.Runtime.CompilerServices;
using Akka.Actor;
using Akka.Event;
using Akka.Hosting;
using Google.Protobuf;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Definitions;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Tools.Invocation;

/// <summary>
/// The provider's side: serves <c>tool.invoke</c>. Everything that can refuse a call without
/// running it is asked before money is taken; what a voucher paid for is run once it is journalled, and only once.
/// </summary>
internal sealed partial class ToolInvokeHandler(
    ToolCalls calls,
    IReadOnlyActorRegistry registry,
    OutcomeCache outcomes,
    PaidRuns paidRuns,
    PaidRuns freeRuns,
    ResponseBudget underway
)
{
    private static readonly TimeSpan AcceptTimeout = TimeSpan.FromSeconds(10);

    /// <summary>The runs that were paid for; those that are sold over HTTP count among them.</summary>
    public PaidRuns PaidRuns => paidRuns;

    /// <summary>The handler of a process.</summary>
    public static ToolInvokeHandler Of(
        ToolCalls calls,
        IReadOnlyActorRegistry registry,
        OutcomeCache outcomes,
        ResponseBudget underway,
        TimeProvider time,
        ILoggingAdapter log
    )
    {
        var (paid, free) = (new PaidRuns(outcomes, time, Defect), new PaidRuns(outcomes, time, Defect, ToolLimits.FreeRuns, arePaid: false));
        return new ToolInvokeHandler(calls, registry, outcomes, paid, free, underway);

        void Defect(Exception defect) => log.Error(defect, "A tool that was called from outside failed in a way that is a defect");
    }

    /// <summary>The frame that refuses a call before it is looked at; null: it may begin.</summary>
    /// <param name="counted">What <see cref="ToolCalls.TryBeginAsync"/> gave.</param>
    /// <param name="underway">The answers that are on their way.</param>
    /// <param name="caller">Who calls.</param>
    public static byte[]? Objection(IDisposable? counted, ResponseBudget underway, string caller) =>
        counted is null ? Refused(ToolCalls.Stopping)
        : underway.IsFullFor(caller) ? Refused(ErrorCodes.RateLimited, "Large answers to earlier calls have not arrived yet; read them, then call again.")
        : null;

    /// <summary>Serves <c>tool.invoke</c>.</summary>
    public async IAsyncEnumerable<ReadOnlyMemory<byte>> InvokeAsync(RpcCall call, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        var request = ToolCalls.Parse(call.Payload, ToolInvocation.Parser, r => r.RequestId);
        using var counted = await calls.TryBeginAsync(cancellationToken).ConfigureAwait(false);
        var caller = call.Caller.ToString();
        if (Objection(counted, underway, caller) is { } busy)
        {
            yield return busy;
            yield break;
        }

        var fingerprint = OutcomeCache.FingerprintOf(request.Tool, request.Params);
        var key = new CallKey(caller, request.RequestId);
        var (kept, isConflict) = outcomes.Find(key, fingerprint);
        if (isConflict)
        {
            yield return Refused(ErrorCodes.Conflict, "This request id was used for another call; choose a new one.");
            yield break;
        }

        var (tool, refusal) = calls.Find(request.Tool, request.Params, streams: false);
        if (tool is null)
        {
            // What was served before the tool changed or went is still its answer.
            kept ??= await RecallAsync().ConfigureAwait(false);
            yield return kept is null ? Refused(refusal!) : Frame(new ToolInvocationFrame { Outcome = kept });
            yield break;
        }

        var price = tool.Definition.Price;
        if (!price.IsZero && request.Voucher is null)
        {
            yield return Frame(new ToolInvocationFrame { PaymentRequired = calls.Challenge(tool.Definition) });
            yield break;
        }

        // Who asks again for a run that goes on waits for it, however busy or dear the tool has become.
        var isNew = kept is null && !paidRuns.IsRunning(key) && !freeRuns.IsRunning(key);
        if (isNew && await ObjectionAsync(tool, request, cancellationToken).ConfigureAwait(false) is { } objection)
        {
            kept = await RecallAsync().ConfigureAwait(false);
            if (kept is null)
            {
                yield return Refused(objection);
                yield break;
            }
        }

        VoucherAccepted? paid = null;
        SignedEnvelope? receipt = null;
        if (!price.IsZero)
        {
            // An outcome that is kept was paid for, whatever the tool costs by now.
            var answer = await TakeAsync(call, request, kept is null ? price : Contracts.Money.Amount.Zero(price.Currency)).ConfigureAwait(false);
            if (answer is not VoucherAccepted accepted)
            {
                yield return answer is VoucherRefused refused ? Refused(refused) : Refused((Refusal)answer);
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

        // A tool that is free by now may have been paid for this request before: then it does not run again.
        var before = kept is null && price.IsZero ? await PaidBeforeAsync(request).ConfigureAwait(false) : null;
        if (before is not null && paidRuns.IsRunning(key))
        {
            kept = await paidRuns.JoinAsync(key, fingerprint, RunFreeAsync, static _ => { }, cancellationToken).ConfigureAwait(false);
        }

        if (kept is null && (paid is { Repeated: true } || before is not null))
        {
            (kept, isConflict) = await FindPaidAsync(key, fingerprint).ConfigureAwait(false);
            if (isConflict)
            {
                yield return Refused(ErrorCodes.Conflict, "This request id was used for another call; choose a new one.");
                yield break;
            }

            if (kept is null && (paid is null || paid.WasDelivered || (paid.IsFromBefore && !paidRuns.IsRunning(key))))
            {
                receipt ??= calls.SealReceipt(call.Caller, request.RequestId, tool.Definition, before!.Value);

                // It may have ended since.
                kept = outcomes.Find(key, fingerprint).Outcome ?? await EndedBeforeAsync(call.Caller, request, receipt!).ConfigureAwait(false);
                if (kept is null)
                {
                    yield return Refused(
                        ErrorCodes.AlreadyServed,
                        "This request was paid before, and its result is not kept, or not any more; it is not run twice, and was not charged again."
                    );
                    yield break;
                }
            }
        }

        if (kept is null && paid is not null)
        {
            kept = await paidRuns
                .JoinAsync(
                    key,
                    fingerprint,
                    limit => calls.RunAsync(tool, request.Params, key, call.Caller, limit),
                    async outcome =>
                        calls.Served(
                            tool,
                            new(caller),
                            price,
                            outcome.Ok ? outcome : await GiveBackAsync(call.Caller, request, price, receipt!, outcome).ConfigureAwait(false)
                        ),
                    outcome =>
                    {
                        ChannelFaults.Hit(ChannelFaults.PayeeServed);
                        var delivered = new PayeeChannelCommands.Delivered(paid.ChannelId, request.RequestId)
                        {
                            Outcome = outcome.Refund.IsEmpty ? OutcomeCache.ToKeep(key, fingerprint, outcome) : null,
                        };
                        registry.Get<ActorKeys.PayeeChannels>().Tell(delivered, ActorRefs.NoSender);
                    },
                    cancellationToken,
                    calls.LongestRunOf(tool)
                )
                .ConfigureAwait(false);
            if (kept is null)
            {
                yield return Refused(ErrorCodes.Conflict, "This request id was used for another call; choose a new one.");
                yield break;
            }
        }
        else if (kept is null && request.ToEnd && !freeRuns.IsFull)
        {
            kept = await freeRuns.JoinAsync(key, fingerprint, RunFreeAsync, static _ => { }, cancellationToken, calls.LongestRunOf(tool)).ConfigureAwait(false);
            if (kept is null)
            {
                yield return Refused(ErrorCodes.Conflict, "This request id was used for another call; choose a new one.");
                yield break;
            }
        }
        else if (kept is null)
        {
            kept = await RunFreeAsync(cancellationToken).ConfigureAwait(false);
            outcomes.Keep(key, fingerprint, kept, isPaid: false);
        }

        using var sent = underway.Count(caller, kept.CalculateSize());
        yield return Frame(new ToolInvocationFrame { Outcome = kept });

        async Task<ToolOutcome> RunFreeAsync(CancellationToken limit) =>
            calls.Served(tool, new(caller), price, await calls.RunAsync(tool, request.Params, key, call.Caller, limit).ConfigureAwait(false));

        async Task<ToolOutcome?> RecallAsync() => request.Voucher is null ? null : (await FindPaidAsync(key, fingerprint).ConfigureAwait(false)).Outcome;
    }

    /// <summary>Why a call is not begun; null: it may be paid, and then runs.</summary>
    private async ValueTask<Refusal?> ObjectionAsync(RegisteredTool tool, ToolInvocation request, CancellationToken cancellationToken) =>
        ToolCalls.Objection(tool.Definition, request.Agreed)
        ?? await calls.PrepareAsync(tool, cancellationToken).ConfigureAwait(false)
        ?? (
            !tool.Definition.Price.IsZero && paidRuns.IsFull
                ? new Refusal(ErrorCodes.RateLimited, "This peer runs as many paid calls as it can; try again when some have ended.")
                : null
        );

    // Not cancelled with the call: a voucher that may have been journalled must be answered for.
    private async Task<object> TakeAsync(RpcCall call, ToolInvocation request, Contracts.Money.Amount price)
    {
        if (!registry.TryGet<ActorKeys.PayeeChannels>(out var channels))
        {
            return new Refusal(ErrorCodes.ChannelNotFound, "This peer takes no payments.");
        }

        if (request.Voucher!.ChannelId.Length != 32)
        {
            return new Refusal(ErrorCodes.ChannelNotFound, "A voucher names its channel by 32 bytes.");
        }

        try
        {
            var channelId = ChannelIds.ToId(request.Voucher.ChannelId.Span);
            var accept = new PayeeChannelCommands.Accept(channelId, new(call.Caller.ToString()), request.RequestId, request.Voucher, price)
            {
                ForRun = true,
                Tool = request.Tool,
            };
            return await channels.Ask<object>(accept, AcceptTimeout).ConfigureAwait(false);
        }
        catch (AskTimeoutException e)
        {
            throw new RpcException(RpcStatus.Unavailable, "The payment's outcome is not known yet; ask channel.status.", e);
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
        var standing = refused.Standing is { } channel ? ChannelRpc.Standing(channel) : null;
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

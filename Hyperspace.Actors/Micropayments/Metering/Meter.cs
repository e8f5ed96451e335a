using System.Runtime.CompilerServices;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Inference;
using Hyperspace.Contracts.Money;

namespace Hyperspace.Actors.Micropayments.Metering;

/// <summary>Tokens of a streaming tool. Their cost is known, so they are charged before delivery.</summary>
internal sealed record TokenBatch(ArraySegment<string> Texts) : ChatEvent.Output;

/// <summary>Pauses a stream until the payer allows it to cost <paramref name="Total"/>, with a voucher for <paramref name="Cumulative"/>.</summary>
internal sealed record PaymentDue(Amount Total, Amount Cumulative) : ChatEvent;

/// <summary>
/// Meters one stream of a tool or a model. It delivers no output beyond the authorized amount, and settles the payment exactly once, however the stream ends. A
/// model's output is charged after delivery, because its usage is known only at the end.
/// </summary>
/// <param name="payment">The accepted payment.</param>
/// <param name="getCost">Returns the total cost of a usage.</param>
/// <param name="report">Receives the usage and the error, if any, after the payment is settled.</param>
internal sealed class Meter(Payment payment, Func<TokenUsage, Amount> getCost, Action<TokenUsage, ModelError?> report)
{
    private static readonly ModelError Canceled = ModelError.From(new Refusal(ErrorCodes.Timeout, "The stream was canceled before it finished."));
    private Amount _owed = payment.Charged;

    /// <summary>The number of a model's output tokens that are requested and charged at a time, or 0 to charge only at the end.</summary>
    public int BatchTokens { get; init; }

    /// <summary>The input tokens that must be authorized, and that a buyer who leaves is charged, until the backend has counted the prompt.</summary>
    public (long Authorized, long Estimated) Prompt { get; init; }

    /// <summary>Whether all output that precedes a failure of the seller is charged. If false, only complete batches are.</summary>
    public bool ChargesPartialOutput { get; init; }

    /// <summary>Returns whether the buyer, and not the seller, has canceled the stream.</summary>
    public Func<bool> HasBuyerLeft { get; init; } = () => true;

    /// <summary>The usage that was delivered.</summary>
    public TokenUsage Usage { get; private set; }

    private Amount FailureCost => getCost(ChargesPartialOutput ? Usage : default);

    /// <summary>Returns the amount that must be authorized for a usage and some more output tokens.</summary>
    public Amount GetRequired(TokenUsage usage, int more = 0) =>
        getCost(new(usage.Input > 0 ? usage.Input : Prompt.Authorized, usage.CachedInput, usage.Output + more));

    /// <summary>Streams the output of <paramref name="source"/> and <see cref="PaymentDue"/> events. The final event follows the settlement.</summary>
    public async IAsyncEnumerable<ChatEvent> RunAsync(IAsyncEnumerable<ChatEvent> source, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        ChatEvent? last = null;
        try
        {
            await foreach (var next in DeliverAsync(source, cancellationToken).ConfigureAwait(false))
            {
                if (next is ChatEvent.Finished or ChatEvent.Failed)
                {
                    last = next;
                    break;
                }

                yield return next;
            }
        }
        finally
        {
            var refusal = await payment.SettleAsync(last is null && !HasBuyerLeft() ? FailureCost : _owed).ConfigureAwait(false);
            last = refusal is null ? last ?? new ChatEvent.Failed(Canceled) : Fail(refusal);
            report(Usage, (last as ChatEvent.Failed)?.Error);
        }

        yield return last is ChatEvent.Finished finished ? finished with { CostMicro = payment.Charged.MicroUnits } : last;
    }

    /// <summary>Converts a refusal to the event that ends a stream.</summary>
    public static ChatEvent.Failed Fail(Refusal refusal) => new(ModelError.From(refusal));

    // The caller stops reading at the first final event.
    private async IAsyncEnumerable<ChatEvent> DeliverAsync(IAsyncEnumerable<ChatEvent> source, [EnumeratorCancellation] CancellationToken stop)
    {
        var chargedTokens = 0L;
        await foreach (var next in source.ConfigureAwait(false))
        {
            if (next is TokenBatch batch)
            {
                await foreach (var part in PrepayAsync(batch.Texts, stop).ConfigureAwait(false))
                {
                    yield return part;
                }

                continue;
            }

            var (usage, needed, owed) = next switch
            {
                ChatEvent.Output { UsageSoFar: var soFar } => (
                    soFar,
                    GetRequired(soFar),
                    getCost(soFar.Input > 0 ? soFar : soFar with { Input = Prompt.Estimated })
                ),
                ChatEvent.Finished { Usage: var total } => (total, getCost(total), getCost(total)),
                _ => (Usage, payment.Charged, FailureCost),
            };
            if (needed > payment.Authorized)
            {
                await foreach (
                    var due in payment.RaiseAsync(needed, next is ChatEvent.Output ? GetRequired(usage, BatchTokens) : needed, stop).ConfigureAwait(false)
                )
                {
                    yield return due;
                }
            }

            if (payment.Owe(owed) is { } ended)
            {
                yield return Fail(ended);
            }

            Usage = usage;
            _owed = owed;
            yield return next;
            if (BatchTokens > 0 && usage.Output - chargedTokens >= BatchTokens)
            {
                // A charge is never lowered, and a backend may report its cache hits only at the end.
                chargedTokens = usage.Output;
                if (await payment.ChargeAsync(getCost(usage with { CachedInput = usage.Input })).ConfigureAwait(false) is { } refusal)
                {
                    yield return Fail(refusal);
                }
            }
        }
    }

    private async IAsyncEnumerable<ChatEvent> PrepayAsync(ArraySegment<string> texts, [EnumeratorCancellation] CancellationToken stop)
    {
        for (var max = texts.Count; texts.Count > 0; )
        {
            await foreach (var due in payment.RaiseAsync(GetRequired(Usage, 1), GetRequired(Usage, 1), stop).ConfigureAwait(false))
            {
                yield return due;
            }

            var authorized = payment.Authorized;
            var count = Enumerable.Range(1, Math.Min(max, texts.Count)).LastOrDefault(n => GetRequired(Usage, n) <= authorized, 1);
            switch (await payment.ChargeAsync(GetRequired(Usage, count)).ConfigureAwait(false))
            {
                case null:
                    Usage = Usage with { Output = Usage.Output + count };
                    yield return new TokenBatch(texts[..count]) { UsageSoFar = Usage };
                    texts = texts[count..];
                    break;
                case { Code: ErrorCodes.PaymentInsufficient }:
                    // Another request spent the balance first. The refusal has lowered the authorized amount.
                    break;
                case { Code: ErrorCodes.StrangerQuotaExceeded } when count > 1:
                    max = count / 2;
                    break;
                case var refusal:
                    yield return Fail(refusal);
                    yield break;
            }
        }
    }
}

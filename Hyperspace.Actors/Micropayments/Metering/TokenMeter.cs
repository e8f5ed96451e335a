using System.Runtime.CompilerServices;
using System.Threading.Channels;
using Akka.Actor;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;

namespace Hyperspace.Actors.Micropayments.Metering;

/// <summary>An event of a stream that is billed per token.</summary>
internal abstract record MeteredEvent
{
    /// <summary>An event with a batch of the stream's output tokens, which are paid for and can be delivered.</summary>
    /// <param name="Texts">The tokens, in order.</param>
    /// <param name="Tokens">The total number of paid tokens in the stream, including this batch.</param>
    /// <param name="Cost">The total cost of the stream so far.</param>
    /// <param name="Accepted">The cumulative amount of the highest voucher.</param>
    /// <param name="Spent">The part of the accepted amount that has been spent.</param>
    public sealed record Paid(IReadOnlyList<string> Texts, long Tokens, Amount Cost, Amount Accepted, Amount Spent) : MeteredEvent;

    /// <summary>An event that pauses the stream until the payer sends a voucher for the cumulative amount <paramref name="Required"/>.</summary>
    public sealed record VoucherNeeded(Amount Required, Amount Accepted, Amount Deposit) : MeteredEvent;

    /// <summary>An event that pauses the stream until the payer raises the stream's spending limit to <paramref name="Required"/>.</summary>
    public sealed record AllowanceNeeded(Amount Required) : MeteredEvent;

    /// <summary>
    /// An event that ends the stream because no voucher arrived, the channel closed, or a journal write failed. No more tokens are delivered.
    /// </summary>
    public sealed record Stopped(Refusal Refusal, long Tokens, Amount Cost) : MeteredEvent
    {
        /// <summary>
        /// Whether the reported cost is certain. If false, the channel may have been charged for tokens that were not delivered. In that case,
        /// <c>channel.status</c> returns the actual cost.
        /// </summary>
        public bool IsCostKnown => Refusal.Code is not (ErrorCodes.Timeout or ErrorCodes.JournalFailed);
    }
}

/// <summary>
/// Delivers the output tokens of a stream as they are paid for. Before tokens are delivered, their cost is deducted from the channel's balance and written to
/// the journal. Tokens that arrive during a journal write are paid for together in the next write. If the balance is too low, the meter requests a voucher and
/// pauses. The token queue is bounded, so a pause also slows down the producer.
/// </summary>
/// <param name="channels">The shard region of the payee's channels.</param>
/// <param name="channelId">The channel that pays for the stream.</param>
/// <param name="payerId">The payer's ID.</param>
/// <param name="streamId">The stream's request ID.</param>
/// <param name="getCost">A function that returns the total cost of the first n tokens.</param>
/// <param name="timeout">The maximum time to wait for a voucher.</param>
/// <param name="allowance">The payer's spending limit for this stream, or null to allow the entire balance.</param>
/// <param name="time">The time provider.</param>
/// <param name="tool">The tool that produces the stream, or null if unspecified.</param>
internal sealed class TokenMeter(
    IActorRef channels,
    ChannelId channelId,
    PayerId payerId,
    string streamId,
    Func<long, Amount> getCost,
    TimeSpan timeout,
    StreamAllowance? allowance,
    TimeProvider time,
    string? tool = null
)
{
    /// <summary>
    /// The maximum number of tokens that are paid for in one step. This limits how much the payer can lose if the process crashes after payment but before
    /// delivery.
    /// </summary>
    public const int MaxBatchSize = 64;

    private long _paid;

    /// <summary>
    /// Charges for and delivers the stream's output tokens until the token queue is completed, the stream is stopped, or cancellation is requested.
    /// </summary>
    public async IAsyncEnumerable<MeteredEvent> RunAsync(ChannelReader<string> tokens, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        var buffered = new List<string>(MaxBatchSize);
        while (buffered.Count > 0 || await tokens.WaitToReadAsync(cancellationToken).ConfigureAwait(false))
        {
            while (buffered.Count < MaxBatchSize && tokens.TryRead(out var token))
            {
                buffered.Add(token);
            }

            if (buffered.Count == 0)
            {
                continue;
            }

            var allowed = allowance is null ? buffered.Count : CountAffordable(allowance.Limit, buffered.Count);
            if (allowed == 0)
            {
                var required = getCost(_paid + 1);
                yield return new MeteredEvent.AllowanceNeeded(required);
                if (!await allowance!.WaitAsync(required, timeout, time, cancellationToken).ConfigureAwait(false))
                {
                    yield return Stop(
                        new Refusal(
                            ErrorCodes.PaymentInsufficient,
                            $"The payer limited this stream's total cost to {allowance.Limit}, but continuing would raise the total to {required}."
                        )
                    );
                    yield break;
                }

                continue;
            }

            var (reply, count) = await PayAsync(allowed).ConfigureAwait(false);
            switch (reply.Value)
            {
                case VoucherAccepted accepted:
                    _paid += count;
                    yield return new MeteredEvent.Paid(buffered[..count], _paid, getCost(_paid), accepted.Accepted, accepted.Spent);
                    buffered.RemoveRange(0, count);
                    break;
                case VoucherRefused { Code: ErrorCodes.PaymentInsufficient, Required: { } required, Channel: { } standing }:
                    yield return new MeteredEvent.VoucherNeeded(required, standing.Accepted, standing.Deposit);
                    var next = required - standing.Spent;
                    var waited = await AskAsync(
                            new MeteringCommands.AwaitBalance(channelId, payerId, next, timeout),
                            timeout + ChannelLimits.AskTimeout,
                            cancellationToken
                        )
                        .ConfigureAwait(false);
                    if (waited.Value is not VoucherAccepted)
                    {
                        yield return Stop(waited);
                        yield break;
                    }

                    break;
                default:
                    yield return Stop(reply);
                    yield break;
            }
        }
    }

    /// <summary>
    /// Pays for as many output tokens as the channel's balance covers. If the balance does not cover even one token, this method tries to pay for one anyway.
    /// It does so because the resulting refusal states how much the payer must send.
    /// </summary>
    private async Task<(Reply<IVoucherReply> Reply, int Count)> PayAsync(int count)
    {
        // Ignores the stream's cancellation: the payment may already be persisted, so its outcome must be reported.
        var reply = await MeterAsync(count).ConfigureAwait(false);
        if (count > 1 && reply.Value is VoucherRefused { Code: ErrorCodes.PaymentInsufficient, Channel: { } standing })
        {
            var affordable = Math.Max(1, CountAffordable(getCost(_paid) + (standing.Accepted - standing.Spent), count - 1));
            return (await MeterAsync(affordable).ConfigureAwait(false), affordable);
        }

        // The rest of the strangers' credit allowance may still cover a smaller batch.
        return count > 1 && reply.Value is VoucherRefused { Code: ErrorCodes.StrangerQuotaExceeded }
            ? await PayAsync(count / 2).ConfigureAwait(false)
            : (reply, count);
    }

    private Task<Reply<IVoucherReply>> MeterAsync(int count) =>
        AskAsync(
            new MeteringCommands.Meter(channelId, payerId, streamId, getCost(_paid), getCost(_paid + count)) { Tool = tool },
            ChannelLimits.AskTimeout,
            CancellationToken.None
        );

    /// <summary>
    /// Returns how many more output tokens can be paid for without the stream's total cost exceeding <paramref name="limit"/>. The result is at most
    /// <paramref name="max"/>. The cost never decreases as tokens are added, so this method can use a binary search.
    /// </summary>
    private int CountAffordable(Amount limit, int max)
    {
        var low = 0;
        while (low < max)
        {
            var middle = (low + max + 1) / 2;
            (low, max) = getCost(_paid + middle) <= limit ? (middle, max) : (low, middle - 1);
        }

        return low;
    }

    private async Task<Reply<IVoucherReply>> AskAsync(object message, TimeSpan timeout, CancellationToken cancellationToken)
    {
        try
        {
            return Reply<IVoucherReply>.FromMessageOrRefuse(await channels.AskAsync<object>(message, timeout, cancellationToken).ConfigureAwait(false));
        }
        catch (AskTimeoutException)
        {
            return new Refusal(ErrorCodes.Timeout, "The payment channel did not respond in time. Call channel.status to get the cost of the stream.");
        }
    }

    private MeteredEvent.Stopped Stop(Reply<IVoucherReply> reply) =>
        new(AddTimeoutDetail(reply.Value is VoucherRefused refused ? new Refusal(refused.Code, refused.Message) : reply.Refusal!), _paid, getCost(_paid));

    private Refusal AddTimeoutDetail(Refusal refusal) =>
        refusal.Code == ErrorCodes.PaymentInsufficient
            ? refusal with
            {
                Message = $"No voucher was received within {timeout.TotalSeconds:0} s. {refusal.Message}",
            }
            : refusal;
}

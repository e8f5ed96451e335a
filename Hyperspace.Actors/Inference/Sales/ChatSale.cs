using System.Runtime.CompilerServices;
using Hyperspace.Actors.Inference.Common;
using Hyperspace.Actors.Inference.Selling;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Inference;
using Hyperspace.Contracts.Money;

namespace Hyperspace.Actors.Inference.Sales;

/// <summary>Runs one paid chat completion. It delivers no output beyond the authorized amount, and settles the payment exactly once.</summary>
/// <param name="host">The backends.</param>
/// <param name="quote">The request and its price.</param>
/// <param name="payment">The accepted payment.</param>
/// <param name="isStream">Whether the client receives the output as it is generated.</param>
/// <param name="time">The time provider.</param>
internal sealed class ChatSale(IModelHost host, ChatQuote quote, IChatPayment payment, bool isStream, TimeProvider time)
{
    private static readonly ModelError TimedOut = new(
        504,
        "timeout",
        $"The response did not end within {ChatSaleLimits.MaxDuration.TotalMinutes:0} minutes, or before its payment expired. "
            + "Only delivered output is charged. Lower max_tokens."
    );

    private readonly long _started = time.GetTimestamp();
    private TokenUsage? _soFar;
    private bool _isSettled;

    // A response that is not streamed has delivered nothing before its end.
    private Amount DeliveredCost => quote.GetCost(isStream ? _soFar ?? default : default);

    /// <summary>Passes the events to <paramref name="respond"/>, and settles the payment however the response ends.</summary>
    public async Task RunAsync(ChatSaleResponder respond, CancellationToken disconnected)
    {
        var maxDuration = payment.MaxDuration;
        using var deadline = new CancellationTokenSource(maxDuration, time);
        using var overdue = new CancellationTokenSource(maxDuration + ChatSaleLimits.DisconnectDelay, time);
        var isAbandoned = false;
        try
        {
            await respond(ObserveAsync(CancellationToken.None), overdue.Token).ConfigureAwait(false);
        }
        finally
        {
            if (!_isSettled)
            {
                await SettleAsync(isAbandoned && _soFar is { } usage ? quote.GetAbandonedCost(usage) : DeliveredCost, "canceled").ConfigureAwait(false);
            }
        }

        // A stopping seller aborts the connection itself, so the cause is recorded when the events end.
        async IAsyncEnumerable<ChatEvent> ObserveAsync([EnumeratorCancellation] CancellationToken cancellationToken)
        {
            try
            {
                await foreach (var next in SellAsync(deadline.Token, cancellationToken).ConfigureAwait(false))
                {
                    yield return next;
                }
            }
            finally
            {
                isAbandoned = disconnected.IsCancellationRequested || overdue.IsCancellationRequested;
            }
        }
    }

    private static async ValueTask<ChatEvent> ReadAsync(IAsyncEnumerator<ChatEvent> events, CancellationToken deadline)
    {
        try
        {
            return await events.MoveNextAsync().ConfigureAwait(false) ? events.Current : throw new InvalidOperationException("The final event is missing.");
        }
        catch (OperationCanceledException) when (deadline.IsCancellationRequested)
        {
            return new ChatEvent.Failed(TimedOut);
        }
    }

    // The receipt precedes the final event, because clients stop reading there.
    private async IAsyncEnumerable<ChatEvent> SellAsync(CancellationToken deadline, [EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(deadline, cancellationToken);
        ChatEvent next;
        var events = DeliverAsync(stop.Token).GetAsyncEnumerator(stop.Token);
        await using (events.ConfigureAwait(false))
        {
            while ((next = await ReadAsync(events, deadline).ConfigureAwait(false)) is not (ChatEvent.Finished or ChatEvent.Failed))
            {
                yield return next;
            }
        }

        if (next is ChatEvent.Finished finished)
        {
            next = await SettleAsync(quote.GetCost(finished.Usage), error: null, finished.Usage).ConfigureAwait(false) is { } refusal
                ? new ChatEvent.Failed(ModelError.From(refusal))
                : finished with
                {
                    CostMicro = payment.Charged.MicroUnits,
                };
        }
        else
        {
            // Only the code is reported, because a backend's message can quote the prompt.
            await SettleAsync(DeliveredCost, ((ChatEvent.Failed)next).Error.Code).ConfigureAwait(false);
        }

        yield return payment.CreateReceipt();
        yield return next;
    }

    /// <summary>Holds back each of the backend's events until it is authorized. The caller stops reading at the first final event.</summary>
    private async IAsyncEnumerable<ChatEvent> DeliverAsync([EnumeratorCancellation] CancellationToken cancellationToken)
    {
        await foreach (var request in Authorize(quote.GetUpperBound(default, 1), default(TokenUsage), cancellationToken).ConfigureAwait(false))
        {
            yield return request;
        }

        var nextCharge = 0L;
        await foreach (var next in host.ChatAsync(quote.Model, quote.Request, cancellationToken).ConfigureAwait(false))
        {
            var (needed, usage) = next switch
            {
                ChatEvent.Output output => (quote.GetUpperBound(output.UsageSoFar, 0), output.UsageSoFar),
                ChatEvent.Finished finished => (quote.GetCost(finished.Usage), finished.Usage),
                _ => (payment.Authorized, default),
            };
            await foreach (var request in Authorize(needed, next is ChatEvent.Output ? usage : null, cancellationToken).ConfigureAwait(false))
            {
                yield return request;
            }

            if (next is ChatEvent.Output && isStream && usage.Output >= nextCharge)
            {
                nextCharge = usage.Output + ChatSaleLimits.BatchTokens;
                if (await payment.ChargeAsync(quote.GetLowerBound(usage)).ConfigureAwait(false) is { } refusal)
                {
                    yield return new ChatEvent.Failed(ModelError.From(refusal));
                }
            }

            _soFar = next is ChatEvent.Output ? usage : _soFar;
            yield return next;
        }
    }

    /// <summary>Raises the authorized amount if it is below <paramref name="needed"/>.</summary>
    /// <param name="needed">The amount without which the response cannot continue.</param>
    /// <param name="soFar">The usage after which a batch of output follows, or null at the end of the response.</param>
    /// <param name="cancellationToken">Cancels the wait for a voucher.</param>
    private IAsyncEnumerable<ChatEvent> Authorize(Amount needed, TokenUsage? soFar, CancellationToken cancellationToken) =>
        needed <= payment.Authorized
            ? AsyncEnumerable.Empty<ChatEvent>()
            : payment.RaiseAsync(needed, soFar is { } usage ? quote.GetUpperBound(usage, ChatSaleLimits.BatchTokens) : needed, cancellationToken);

    private async Task<Refusal?> SettleAsync(Amount cost, string? error, TokenUsage? usage = null)
    {
        _isSettled = true;
        var refusal = await payment.SettleAsync(cost).ConfigureAwait(false);
        host.ReportServed(
            quote.Model.Offer,
            new ChatJob(quote.Request).GetText(),
            payment.Payer,
            payment.Charged,
            time.GetElapsedTime(_started),
            error ?? refusal?.Code,
            usage ?? _soFar ?? default
        );
        return refusal;
    }
}

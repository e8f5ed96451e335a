using System.Collections.Concurrent;
using System.Runtime.CompilerServices;
using System.Security.Cryptography;
using Hyperspace.Actors.Inference.Common;
using Hyperspace.Actors.Inference.Hosting;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Micropayments.Metering;
using Hyperspace.Actors.Micropayments.Mpp;
using Hyperspace.Actors.Micropayments.Sessions;
using Hyperspace.Actors.Micropayments.X402;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Tools.Sales;
using Hyperspace.Actors.Tools.Shop;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Inference;
using Hyperspace.Contracts.Money;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Inference.Sales;

/// <summary>A chat request and its HTTP client.</summary>
/// <param name="Request">The request.</param>
/// <param name="IsStream">Whether the client receives the output as it is generated.</param>
/// <param name="ReadsPaymentEvents">Whether an MPP client reads the stream's payment events, and can therefore send vouchers during the output.</param>
/// <param name="RespondAsync">Sends the events. Its token fires when a client that has stopped reading must be disconnected.</param>
/// <param name="Disconnected">Fires when the client disconnects. The client then pays for the usage so far.</param>
public sealed record ChatOrder(
    ChatRequest Request,
    bool IsStream,
    bool ReadsPaymentEvents,
    Func<IAsyncEnumerable<ChatEvent>, CancellationToken, Task> RespondAsync,
    CancellationToken Disconnected
);

/// <summary>
/// Sells this peer's priced public chat models to HTTP clients, which pay for their usage with x402 <c>upto</c> or an MPP session. Schemes that fix the amount
/// before the response are not offered, because the cost is known only at its end.
/// </summary>
public sealed class ModelSales
{
    private const int SuggestedRequests = 10;
    private static readonly Refusal Reused = new(
        ErrorCodes.AlreadyServed,
        "This payment was already used. Nothing more was charged. Completions are not stored. To run the request again, send it with a new payment."
    );
    private static readonly ModelError TimedOut = new(
        504,
        "timeout",
        $"The response did not end within {ChatSaleLimits.MaxDuration.TotalMinutes:0} minutes, or before its payment expired. "
            + "Only delivered output is charged. Lower max_tokens."
    );

    private readonly HttpShop _shop;
    private readonly IModelHost _host;
    private readonly TimeProvider _time;
    private readonly IHttpTrafficLog? _traffic;

    // The pay listener's limit on concurrent requests bounds this set.
    private readonly ConcurrentDictionary<(string Payer, string PaymentId), bool> _permitsInUse = new();

    internal ModelSales(HttpShop shop, IModelHost host, TimeProvider time, IHttpTrafficLog? traffic)
    {
        _shop = shop;
        _host = host;
        _time = time;
        _traffic = traffic;
    }

    /// <summary>The models that are for sale, ordered by name.</summary>
    public IEnumerable<ModelOffer> Offers =>
        _host.Models.Select(model => model.Describe()).Where(Checkout.Sells).OrderBy(offer => offer.Name, StringComparer.Ordinal);

    /// <summary>Returns the reason that a chat request cannot be sold, or null. A model that is not public gets the same error as a missing one.</summary>
    private static ModelError? Validate(ChatRequest chat, SoldModel? model)
    {
        if (model is null || !Checkout.Sells(model.Offer))
        {
            return new ModelError(404, "model_not_found", $"The model '{chat.Model}' is not sold here. Choose a model from GET /v1/models.");
        }

        var missing = chat.Needs & ~model.Offer.Features;
        if (missing != ModelFeatures.None)
        {
            return ModelError.Invalid($"The model '{chat.Model}' does not support these features of the request: {missing}. Choose another model.");
        }

        return null;
    }

    /// <summary>Serves a request. Returns a challenge or a session's receipt, an error, or neither if the completion was sent.</summary>
    /// <param name="request">The HTTP request.</param>
    /// <param name="order">The chat, or null for a POST without a body, which only manages an MPP session.</param>
    public async Task<(SaleResponse? Response, ModelError? Error)> ServeAsync(SaleRequest request, ChatOrder? order)
    {
        _traffic?.RecordSale();
        var model = order is null ? null : _host.Find(order.Request.Model);
        if (order is not null && Validate(order.Request, model) is { } invalid)
        {
            return (null, invalid);
        }

        var response = await SellAsync(_shop, request, order is null ? null : new Quote(model!, order)).ConfigureAwait(false);
        return response?.Refusal is { } refusal ? (null, ModelError.From(refusal) with { Status = response.Status }) : (response, null);
    }

    /// <summary>Returns the function that reports a model's sale. It has no prompt, and only an error's code, as a message can quote the prompt.</summary>
    internal static Action<TokenUsage, ModelError?> CreateReport(Seller seller, ModelOffer offer, Payment payment)
    {
        var time = seller.Peer.Time;
        var started = seller.Peer.Time.GetTimestamp();
        return (usage, error) =>
        {
            var failure = error is null ? null : $"{error.Code} (status {error.Status})";
            seller.Report(offer.LedgerName, arguments: "", payment, time.GetElapsedTime(started), failure, usage);
        };
    }

    private async Task<SaleResponse?> SellAsync(HttpShop shop, SaleRequest request, Quote? quote)
    {
        var product = quote?.Model.Offer.LedgerName ?? "";
        var max = quote?.MaxCost ?? Amount.MicroUsdc(0);
        var description = quote is null ? "Chat completions" : $"Chat completion by {quote.Model.Offer.Name}";
        var fingerprint = quote is null ? null : Convert.ToHexStringLower(SHA256.HashData(request.Body.Span));
        var deposit = Amount.MicroUsdc(Math.Clamp(max.MicroUnits * SuggestedRequests, BatchLimits.MinDepositMicro, Amount.MaxMicroUnits));

        // mppx adds a challenge's amount to its total for every request, whatever its balance. The first challenge therefore asks for the minimum.
        var session = new SessionRoute(request.Path, Amount.MicroUsdc(1), deposit, description, request.Channel)
        {
            IsPricedPerRequest = true,
            Fingerprint = fingerprint,
        };
        var checkout = new Checkout(
            shop,
            request,
            quote is null ? null : new(request.Path, max, description, Digest: null) { MinMicro = Checkout.MinCompletionCost.MicroUnits },
            session
        );
        if (checkout.IsSession)
        {
            return await SellInSessionAsync(shop, checkout, quote, product, max).ConfigureAwait(false);
        }

        return await SellForPermitAsync(shop, checkout, quote, product, fingerprint).ConfigureAwait(false);
    }

    private async Task<SaleResponse?> SellInSessionAsync(HttpShop shop, Checkout checkout, Quote? quote, string product, Amount max)
    {
        // A client that reads payment events is asked for more in the stream. Any other client must cover the maximum now.
        var readsEvents = quote is { Order.ReadsPaymentEvents: true };
        var (stream, response) = await checkout.OpenSessionAsync(product, null, readsEvents ? Amount.MicroUsdc(0) : max).ConfigureAwait(false);
        using var running = stream;
        if (response is not null)
        {
            return response;
        }

        return await RespondAsync(shop.Seller, quote!, stream!, () => Encode(checkout.CreateReceipt(stream!.Channel, null))).ConfigureAwait(false);

        ChatEvent.Payment Encode(MppReceipt receipt) =>
            readsEvents ? new(StreamEvents.Receipt(receipt)) : ChatEvent.Payment.FromHeader(MppReceipt.Header, receipt.ToHeader());
    }

    private async Task<SaleResponse?> SellForPermitAsync(HttpShop shop, Checkout checkout, Quote? quote, string product, string? fingerprint)
    {
        var (permit, problem) = checkout.Authorize(product, fingerprint!, key: null);
        if (permit is null)
        {
            return await checkout.ChallengeAsync(problem!).ConfigureAwait(false);
        }

        // The journal accepts a permit again while its request is running, but a retry cannot join a completion.
        if (!_permitsInUse.TryAdd((permit.Account, permit.RequestId), true))
        {
            return SaleResponses.Refused(Reused);
        }

        try
        {
            var refusal = await permit.ValidateAsync().ConfigureAwait(false);
            if (refusal is null || await permit.WasAcceptedAsync().ConfigureAwait(false))
            {
                refusal = await permit.AcceptAsync(isRetry: refusal is not null).ConfigureAwait(false) ?? refusal;
            }

            if (permit.IsUsed || refusal?.Code == ErrorCodes.AlreadyServed)
            {
                refusal = await permit.RefundUnservedAsync().ConfigureAwait(false) ?? Reused;
            }

            if (refusal is not null)
            {
                return await checkout.RefuseAsync(refusal, permit.ToProblem(refusal)).ConfigureAwait(false);
            }

            return await RespondAsync(shop.Seller, quote!, permit, CreateReceipt).ConfigureAwait(false);
        }
        finally
        {
            _permitsInUse.TryRemove((permit.Account, permit.RequestId), out _);
        }

        ChatEvent.Payment CreateReceipt() => ChatEvent.Payment.FromHeader(X402Headers.Response, permit.CreateReceipt(permit.Charged.MicroUnits).Value);
    }

    /// <summary>Sends the metered completion, and returns null.</summary>
    private async Task<SaleResponse?> RespondAsync(Seller seller, Quote quote, Payment payment, Func<ChatEvent.Payment> createReceipt)
    {
        var order = quote.Order;
        var maxDuration = payment.GetTimeLeft(ChatSaleLimits.MaxDuration);
        using var overdue = new CancellationTokenSource(maxDuration + ChatSaleLimits.DisconnectDelay, _time);
        var meter = new Meter(payment, quote.GetCost, CreateReport(seller, quote.Model.Offer, payment))
        {
            BatchTokens = order.IsStream ? ModelRequestLimits.BatchTokens : 0,
            Prompt = (quote.Job.MaxInputTokens, quote.Job.EstimatedInputTokens),
            ChargesPartialOutput = order.IsStream,
            HasBuyerLeft = () => order.Disconnected.IsCancellationRequested || overdue.IsCancellationRequested,
        };
        await order.RespondAsync(EncodeAsync(default), overdue.Token).ConfigureAwait(false);
        return null;

        async IAsyncEnumerable<ChatEvent> EncodeAsync([EnumeratorCancellation] CancellationToken cancellationToken)
        {
            // The backend starts only after the prompt is authorized.
            using var stop = new TimedCancellation(maxDuration, _time, cancellationToken);
            var prompt = payment.RaiseAsync(meter.GetRequired(default, 1), meter.GetRequired(default, ModelRequestLimits.BatchTokens), stop.Token);
            var output = RunInSlotAsync(seller, quote, payment, stop.Token);
            await using var events = meter.RunAsync(prompt.Concat(output), stop.Token).GetAsyncEnumerator(stop.Token);
            var next = await ReadAsync(events, stop).ConfigureAwait(false);
            while (next is not (ChatEvent.Finished or ChatEvent.Failed))
            {
                yield return next is PaymentDue due ? new ChatEvent.Payment(Checkout.Format(due, (PaidStream)payment)) : next;
                next = await ReadAsync(events, stop).ConfigureAwait(false);
            }

            // The receipt precedes the final event, because clients stop reading there.
            yield return createReceipt();
            yield return next;
        }
    }

    // Only delivered output is charged, so the wait is unpaid.
    private async IAsyncEnumerable<ChatEvent> RunInSlotAsync(Seller seller, Quote quote, Payment payment, [EnumeratorCancellation] CancellationToken stop)
    {
        var taken = await seller.WaitForSlotAsync(_host.GetSlots(quote.Model), payment, stop).ConfigureAwait(false);
        using var slot = taken.Value;
        var events = taken.IsRefused
            ? AsyncEnumerable.Repeat<ChatEvent>(new ChatEvent.Failed(ModelError.From(taken.Refusal)), 1)
            : _host.RunAsync(quote.Model, quote.Job, payment.Payer.Value, stop);
        await foreach (var next in events.ConfigureAwait(false))
        {
            yield return next;
        }
    }

    private static async ValueTask<ChatEvent> ReadAsync(IAsyncEnumerator<ChatEvent> events, TimedCancellation deadline)
    {
        try
        {
            if (!await events.MoveNextAsync().ConfigureAwait(false))
            {
                throw new InvalidOperationException("The final event is missing.");
            }

            return events.Current;
        }
        catch (OperationCanceledException) when (deadline.TimedOut)
        {
            return new ChatEvent.Failed(TimedOut);
        }
    }

    /// <summary>The price of an order. No cost exceeds <see cref="MaxCost"/>.</summary>
    private sealed record Quote(SoldModel Model, ChatOrder Order)
    {
        public ChatJob Job { get; } = new(Order.Request with { MaxTokens = Order.Request.MaxTokens ?? ChatSaleLimits.DefaultMaxTokens });

        public Amount MaxCost => GetCost(Job.GetMaxUsage(Model.Offer));

        public Amount GetCost(TokenUsage usage)
        {
            if (Model.Offer.ContextTokens is > 0 and var max && usage.Input > max)
            {
                usage = usage with { Input = max };
            }

            return Model.Offer.Price.GetCost(Job.Clamp(usage, Model.Offer));
        }
    }
}

using System.Text.Json.Nodes;
using Akka.Actor;
using Akka.Event;
using Akka.Hosting;
using Hyperspace.Actors.Cluster.Sharding;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Micropayments.Charge;
using Hyperspace.Actors.Micropayments.Mpp;
using Hyperspace.Actors.Micropayments.X402;
using Hyperspace.Actors.Tools.Definitions;
using Hyperspace.Actors.Tools.Invocation;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Tools.Sales;

/// <summary>
/// Serves priced tools to x402 <c>batch-settlement</c> clients. The payee's channel actor holds all channel state. Requests on a channel run one at a time,
/// and a voucher is accepted only after its call has run. The highest voucher therefore covers only calls that were served, and can safely be used in a
/// claim or a corrective 402 response.
/// </summary>
internal sealed partial class HttpBatchSeller(
    InboundToolCalls calls,
    IEscrows escrows,
    ReadOnlyMemory<byte> wallet,
    PayOptions options,
    PayerBalanceCache funds,
    IReadOnlyActorRegistry registry,
    ToolResultCache results,
    InFlightToolRuns runs,
    UnsentResponseLimiter responseBudget,
    ILoggingAdapter log,
    TimeProvider time
)
{
    /// <summary>The locks that order each channel's requests. In a cluster, members also take the leader's locks.</summary>
    public ChannelLocks Locks { get; } = new();

    /// <summary>Whether the server has closed its connections. Calls that finish afterward are not charged.</summary>
    public bool IsDisconnected { get; set; }

    /// <summary>Raised with the payer and the price in micro-units after a call is charged.</summary>
    public event Action<string, ulong>? Sold;

    /// <summary>Records a sale, which earns the payer more sponsored transactions.</summary>
    public void RecordSale(string payer, ulong priceMicro)
    {
        _sponsored.RecordSale(payer, priceMicro);
        _fullRefunds.RecordSale(payer, priceMicro);
        Sold?.Invoke(payer, priceMicro);
    }

    /// <summary>Returns a request's payment if the request has exactly one payment and its scheme is <c>batch-settlement</c>. Otherwise returns null.</summary>
    public static JsonObject? FindPayment(SaleRequest request) =>
        request is { PaymentSignature: [var header], XPayment: [] }
        && !request.Authorization.Any(MppCredential.IsPayment)
        && X402Headers.Read(header) is { } json
        && BatchPayment.HasScheme(json)
            ? json
            : null;

    /// <summary>Returns the payment options for a price, one for each chain whose escrow is verified.</summary>
    public async Task<IReadOnlyList<JsonObject>> GetOffersAsync(Amount price, CancellationToken cancellationToken)
    {
        var candidates = GetEscrows(price.Currency).ToList();
        if (candidates.Count == 0)
        {
            return [];
        }

        using var deadline = new TimedCancellation(ChannelLimits.OfferTimeout, time, cancellationToken);
        var refusals = await Task.WhenAll(candidates.Select(escrow => escrow.VerifyAsync(deadline.Token))).ConfigureAwait(false);
        return [.. candidates.Where((_, i) => refusals[i] is null).Select(escrow => CreateOffer(escrow, price).ToJson())];
    }

    /// <summary>
    /// Responds to a request whose parameters are invalid. Such a request normally receives the refusal. The exception is the refund flow, in which a
    /// client sends two GET requests without parameters. The first must receive status 402, and the second carries the refund request.
    /// </summary>
    public async Task<SaleResponse> ServeWithoutCallAsync(RegisteredTool tool, SaleRequest request, Refusal refusal, CancellationToken cancellationToken) =>
        FindPayment(request) is { } json && BatchPayment.Read(json) is { IsRefund: true }
            ? await ServeAsync(tool, request, json, cancellationToken).ConfigureAwait(false)
        : request is { QueryParameters: [], Authorization: [], PaymentSignature: [], XPayment: [] }
        && await GetOffersAsync(tool.Definition.Price, cancellationToken).ConfigureAwait(false) is [_, ..] offers
            ? BatchSale.PaymentRequired(GetUrl(tool, request), tool, PaymentProblem.Required(refusal.Message), refusal.Message, offers)
        : SaleResponses.Refused(refusal);

    /// <summary>Serves a request for a public, priced tool that does not stream.</summary>
    /// <param name="tool">The requested tool.</param>
    /// <param name="request">The request.</param>
    /// <param name="json">The result of <see cref="FindPayment"/>.</param>
    /// <param name="cancellationToken">Cancels the wait. A deposit, refund or call that has started runs to completion.</param>
    public async Task<SaleResponse> ServeAsync(RegisteredTool tool, SaleRequest request, JsonObject json, CancellationToken cancellationToken)
    {
        var (price, payment, url) = (tool.Definition.Price, BatchPayment.Read(json), GetUrl(tool, request));
        if (payment is null || GetEscrows(price.Currency).FirstOrDefault(e => e.Chain.ChainId == payment.Terms.ChainId) is not { } escrow)
        {
            var problem = payment is null
                ? new BatchProblem("payload_type", "Invalid payment: expected a voucher, a refund request, or a deposit with an erc3009Authorization.")
                : new BatchProblem("network_mismatch", $"Chain {payment.Terms.ChainId} is not offered. Choose an option from this response.");
            var offers = await GetOffersAsync(price, cancellationToken).ConfigureAwait(false);
            return BatchSale.PaymentRequired(url, tool, PaymentProblem.Malformed(problem.Detail), problem.Code, offers);
        }

        var sale = new BatchSale(tool, url, escrow, CreateOffer(escrow, price), payment);
        if (sale.Offer.Validate(payment) is { } invalid)
        {
            return sale.Reject(invalid);
        }

        var response = await Locks
            .RunAsync(payment.ChannelId, () => payment.IsRefund ? RefundAsync(sale) : SellAsync(sale, request), cancellationToken)
            .ConfigureAwait(false);
        return response with { ResponseLease = responseBudget.Track(payment.PayerId.Value, response.Body.Length) };
    }

    /// <summary>Returns whether a payment is correctly signed and matches this peer's offer for a price.</summary>
    public bool IsValid(BatchPayment payment, Amount price) =>
        GetEscrows(price.Currency).Any(escrow => escrow.Chain.ChainId == payment.Terms.ChainId && CreateOffer(escrow, price).Validate(payment) is null);

    private IEnumerable<BatchEscrow> GetEscrows(Currency currency) =>
        escrows.All.OfType<BatchEscrow>().Where(escrow => escrow.Chain.Token.Currency == currency.Code);

    private BatchOffer CreateOffer(BatchEscrow escrow, Amount price) => new(escrow.Chain, AcceptedPaymentTerms.GetOffer(escrow, wallet), price, options);

    private string GetUrl(RegisteredTool tool, SaleRequest request) =>
        new Uri(options.PublicUrl ?? new Uri($"http://{options.Listen}"), HttpToolSeller.PathPrefix + tool.Definition.Name + request.Query).AbsoluteUri;

    private async Task<SaleResponse> CorrectAsync(BatchSale sale, PayeeChannelView channel)
    {
        var highest = await AskChannelAsync<HighestVoucher>(new PayeeChannelCommands.GetHighestVoucher(channel.ChannelId)).ConfigureAwait(false);
        return highest.IsRefused && highest.Refusal.Code != ErrorCodes.ChannelNotFound
            ? SaleResponses.Refused(highest.Refusal)
            : sale.Correct(channel, highest.Value?.Voucher);
    }

    private Task<Reply<T>> AskChannelAsync<T>(IPayeeChannelMessage message, TimeSpan? timeout = null)
        where T : class => AskAsync<T>(registry.Get<ActorKeys.PayeeChannels>(), message, timeout);

    // Ignores the request's cancellation: the change may already be persisted, so its outcome must be awaited.
    private static async Task<Reply<T>> AskAsync<T>(IActorRef actor, object message, TimeSpan? timeout = null)
        where T : class
    {
        try
        {
            return await actor.AskEntityAsync<T>(message, timeout ?? ChannelLimits.AskTimeout).ConfigureAwait(false);
        }
        catch (AskTimeoutException)
        {
            return new Refusal(ErrorCodes.Timeout, "The payment channel did not respond in time. Retry the request with the same Idempotency-Key.");
        }
    }
}

using System.Runtime.CompilerServices;
using System.Security.Cryptography;
using System.Text;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Micropayments.Charge;
using Hyperspace.Actors.Micropayments.Metering;
using Hyperspace.Actors.Micropayments.Sessions;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Tools.Sales;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Inference;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Actors.Tools.Shop;

/// <summary>Sells this peer's priced public tools to HTTP clients, if <see cref="PeerOptions.Pay"/> is set.</summary>
public sealed class ToolSales
{
    private const int SuggestedTokens = 1000;

    private readonly HttpShop _shop;
    private readonly IHttpTrafficLog? _traffic;

    internal ToolSales(HttpShop shop, IHttpTrafficLog? traffic = null)
    {
        _shop = shop;
        _traffic = traffic;
    }

    /// <summary>Serves a request, or responds with the price if it has no payment. Cancellation stops a stream, but only the wait for a paid call.</summary>
    public async Task<SaleResponse> ServeAsync(SaleRequest request, CancellationToken cancellationToken)
    {
        _traffic?.RecordSale();
        var seller = _shop.Seller;
        using var scope = await seller.TryBeginAsync(cancellationToken).ConfigureAwait(false);
        var tool = seller.Catalog.State.Tools.GetValueOrDefault(request.Tool)?.Definition is { Audience.IsPublic: true } found ? found : null;
        var parameters = request.QueryParameters is { } query
            ? seller.Catalog.Schemas.ConvertQuery(tool?.InputSchema ?? "", query)
            : Encoding.UTF8.GetString(request.Body.Span);
        var order = await seller.FindAsync(request.Tool, parameters, tool?.Streams == true, caller: null, cancellationToken).ConfigureAwait(false);
        tool = order.Tool?.Definition ?? tool;
        if (scope is null)
        {
            return SaleResponses.Refused(Seller.ShuttingDown);
        }

        if (tool is null || tool.Price.IsZero || !_shop.Charges.Accepts(tool.Price.Currency))
        {
            var unsold = new Refusal(ErrorCodes.ToolNotFound, $"'{request.Tool}' is not sold over HTTP. Call it from a Hyperspace peer instead.");
            return SaleResponses.Refused(order.Refusal ?? unsold);
        }

        if (
            request.IdempotencyKeys is not ([] or [{ Length: >= 1 and <= ChargeState.MaxIdempotencyKeyLength }])
            || request.Key.AsSpan().ContainsAnyExceptInRange('!', '~')
        )
        {
            var expected = $"expected a single header with 1 to {ChargeState.MaxIdempotencyKeyLength} visible ASCII characters";
            return SaleResponses.Refused(new(ErrorCodes.InvalidParams, $"Invalid Idempotency-Key: {expected}."));
        }

        return await CheckOutAsync(_shop, request, order, tool, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Serves an order with the payment scheme that the request uses: a session, a batch voucher or a single charge.</summary>
    private async Task<SaleResponse> CheckOutAsync(
        HttpShop shop,
        SaleRequest request,
        ToolOrder order,
        ToolDefinition tool,
        CancellationToken cancellationToken
    )
    {
        var seller = shop.Seller;
        var digest = request.Body.IsEmpty ? null : $"sha-256=:{Convert.ToBase64String(SHA256.HashData(request.Body.Span))}:";
        var description = seller.Peer.Options.RefundsFailedCalls ? tool.Description : $"No refunds for failed calls. {tool.Description}";
        var route = new ChargeRoute(request.Path, tool.Streams ? MeteredCall.GetMaxCost(tool) : tool.Price, description, digest)
        {
            MinMicro = tool.Streams ? MeteredCall.GetMinCost(tool).MicroUnits : null,
        };
        var session = tool.Streams ? new SessionRoute(request.Path, tool.GetCost(1), tool.GetCost(SuggestedTokens), tool.Description, request.Channel) : null;
        var checkout = new Checkout(shop, request, route, session);
        if (checkout.IsSession)
        {
            var unservable = request.IsBarePost ? null : await seller.PrepareAsync(order, caller: null, cancellationToken).ConfigureAwait(false);
            var (stream, response) = await checkout.OpenSessionAsync(order.LedgerName, unservable, upfront: null).ConfigureAwait(false);
            return response
                ?? new SaleResponse(200, [("Cache-Control", "no-cache, no-transform, private")], StreamEvents.ContentType, default)
                {
                    Stream = EncodeAsync(seller, order, stream!, checkout, cancellationToken),
                    ResponseLease = stream,
                };
        }

        if (!tool.Streams && await BatchVoucherPayment.TryServeAsync(shop, request, order, route, cancellationToken).ConfigureAwait(false) is { } served)
        {
            return served;
        }

        if (order.Refusal is { } refusal)
        {
            return SaleResponses.Refused(refusal);
        }

        return await SellAsync(seller, order, checkout, request.Key, cancellationToken).ConfigureAwait(false);
    }

    private static async Task<SaleResponse> SellAsync(Seller seller, ToolOrder order, Checkout checkout, string? key, CancellationToken cancellationToken)
    {
        var (payment, problem) = checkout.Authorize(order.LedgerName, order.Fingerprint, key);
        if (payment is null)
        {
            return await checkout.ChallengeAsync(problem!).ConfigureAwait(false);
        }

        var sold = await new Sale(seller, order, payment).RunAsync(cancellationToken).ConfigureAwait(false);
        if (sold.IsRefused)
        {
            var rejection = await checkout.RefuseAsync(sold.Refusal, payment.ToProblem(sold.Refusal)).ConfigureAwait(false);
            return payment.WasRefunded ? rejection with { Headers = [.. rejection.Headers, payment.CreateReceipt(0)] } : rejection;
        }

        var cost = order.Tool!.Definition is { Streams: true } tool ? MeteredCall.GetCost(tool, sold.Value) : payment.Authorized;
        var response = SaleResponses.Result(sold.Value, payment.CreateReceipt(sold.Value.Refund.IsEmpty ? cost.MicroUnits : 0));
        return response with { ResponseLease = seller.Responses.Track(payment.Account, response.Body.Length) };
    }

    private static async IAsyncEnumerable<string> EncodeAsync(
        Seller seller,
        ToolOrder order,
        PaidStream stream,
        Checkout checkout,
        [EnumeratorCancellation] CancellationToken stop
    )
    {
        var tokens = 0L;
        var taken = await seller.TakeSlotAsync(order, stream, stop).ConfigureAwait(false);
        using var slot = taken.Value;
        var events = taken.IsRefused ? AsyncEnumerable.Repeat<ChatEvent>(Meter.Fail(taken.Refusal), 1) : new Sale(seller, order, stream).StreamAsync(stop);
        await foreach (var next in events.ConfigureAwait(false))
        {
            tokens = (next as TokenBatch)?.UsageSoFar.Output ?? tokens;
            yield return next switch
            {
                TokenBatch batch => string.Concat(batch.Texts.Select(StreamEvents.Message)),
                PaymentDue due => Checkout.Format(due, stream),
                ChatEvent.Failed { Error: var error } => StreamEvents.Error(error.Code.ToUpperInvariant(), Sale.ToErrorText(error)!),
                _ => "",
            };
        }

        yield return StreamEvents.Receipt(checkout.CreateReceipt(stream.Channel, tokens));
    }
}

using System.Collections.Concurrent;
using Hyperspace.Actors.Access;
using Hyperspace.Actors.Inference.Selling;
using Hyperspace.Actors.Tools.Sales;
using Hyperspace.Contracts.Inference;

namespace Hyperspace.Actors.Inference.Sales;

/// <summary>Sends the events of a chat completion to the HTTP client. A failure before the first output must be sent as an HTTP status.</summary>
/// <param name="events">The events. Cancelling or disposing them stops the backend.</param>
/// <param name="overdue">Fires when the client must be disconnected, because it has stopped reading and the response is past its deadline.</param>
public delegate Task ChatSaleResponder(IAsyncEnumerable<ChatEvent> events, CancellationToken overdue);

/// <summary>
/// Sells this peer's priced public chat models to HTTP clients, which pay for their usage with x402 <c>upto</c> or an MPP session. Schemes that fix the amount
/// before the response are not offered, because the cost is known only at its end.
/// </summary>
public sealed class ModelSales
{
    private readonly ToolSales _tools;
    private readonly IModelHost _host;
    private readonly TimeProvider _time;
    private readonly IHttpTrafficLog? _traffic;

    // The pay listener's limit on concurrent requests bounds this set.
    private readonly ConcurrentDictionary<(string Payer, string PaymentId), bool> _permitsInUse = new();

    internal ModelSales(ToolSales tools, IModelHost host, TimeProvider time, IHttpTrafficLog? traffic) =>
        (_tools, _host, _time, _traffic) = (tools, host, time, traffic);

    /// <summary>The models that are for sale, ordered by name.</summary>
    public IEnumerable<ModelOffer> Offers => _host.Models.Select(model => model.Offer).Where(IsForSale).OrderBy(offer => offer.Name, StringComparer.Ordinal);

    /// <summary>Serves a request. Returns a challenge or a session's receipt, an error, or neither if <paramref name="respond"/> was called.</summary>
    /// <param name="request">The request.</param>
    /// <param name="respond">Sends the completion.</param>
    /// <param name="disconnected">Fires when the client disconnects. The client then pays for the usage so far.</param>
    public async Task<(SaleResponse? Response, ModelError? Error)> ServeAsync(
        ChatSaleRequest request,
        ChatSaleResponder respond,
        CancellationToken disconnected
    )
    {
        _traffic?.RecordSale();
        var (quote, error) = request.Chat is { } chat ? Quote(chat) : default;
        if (error is not null || _tools.Payments is not { } payments)
        {
            return (null, error ?? new ModelError(503, "unavailable", "This peer is still starting. Try again shortly."));
        }

        using var checkout = new ChatCheckout(payments, _permitsInUse, request, quote, _time);
        var result = await checkout.RunAsync().ConfigureAwait(false);
        if (result is CheckoutResult.Paid paid)
        {
            await new ChatSale(_host, quote!, paid.Payment, request.IsStream, _time).RunAsync(respond, disconnected).ConfigureAwait(false);
        }

        return ((result as CheckoutResult.Answered)?.Response, (result as CheckoutResult.Rejected)?.Error);
    }

    private static bool IsForSale(ModelOffer offer) => offer is { Audience.IsPublic: true, Price.IsZero: false } && offer.Features.HasFlag(ModelFeatures.Chat);

    // A model that is not public gets the same error as a missing one.
    private (ChatQuote? Quote, ModelError? Error) Quote(ChatRequest chat) =>
        _host.Find(chat.Model) is not { } model || !IsForSale(model.Offer)
            ? (null, new ModelError(404, "model_not_found", $"The model '{chat.Model}' is not sold here. Choose a model from GET /v1/models."))
        : (chat.Needs & ~model.Offer.Features) is not ModelFeatures.None and var missing
            ? (null, ModelError.Invalid($"The model '{chat.Model}' does not support these features of the request: {missing}. Choose another model."))
        : (new ChatQuote(model, chat), null);
}

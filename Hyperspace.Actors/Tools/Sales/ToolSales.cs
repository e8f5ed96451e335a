using Hyperspace.Actors.Access;
using Hyperspace.Actors.Micropayments.Charge;
using Hyperspace.Actors.Micropayments.Sessions;

namespace Hyperspace.Actors.Tools.Sales;

/// <summary>The ways in which HTTP clients can pay for usage.</summary>
internal sealed record HttpPayments(HttpCharges Charges, HttpSessions Sessions);

/// <summary>
/// Sells this peer's priced tools to HTTP clients. Tools are sold only if <c>PeerOptions.Pay</c> is set, and only after the tool subsystem has started.
/// </summary>
/// <param name="traffic">The log that counts the responses, or null for none.</param>
public sealed class ToolSales(IHttpTrafficLog? traffic = null)
{
    private volatile HttpToolSeller? _seller;

    /// <summary>The payment methods, which the sales of models share. Null until the tool subsystem has started.</summary>
    internal HttpPayments? Payments { get; set; }

    /// <summary>
    /// Serves an HTTP request that includes a payment. If the request has no payment, responds with the price. Canceling this method only stops the wait for
    /// the response. A paid call always runs to completion.
    /// </summary>
    public Task<SaleResponse> ServeAsync(SaleRequest request, CancellationToken cancellationToken)
    {
        traffic?.RecordSale();
        return _seller is { } seller
            ? seller.ServeAsync(request, cancellationToken)
            : Task.FromResult(SaleResponses.Problem(503, "Not Ready", "This peer is still starting. Try again shortly."));
    }

    /// <summary>Sets the seller that serves all subsequent requests.</summary>
    internal void SetSeller(HttpToolSeller seller) => _seller = seller;
}

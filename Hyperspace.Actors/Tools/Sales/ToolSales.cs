namespace Hyperspace.Actors.Tools.Sales;

/// <summary>Sells this peer's priced tools to HTTP clients. Sales require <c>PeerOptions.Pay</c> and begin after the tool subsystem has started.</summary>
public sealed class ToolSales
{
    private volatile ToolSeller? _seller;

    /// <summary>
    /// Serves a request that includes a payment, or responds with the price if it has none. Cancellation only stops waiting for the response. A paid call
    /// always runs to completion.
    /// </summary>
    public Task<SaleResponse> ServeAsync(SaleRequest request, CancellationToken cancellationToken) =>
        _seller is { } seller
            ? seller.ServeAsync(request, cancellationToken)
            : Task.FromResult(SaleResponses.Problem(503, "Not Ready", "This peer is still starting. Try again shortly."));

    /// <summary>Sets the seller that serves all subsequent requests.</summary>
    internal void SetSeller(ToolSeller seller) => _seller = seller;
}

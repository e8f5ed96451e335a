using System.Security.Cryptography;
using Akka.DependencyInjection;
using Akka.Event;
using Akka.Hosting;
using Hyperspace.Actors.Access;
using Hyperspace.Actors.Chain;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Micropayments.Charge;
using Hyperspace.Actors.Micropayments.Mpp;
using Hyperspace.Actors.Micropayments.Sessions;
using Hyperspace.Actors.Tools.Invocation;
using Hyperspace.Actors.Tools.Registry;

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

    /// <summary>Creates the sellers for all payment schemes and starts selling. Returns the seller for <c>batch-settlement</c>.</summary>
    internal HttpBatchSeller Start(
        PayOptions pay,
        IDependencyResolver resolver,
        InboundToolCalls calls,
        ToolCatalog catalog,
        ToolInvokeHandler handler,
        ILoggingAdapter log
    )
    {
        var (options, time) = (resolver.GetService<PeerOptions>(), resolver.GetService<TimeProvider>());
        var (wallet, registry) = (resolver.GetService<PeerIdentity>().Wallet.Address, resolver.GetService<IReadOnlyActorRegistry>());
        var key = ChallengeKey.LoadOrCreate(options.DataDirectory);
        var chains = resolver.GetService<IChains>();
        var upto = new UptoOffers(chains, resolver.GetService<IEvmNodes>(), wallet, log, time);
        var chargeVerifier = new ChargeVerifier(pay, chains, wallet, key, time, RandomNumberGenerator.GetBytes);
        var sessionVerifier = new MppSessionVerifier(pay, options.Chains, wallet, key, RandomNumberGenerator.GetBytes);
        var funds = new PayerBalanceCache(chains, time);
        var batch = new HttpBatchSeller(
            calls,
            Escrows.Get(resolver),
            wallet,
            pay,
            funds,
            registry,
            handler.Results,
            handler.PaidRuns,
            handler.ResponseBudget,
            log,
            time
        );
        var (charges, sessions) = (new HttpCharges(chargeVerifier, upto, funds, registry, time), new HttpSessions(sessionVerifier, registry));
        var streamSeller = new HttpStreamSeller(calls, sessions, registry, time);
        Payments = new HttpPayments(charges, sessions);
        SetSeller(new HttpToolSeller(calls, catalog, charges, streamSeller, batch, handler.Results, handler.PaidRuns, handler.ResponseBudget, time));
        return batch;
    }

    /// <summary>Sets the seller that serves all subsequent requests.</summary>
    internal void SetSeller(HttpToolSeller seller) => _seller = seller;
}

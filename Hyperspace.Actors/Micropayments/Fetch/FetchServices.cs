using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Micropayments.Quotas;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.State;

namespace Hyperspace.Actors.Micropayments.Fetch;

/// <summary>The services and settings that all paid fetches of a peer share.</summary>
/// <param name="Wallet">The wallet that signs authorizations.</param>
/// <param name="Client">The client that sends HTTP requests.</param>
/// <param name="Chains">The configured chains, or null if the peer has no chain services.</param>
/// <param name="Stripe">The client for the configured Stripe account, or null if there is none.</param>
/// <param name="Time">The time provider.</param>
/// <param name="NewNonce">A function that returns 32 random bytes.</param>
/// <param name="Registry">The registry that resolves the session region.</param>
/// <param name="Spending">The peer's daily spending limit.</param>
internal sealed record FetchServices(
    IWallet Wallet,
    FetchClient Client,
    IChains? Chains,
    StripeClient? Stripe,
    TimeProvider Time,
    Func<byte[]> NewNonce,
    IReadOnlyActorRegistry Registry,
    DailyQuota Spending
)
{
    /// <summary>The log that lists outbound requests, or null for none.</summary>
    public IHttpTrafficLog? Traffic { get; init; }

    /// <summary>Returns the reservation of a fetch from a URL. Access rules and traces name it <c>fetch:</c> followed by the URL's authority.</summary>
    public Reservation GetReservation(SessionId session, string id, Uri url, string input, string? fingerprint, DateTimeOffset startedAt) =>
        new(Registry, Time, session, "fetch", "fetch:" + url.Authority, fingerprint)
        {
            Id = id,
            Input = input,
            StartedAt = startedAt,
        };

    /// <summary>Queries Stripe or the chain for an authorization's outcome. Returns null if the outcome is not known yet.</summary>
    public async Task<FetchEvent?> GetOutcomeAsync(Authorization authorization, bool hasExpired, CancellationToken cancellationToken)
    {
        var signed = authorization.Signed;
        if (!authorization.HasCredential)
        {
            // An authorization without a credential was never sent, so it cannot be used.
            return new FetchEvents.Unused(signed.Key, signed.Number);
        }

        if (authorization.IsStripe)
        {
            return Stripe is { } stripe ? await stripe.GetOutcomeAsync(authorization, hasExpired, cancellationToken).ConfigureAwait(false) : null;
        }

        if (Chains?.Find(signed.ChainId) is not { } chain)
        {
            return null;
        }

        // A used authorization is final immediately. A repeated fetch replaces an unused one, so the answer of a lagging server is not enough.
        var isUsed = await chain.IsAuthorizationUsedAsync(signed.Payer, signed.Nonce, cancellationToken).ConfigureAwait(false);
        if (isUsed)
        {
            return new FetchEvents.Paid(signed.Key, signed.Number, null);
        }

        if (hasExpired && await chain.HasExpiredUnusedAsync(signed.Payer, signed.Nonce, signed.ValidBefore, cancellationToken).ConfigureAwait(false))
        {
            return new FetchEvents.Unused(signed.Key, signed.Number);
        }

        return null;
    }
}

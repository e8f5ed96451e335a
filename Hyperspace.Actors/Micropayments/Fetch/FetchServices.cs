using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Access;
using Hyperspace.Actors.Chain;
using Hyperspace.Actors.Cluster.Sharding;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Micropayments.Quotas;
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
    private static readonly TimeSpan SessionTimeout = TimeSpan.FromSeconds(10);

    /// <summary>The log that lists outbound requests, or null for none.</summary>
    public IHttpTrafficLog? Traffic { get; init; }

    /// <summary>Sends a message to a session and returns its reply, or a refusal on timeout.</summary>
    public Task<Reply<T>> AskSessionAsync<T>(ISessionMessage message)
        where T : class =>
        Registry.TryGet<ActorKeys.Sessions>(out var sessions)
            ? sessions.AskEntityAsync<T>(message, SessionTimeout, static (request, timeout) =>
                new Refusal(ErrorCodes.Timeout, $"The session did not respond to {request.GetType().Name} within {timeout.TotalSeconds} seconds.")
            )
            : Task.FromResult<Reply<T>>(new Refusal(ErrorCodes.Internal, "Sessions are not available on this peer."));
}

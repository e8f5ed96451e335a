using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Cluster.Sharding;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.State;

namespace Hyperspace.Actors.Micropayments.Fetch;

/// <summary>What fetches need of their peer.</summary>
/// <param name="Wallet">Signs authorizations.</param>
/// <param name="Client">Sends requests.</param>
/// <param name="Chains">The configured chains.</param>
/// <param name="Stripe">The configured Stripe account; null: none.</param>
/// <param name="Time">The clock.</param>
/// <param name="NewNonce">32 random bytes.</param>
/// <param name="Registry">Where the sessions are.</param>
internal sealed record FetchServices(
    IWallet Wallet,
    FetchClient Client,
    IReadOnlyList<ChainOptions> Chains,
    StripeClient? Stripe,
    TimeProvider Time,
    Func<byte[]> NewNonce,
    IReadOnlyActorRegistry Registry
)
{
    private static readonly TimeSpan SessionTimeout = TimeSpan.FromSeconds(10);

    /// <summary>Asks the session; no answer in time is a refusal too.</summary>
    public async Task<object> AskSessionAsync(ISessionMessage message)
    {
        if (!Registry.TryGet<ActorKeys.Sessions>(out var sessions))
        {
            return new Refusal(ErrorCodes.Internal, "This peer keeps no sessions.");
        }

        try
        {
            return await sessions.AskEntityAsync(message, SessionTimeout).ConfigureAwait(false);
        }
        catch (AskTimeoutException)
        {
            return new Refusal(ErrorCodes.Timeout, $"The session did not answer {message.GetType().Name} within {SessionTimeout.TotalSeconds} seconds.");
        }
    }
}

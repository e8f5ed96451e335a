using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Cluster.Sharding;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Definitions;
using Hyperspace.Actors.Tools.Discovery;
using Hyperspace.Actors.Tools.Prices;
using Hyperspace.Actors.Tools.Registry;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Reputation;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tools;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Tools.Invocation;

/// <summary>What an invocation talks to: the session, the payer's channels, and other peers.</summary>
internal sealed class InvocationServices(
    PeerServices peer,
    ToolCatalog catalog,
    CapabilityStore store,
    CapabilityFetcher fetcher,
    IShownPrices prices,
    OutcomeCache outcomes,
    CallLog log,
    IReadOnlyActorRegistry registry,
    PeerCluster? cluster
)
{
    private static readonly TimeSpan SessionTimeout = TimeSpan.FromSeconds(10);

    // A payment may wait for the vouchers before it; whoever gives up must still learn whether one was signed.
    private static readonly TimeSpan PaymentTimeout = TimeSpan.FromSeconds(60);

    public PeerServices Peer => peer;

    public ToolCatalog Catalog => catalog;

    /// <summary>The cluster in which sessions and channels may move; null: there is none.</summary>
    public PeerCluster? Cluster => cluster;

    /// <summary>Is told of calls.</summary>
    public CallLog Log => log;

    public CapabilityStore Store => store;

    /// <summary>Why another peer's tool may not be paid at its price; null when it may.</summary>
    /// <param name="provider">Whose tool.</param>
    /// <param name="tool">Its name.</param>
    /// <param name="price">What it costs now.</param>
    /// <param name="allowed">The most that the call allows, if it says.</param>
    public Refusal? Objection(PeerId provider, string tool, ToolPrice price, ToolPrice? allowed) =>
        PriceLimits.Check(price, allowed, allowed is null ? prices.Find(ToolRules.IdOf(provider, tool)) : null);

    /// <summary>A tool was paid at a price: that may be done again.</summary>
    public void Paid(PeerId provider, string tool, ToolPrice price)
    {
        var id = ToolRules.IdOf(provider, tool);
        if (prices.Find(id) != price)
        {
            prices.Put((id, price));
        }
    }

    /// <summary>What this peer's tools gave lately, to others and to its own sessions.</summary>
    public OutcomeCache Outcomes => outcomes;

    /// <summary>Asks the session; no answer in time is a refusal too.</summary>
    public Task<object> AskSessionAsync(ISessionMessage message) => AskAsync<ActorKeys.Sessions>(message, SessionTimeout, "This peer keeps no sessions.");

    /// <summary>Waits until the session knows what became of an operation.</summary>
    public async Task<object> RecallAsync(SessionCommands.Recall recall, TimeSpan timeout) =>
        await AskAsync<ActorKeys.Sessions>(recall, timeout > TimeSpan.Zero ? timeout : SessionTimeout, "This peer keeps no sessions.")
            .ConfigureAwait(false) switch
        {
            Refusal { Code: ErrorCodes.PaymentPending } => new Refusal(
                ErrorCodes.Timeout,
                $"The call of the idempotencyKey '{recall.IdempotencyKey}' has not ended yet. Repeat it with the same key for its answer; it is not paid again."
            ),
            var answer => answer,
        };

    /// <summary>Asks the payer's channel; no answer in time is a refusal too.</summary>
    public Task<object> AskChannelAsync(IPayerChannelMessage message) =>
        AskAsync<ActorKeys.PayerChannels>(message, PaymentTimeout, "This peer has no payment channels, so it can only call free tools.");

    /// <summary>What a provider is known to offer, asked for when its tool of that name is not known; null when it can't be had in time.</summary>
    public async Task<PeerCapabilities?> RecordAsync(PeerId provider, string tool, CancellationToken deadline)
    {
        if (store.Use(provider)?.Record is { } known)
        {
            if (known.Find(tool) is not null)
            {
                return known;
            }

            // It may have come since.
            store.Forget(provider);
        }

        try
        {
            return await fetcher.GetAsync(provider, Tiers.Dht, deadline).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (deadline.IsCancellationRequested)
        {
            return null;
        }
    }

    /// <summary>Tells what came of a call of another peer's tool; a peer that keeps no reputations hears nothing.</summary>
    public void Tell(ReputationCommands.Called called)
    {
        if (registry.TryGet<ActorKeys.Reputation>(out var reputation))
        {
            reputation.Tell(called, ActorRefs.NoSender);
        }
    }

    private async Task<object> AskAsync<TKey>(object message, TimeSpan timeout, string absent)
    {
        if (!registry.TryGet<TKey>(out var actor))
        {
            return new Refusal(ErrorCodes.Internal, absent);
        }

        try
        {
            return await actor.AskEntityAsync(message, timeout).ConfigureAwait(false);
        }
        catch (AskTimeoutException)
        {
            return new Refusal(
                ErrorCodes.PaymentPending,
                $"{message.GetType().Name} was not answered within {timeout.TotalSeconds} seconds; look at the session before you try again."
            );
        }
    }
}

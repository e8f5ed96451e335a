using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Guard;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Definitions;
using Hyperspace.Actors.Tools.Discovery;
using Hyperspace.Actors.Tools.Files;
using Hyperspace.Actors.Tools.Prices;
using Hyperspace.Actors.Tools.Queueing;
using Hyperspace.Actors.Tools.Registry;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Reputation;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tools;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Tools.Invocation;

/// <summary>The dependencies of an outgoing tool call: access to sessions, outgoing payment channels and other peers.</summary>
internal sealed class InvocationServices(
    PeerServices peer,
    ToolCatalog catalog,
    CapabilityStore store,
    CapabilityFetcher fetcher,
    CapabilityFollower follower,
    IPriceQuotes prices,
    ToolResultCache results,
    CallLog log,
    CallQueue queue,
    FileTransfers files,
    ObservedCalls observed,
    ToolSlots slots,
    SessionCancellations cancellations,
    IReadOnlyActorRegistry registry,
    PeerCluster? cluster = null
)
{
    // A payment may queue behind earlier vouchers. Even after the call times out, the caller must learn whether a voucher was signed.
    private static readonly TimeSpan PaymentTimeout = TimeSpan.FromSeconds(60);

    public PeerServices Peer => peer;

    public IReadOnlyActorRegistry Registry => registry;

    public ToolCatalog Catalog => catalog;

    /// <summary>The cluster across which sessions and channels are sharded, or null if there is no cluster.</summary>
    public PeerCluster? Cluster => cluster;

    /// <summary>The log of tool calls.</summary>
    public CallLog Log => log;

    public CapabilityStore Store => store;

    public CallQueue Queue => queue;

    public FileTransfers Files => files;

    public ObservedCalls Observed => observed;

    /// <summary>The slots of this peer's own tools.</summary>
    public ToolSlots Slots => slots;

    /// <summary>Returns whether this peer has shown a tool to its agents, or has paid for it.</summary>
    public bool WasQuoted(ToolId tool) => prices.Find(tool) is not null;

    public SessionCancellations Cancellations => cancellations;

    public Referrals Referrals { get; } = new(peer.Switch, peer.Time);

    /// <summary>
    /// Checks a remote tool's price against the call's maximum price. If the call sets no maximum, the tool's last known price is the limit. That is the price
    /// that this peer last paid or showed to its agents. Returns a refusal, or null if the price may be paid.
    /// </summary>
    /// <param name="provider">The tool's provider.</param>
    /// <param name="tool">The tool's name.</param>
    /// <param name="price">The tool's current price.</param>
    /// <param name="maxPrice">The maximum price that the call allows, or null to use the last quote.</param>
    public Refusal? ValidatePrice(PeerId provider, string tool, ToolPrice price, ToolPrice? maxPrice) =>
        PriceLimits.Validate(price, maxPrice, !price.Amount.IsZero ? prices.Find(ToolDefinitionValidation.CreateId(provider, tool)) : null);

    /// <summary>Returns a refusal if a call would send a recognized secret to a stranger, or null if the parameters may be sent.</summary>
    public Refusal? ValidateDisclosure(PeerId provider, string parameters, ProjectScope scope) =>
        !peer.Directory.In(scope).IsTrusted(provider.ToString()) && Redactor.FindCredential(parameters) is { } kind
            ? new Refusal(
                ErrorCodes.OperationDenied,
                $"The parameters contain a secret ({kind}), and the provider {provider} is a stranger. Nothing was sent or paid. "
                    + "Remove the secret, or trust the provider with trust.set."
            )
            : null;

    /// <summary>Records the price that was paid for a tool. Later calls that set no maximum price may pay up to this amount.</summary>
    public void RecordPaidPrice(PeerId provider, string tool, ToolPrice price)
    {
        var id = ToolDefinitionValidation.CreateId(provider, tool);
        if (prices.Find(id) != price)
        {
            prices.Put((id, price));
        }
    }

    /// <summary>The cache of recent tool results. It covers both the calls that this peer served and the calls that its agents made.</summary>
    public ToolResultCache Results => results;

    /// <summary>Sends a message that has no reply to a session.</summary>
    public void TellSession(ISessionMessage message) => registry.Get<ActorKeys.Sessions>().Tell(message, ActorRefs.NoSender);

    /// <summary>Sends a message to the actor of an outgoing payment channel and returns the reply. A timeout is returned as a refusal.</summary>
    public Task<Reply<T>> AskChannelAsync<T>(IPayerChannelMessage message)
        where T : class => registry.Get<ActorKeys.PayerChannels>().AskEntityAsync<T>(message, PaymentTimeout, TimedOut);

    /// <summary>Sends a message that has no reply to the actor of an outgoing payment channel.</summary>
    public void TellChannel(IPayerChannelMessage message) => registry.Get<ActorKeys.PayerChannels>().Tell(message, ActorRefs.NoSender);

    /// <summary>
    /// Returns the record that lists a provider's tools. The record is fetched again if the cached copy is old or does not list the requested tool. The
    /// provider of a public tool is then followed. Returns null if no record is available in the scope before the deadline.
    /// </summary>
    public async Task<PeerCapabilities?> GetCapabilityRecordAsync(PeerId provider, string tool, ProjectScope scope, CancellationToken deadline)
    {
        if (store.FindInCircles(provider, tool) is { } circleRecord)
        {
            return scope.CanCall(circleRecord.Find(tool)!.Audience) ? circleRecord : null;
        }

        var record = store.GetAndTouch(provider)?.Record;
        if (record?.Find(tool) is null || record.LiveUntil <= peer.Time.GetUtcNow())
        {
            try
            {
                record = await fetcher.FetchAsync(provider, deadline).ConfigureAwait(false) ?? record;
            }
            catch (OperationCanceledException) when (deadline.IsCancellationRequested)
            {
                return null;
            }
        }

        if (record?.Find(tool) is { } found)
        {
            if (!scope.CanCall(found.Audience))
            {
                return null;
            }

            follower.OnUsed(record);
        }

        return record;
    }

    /// <summary>Reports the outcome of a remote call to the reputation actor, if this peer has one.</summary>
    public void ReportToReputation(ReputationCommands.CallCompleted called)
    {
        if (registry.TryGet<ActorKeys.Reputation>(out var reputation))
        {
            reputation.Tell(called, ActorRefs.NoSender);
        }
    }

    private static Refusal TimedOut(object message, TimeSpan timeout) =>
        new(ErrorCodes.PaymentPending, $"The payment channel did not respond within {timeout.TotalSeconds} s. Try again later.");
}

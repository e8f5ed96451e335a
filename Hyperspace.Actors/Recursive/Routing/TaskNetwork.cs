using System.Collections.Concurrent;
using System.Runtime.CompilerServices;
using System.Threading.Channels;
using Akka.Actor;
using Akka.Hosting;
using Google.Protobuf;
using Hyperspace.Actors.Network.Reputation;
using Hyperspace.Actors.Recursive.Common;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.Tools.Sales;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Tools;
using Hyperspace.Contracts.Transport;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Recursive.Routing;

/// <summary>Sends and receives the task messages other than tool calls: offers, bids, heartbeats and cancellations.</summary>
internal sealed class TaskNetwork(
    PeerIdentity identity,
    HybridClock clock,
    IRpc rpc,
    ISwitch network,
    ITrust trust,
    IReadOnlyActorRegistry registry,
    Seller seller,
    TimeProvider time,
    CancellationToken stopping
)
{
    private const int MaxOffers = 256;
    private static readonly TimeSpan CallTimeout = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan InitialCancelBackoff = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan MaxCancelBackoff = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan CancelRetention = TimeSpan.FromHours(1);
    private readonly ConcurrentDictionary<string, Channel<DiscoveredTool>> _offers = new(StringComparer.Ordinal);

    // Limits offers per task type.
    private readonly KeyedRateLimiter<string> _sentOffers = new(TaskLimits.MaxOffersSent, MaxOffers, TaskLimits.OfferWindow);
    private readonly Lock _sentOffersLock = new();

    /// <summary>The detector of lost workers.</summary>
    public WorkerHeartbeats Heartbeats { get; } =
        new(
            rpc,
            network.EstimateRoundTrip,
            peer => (network.ConnectedPeers.Contains(peer) || network.LimitedPeers.Contains(peer)) && !network.IsUnresponsive(peer),
            time
        );

    /// <summary>The id of this peer.</summary>
    public PeerId LocalPeerId => identity.PeerId;

    /// <inheritdoc cref="ITrust.GetTrustedVotes"/>
    public Tally GetTrustedVotes(string peerId) => trust.GetTrustedVotes(peerId);

    /// <summary>Registers the RPC handlers for bids, heartbeats and cancellations.</summary>
    public void RegisterHandlers()
    {
        rpc.Handle(RpcMethods.TaskBid, HandleBidAsync);
        rpc.Handle(RpcMethods.TaskHeartbeat, (_, _) => new[] { ReadOnlyMemory<byte>.Empty }.ToAsyncEnumerable());
        rpc.Handle(RpcMethods.TaskCancel, HandleCancelAsync);
    }

    /// <summary>
    /// Offers a task to all workers that handle its task type, and returns the workers that reply with a bid in time. To limit the number of bids, each
    /// available worker replies only with a certain probability. Returns no workers if this peer has published too many offers for the task type recently.
    /// </summary>
    /// <param name="taskType">The task type.</param>
    /// <param name="budget">The maximum price to pay.</param>
    /// <param name="workerCount">The number of known workers, or 0 if the number is unknown.</param>
    public async Task<IReadOnlyList<DiscoveredTool>> OfferAsync(string taskType, Amount budget, int workerCount)
    {
        var id = Guid.CreateVersion7().ToString("N");
        var bids = Channel.CreateBounded<DiscoveredTool>(TaskOffers.TargetBids * 4);
        if (_offers.Count >= MaxOffers || !TryCountOffer(taskType) || !_offers.TryAdd(id, bids))
        {
            return [];
        }

        try
        {
            Publish(id, taskType, budget, workerCount);
            List<TimeSpan> roundTrips = [.. network.ConnectedPeers.Select(network.EstimateRoundTrip).Order()];
            return await TaskOffers.CollectBidsAsync(bids.Reader, roundTrips.ElementAtOrDefault(roundTrips.Count / 2), time).ConfigureAwait(false);
        }
        finally
        {
            _offers.TryRemove(id, out _);
        }
    }

    /// <summary>Replies to a task offer with a bid, which signals that an agent on this peer is available to do the task.</summary>
    public Task BidAsync(VerifiedOffer offer, string tool, Amount price) =>
        SendAsync(
            offer.Caller,
            RpcMethods.TaskBid,
            new TaskBid
            {
                OfferId = offer.OfferId,
                Tool = tool,
                PriceMicro = price.MicroUnits,
                Currency = price.Currency.Code,
            }
        );

    /// <summary>Notifies a worker that a work item is canceled.</summary>
    public Task CancelAsync(PeerId worker, string workId) => SendAsync(worker, RpcMethods.TaskCancel, new TaskCancel { WorkId = workId });

    /// <summary>Notifies a local or remote worker that its question will not be answered.</summary>
    public Task DismissAsync(ToolId worker, string questionId)
    {
        var peer = PeerId.Parse(worker.GetProvider());
        var cancel = new TaskCancel { Tool = worker.GetName(), QuestionId = questionId };
        if (peer == LocalPeerId)
        {
            return DismissLocalAsync(peer, cancel);
        }

        return SendAsync(peer, RpcMethods.TaskCancel, cancel);
    }

    /// <summary>Notifies a lost worker that it was replaced. Retries with backoff for about an hour.</summary>
    public Task NotifyReplacedAsync(PeerId worker, string workId, CancellationToken cancellationToken) =>
        DeliverAsync(worker, new TaskCancel { WorkId = workId, Replaced = true }, cancellationToken);

    /// <summary>Notifies a remote worker that a step's task was canceled. Retries with backoff for about an hour, unless this peer stops.</summary>
    public Task NotifyCanceledAsync(ToolId worker, TaskId task, string stepId, string workId)
    {
        var cancel = new TaskCancel
        {
            WorkId = workId,
            Tool = worker.GetName(),
            Task = task.Value,
            Step = stepId,
        };
        return DeliverAsync(PeerId.Parse(worker.GetProvider()), cancel, stopping);
    }

    /// <summary>Returns whether a peer recently failed to respond.</summary>
    public bool IsUnresponsive(string peer) => PeerId.TryParse(peer, out var id) && network.IsUnresponsive(id);

    private async Task DeliverAsync(PeerId worker, TaskCancel cancel, CancellationToken cancellationToken)
    {
        var started = time.GetTimestamp();
        for (var wait = InitialCancelBackoff; time.GetElapsedTime(started) < CancelRetention; wait = ExponentialBackoff.GetNext(wait, MaxCancelBackoff))
        {
            if (await SendAsync(worker, RpcMethods.TaskCancel, cancel).ConfigureAwait(false))
            {
                return;
            }

            await Task.Delay(wait, time, cancellationToken).ConfigureAwait(false);
        }
    }

    // As for an answer, the question's unguessable ID proves that the task is the caller's.
    private Task DismissLocalAsync(PeerId caller, TaskCancel request)
    {
        var tool = seller.Catalog.State.Tools.GetValueOrDefault(request.Tool);
        var isOffered = tool is not null && (caller == LocalPeerId || seller.Offers(tool.Definition.Audience, caller));
        if (!isOffered)
        {
            return Task.CompletedTask;
        }

        return seller.Catalog.DismissAsync(request.Tool, request.QuestionId);
    }

    private bool TryCountOffer(string taskType)
    {
        lock (_sentOffersLock)
        {
            return _sentOffers.TryTake(taskType, time.GetUtcNow());
        }
    }

    private void Publish(string offerId, string taskType, Amount budget, int workerCount)
    {
        var offer = new TaskOffer
        {
            OfferId = offerId,
            TaskType = taskType,
            BudgetMicro = budget.MicroUnits,
            Currency = budget.Currency.Code,
            Able = (uint)workerCount,
        };
        var sealedOffer = TaskOffers.Seal(identity, offer, clock.Next()).Bytes.ToArray();
        registry.Get<ActorKeys.Gossip>().Tell(new GossipCommands.Publish(Topics.Tasks(taskType), sealedOffer), ActorRefs.NoSender);
    }

    // Best effort: correctness does not depend on the delivery of these messages. Returns whether the message was acknowledged.
    private async Task<bool> SendAsync(PeerId peer, string method, IMessage message)
    {
        try
        {
            await rpc.CallUnaryAsync(peer, method, message.ToByteArray(), CallTimeout).ConfigureAwait(false);
            return true;
        }
        catch (RpcException e) when (e.Status is not RpcStatus.Internal)
        {
            return false;
        }
    }

    private async IAsyncEnumerable<ReadOnlyMemory<byte>> HandleBidAsync(RpcCall call, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        var bid = TaskBid.Parser.ParsePayload(call.Payload.Span);
        if (_offers.TryGetValue(bid.OfferId, out var bids) && bid.PriceMicro <= Amount.MaxMicroUnits && Currency.TryParse(bid.Currency, out var currency))
        {
            var definition = new ToolDefinition(bid.Tool, "", [], WorkerInput.Schema, new Amount(bid.PriceMicro, currency.Value));
            var peer = call.Caller.ToString();
            bids.Writer.TryWrite(new DiscoveredTool(new ToolId($"{peer}/{bid.Tool}"), definition, peer, trust.GetReputation(peer), 1, "gossip"));
        }

        await Task.CompletedTask.ConfigureAwait(false);
        yield return ReadOnlyMemory<byte>.Empty;
    }

    private async IAsyncEnumerable<ReadOnlyMemory<byte>> HandleCancelAsync(RpcCall call, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        // A caller can cancel only its own work.
        var request = TaskCancel.Parser.ParsePayload(call.Payload.Span);
        if (request.QuestionId.Length > 0)
        {
            await DismissLocalAsync(call.Caller, request).ConfigureAwait(false);
        }
        else
        {
            var cancel = new WorkerCommands.Cancel(call.Caller.ToString(), request.WorkId) { IsReplaced = request.Replaced };
            registry.Get<ActorKeys.Workers>().Tell(cancel, ActorRefs.NoSender);
        }

        if (request.Task.Length > 0)
        {
            var step = new WorkerCommands.CancelStep(call.Caller.ToString(), request.Task, request.Step, WorkerQueues.ForTool(request.Tool));
            registry.Get<ActorKeys.Workers>().Tell(step, ActorRefs.NoSender);
        }

        yield return ReadOnlyMemory<byte>.Empty;
    }
}

using System.Collections.Concurrent;
using System.Runtime.CompilerServices;
using System.Threading.Channels;
using Akka.Actor;
using Akka.Hosting;
using Google.Protobuf;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Reputation;
using Hyperspace.Actors.Tasks.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Tools;
using Hyperspace.Contracts.Transport;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Tasks.Routing;

/// <summary>Sends and receives the messages that callers and workers exchange outside tool calls: offers, bids, progress reports and cancellations.</summary>
internal sealed class TaskNetwork(PeerIdentity identity, HybridClock clock, IRpc rpc, ITrust trust, IReadOnlyActorRegistry registry, TimeProvider time)
{
    private const int MaxOffers = 256;
    private const int MaxProgressLength = 2048;
    private const int MaxAssumedWorkers = 4096;
    private static readonly TimeSpan BidTimeout = TimeSpan.FromMilliseconds(400);
    private static readonly TimeSpan CallTimeout = TimeSpan.FromSeconds(10);
    private readonly ConcurrentDictionary<(TaskId Task, string Peer), int> _progressSubscriptions = new();
    private readonly ConcurrentDictionary<string, Channel<DiscoveredTool>> _offers = new(StringComparer.Ordinal);

    /// <summary>The id of this peer.</summary>
    public PeerId LocalPeerId => identity.PeerId;

    /// <summary>Registers the RPC handlers for bids, progress reports and cancellations.</summary>
    public void RegisterHandlers()
    {
        rpc.Handle(RpcMethods.TaskBid, HandleBidAsync);
        rpc.Handle(RpcMethods.TaskProgress, HandleProgressAsync);
        rpc.Handle(RpcMethods.TaskCancel, HandleCancelAsync);
    }

    /// <summary>
    /// Offers a task to all workers that handle its task type, and returns the workers that reply with a bid in time. To limit the number of bids, each
    /// available worker replies only with a certain probability. If the number of workers is unknown, the probability starts low. The offer is then repeated
    /// with a higher probability until bids arrive.
    /// </summary>
    /// <param name="taskType">The task type.</param>
    /// <param name="budget">The maximum price to pay.</param>
    /// <param name="workerCount">The number of known workers, or 0 if the number is unknown.</param>
    public async Task<IReadOnlyList<DiscoveredTool>> OfferAsync(string taskType, Amount budget, int workerCount)
    {
        var (id, bids) = (Guid.CreateVersion7().ToString("N"), Channel.CreateBounded<DiscoveredTool>(TaskOffers.TargetBids * 4));
        if (_offers.Count >= MaxOffers || !_offers.TryAdd(id, bids))
        {
            return [];
        }

        try
        {
            for (var assumed = workerCount > 0 ? workerCount : MaxAssumedWorkers; ; assumed /= TaskOffers.TargetBids)
            {
                Publish(id, taskType, budget, assumed);
                using var timeout = new CancellationTokenSource(BidTimeout, time);
                if (
                    await CollectBidsAsync(bids.Reader, timeout.Token).ConfigureAwait(false) is var received
                    && (received.Count > 0 || assumed <= TaskOffers.TargetBids)
                )
                {
                    return received;
                }
            }
        }
        finally
        {
            _offers.TryRemove(id, out _);
        }
    }

    /// <summary>
    /// Starts accepting the progress reports that a peer sends for a task. Dispose the returned object to stop. Reports are ignored unless this method was
    /// called for their sender and task.
    /// </summary>
    public IDisposable SubscribeToProgress(TaskId task, string peer)
    {
        _progressSubscriptions.AddOrUpdate((task, peer), 1, (_, count) => count + 1);
        return new ProgressSubscription(() =>
        {
            if (_progressSubscriptions.AddOrUpdate((task, peer), 0, (_, count) => count - 1) == 0)
            {
                _progressSubscriptions.TryRemove(KeyValuePair.Create((task, peer), 0));
            }
        });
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

    /// <summary>Sends a progress report to the task's caller.</summary>
    public Task ReportProgressAsync(PeerId caller, string taskId, string stepId, string progress) =>
        SendAsync(
            caller,
            RpcMethods.TaskProgress,
            new TaskProgress
            {
                TaskId = taskId,
                StepId = stepId,
                Progress = progress,
            }
        );

    /// <summary>Notifies a worker that a work item is canceled.</summary>
    public Task CancelAsync(PeerId worker, string workId) => SendAsync(worker, RpcMethods.TaskCancel, new TaskCancel { WorkId = workId });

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

    private static async Task<IReadOnlyList<DiscoveredTool>> CollectBidsAsync(ChannelReader<DiscoveredTool> bids, CancellationToken timeout)
    {
        List<DiscoveredTool> received = [];
        try
        {
            while (received.Count < TaskOffers.TargetBids)
            {
                received.Add(await bids.ReadAsync(timeout).ConfigureAwait(false));
            }
        }
        catch (OperationCanceledException)
        {
            // Bids that arrive after the timeout are ignored.
        }

        return received;
    }

    // Best effort: correctness does not depend on the delivery of these messages.
    private async Task SendAsync(PeerId peer, string method, IMessage message)
    {
        try
        {
            await rpc.CallUnaryAsync(peer, method, message.ToByteArray(), CallTimeout).ConfigureAwait(false);
        }
        catch (RpcException e) when (e.Status is not RpcStatus.Internal) { }
    }

    private async IAsyncEnumerable<ReadOnlyMemory<byte>> HandleBidAsync(RpcCall call, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        var bid = Parse(TaskBid.Parser, call);
        if (_offers.TryGetValue(bid.OfferId, out var bids) && bid.PriceMicro <= Amount.MaxMicroUnits && Currency.TryParse(bid.Currency, out var currency))
        {
            var definition = new ToolDefinition(bid.Tool, "", [], WorkerInput.Schema, new Amount(bid.PriceMicro, currency.Value));
            var peer = call.Caller.ToString();
            bids.Writer.TryWrite(new DiscoveredTool(new ToolId($"{peer}/{bid.Tool}"), definition, peer, trust.GetReputation(peer), 1, "gossip"));
        }

        await Task.CompletedTask.ConfigureAwait(false);
        yield return ReadOnlyMemory<byte>.Empty;
    }

    private async IAsyncEnumerable<ReadOnlyMemory<byte>> HandleProgressAsync(RpcCall call, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        var progress = Parse(TaskProgress.Parser, call);
        var (task, peer) = (new TaskId(progress.TaskId), call.Caller.ToString());
        if (_progressSubscriptions.ContainsKey((task, peer)))
        {
            var message = new TaskMessages.Progressed(task, progress.StepId, peer, Truncation.ToLength(progress.Progress, MaxProgressLength));
            registry.Get<ActorKeys.Tasks>().Tell(message, ActorRefs.NoSender);
        }

        await Task.CompletedTask.ConfigureAwait(false);
        yield return ReadOnlyMemory<byte>.Empty;
    }

    private async IAsyncEnumerable<ReadOnlyMemory<byte>> HandleCancelAsync(RpcCall call, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        // A caller can cancel only its own work.
        var cancel = new WorkerCommands.Cancel(call.Caller.ToString(), Parse(TaskCancel.Parser, call).WorkId);
        registry.Get<ActorKeys.Workers>().Tell(cancel, ActorRefs.NoSender);
        await Task.CompletedTask.ConfigureAwait(false);
        yield return ReadOnlyMemory<byte>.Empty;
    }

    private static T Parse<T>(MessageParser<T> parser, RpcCall call)
        where T : IMessage<T>
    {
        try
        {
            return parser.ParseFrom(call.Payload.Span);
        }
        catch (InvalidProtocolBufferException e)
        {
            throw new RpcException(RpcStatus.InvalidArgument, $"The {call.Method} request could not be parsed.", e);
        }
    }

    private sealed class ProgressSubscription(Action onDispose) : IDisposable
    {
        public void Dispose() => onDispose();
    }
}

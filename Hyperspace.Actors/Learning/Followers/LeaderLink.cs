using System.Threading.Channels;
using Akka.Actor;
using Hyperspace.Actors.Learning.Agents;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Cluster.Transport;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Contracts;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Learning.Followers;

/// <summary>
/// A follower's calls to the leader. Small requests share a batch, so the leader handles a bounded number of messages per follower, however many agents it has.
/// This type is thread-safe.
/// </summary>
internal sealed class LeaderLink : IDisposable
{
    private const int MaxWaitingRequests = 16_384;
    private const int MaxBatchRequests = 128;

    private static readonly TimeSpan BatchInterval = TimeSpan.FromMilliseconds(10);
    private static readonly TimeSpan MaxReplyWait = TimeSpan.FromMilliseconds(100);

    private readonly PeerCluster _cluster;
    private readonly Channel<Request> _waiting = Channel.CreateBounded<Request>(new BoundedChannelOptions(MaxWaitingRequests) { SingleReader = true });

    public LeaderLink(ActorSystem system)
    {
        _cluster = PeerCluster.For(system)!;
        SendBatchesAsync().LogFailure(system.Log, "call the leader");
    }

    /// <summary>The refusal of a request that the leader did not answer.</summary>
    public static Refusal Unavailable { get; } = new(ErrorCodes.Timeout, "The peer's leader did not respond. Retry in a few seconds.");

    /// <summary>Sends a request by itself, and returns its reply or a <see cref="Refusal"/>.</summary>
    public async Task<Reply<T>> AskAsync<T>(IInternalMessage request)
        where T : class
    {
        try
        {
            var asking = _cluster.Outbound.AskAsync<object>(_cluster.Leader, request, CancellationToken.None);
            var timeout = request is AgentMessages.BeginReflection ? LocalLeader.ReflectorTimeout : ClusterLimits.HeartbeatTimeout;
            var reply = await asking.WaitAsync(timeout, _cluster.Time).ConfigureAwait(false);
            return ToReply<T>(reply);
        }
        catch (Exception e) when (e is RpcException or TimeoutException)
        {
            return Unavailable;
        }
    }

    /// <summary>Sends a request with the next batch, and returns its result.</summary>
    public async Task<Reply<T>> EnqueueAsync<T>(IInternalMessage message)
        where T : class
    {
        var request = new Request(message, new(TaskCreationOptions.RunContinuationsAsynchronously));
        if (!_waiting.Writer.TryWrite(request))
        {
            return Unavailable;
        }

        var result = await request.Result.Task.ConfigureAwait(false);
        return ToReply<T>(result);
    }

    /// <summary>Reports a stored change with the next batch. The change stands even if the leader has failed, because the next one reads the store.</summary>
    public async Task<Refusal?> ReportAsync(IInternalMessage change) => (await EnqueueAsync<AgentMessages.Noted>(change).ConfigureAwait(false)).Refusal;

    /// <inheritdoc/>
    public void Dispose() => _waiting.Writer.TryComplete();

    private static Reply<T> ToReply<T>(object? reply)
        where T : class => reply is T expected ? expected : reply as Refusal ?? Unavailable;

    // A batch waits for the previous reply, so a busy leader gets fewer and larger ones. The wait is bounded, because one request can be slow.
    private async Task SendBatchesAsync()
    {
        while (await _waiting.Reader.WaitToReadAsync().ConfigureAwait(false))
        {
            List<Request> requests = [];
            while (requests.Count < MaxBatchRequests && _waiting.Reader.TryRead(out var request))
            {
                requests.Add(request);
            }

            var sending = SendAsync(requests.ToLookup(request => request.Message));
            if (requests.Count < MaxBatchRequests)
            {
                await sending.WaitAsync(MaxReplyWait, _cluster.Time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                await Task.Delay(BatchInterval, _cluster.Time).ConfigureAwait(false);
            }
        }
    }

    private async Task SendAsync(ILookup<IInternalMessage, Request> requests)
    {
        var reply = await AskAsync<AgentMessages.Batch>(new AgentMessages.Batch([.. requests.Select(same => same.Key)])).ConfigureAwait(false);
        foreach (var (index, same) in requests.Index())
        {
            same.ToList().ForEach(request => request.Result.SetResult(reply.IsRefused ? reply.Refusal : reply.Value.Items[index]));
        }
    }

    private sealed record Request(IInternalMessage Message, TaskCompletionSource<object?> Result);
}

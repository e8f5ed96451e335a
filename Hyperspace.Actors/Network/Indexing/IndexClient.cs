using System.Threading.Channels;
using Google.Protobuf;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Rpc;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Actors.Network.Indexing;

/// <summary>Runs index operations over RPC.</summary>
/// <param name="rpc">The RPC service.</param>
/// <param name="network">The switch, which supplies round-trip times.</param>
/// <param name="onUnreachable">Called for each peer that could not be dialed during an operation in which another peer responded.</param>
/// <param name="time">The time provider.</param>
/// <param name="log">The log for failures of background requests.</param>
internal sealed partial class IndexClient(IRpc rpc, ISwitch network, Action<PeerId> onUnreachable, TimeProvider time, ILogger log)
{
    /// <summary>
    /// The minimum round-trip time to assume for a new peer. Measurements alone could be too low, because all measured peers may be on the local network.
    /// </summary>
    public static readonly TimeSpan MinAssumedRoundTrip = TimeSpan.FromMilliseconds(150);

    private const int SampledNeighbors = 15;
    private const int MaxReasonLength = 200;

    /// <summary>Runs an operation until it finishes or times out.</summary>
    /// <param name="operation">The operation.</param>
    /// <param name="timeout">The time after which the operation ends with its results so far.</param>
    /// <param name="cancellationToken">Cancels the wait. Requests in flight continue, so that a slow replica still receives its write.</param>
    public async Task RunAsync(IndexOperation operation, TimeSpan timeout, CancellationToken cancellationToken)
    {
        // Each step adds at most two events, and the lookup bounds its steps.
        var events = Channel.CreateUnbounded<Action?>();
        using var deadline = time.CreateTimer(_ => events.Writer.TryWrite(null), null, timeout, Timeout.InfiniteTimeSpan);
        var lookup = operation.Lookup;
        var unreachable = new List<PeerId>();
        var isOnline = false;
        TimeSpan? typical = null;
        while (true)
        {
            foreach (var step in lookup.Next())
            {
                SendAsync(step, operation.CreateRequest(step)).LogFailure(log, "send an index request");
            }

            if (lookup.IsFinished || await events.Reader.ReadAsync(cancellationToken).ConfigureAwait(false) is not { } apply)
            {
                break;
            }

            apply();
        }

        // If nobody responded, the fault is probably this peer's own connection.
        if (isOnline)
        {
            unreachable.ForEach(onUnreachable);
        }

        TimeSpan GetHedgeDelay(PeerId peer)
        {
            if (network.GetRoundTripTime(peer) is not null)
            {
                return network.GetHedgeDelay(peer);
            }

            typical ??= GetTypicalRoundTrip();
            return RoundTrips.GetHedgeDelay(typical.Value, isConnected: false);
        }

        async Task SendAsync(IndexStep step, IndexRequest request)
        {
            var delay = GetHedgeDelay(step.Peer);
            using var hedge = time.CreateTimer(_ => events.Writer.TryWrite(() => lookup.OnSlow(step)), null, delay, Timeout.InfiniteTimeSpan);
            var (reply, isUnsent) = await CallAsync(step.Peer, operation.Method, request, IndexReply.Parser, CancellationToken.None).ConfigureAwait(false);
            events.Writer.TryWrite(() =>
            {
                if (reply is null)
                {
                    lookup.OnFailure(step);
                    if (isUnsent)
                    {
                        unreachable.Add(step.Peer);
                    }
                }
                else
                {
                    isOnline = true;
                    operation.OnReply(step, reply, time.GetUtcNow());
                    if (reply.Rejected is [var first, ..])
                    {
                        LogRejected(log, step.Peer, reply.Rejected.Count, UntrustedText.ToLine(first.Reason, MaxReasonLength));
                    }
                }
            });
        }
    }

    /// <summary>Sends one request. Returns no reply if the call fails or the response is malformed.</summary>
    public async Task<(T? Reply, bool IsUnsent)> CallAsync<T>(
        PeerId peer,
        string method,
        IMessage request,
        MessageParser<T> parser,
        CancellationToken cancellationToken
    )
        where T : class, IMessage<T>
    {
        try
        {
            var response = await rpc.CallUnaryAsync(peer, method, request.ToByteArray(), IndexLimits.RequestTimeout, cancellationToken).ConfigureAwait(false);
            return (parser.ParseFrom(response.Span), false);
        }
        catch (Exception e) when (e is RpcException or InvalidProtocolBufferException or ObjectDisposedException)
        {
            return (null, e is RpcException { IsUnsent: true, Status: RpcStatus.Unavailable or RpcStatus.DeadlineExceeded });
        }
    }

    // The median of the neighbors reflects this peer's own link, which dominates on mobile and satellite connections.
    private TimeSpan GetTypicalRoundTrip()
    {
        var samples = network.ConnectedPeers.Take(SampledNeighbors).Select(network.EstimateRoundTrip).Order().ToList();
        var median = samples.Count > 0 ? samples[samples.Count / 2] : TimeSpan.Zero;
        return median > MinAssumedRoundTrip ? median : MinAssumedRoundTrip;
    }

    [LoggerMessage(Level = LogLevel.Debug, Message = "Index peer {Peer} rejected {Count} records: {Reason}")]
    private static partial void LogRejected(ILogger logger, PeerId peer, int count, string reason);
}

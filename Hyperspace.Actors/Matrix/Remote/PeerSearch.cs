using Akka.Actor;
using Google.Protobuf;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Network.Replication;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Matrix;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Rpc;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Actors.Matrix.Remote;

/// <summary>
/// Sends capability searches to circle members, and serves the searches that members send to this peer. A search takes one round trip and is never
/// forwarded.
/// </summary>
public sealed partial class PeerSearch(IRpc rpc, ISwitch network, IPeerDirectory directory, ILogger<PeerSearch> logger)
{
    /// <summary>Sends a validated search to the lowest-latency connected members of its scope's circle. Returns no hits if no member responds.</summary>
    public async Task<IReadOnlyList<MatrixHit>> SearchAsync(MatrixCommands.Search search, CancellationToken cancellationToken)
    {
        var audience = directory.In(search.Scope with { IsConfined = false }).DefaultAudience;
        var request = RemoteHits.ToRequest(search, audience).ToByteArray();
        var members = network
            .ConnectedPeers.Union(network.LimitedPeers)
            .Where(peer => directory.IsInAudience(peer.ToString(), audience) && !directory.NeedsReview(peer.ToString()) && !network.IsUnresponsive(peer))
            .OrderBy(peer => network.GetRoundTripTime(peer) ?? TimeSpan.MaxValue)
            .Take(RemoteSearchLimits.MaxPeers);
        var replies = await Task.WhenAll(members.Select(peer => CallAsync(peer, request, cancellationToken))).ConfigureAwait(false);
        return RemoteHits.Read(replies.SelectMany(hits => hits), search, MatrixSource.Peers, directory.In(search.Scope));
    }

    /// <summary>Registers the handler that runs members' searches on the matrix actor.</summary>
    internal void Serve(IActorRef matrix)
    {
        var service = new SyncService<MatrixSearchRequest, MatrixSearchReply>(
            MatrixSearchRequest.Parser,
            _ => true,
            (request, caller, cancellationToken) => SearchForPeerAsync(matrix, request, caller, cancellationToken),
            RemoteSearchLimits.MaxConcurrentSearches
        );
        rpc.Handle(RpcMethods.MatrixSearch, (call, cancellationToken) =>
            directory.GetRelation(call.Caller.ToString()) == PeerRelation.Member
                ? service.Serve(call, cancellationToken)
                : throw new RpcException(RpcStatus.PermissionDenied, "The peer runs searches only for the members of its circles.")
        );
    }

    private static async Task<MatrixSearchReply> SearchForPeerAsync(
        IActorRef matrix,
        MatrixSearchRequest request,
        PeerId caller,
        CancellationToken cancellationToken
    )
    {
        var search = new MatrixCommands.Search(request.Query, request.Types_, (int)Math.Min(request.Limit, RemoteSearchLimits.MaxHits))
        {
            Scope = request.Circle.Length > 0 ? new(Audience.ForCircle(request.Circle)) : ProjectScope.Unrestricted,
        };
        if (MatrixValidation.Validate(search) is { } refusal)
        {
            throw new RpcException(RpcStatus.InvalidArgument, refusal.Message);
        }

        // The call's deadline cancels the token.
        var reply = await matrix
            .AskAsync<object>(new MatrixMessages.SearchForPeer(caller.ToString(), search), System.Threading.Timeout.InfiniteTimeSpan, cancellationToken)
            .ConfigureAwait(false);
        if (reply is not MatrixHits found)
        {
            throw new RpcException(RpcStatus.Unavailable, "The peer's capability index is restarting. Try again later.");
        }

        return new MatrixSearchReply { Hits = { found.Hits.Select(RemoteHits.ToWire) } };
    }

    private async Task<IEnumerable<MatrixSearchHit>> CallAsync(PeerId peer, byte[] request, CancellationToken cancellationToken)
    {
        try
        {
            var reply = await rpc.CallUnaryAsync(peer, RpcMethods.MatrixSearch, request, RemoteSearchLimits.PeerTimeout, cancellationToken)
                .ConfigureAwait(false);
            return MatrixSearchReply.Parser.ParseFrom(reply.Span).Hits.Take(RemoteSearchLimits.MaxHits);
        }
        catch (Exception e) when (e is RpcException or InvalidProtocolBufferException)
        {
            LogFailure(logger, peer, (e as RpcException)?.Status ?? RpcStatus.Internal);
            return [];
        }
    }

    [LoggerMessage(Level = LogLevel.Information, Message = "Circle member {Peer} did not run a search: {Status}.")]
    private static partial void LogFailure(ILogger logger, PeerId peer, RpcStatus status);
}

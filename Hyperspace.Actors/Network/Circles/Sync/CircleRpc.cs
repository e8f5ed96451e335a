using Google.Protobuf;
using Hyperspace.Actors.Network.Circles.Membership;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Network.Circles.Sync;

/// <summary>Makes and serves calls between the members of a circle, encrypted with its current key. This type is thread-safe.</summary>
internal sealed class CircleRpc(CurrentCircles circles, IRpc rpc, ISwitch network)
{
    /// <summary>Returns the members of a circle to which this peer is connected.</summary>
    public List<PeerId> GetConnectedMembers(string circleId) =>
        circles.State.Active.FirstOrDefault(circle => circle.Id == circleId) is { } circle
            ? [.. network.ConnectedPeers.Union(network.LimitedPeers).Where(peer => circles.IsMember(circle, peer.ToString()))]
            : [];

    /// <summary>Returns whether a peer may receive a circle's records now.</summary>
    public bool IsMember(string circleId, PeerId peer) => circles.State.Find(circleId) is { } circle && circles.IsMember(circle, peer.ToString());

    /// <summary>Returns the size at which a message to a member takes no further records, in bytes.</summary>
    public int GetMaxBytes(PeerId member) => network.LimitedPeers.Contains(member) ? SyncLimits.MaxRelayedBatchBytes : SyncLimits.MaxBatchBytes;

    /// <summary>Calls a member.</summary>
    /// <param name="circleId">The circle's ID.</param>
    /// <param name="member">The callee.</param>
    /// <param name="method">The method's name.</param>
    /// <param name="request">The request.</param>
    /// <param name="parser">The parser of the response.</param>
    /// <param name="cancellationToken">A token that cancels the call.</param>
    /// <exception cref="RpcException">The call failed, or one of the peers does not count the other as a member with the same key.</exception>
    public async Task<TReply> CallAsync<TReply>(
        string circleId,
        PeerId member,
        string method,
        IMessage request,
        MessageParser<TReply> parser,
        CancellationToken cancellationToken
    )
        where TReply : IMessage<TReply>
    {
        if (circles.State.Find(circleId) is not { Log.Key: { } key } circle || !circles.IsMember(circle, member.ToString()))
        {
            throw Denied();
        }

        var cipher = CircleCipher.For(key);
        var encrypted = cipher.Encrypt(method, request.ToByteArray());
        var frames = rpc.CallAsync(member, method, encrypted, SyncLimits.MaxCallDuration, SyncLimits.IdleTimeout, cancellationToken);

        // A second frame is an error, so it is the last that is read.
        if (await frames.Take(2).ToListAsync(cancellationToken).ConfigureAwait(false) is not [var frame])
        {
            throw new RpcException(RpcStatus.Internal, $"The peer did not return exactly one response to '{method}'.");
        }

        return parser.ParsePayload(cipher.Decrypt(method + " reply", CircleCiphertext.Parser.ParsePayload(frame.Span)) ?? throw Denied());
    }

    /// <summary>Registers a method's handler, which receives the circle's ID, the calling member and the request.</summary>
    public void Handle<TRequest>(string method, MessageParser<TRequest> parser, Func<string, PeerId, TRequest, IMessage> handle)
        where TRequest : IMessage<TRequest> =>
        rpc.Handle(method, (call, _) => ServeAsync(call, (circleId, request) => handle(circleId, call.Caller, parser.ParsePayload(request))));

    private async IAsyncEnumerable<ReadOnlyMemory<byte>> ServeAsync(RpcCall call, Func<string, byte[], IMessage> handle)
    {
        var request = CircleCiphertext.Parser.ParsePayload(call.Payload.Span);
        var callersCircles = circles.State.Active.Where(active => circles.IsMember(active, call.Caller.ToString()));
        var circle = callersCircles.FirstOrDefault(shared => shared.Log.Key is { } key && CircleCipher.For(key).Topic == request.Topic) ?? throw Denied();
        var cipher = CircleCipher.For(circle.Log.Key!);

        // Verification and disk access must not block the connection's reader.
        await Task.Yield();
        var plaintext = cipher.Decrypt(call.Method, request) ?? throw Denied();
        yield return cipher.Encrypt(call.Method + " reply", handle(circle.Id, plaintext).ToByteArray());
    }

    // One error for all causes, so that a non-member cannot probe for circles.
    private static RpcException Denied() => new(RpcStatus.PermissionDenied, "The message is not valid for any circle that both peers share.");
}

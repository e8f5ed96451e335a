using System.Runtime.CompilerServices;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Registry;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Tools.Discovery;

/// <summary>Serves this peer's public capability record, and registers its followers.</summary>
internal sealed class CapabilityServer(ProviderServices peer, ToolCatalog catalog, OwnRecord own, FollowerTable followers)
{
    /// <summary>Serves <c>capabilities.get</c>. The response is empty if the caller has the current record.</summary>
    public async IAsyncEnumerable<ReadOnlyMemory<byte>> ServeAsync(RpcCall call, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        var request = CapabilityRequest.Parser.ParsePayload(call.Payload.Span);
        await catalog.Loaded.WaitAsync(cancellationToken).ConfigureAwait(false);
        var record = own.Current();
        if (request.Follow is FollowMode.WhileConnected or FollowMode.InUse)
        {
            var isTrusted = peer.Directory.IsTrusted(call.Caller.ToString());
            followers.Add(call.Caller, record.Sequence, request.Follow == FollowMode.InUse, isTrusted, peer.Time.GetMonotonicNow());

            // The publisher may have announced a change before the follower was in the table.
            record = own.Current();
        }

        yield return request.KnownSequence == record.Sequence ? ReadOnlyMemory<byte>.Empty : record.Envelope.Bytes;
    }
}

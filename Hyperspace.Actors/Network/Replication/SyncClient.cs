using Google.Protobuf;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Network.Replication;

/// <summary>Syncs a set of records with a neighbor, and limits the duration of the sync.</summary>
/// <param name="rpc">The RPC client for calling neighbors.</param>
/// <param name="method">The name of the RPC method for syncing.</param>
/// <param name="time">The clock for timeouts.</param>
internal sealed class SyncClient(IRpc rpc, string method, TimeProvider time)
{
    /// <summary>The timeout for one request to a neighbor.</summary>
    public static readonly TimeSpan RequestTimeout = TimeSpan.FromSeconds(5);

    /// <summary>The maximum duration of a sync. Records that were not fetched in time are left for the next sync.</summary>
    public static readonly TimeSpan MaxSyncDuration = TimeSpan.FromMinutes(1);

    /// <summary>Fetches all records that a neighbor has and this peer lacks. Returns null on success, or the reason that the sync did not complete.</summary>
    /// <param name="peer">The neighbor to sync with.</param>
    /// <param name="reconciliation">The reconciliation state, which holds the local ids.</param>
    /// <param name="ingest">A callback that ingests the received envelopes, which are not verified yet. Return false to abort the sync.</param>
    /// <param name="cancellationToken">A token that cancels the sync.</param>
    public async Task<string?> PullAsync(
        PeerId peer,
        SetReconciliation reconciliation,
        Func<IReadOnlyList<ReadOnlyMemory<byte>>, bool> ingest,
        CancellationToken cancellationToken
    )
    {
        using var timeoutSource = new TimedCancellation(MaxSyncDuration, time, cancellationToken);
        try
        {
            return await RunAsync(peer, reconciliation, ingest, timeoutSource.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            return $"the sync timed out after {MaxSyncDuration.TotalSeconds:0} seconds";
        }
    }

    private async Task<string?> RunAsync(
        PeerId peer,
        SetReconciliation reconciliation,
        Func<IReadOnlyList<ReadOnlyMemory<byte>>, bool> ingest,
        CancellationToken cancellationToken
    )
    {
        while (reconciliation.NextRequest() is { } request)
        {
            SetSyncReply reply;
            try
            {
                var response = await rpc.CallUnaryAsync(peer, method, request.ToByteArray(), RequestTimeout, cancellationToken).ConfigureAwait(false);
                reply = SetSyncReply.Parser.ParseFrom(response.Span);
            }
            catch (Exception e) when (e is RpcException or InvalidProtocolBufferException)
            {
                return e.Message;
            }

            reconciliation.Process(reply);
            if (reconciliation.Failure is null && reply.Envelopes.Count > 0 && !ingest([.. reply.Envelopes.Select(e => e.Memory)]))
            {
                return "this peer cannot ingest more records at the moment";
            }
        }

        return reconciliation.Failure;
    }
}

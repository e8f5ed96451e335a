using Google.Protobuf;
using Hyperspace.Actors.Common;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Replication;

/// <summary>
/// Syncs sets of records with neighbors. The client limits the number of concurrent syncs, as well as the memory use and duration of each sync.
/// </summary>
/// <param name="rpc">The RPC client for calling neighbors.</param>
/// <param name="network">The switch that provides the connected peers.</param>
/// <param name="method">The name of the RPC method for syncing.</param>
/// <param name="beginWork">A function that starts a work item for reporting sync progress, or null to report no progress.</param>
/// <param name="recordsLabel">The name for the records in progress reports.</param>
internal sealed class SyncClient(IRpc rpc, ISwitch network, string method, BeginWork? beginWork = null, string recordsLabel = "records")
{
    /// <summary>The timeout for one request to a neighbor.</summary>
    public static readonly TimeSpan RequestTimeout = TimeSpan.FromSeconds(5);

    /// <summary>The maximum duration of a sync. Records that were not fetched in time are left for the next sync.</summary>
    public static readonly TimeSpan MaxSyncDuration = TimeSpan.FromMinutes(1);

    private readonly SemaphoreSlim _concurrencyLimiter = new(8);
    private readonly SyncProgress _progress = new(() => beginWork?.Invoke($"Fetching missing {recordsLabel}"));

    /// <summary>The connected peers.</summary>
    public IReadOnlyCollection<PeerId> ConnectedPeers => network.ConnectedPeers;

    /// <summary>Fetches all records that a neighbor has and this peer lacks. Returns null on success, or the reason that the sync did not complete.</summary>
    /// <param name="peer">The neighbor to sync with.</param>
    /// <param name="reconciliation">The reconciliation state, which holds the local ids.</param>
    /// <param name="ingest">
    /// A callback that ingests the received envelopes, which are not verified yet. The callback also receives a predicate that returns whether an id was
    /// requested. Return false to abort the sync.
    /// </param>
    /// <param name="cancellationToken">A token that cancels the sync.</param>
    public async Task<string?> PullAsync(
        PeerId peer,
        SetReconciliation reconciliation,
        Func<IReadOnlyList<ReadOnlyMemory<byte>>, Func<string, bool>, Task<bool>> ingest,
        CancellationToken cancellationToken
    )
    {
        using var progress = _progress.Begin();
        await _concurrencyLimiter.WaitAsync(cancellationToken).ConfigureAwait(false);
        using var timeoutSource = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        timeoutSource.CancelAfter(MaxSyncDuration);
        try
        {
            return await RunAsync(peer, reconciliation, progress, ingest, timeoutSource.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            return $"the sync timed out after {MaxSyncDuration.TotalSeconds:0} seconds";
        }
        finally
        {
            _concurrencyLimiter.Release();
        }
    }

    private async Task<string?> RunAsync(
        PeerId peer,
        SetReconciliation reconciliation,
        SyncProgress.SyncScope progress,
        Func<IReadOnlyList<ReadOnlyMemory<byte>>, Func<string, bool>, Task<bool>> ingest,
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
            if (
                reconciliation.Failure is null
                && reply.Envelopes.Count > 0
                && !await ingest([.. reply.Envelopes.Select(e => e.Memory)], reconciliation.WasRequested).ConfigureAwait(false)
            )
            {
                return "this peer cannot ingest more records at the moment";
            }

            progress.Report(reconciliation.FetchedCount, reconciliation.MissingCount);
        }

        return reconciliation.Failure;
    }
}

using Google.Protobuf;
using Hyperspace.Actors.Common;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Replication;

/// <summary>Syncs sets with neighbors. The number of concurrent syncs is limited, as are the memory use and duration of each sync.</summary>
/// <param name="rpc">The RPC client for calling neighbors.</param>
/// <param name="network">The switch that provides the connected peers.</param>
/// <param name="method">The name of the RPC method for syncing.</param>
/// <param name="begin">A function that starts a work item for reporting sync progress, or null to report no progress.</param>
/// <param name="records">The name for the records in progress reports.</param>
internal sealed class SyncClient(IRpc rpc, ISwitch network, string method, BeginWork? begin = null, string records = "records")
{
    /// <summary>The timeout for one request to a neighbor.</summary>
    public static readonly TimeSpan Deadline = TimeSpan.FromSeconds(5);

    /// <summary>The maximum duration of a sync. The next sync fetches the remaining records.</summary>
    public static readonly TimeSpan MaxDuration = TimeSpan.FromMinutes(1);

    private readonly SemaphoreSlim _comparisons = new(8);
    private readonly MissedRecords _missed = new(() => begin?.Invoke($"Fetching missing {records}"));

    /// <summary>The connected peers.</summary>
    public IReadOnlyCollection<PeerId> Connected => network.ConnectedPeers;

    /// <summary>Fetches all records that a neighbor has and this peer lacks. Returns null on success, or the reason that the sync did not complete.</summary>
    /// <param name="peer">The neighbor to sync with.</param>
    /// <param name="comparison">The reconciliation state, which holds the local ids.</param>
    /// <param name="take">
    /// A callback that ingests the received envelopes, which are not verified yet. The callback also receives a predicate that returns whether an id was
    /// requested. Return false to abort the sync.
    /// </param>
    /// <param name="cancellationToken">A token that cancels the sync.</param>
    public async Task<string?> PullAsync(
        PeerId peer,
        SetReconciliation comparison,
        Func<IReadOnlyList<ReadOnlyMemory<byte>>, Func<string, bool>, Task<bool>> take,
        CancellationToken cancellationToken
    )
    {
        using var missed = _missed.Begin();
        await _comparisons.WaitAsync(cancellationToken).ConfigureAwait(false);
        using var ending = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        ending.CancelAfter(MaxDuration);
        try
        {
            return await RunAsync(peer, comparison, missed, take, ending.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            return $"the sync timed out after {MaxDuration.TotalSeconds:0} seconds";
        }
        finally
        {
            _comparisons.Release();
        }
    }

    private async Task<string?> RunAsync(
        PeerId peer,
        SetReconciliation comparison,
        MissedRecords.Part missed,
        Func<IReadOnlyList<ReadOnlyMemory<byte>>, Func<string, bool>, Task<bool>> take,
        CancellationToken cancellationToken
    )
    {
        while (comparison.Next() is { } request)
        {
            SetSyncReply reply;
            try
            {
                var answer = await rpc.CallUnaryAsync(peer, method, request.ToByteArray(), Deadline, cancellationToken).ConfigureAwait(false);
                reply = SetSyncReply.Parser.ParseFrom(answer.Span);
            }
            catch (Exception e) when (e is RpcException or InvalidProtocolBufferException)
            {
                return e.Message;
            }

            comparison.Take(reply);
            if (
                comparison.Failure is null
                && reply.Envelopes.Count > 0
                && !await take([.. reply.Envelopes.Select(e => e.Memory)], comparison.WasWanted).ConfigureAwait(false)
            )
            {
                return "this peer cannot ingest more records at the moment";
            }

            missed.Report(comparison.Fetched, comparison.Missing);
        }

        return comparison.Failure;
    }
}

using Google.Protobuf;
using Hyperspace.Actors.Common;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Replication;

/// <summary>Compares sets with neighbours, a few at a time: what a comparison holds is bounded, and so is how long it takes.</summary>
/// <param name="rpc">Calls neighbours.</param>
/// <param name="network">Knows them.</param>
/// <param name="method">The method that compares.</param>
/// <param name="begin">Tells others how far catching up is.</param>
/// <param name="records">What the records are called there.</param>
internal sealed class SyncClient(IRpc rpc, ISwitch network, string method, BeginWork? begin = null, string records = "records")
{
    /// <summary>How long a neighbour may take for a reply.</summary>
    public static readonly TimeSpan Deadline = TimeSpan.FromSeconds(5);

    /// <summary>How long a comparison may take; the next one goes on where it ended.</summary>
    public static readonly TimeSpan MaxDuration = TimeSpan.FromMinutes(1);

    private readonly SemaphoreSlim _comparisons = new(8);
    private readonly MissedRecords _missed = new(() => begin?.Invoke($"Fetching {records} that this peer missed"));

    /// <summary>The connected peers.</summary>
    public IReadOnlyCollection<PeerId> Connected => network.ConnectedPeers;

    /// <summary>Asks one peer for everything that a comparison finds missing. Null when all of it was given; else why not.</summary>
    /// <param name="peer">The neighbour.</param>
    /// <param name="comparison">Knows what is there already.</param>
    /// <param name="take">Ingests the received envelopes, which are not verified yet; the predicate tells whether an id was requested. False ends the
    /// comparison.</param>
    /// <param name="cancellationToken">Ends it.</param>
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
            return $"it was not done after {MaxDuration.TotalSeconds:0} seconds";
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
                return "this peer cannot ingest more now";
            }

            missed.Report(comparison.Fetched, comparison.Missing);
        }

        return comparison.Failure;
    }
}

using System.Data.Common;
using Akka.Actor;
using Akka.Event;
using Akka.Hosting;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Persistence;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Contracts;

namespace Hyperspace.Actors.Micropayments.Ledger;

/// <summary>Compacts old entries into a checkpoint, so that retention can delete their events.</summary>
internal sealed partial class LedgerActor
{
    // The first compaction after an upgrade replays the whole journal.
    private static readonly TimeSpan CompactionTimeout = TimeSpan.FromHours(1);
    private bool _compacting;

    /// <summary>Compacts the ledger, going no further than the given journal position. Returns the position of the resulting checkpoint.</summary>
    /// <exception cref="IOException">The ledger could not be compacted.</exception>
    public static async Task<long> CompactAsync(IReadOnlyActorRegistry registry, long limit, CancellationToken cancellationToken)
    {
        var reply = await registry.Get<ActorKeys.Ledger>().AskAsync<object>(new Compact(limit), CompactionTimeout, cancellationToken).ConfigureAwait(false);
        if (reply is not Compacted compacted)
        {
            throw new IOException(((Refusal)reply).Message);
        }

        return compacted.Position;
    }

    private void RegisterCompactionHandlers()
    {
        Command<Compact>(m => WhenCaughtUp(ledger => BeginCompaction(ledger, m.Limit)));
        Command<CompactionPrepared>(m => RunTask(() => FinishCompactionAsync(m)));
        Command<CompactionFailed>(OnCompactionFailed);
    }

    private Compacted? BeginCompaction(LedgerStore ledger, long limit)
    {
        var current = ledger.Tables.GetCheckpoint();
        var position = LedgerCompaction.FindPosition(ledger.Tables, limit);
        if (_compacting || position <= current)
        {
            return new Compacted(current);
        }

        _compacting = true;
        var replyTo = _replyTo;
        var stopping = _stopping.Token;
        Task.Run(() => LedgerCompaction.Prepare(_services.Options, position, stopping), stopping)
            .PipeTo(Self, success: compaction => new CompactionPrepared(replyTo, compaction, current), failure: e => new CompactionFailed(replyTo, e));
        return null;
    }

    private void OnCompactionFailed(CompactionFailed failed)
    {
        _compacting = false;
        Log.Warning(failed.Cause, "Failed to prepare the ledger's compaction");
        failed.ReplyTo.Tell(new Refusal(ErrorCodes.Internal, failed.Cause.Message));
    }

    private async Task FinishCompactionAsync(CompactionPrepared prepared)
    {
        _compacting = false;
        object reply = new Compacted(prepared.PreviousPosition);
        using (var compaction = prepared.Compaction)
        {
            try
            {
                // A running audit still reads the previous checkpoint and the events after it.
                if (_ledger is { Tables: var file } && !_auditing)
                {
                    var checkpoint = compaction.CreateCheckpoint(file);
                    await JournalAccess
                        .OpenTables(Context.System, _services.Options, Journals.Payments)
                        .SaveSnapshotAsync(LedgerCheckpoint.PersistenceId, checkpoint.Ordering, checkpoint, _services.Time.GetUtcNow())
                        .ConfigureAwait(true);
                    compaction.Apply(file);
                    file.Shrink();
                    reply = new Compacted(checkpoint.Ordering);
                }
            }
            catch (Exception e) when (e is DbException or IOException)
            {
                Log.Warning(e, "Failed to apply the ledger's compaction");

                // Reopening rebuilds the ledger if only the checkpoint was saved.
                _ledger?.Dispose();
                _ledger = null;
                reply = ToStorageRefusal(e);
            }
        }

        prepared.ReplyTo.Tell(reply);
    }

    private sealed record Compact(long Limit);

    private sealed record Compacted(long Position);

    private sealed record CompactionPrepared(IActorRef ReplyTo, LedgerCompaction Compaction, long PreviousPosition);

    private sealed record CompactionFailed(IActorRef ReplyTo, Exception Cause);
}

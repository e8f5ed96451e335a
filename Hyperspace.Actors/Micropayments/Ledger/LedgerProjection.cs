using System.Data.Common;
using System.Globalization;
using Google.Protobuf;
using Hyperspace.Actors.Micropayments.Bridge;
using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Micropayments.Charge;
using Hyperspace.Actors.Micropayments.Fetch;
using Hyperspace.Actors.Micropayments.Wallet;
using Hyperspace.Actors.Runtime.Persistence.Journal;

namespace Hyperspace.Actors.Micropayments.Ledger;

/// <summary>
/// Applies the events of the payments journal to the ledger file. Each transaction writes a batch of events together with the new journal position. The result
/// is therefore the same regardless of the batch size or of interruptions. This type is not thread-safe.
/// </summary>
internal sealed class LedgerProjection(JournalReader journal, LedgerFile file)
{
    /// <summary>The maximum number of events per transaction.</summary>
    public const int PageSize = 1000;

    /// <summary>The formats that deserialize the events of the payments journal, keyed by <see cref="SerializerIds"/>.</summary>
    public static IReadOnlyDictionary<int, JournalFormat> Formats { get; } =
        new Dictionary<int, JournalFormat>
        {
            [SerializerIds.Micropayments] = ChannelJournal.Format,
            [SerializerIds.Chain] = ChainJournal.Format,
            [SerializerIds.Charge] = ChargeJournal.Format,
            [SerializerIds.Fetch] = FetchJournal.Format,
            [SerializerIds.Bridge] = TransferJournal.Format,
            [SerializerIds.Ledger] = LedgerJournal.Format,
            [SerializerIds.Wallet] = TokenTransferState.Format,
        };

    /// <summary>
    /// Applies up to <paramref name="limit"/> new events to the ledger, stopping at journal position <paramref name="last"/>. Returns the number of events that
    /// were applied.
    /// </summary>
    /// <exception cref="DbException">The journal cannot be read, or the ledger cannot be written. The ledger is unchanged.</exception>
    public int ProjectPage(int limit = PageSize, long last = long.MaxValue)
    {
        var position = file.GetPosition();
        var rows = journal.Read(position.Ordering, limit, last);
        if (rows.Count == 0)
        {
            return 0;
        }

        using var transaction = file.Prepared.BeginTransaction();
        var page = new LedgerPage(file);
        var entries = 0;
        foreach (var row in rows)
        {
            entries += ProjectRow(page, row);
        }

        page.Flush();
        var end = rows[^1];
        file.Prepared.Execute(
            "UPDATE position SET ordering = $0, persistence_id = $1, sequence_nr = $2, events = events + $3, entries = entries + $4",
            end.Ordering,
            end.PersistenceId,
            end.SequenceNr,
            rows.Count,
            entries
        );
        transaction.Commit();
        return rows.Count;
    }

    /// <summary>
    /// Returns whether the ledger matches the journal and can resume from its position. An empty ledger is first initialized from the journal's checkpoint.
    /// The result is false if an older copy of the journal was restored, or if the journal has a different checkpoint.
    /// </summary>
    public bool TryResume()
    {
        var position = file.GetPosition();
        var checkpoint = LedgerCheckpoint.Read(journal);
        if (position.Ordering == 0)
        {
            checkpoint?.Restore(file);
            return true;
        }

        if (file.GetCheckpoint() != (checkpoint?.Ordering ?? 0))
        {
            return false;
        }

        if (position.Ordering == checkpoint?.Ordering)
        {
            return true;
        }

        return journal.Find(position.Ordering) is { } row && row.PersistenceId == position.PersistenceId && row.SequenceNr == position.SequenceNr;
    }

    /// <summary>Deserializes the event in a journal row. Returns null if the event type is unknown to this version or the data is invalid.</summary>
    public static object? Read(JournalRow row)
    {
        if (!Formats.TryGetValue(row.SerializerId, out var format) || !format.Manifests.Contains(row.Manifest))
        {
            return null;
        }

        try
        {
            return format.FromBytes(row.Manifest, row.Payload);
        }
        catch (Exception e) when (e is InvalidProtocolBufferException or ArgumentException)
        {
            // The row is corrupt, or is a batch that contains an event type unknown to this version.
            return null;
        }
    }

    /// <summary>Applies a journal row to the ledger and returns the number of ledger entries that the row produced.</summary>
    private static int ProjectRow(LedgerPage page, JournalRow row)
    {
        page.TrackSequence(row);
        var read = Read(row);
        List<object?> events = read is ChannelBatch batch ? [.. batch.Events] : [read];
        var entries = 0;
        for (var part = 0; part < events.Count; part++)
        {
            if (events[part] is not { } evt || part >= LedgerPage.MaxParts || page.Post(row, part, evt) is not { } posting)
            {
                page.Skip(row.Manifest.Length > 0 ? row.Manifest : $"serializer {row.SerializerId.ToString(CultureInfo.InvariantCulture)}");
                continue;
            }

            if (posting.Entry is not null)
            {
                entries++;
            }

            switch (evt)
            {
                case LedgerEvents.RoundClosed closed:
                    page.AddRound(closed, row.Payload);
                    break;
                case LedgerEvents.RoundPublished published:
                    page.MarkPublished(published);
                    break;
            }
        }

        return entries;
    }
}

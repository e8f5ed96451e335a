using Hyperspace.Actors.Runtime.Persistence.Journal;

namespace Hyperspace.Actors.Micropayments.Ledger;

/// <summary>
/// The ledger's totals at a position of the payments journal. A checkpoint replaces the events up to that position when the ledger is rebuilt or audited. It is
/// stored as a snapshot in the payments journal, so backups and failover include it.
/// </summary>
/// <param name="Ordering">The position of the last event that the totals include.</param>
/// <param name="Tables">The rows of each table, as a JSON array of arrays.</param>
internal sealed record LedgerCheckpoint(long Ordering, IReadOnlyDictionary<string, string> Tables)
{
    /// <summary>The persistence id under which the checkpoint is stored.</summary>
    public const string PersistenceId = "ledger-checkpoint";

    // These columns and the JSON of a Book are persisted. A table may be added. Any other change needs a new manifest.
    private static readonly (string Table, string Columns)[] Layout =
    [
        ("position", "one, ordering, persistence_id, sequence_nr, events, entries, checkpoint"),
        ("balances", "account, currency, debits, credits"),
        ("books", "id, sequence_nr, book"),
        ("income", "day, tool, buyer, currency, calls, micro"),
        ("spending", "day, tool, seller, account, currency, calls, micro"),
        ("purchases", "request, seller, number, tool, session, micro, refund"),
        ("received", "account, currency, micro"),
        ("positions", "counterparty, currency, micro"),
        ("gaps", "id, sequence_nr"),
    ];

    /// <summary>Reads a journal's checkpoint, or returns null if the journal has never been compacted.</summary>
    public static LedgerCheckpoint? Read(JournalReader journal) =>
        journal.ReadSnapshot(PersistenceId) is var (manifest, bytes) ? (LedgerCheckpoint)LedgerJournal.Format.FromBytes(manifest, bytes) : null;

    /// <summary>Creates a checkpoint from a ledger that has been compacted up to its position.</summary>
    public static LedgerCheckpoint From(LedgerFile file) =>
        new(
            file.GetPosition().Ordering,
            Layout.ToDictionary(
                layout => layout.Table,
                layout =>
                {
                    using var command = file.CreateCommand($"SELECT json_group_array(json_array({layout.Columns})) FROM {layout.Table}");
                    return (string)command.ExecuteScalar()!;
                },
                StringComparer.Ordinal
            )
        );

    /// <summary>Writes the totals to an empty ledger.</summary>
    public void Restore(LedgerFile file)
    {
        using var transaction = file.Prepared.BeginTransaction();
        foreach (var (table, columns) in Layout)
        {
            var values = string.Join(", ", columns.Split(", ").Select((_, i) => $"value ->> {i}"));
            file.Execute($"INSERT OR REPLACE INTO {table} ({columns}) SELECT {values} FROM json_each($rows)", ("$rows", Tables.GetValueOrDefault(table, "[]")));
        }

        transaction.Commit();
    }
}

using System.Collections.Immutable;
using Akka.Actor;
using Akka.Configuration;
using Akka.Persistence;
using Akka.Persistence.Journal;
using Akka.Serialization;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Persistence.Journal;

namespace Hyperspace.Actors.Runtime.Persistence.Sqlite;

/// <summary>
/// The Akka.Persistence journal for SQLite. It uses the tables of Akka.Persistence.Sql, but is faster because it prepares its statements.
/// When an actor's events are deleted, the last one is kept as a tombstone, so that its sequence number is never reused. The table's newest row is
/// therefore never removed, so the <c>ordering</c> column always increases. This makes <c>AUTOINCREMENT</c> unnecessary, which saves one page write per commit.
/// </summary>
internal sealed class SqliteJournal(Config config) : AsyncWriteJournal
{
    /// <summary>The SQL that creates the journal table.</summary>
    public const string Schema = $"""
        CREATE TABLE IF NOT EXISTS journal (
            ordering INTEGER NOT NULL PRIMARY KEY,
            created INTEGER NOT NULL,
            deleted BIT NOT NULL,
            persistence_id NVARCHAR(255) NOT NULL,
            sequence_number INTEGER NOT NULL,
            message VARBINARY NOT NULL,
            tags NVARCHAR(100) NULL,
            manifest NVARCHAR(500) NULL,
            identifier INTEGER NULL,
            writer_uuid NVARCHAR(128) NULL
        );
        CREATE UNIQUE INDEX IF NOT EXISTS journal_uq ON journal (persistence_id, sequence_number);
        CREATE INDEX IF NOT EXISTS journal_first ON journal (ordering, persistence_id) WHERE sequence_number = 1;
        CREATE INDEX IF NOT EXISTS journal_sessions ON journal (ordering) WHERE {JournalReader.BeginsSession};
        """;

    /// <summary>The SQL that appends an event.</summary>
    public const string Insert = """
        INSERT INTO journal (created, deleted, persistence_id, sequence_number, message, manifest, identifier, writer_uuid)
        VALUES ($0, 0, $1, $2, $3, $4, $5, $6)
        """;

    private const string SelectHighestSequenceNr = "SELECT max(sequence_number) FROM journal WHERE persistence_id = $0";

    private const string Replay = """
        SELECT sequence_number, message, manifest, identifier, writer_uuid, created FROM journal
        WHERE persistence_id = $0 AND sequence_number BETWEEN $1 AND $2 AND deleted = 0 ORDER BY sequence_number LIMIT $3
        """;

    private const string MarkDeleted = "UPDATE journal SET deleted = 1 WHERE persistence_id = $0 AND sequence_number <= $1";

    private const string Delete = """
        DELETE FROM journal WHERE persistence_id = $0 AND deleted = 1
        AND sequence_number < (SELECT max(sequence_number) FROM journal WHERE persistence_id = $0 AND deleted = 1)
        """;

    private readonly TimeProvider _time = Context.System.GetClock();
    private readonly SqliteDatabase _file = SqliteJournals.GetStore(Context.System, config.GetString("plugin-id"));
    private readonly SqliteDatabase _defaultFile = SqliteJournals.GetStore(Context.System, Journals.Default);
    private readonly Serialization _serialization = Context.System.Serialization;
    private readonly ActorCell _cell = (ActorCell)Context;
    private readonly ResultCipher _cipher = ResultCipher.For(Context.System);
    private readonly NewPersistenceIds _unwritten = NewPersistenceIds.For(Context.System);

    public override Task<long> ReadHighestSequenceNrAsync(string persistenceId, long fromSequenceNr, CancellationToken cancellationToken) =>
        _unwritten.TryRemove(persistenceId) ? Task.FromResult(0L) : _file.ReadAsync(file => file.Scalar(SelectHighestSequenceNr, persistenceId) as long? ?? 0);

    public override Task ReplayMessagesAsync(
        IActorContext context,
        string persistenceId,
        long fromSequenceNr,
        long toSequenceNr,
        long max,
        Action<IPersistentRepresentation> recoveryCallback
    ) =>
        _file.ReadAsync(file =>
        {
            using var rows = file.Read(Replay, persistenceId, fromSequenceNr, toSequenceNr, max);
            while (rows.Read())
            {
                recoveryCallback(
                    new Persistent(
                        JournalPayload.Read(_serialization, rows, 1),
                        rows.GetInt64(0),
                        persistenceId,
                        writerGuid: rows.IsDBNull(4) ? null : rows.GetString(4),
                        timestamp: rows.GetInt64(5)
                    )
                );
            }

            return true;
        });

    protected override async Task<IImmutableList<Exception>> WriteMessagesAsync(IEnumerable<AtomicWrite> messages, CancellationToken cancellationToken)
    {
        var events = new List<(IPersistentRepresentation Event, JournalPayload)>();
        var rejections = ImmutableArray.CreateBuilder<Exception>(1);
        foreach (var message in messages)
        {
            var group = (IReadOnlyList<IPersistentRepresentation>)message.Payload;
            var before = events.Count;
            try
            {
                for (var i = 0; i < group.Count; i++)
                {
                    events.Add((group[i], JournalPayload.Serialize(_serialization, group[i].Payload)));
                }

                rejections.Add(null!);
            }
            catch (Exception e)
            {
                // An event that cannot be serialized rejects its whole atomic write.
                events.RemoveRange(before, events.Count - before);
                rejections.Add(e);
            }
        }

        // A payment must not outlive the reservation, the key or the task that it was made for.
        if (_file != _defaultFile)
        {
            await _defaultFile.SyncAsync().ConfigureAwait(false);
        }

        var now = _time.GetUtcNow().UtcDateTime;
        await _file
            .WriteAsync(
                file =>
                {
                    foreach (var (e, payload) in events)
                    {
                        file.Execute(Insert, now.Ticks, e.PersistenceId, e.SequenceNr, payload.Bytes, payload.Manifest, payload.SerializerId, e.WriterGuid);
                    }

                    foreach (var outcome in events.SelectMany(e => e.Event.Payload is IHasPaidOutcomes ended ? ended.Outcomes : []))
                    {
                        SqliteOutcomes.Save(file, _cipher.Encrypt(outcome), now);
                    }
                },
                isOnlyWrite: _cell.NumberOfMessages == 0
            )
            .ConfigureAwait(false);
        if (!_file.IsSynced && events.Exists(e => e.Event.Payload is not ISyncedOnDemand))
        {
            await _file.SyncAsync().ConfigureAwait(false);
        }

        return rejections.DrainToImmutable();
    }

    protected override Task DeleteMessagesToAsync(string persistenceId, long toSequenceNr, CancellationToken cancellationToken) =>
        _file.WriteAsync(file =>
        {
            file.Execute(MarkDeleted, persistenceId, toSequenceNr);
            file.Execute(Delete, persistenceId);
        });
}

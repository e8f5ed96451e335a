using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Memory.Records;
using Hyperspace.Actors.Persistence;
using Hyperspace.Actors.Persistence.Journal;
using Hyperspace.Actors.Persistence.Postgres;
using Hyperspace.Actors.Persistence.SharedTables;
using Hyperspace.Actors.Persistence.SharedTables.Wire;
using Hyperspace.Actors.Persistence.Sqlite;
using Hyperspace.Actors.Records;
using Hyperspace.Contracts;

namespace Hyperspace.Actors.Upgrade;

/// <summary>
/// Converts the databases of commit 0b5bf91a, after the host has backed them up. The new records are complete before any old data is deleted, and the
/// version changes last, so the next start finishes an interrupted upgrade.
/// </summary>
/// <param name="options">The peer's options. The caller holds the data directory's lock.</param>
/// <param name="time">The clock by which records expire.</param>
public sealed class DataUpgrade(PeerOptions options, TimeProvider time)
{
    private const string BackupSchema = "hyperspace_before_upgrade";
    private const string OwnNotes = "FROM records WHERE vnode = -1";

    /// <summary>Runs the upgrade.</summary>
    /// <exception cref="DatabaseException">The peer's database is not configured, or the old version still uses it.</exception>
    public void Run()
    {
        // Without the list of imported runs, the user can import the same transcripts again.
        List<string> dropped = [.. OldDirectory.Files.Select(file => file.Name), "lessons.db", "matrix.db", "imported-runs"];
        new DataState(DataVersion.Upgradable, []).Write(options.DataDirectory);
        if (JournalAccess.HasJournalFiles(options.DataDirectory))
        {
            UpgradeFiles();
        }
        else if (File.Exists(PathOf(DatabaseOptions.MarkerFileName)))
        {
            UpgradeDatabase(options.Database ?? throw new DatabaseException("The upgrade needs this peer's database. Pass it with --database."));

            // These mirrors are rebuilt from the database.
            dropped.AddRange([NoteStore.FileName, RecordStore.FileName]);
        }

        dropped.ForEach(name => SqliteFile.Delete(PathOf(name)));
        new DataState(DataVersion.Current, []).Write(options.DataDirectory);
    }

    private string PathOf(string name) => Path.Combine(options.DataDirectory, name);

    private void UpgradeFiles()
    {
        using var file = SqliteJournals.Open(options.DataDirectory, Journals.Default);
        file.Execute(SqliteJournals.GetSchema(Journals.Default) + "PRAGMA synchronous=FULL");
        using var memory = new SqliteStatements(NoteStore.Shared.Open(PathOf(NoteStore.FileName)));
        var journal = new OldJournal(file);
        if (!File.Exists(PathOf(RecordStore.FileName)))
        {
            WriteRecords(journal, memory.Query($"SELECT bytes {OwnNotes}", row => (byte[])row[0]), PathOf(OldDirectory.BackupFileName));
        }

        using (var transaction = file.BeginTransaction())
        {
            journal.Convert();
            transaction.Commit();
        }

        // VACUUM removes the traces of the deleted text.
        file.Execute("VACUUM");
        memory.Connection.Execute($"DELETE {OwnNotes}; VACUUM");
    }

    // One transaction, so the first process to start upgrades the database and the others find it done.
    private void UpgradeDatabase(DatabaseOptions database)
    {
        using var connection = PostgresConnection.Open(database.Url);
        using var transaction = connection.BeginTransaction();
        var journal = new OldJournal(connection);
        journal.Run($"SET LOCAL search_path = hyperspace; SELECT FROM pg_advisory_xact_lock({PostgresSchema.SchemaLockId})");
        var version = journal.Run(PostgresSchema.VersionQuery) is [[int stored]] ? stored : 0;
        if (version == DataVersion.Current)
        {
            return;
        }

        if (version != DataVersion.Upgradable || journal.Run("SELECT to_regclass('settings') IS NULL") is [[true]])
        {
            throw new DatabaseException(DataVersion.Validate(version > DataVersion.Current ? version : 0, $"The database {database.Url}")!);
        }

        var self = IdentityStore.LoadOrCreate(options.DataDirectory, time).PeerId.ToString();
        if (
            journal.Run($"SELECT term, pg_try_advisory_xact_lock({PostgresSchema.LeaderLockId}) FROM peer WHERE peer_id = @p0", self) is not [[long term, true]]
        )
        {
            throw new DatabaseException(
                $"Cannot upgrade {database.Url}: it is in use, or belongs to another peer. Stop all processes of this peer, then retry."
            );
        }

        string[] changed = ["peer", "journal", "snapshot", "settings", "store_rows", "store_writers"];
        journal.Run($"CREATE SCHEMA {BackupSchema};" + string.Concat(changed.Select(table => $"CREATE TABLE {BackupSchema}.{table} AS TABLE {table};")));
        var notes = journal
            .Run("SELECT content FROM store_rows WHERE store = 'memory.db' AND deleted IS NULL")
            .Select(row => StoredRow.Parser.ParseFrom((byte[])row[0]))
            .Where(row => row is { Table: "records", Key: [{ Integer: -1 }, _] })
            .ToList();
        SqliteFile.Delete(PathOf(RecordStore.FileName));
        var backup = $"{PathOf(OldDirectory.BackupFileName)} and the database schema {BackupSchema}";
        WriteRecords(journal, [.. notes.Select(row => row.Values.Single(value => value.Column == "bytes").Blob.ToByteArray())], backup);
        using (var records = StoreMirror.Open(RecordTable.Shared, options.DataDirectory))
        {
            new StoreRowTable(database with { Term = term }, RecordStore.FileName).Replace(records.ReadAllRows());
        }

        // Durations were stored as d.hh:mm:ss. The old version refuses a database with an unknown format.
        journal.Run(
            $"""
            SET LOCAL hyperspace.term = {term};
            DELETE FROM store_rows WHERE store IN ('learning.db', 'matrix.db') OR (store = 'memory.db' AND id = ANY (@p0));
            DELETE FROM store_writers WHERE store IN ('learning.db', 'matrix.db');
            UPDATE settings SET value = (
                SELECT CASE WHEN s % 60 = 0 THEN s / 60 || 'm' ELSE s || 's' END FROM CAST(extract(epoch FROM replace(value, '.', ' ')::interval) AS integer) s)
            WHERE value ~ '^[0-9.]+:[0-9]+:[0-9]+$';
            UPDATE peer SET schema_version = {DataVersion.Current}, formats = ARRAY['data:{DataVersion.Current}'];
            """,
            (object)notes.Select(SqliteTableSchema.ComputeRowId).ToArray()
        );
        journal.Convert();
        transaction.Commit();
    }

    private void WriteRecords(OldJournal journal, List<byte[]> notes, string backup)
    {
        if (notes.Count > 0 && !File.Exists(PathOf(NoteEncryption.FileName)))
        {
            throw new InvalidDataException($"{NoteEncryption.FileName} is missing. Restore it, or write 64 random hex digits to it to lose the private notes.");
        }

        var keys = IdentityStore.LoadOrCreate(options.DataDirectory, time).Keys;
        using var encryption = NoteEncryption.LoadOrCreate(options.DataDirectory);
        var lessons = OldRecords.ConvertLessons(journal.ReadPlaybooks(), keys);
        List<SignedEnvelope> records = [.. lessons, .. OldRecords.ConvertNotes(notes, keys, encryption)];
        var unfinished = PathOf(RecordStore.FileName + ".unfinished");
        SqliteFile.Delete(unfinished);
        using (var store = new RecordStore(unfinished, keys.PeerId.ToString(), time) { MaxAuthorBytes = long.MaxValue / 2 })
        {
            store.Write(records);
        }

        // Closing a file ignores a failed checkpoint, and the rename is atomic only without a log.
        SqliteFile.Open(unfinished, "PRAGMA wal_checkpoint(TRUNCATE)").Dispose();
        DataNotices.Add(
            options.DataDirectory,
            $"The upgrade carried over your keys, payments, settings, tools, {records.Count(r => r.Type == EnvelopeTypes.Lesson)} lessons and "
                + $"{records.Count(r => r.Type == EnvelopeTypes.Memory)} notes. Not carried over: circles, tickets, other people's lessons and notes, "
                + "text that you had corrected, votes, runs, tool statistics and reputation. All your tools, and the lessons, notes and project folders of "
                + "your circles, are now private. Create or join the circles again, find the lessons with 'hyperspace lessons list --circle all', "
                + $"and share them with 'hyperspace lessons publish'. The old data is in {backup}; delete it when you no longer need it."
        );
        File.Move(unfinished, PathOf(RecordStore.FileName));
    }
}

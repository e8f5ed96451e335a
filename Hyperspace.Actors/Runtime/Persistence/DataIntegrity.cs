using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Persistence.Sqlite;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Runtime.Persistence;

/// <summary>A database that cannot be used.</summary>
/// <param name="File">The database.</param>
/// <param name="Condition">"missing", "empty" or "damaged".</param>
/// <param name="Message">The problem in one sentence, followed by the remedy.</param>
public sealed record DatabaseDamage(DataFile File, string Condition, string Message);

/// <summary>
/// Finds missing, emptied and damaged databases, and applies one policy to all of them. A view is deleted and rebuilt. A journal stops the start, because a
/// partial journal would undo payments and revocations. Any other database is moved aside and named in the <see cref="DataNotices"/>.
/// </summary>
/// <param name="directory">The data directory.</param>
/// <param name="stores">The manifest that declares the databases.</param>
public sealed class DataIntegrity(string directory, StoreManifest stores)
{
    // Marks a large file in which a full check found damage, so that the next start checks it too.
    private const string SuspectSuffix = ".suspect";
    private const int MinPageBytes = 512;
    private static readonly TimeSpan FirstCheckDelay = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan CheckInterval = TimeSpan.FromDays(1);

    /// <inheritdoc cref="StoreManifest"/>
    public static StoreManifest Manifest =>
        new(new DataFile(DataState.FileName, DataFileUses.Backup | DataFileUses.Local), new DataFile(DataNotices.FileName, DataFileUses.Local));

    /// <summary>The size up to which a start reads every page of a database, in bytes. Larger files are read in the background.</summary>
    internal long MaxStartupCheckBytes { get; init; } = 16 * 1024 * 1024;

    /// <summary>Creates a checker that treats every file as large, so that its time does not grow with the data.</summary>
    public static DataIntegrity CreateQuick(string directory, StoreManifest stores) => new(directory, stores) { MaxStartupCheckBytes = 0 };

    /// <summary>Returns the databases that cannot be used. The peer may be running.</summary>
    /// <param name="isFull">Whether to read every page of large files too.</param>
    /// <param name="cancellationToken">Ends the check early.</param>
    public IReadOnlyList<DatabaseDamage> Check(bool isFull, CancellationToken cancellationToken = default)
    {
        var expected = DataState.Read(directory)?.Databases ?? [];
        return
        [
            .. from file in stores.Files
            where file.IsSqlite && !cancellationToken.IsCancellationRequested
            let condition = GetCondition(new FileInfo(PathOf(file)), expected.Contains(file.Name), isFull, cancellationToken)
            where condition is not null
            select new DatabaseDamage(file, condition, $"Cannot use {PathOf(file)}: the database is {condition}. {GetRemedy(file)}"),
        ];
    }

    /// <summary>Applies the policy. Call this method before any store is opened.</summary>
    /// <param name="usesPostgres">Whether the journals are about to move to PostgreSQL, or already have.</param>
    /// <exception cref="DatabaseException">A journal cannot be used. No data was changed.</exception>
    public void Repair(bool usesPostgres)
    {
        var found = Check(isFull: false);
        if (found.FirstOrDefault(damage => damage.File.Kind == DataFileKind.Journal) is { } journal)
        {
            throw new DatabaseException(journal.Message);
        }

        // StoreMirrorSet rebuilds a mirror from PostgreSQL.
        foreach (var (file, condition, _) in found.Where(damage => !IsMirror(damage.File)))
        {
            if (file.IsOriginal)
            {
                Replace(file, condition);
            }
            else
            {
                SqliteFile.Delete(PathOf(file));
            }
        }

        foreach (var mark in Directory.GetFiles(directory, "*" + SuspectSuffix))
        {
            File.Delete(mark);
        }

        DeleteExpiredCopies();
        Expect(_ => ListExisting().Except(usesPostgres ? stores.GetNames(DataFileUses.Backup, DataFileKind.Journal) : []));
    }

    /// <summary>Records the databases that the running peer creates, and checks them fully after the start and then daily, until cancelled.</summary>
    public async Task WatchAsync(Action<string> warn, CancellationToken cancellationToken)
    {
        Run(() => { });
        for (var delay = FirstCheckDelay; !cancellationToken.IsCancellationRequested; delay = CheckInterval)
        {
            await Task.Delay(delay, RealTime.Clock, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await DiskWork.RunAsync(() => Run(CheckAll)).ConfigureAwait(false);
        }

        void CheckAll()
        {
            // This marks every damaged file, so that a quick check reports it too.
            foreach (var damage in CreateQuick(directory, stores).Check(isFull: true, cancellationToken).ToList())
            {
                warn(damage.Message);
            }

            DeleteExpiredCopies();
        }

        void Run(Action check)
        {
            try
            {
                Expect(expected => expected.Union(ListExisting()));
                check();
            }
            catch (Exception e) when (e is IOException or UnauthorizedAccessException or InvalidDataException)
            {
                warn($"Failed to check the databases in {directory}: {e.Message}");
            }
        }
    }

    /// <summary>Replaces a database with a copy from a backup. The peer must be stopped.</summary>
    public void Restore(DataFile file, string copy)
    {
        SqliteFile.MoveAside(PathOf(file));
        File.Move(copy, PathOf(file));
        PrivateFiles.SyncEntry(PathOf(file));
    }

    private string PathOf(DataFile file) => Path.Combine(directory, file.Name);

    private bool IsMirror(DataFile file) => file.SharedTables is not null && File.Exists(Path.Combine(directory, DatabaseOptions.MarkerFileName));

    private string? GetCondition(FileInfo file, bool isExpected, bool isFull, CancellationToken cancellationToken)
    {
        // SQLite would take such a file for a new database.
        if (!file.Exists || file.Length < (isExpected ? MinPageBytes : 1))
        {
            if (!isExpected)
            {
                return null;
            }

            return file.Exists ? "empty" : "missing";
        }

        var isLarge = file.Length > MaxStartupCheckBytes;
        var mark = file.FullName + SuspectSuffix;
        if (!SqliteFile.IsDamaged(file.FullName, isFull || !isLarge || File.Exists(mark), cancellationToken))
        {
            return null;
        }

        if (isLarge)
        {
            PrivateFiles.Touch(mark);
        }

        return "damaged";
    }

    private string GetRemedy(DataFile file)
    {
        if (file.Kind == DataFileKind.Journal)
        {
            var content = file.Name == SqliteJournals.PaymentsFile ? "the record of payments, debts and deposits" : "circles, tools, tokens and sessions";
            return "A journal cannot be rebuilt. Run 'hyperspace restore BACKUP' on this directory, which replaces only the unusable journals. "
                + $"To start without {content}, move {file.Name} out of the directory and delete its line in {DataState.FileName}.";
        }

        if (IsMirror(file) || !file.IsOriginal)
        {
            return "Check the disk. The next start of the peer rebuilds the file without losing data.";
        }

        return "Check the disk. The next start of the peer moves the file aside and reports what it could recover.";
    }

    // The notice and the salvaged file are complete before the damaged file moves, so the next start can finish after a crash.
    private void Replace(DataFile file, string condition)
    {
        var path = PathOf(file);
        var salvaged = PathOf(file) + ".salvaged";
        var recovered = "";
        if (file.Salvage is { } salvage && (File.Exists(path) || File.Exists(path + "-wal")))
        {
            SqliteFile.Delete(salvaged);
            var rows = salvage(path, salvaged);
            recovered = $", with the {rows} rows that could be read";
        }

        var notice =
            $"{file.Name} was {condition} and has been created again{recovered}. Data that other peers hold returns by itself. "
            + $"Private data may be lost. If you miss any, stop the peer and replace {file.Name} with its copy in a backup (a ZIP file).";
        if (File.Exists(path))
        {
            notice += $" {file.Name}.*{SqliteFile.AsideSuffix} is kept for {SqliteFile.AsideLifetime.Days} days, or until text is erased.";
        }

        DataNotices.Add(directory, notice);
        SqliteFile.MoveAside(path);
        if (File.Exists(salvaged))
        {
            SqliteFile.Move(salvaged, path);
        }
    }

    private IEnumerable<string> ListExisting() =>
        from file in stores.Files
        where file is { IsSqlite: true, IsOriginal: true } && new FileInfo(PathOf(file)) is { Exists: true, Length: >= MinPageBytes }
        select file.Name;

    private void Expect(Func<IEnumerable<string>, IEnumerable<string>> update)
    {
        var state = DataState.Read(directory);
        var names = update(state?.Databases ?? []).ToHashSet();
        if (state is null || !names.SetEquals(state.Databases))
        {
            new DataState(state?.Version ?? DataVersion.Current, [.. names]).Write(directory);
        }
    }

    private void DeleteExpiredCopies()
    {
        var cutoff = RealTime.Clock.GetUtcNow() - SqliteFile.AsideLifetime;
        var copies = Directory.GetFiles(directory, $"*{SqliteFile.AsideSuffix}*");
        foreach (var expired in copies.Where(path => File.GetLastWriteTimeUtc(path) < cutoff).ToList())
        {
            File.Delete(expired);
        }
    }
}

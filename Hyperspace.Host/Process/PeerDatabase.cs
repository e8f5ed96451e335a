using Hyperspace.Actors;
using Hyperspace.Actors.Cluster.Election;
using Hyperspace.Actors.Cluster.Membership;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Persistence.SharedTables;
using Hyperspace.Host.Common;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Host.Process;

/// <summary>The database of a peer that runs: the right to run it, and copies of its files for the process that comes after.</summary>
internal sealed class PeerDatabase : IAsyncDisposable
{
    private readonly DatabaseLease _lease;
    private readonly string _dataDirectory;
    private FileSaver? _saver;

    private PeerDatabase(DatabaseLease lease, DatabaseOptions options, string dataDirectory) =>
        (_lease, Options, _dataDirectory) = (lease, options, dataDirectory);

    /// <summary>The database, with the term of this process.</summary>
    public DatabaseOptions Options { get; }

    /// <summary>Ends when another process runs the peer.</summary>
    public Task Lost => _lease.Lost;

    /// <summary>Waits until this process may run the peer; null when its journals are files.</summary>
    /// <exception cref="DatabaseException">The database can't be used.</exception>
    /// <exception cref="CommandException">The journals are in a database, and none is named.</exception>
    public static async Task<PeerDatabase?> OpenAsync(PeerOptions options, Action<PeerMember?>? standingBy, CancellationToken cancellationToken)
    {
        var mark = Path.Combine(options.DataDirectory, DatabaseOptions.MarkFile);
        if (options.Database is not { } database)
        {
            return !File.Exists(mark)
                ? null
                : throw new CommandException(
                    $"The journals of this peer are in {await File.ReadAllTextAsync(mark, cancellationToken)}; "
                        + "name it with --database or HYPERSPACE_DATABASE, and the cluster with --cluster if it has one. "
                        + $"Only if this peer runs nowhere else, and is to begin without its money and sessions, delete {mark}."
                );
        }

        var replicas = PeerFormats.ReplicasIn(options.DataDirectory, Console.Error.WriteLine);
        var hadDatabase = File.Exists(mark);
        if (!hadDatabase)
        {
            replicas.Detach();
        }

        database = database with { Formats = PeerFormats.All, ImportStores = replicas.MoveInto };

        // Files that have a history of their own are not overwritten before it is known that the database's is the right one.
        var lease = await TakeAsync(database, options.DataDirectory, hadDatabase ? replicas : null, standingBy, cancellationToken);
        try
        {
            database = database with { Term = lease.Term, SignedUntilMs = lease.SignedUntilMs };
            await new FileCopies(database, options.DataDirectory).RestoreAsync(cancellationToken);
            await Task.Run(() => replicas.TakeOver(database, cancellationToken), cancellationToken);
            return new PeerDatabase(lease, database, options.DataDirectory);
        }
        catch
        {
            await lease.DisposeAsync();
            throw;
        }
    }

    /// <summary>Begins to copy the peer's files, until <see cref="StopSavingAsync"/>.</summary>
    public void SaveFiles(ILogger logger) => _saver = new FileSaver(new FileCopies(Options, _dataDirectory), logger);

    /// <summary>Copies them for the last time: they are closed.</summary>
    public ValueTask StopSavingAsync() => _saver?.DisposeAsync() ?? ValueTask.CompletedTask;

    /// <summary>Lets another process run the peer.</summary>
    public ValueTask DisposeAsync() => _lease.DisposeAsync();

    /// <summary>Waits for the lease, and keeps the files of the stores up with the database meanwhile.</summary>
    private static async Task<DatabaseLease> TakeAsync(
        DatabaseOptions database,
        string dataDirectory,
        Replicas? replicas,
        Action<PeerMember?>? standingBy,
        CancellationToken cancellationToken
    )
    {
        using var enough = new CancellationTokenSource();
        var following = Task.CompletedTask;
        try
        {
            return await DatabaseLease.TakeAsync(database, dataDirectory, TimeProvider.System, StandBy, cancellationToken);
        }
        finally
        {
            await enough.CancelAsync();
            await following;
        }

        void StandBy(PeerMember? active)
        {
            following = replicas?.FollowAsync(database, enough.Token, cancellationToken) ?? following;
            standingBy?.Invoke(active);
        }
    }
}

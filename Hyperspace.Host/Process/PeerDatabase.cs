using Hyperspace.Actors.Runtime.Cluster.Election;
using Hyperspace.Actors.Runtime.Cluster.Membership;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Persistence;
using Hyperspace.Actors.Runtime.Persistence.SharedTables;
using Hyperspace.Host.Common;
using Hyperspace.Libp2p;

namespace Hyperspace.Host.Process;

/// <summary>
/// Gives the cluster's leader process access to the peer's database. This type holds the lease that makes the process the leader.
/// </summary>
internal sealed class PeerDatabase : IAsyncDisposable
{
    private readonly LeaderElectionLease _lease;

    private PeerDatabase(LeaderElectionLease lease, DatabaseOptions options)
    {
        _lease = lease;
        Options = options;
    }

    /// <summary>The database options, including the number of this process's term as leader.</summary>
    public DatabaseOptions Options { get; }

    /// <summary>A task that completes when another process becomes the leader.</summary>
    public Task LeaseLost => _lease.Lost;

    /// <summary>Waits until this process becomes the leader. Returns null if the peer stores its journals in files instead of a database.</summary>
    /// <exception cref="DatabaseException">The database cannot be used.</exception>
    /// <exception cref="CommandException">The journals are in a database, but no database is configured.</exception>
    public static async Task<PeerDatabase?> OpenAsync(
        PeerOptions options,
        Action<ProcessInfo?>? onFollower,
        Action<string> warn,
        CancellationToken cancellationToken
    )
    {
        var markerFile = Path.Combine(options.DataDirectory, DatabaseOptions.MarkerFileName);
        if (options.Database is not { } database)
        {
            if (File.Exists(markerFile))
            {
                throw new CommandException(
                    $"This peer's journals are stored in {await File.ReadAllTextAsync(markerFile, cancellationToken)}, but no database is "
                        + $"configured. Pass the database with --database or HYPERSPACE_DATABASE, and add --cluster if the peer belongs to a cluster. To "
                        + $"start without the payment records and sessions in that database, delete {markerFile}. "
                        + $"Do that only if the peer is not running anywhere else."
                );
            }

            return null;
        }

        var stores = PeerStores.All;
        var replicas = stores.CreateStoreMirrors(options.DataDirectory, warn);
        var hadDatabase = File.Exists(markerFile);
        if (!hadDatabase)
        {
            replicas.Detach();
        }
        else
        {
            PrepareStores(isLeader: false);
        }

        database = database with
        {
            Formats = stores.GetFormats(),
            FailoverFiles = stores.GetNames(DataFileUses.Failover, DataFileKind.File),
            FailoverFolders = stores.GetNames(DataFileUses.Failover, DataFileKind.Folder),
            ImportStores = replicas.MigrateToDatabase,
        };

        // Local files with their own history must not be overwritten until the database's history is confirmed to be the right one.
        var lease = await AcquireLeaseAsync(database, options.DataDirectory, hadDatabase ? replicas : null, onFollower, warn, cancellationToken);
        try
        {
            database = database with { Term = lease.Term, SignedUntilMs = lease.SignedUntilMs };
            await Task.Run(() => replicas.PrepareForLeadership(database, cancellationToken), cancellationToken);
            await Task.Run(() => PrepareStores(isLeader: true), cancellationToken);
            if (!JournalAccess.IsDurable(database.Url))
            {
                warn("PostgreSQL runs with fsync=off, so a power failure can undo payments and revocations. Set fsync=on in postgresql.conf.");
            }

            return new PeerDatabase(lease, database);
        }
        catch
        {
            await lease.DisposeAsync();
            throw;
        }

        void PrepareStores(bool isLeader)
        {
            foreach (var file in stores.Files)
            {
                file.PrepareDatabase?.Invoke(database.Url, Path.Combine(options.DataDirectory, file.Name), isLeader, warn);
            }
        }
    }

    /// <summary>Releases the lease so that another process can become the leader.</summary>
    public ValueTask DisposeAsync() => _lease.DisposeAsync();

    /// <summary>
    /// Waits until this process acquires the lease that makes it the leader. While waiting, keeps the local copies of the peer's data in sync with the
    /// database.
    /// </summary>
    private static async Task<LeaderElectionLease> AcquireLeaseAsync(
        DatabaseOptions database,
        string dataDirectory,
        StoreMirrorSet? replicas,
        Action<ProcessInfo?>? onFollower,
        Action<string> warn,
        CancellationToken cancellationToken
    )
    {
        using var stopFollowing = new CancellationTokenSource();
        var following = Task.CompletedTask;
        var hasFollowed = false;
        try
        {
            var lease = await LeaderElectionLease.AcquireAsync(database, dataDirectory, RealTime.Clock, OnFollower, cancellationToken);

            // Otherwise the first recoveries all compile the same queries, each with a connection in hand and against its timeouts.
            if (!hasFollowed)
            {
                await WarmUpAsync(cancellationToken);
            }

            return lease;
        }
        finally
        {
            await stopFollowing.CancelAsync();
            await following;
        }

        void OnFollower(ProcessInfo? leader)
        {
            hasFollowed = true;
            following = Task.WhenAll(
                Task.Run(() => WarmUpAsync(stopFollowing.Token), CancellationToken.None),
                replicas?.FollowAsync(database, stopFollowing.Token, cancellationToken) ?? following
            );
            onFollower?.Invoke(leader);
        }

        async Task WarmUpAsync(CancellationToken stop)
        {
            try
            {
                await JournalAccess.WarmUpAsync(database.Url, stop);
            }
            catch (Exception e)
            {
                // No failure here may prevent a failover. The remaining queries are compiled when they are first used.
                if (!stop.IsCancellationRequested)
                {
                    warn($"Failed to prepare the journal's queries, so this process will take longer to start as the leader: {e.Message}");
                }
            }
        }
    }
}

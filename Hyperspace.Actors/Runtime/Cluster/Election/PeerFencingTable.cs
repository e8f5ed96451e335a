using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.Runtime.Persistence.Postgres;
using Npgsql;

namespace Hyperspace.Actors.Runtime.Cluster.Election;

/// <summary>
/// Accesses the <c>hyperspace.peer</c> table. The table records which peer owns the database, which data formats have been written, and the current election
/// term. The term number serves as a fencing token: writes from previous leaders have a lower number and are rejected.
/// </summary>
internal static class PeerFencingTable
{
    /// <summary>
    /// Registers this peer as the owner of the database if it has no owner yet. Uses the keys in the data directory, creating them if necessary.
    /// </summary>
    /// <exception cref="DatabaseException">The database belongs to another peer or another cluster.</exception>
    public static async Task RegisterPeerAsync(
        NpgsqlConnection connection,
        DatabaseOptions database,
        string dataDirectory,
        TimeProvider time,
        CancellationToken cancellationToken
    )
    {
        var url = database.Url;
        if (!IdentityStore.Exists(dataDirectory) && await GetOwnerAsync(connection, cancellationToken).ConfigureAwait(false) is { PeerId: var existingPeerId })
        {
            throw new DatabaseException(
                $"The database {url} belongs to peer {existingPeerId}, but that peer's keys are not in {dataDirectory}. "
                    + $"Run 'hyperspace cluster export FILE' on a machine that runs the peer, then 'hyperspace cluster import FILE' on this machine."
            );
        }

        var self = IdentityStore.LoadOrCreate(dataDirectory, time).PeerId.ToString();
        await using var register = connection.Command(
            "INSERT INTO hyperspace.peer (peer_id, cluster) VALUES ($1, nullif($2, '')) ON CONFLICT (is_peer) DO NOTHING",
            self,
            database.Cluster ?? ""
        );
        await register.ExecuteNonQueryAsync(cancellationToken).ConfigureAwait(false);
        await using var join = connection.Command(
            "UPDATE hyperspace.peer SET cluster = nullif($2, '') WHERE peer_id = $1 AND cluster IS NULL",
            self,
            database.Cluster ?? ""
        );
        await join.ExecuteNonQueryAsync(cancellationToken).ConfigureAwait(false);
        var (owner, cluster) = (await GetOwnerAsync(connection, cancellationToken).ConfigureAwait(false))!.Value;
        if (owner != self)
        {
            throw new DatabaseException(
                $"{url} belongs to peer {owner}, but {dataDirectory} contains the keys of peer {self}. Use a separate database for each peer. To add "
                    + $"a process to the existing peer, run 'hyperspace cluster export FILE' on a machine that runs that peer. "
                    + $"Then run 'hyperspace cluster import FILE' on this machine with an empty data directory."
            );
        }

        // A process without the cluster's name would ignore the shared settings, which include the spending limits.
        if (cluster != database.Cluster)
        {
            var given = database.Cluster is null ? "but no cluster name was given" : $"not '{database.Cluster}'";
            throw new DatabaseException($"{url} belongs to cluster '{cluster}', {given}. Pass --cluster {cluster}.");
        }
    }

    /// <summary>Verifies that this build can read every data format that earlier leaders may have written to the database.</summary>
    /// <exception cref="DatabaseException">The database may contain a format that this build cannot read.</exception>
    public static async Task ValidateFormatsAsync(NpgsqlConnection connection, DatabaseOptions database, CancellationToken cancellationToken)
    {
        if (database.Formats.Count == 0)
        {
            return;
        }

        await using var command = connection.Command(
            "SELECT format FROM hyperspace.peer, unnest(formats) AS format WHERE format <> ALL ($1) ORDER BY format LIMIT 1",
            (object)database.Formats.ToArray()
        );
        if (await command.ExecuteScalarAsync(cancellationToken).ConfigureAwait(false) is string unknown)
        {
            throw new DatabaseException(
                $"A newer version of Hyperspace has used {database.Url} and may have written data that this version cannot read (format "
                    + $"'{unknown}'). Upgrade this installation. No data was changed."
            );
        }
    }

    /// <summary>Increments the election term and records the data formats that this build may write. Returns the new term.</summary>
    public static async Task<long> BeginTermAsync(NpgsqlConnection connection, DatabaseOptions database, CancellationToken cancellationToken)
    {
        await using var begin = connection.Command(
            "UPDATE hyperspace.peer SET term = term + 1, formats = ARRAY(SELECT unnest(formats) UNION SELECT unnest($1) ORDER BY 1) RETURNING term",
            (object)database.Formats.ToArray()
        );
        return (long)(await begin.ExecuteScalarAsync(cancellationToken).ConfigureAwait(false))!;
    }

    private static async Task<(string PeerId, string? Cluster)?> GetOwnerAsync(NpgsqlConnection connection, CancellationToken cancellationToken)
    {
        await using var command = connection.Command("SELECT peer_id, cluster FROM hyperspace.peer");
        await using var row = await command.ExecuteReaderAsync(cancellationToken).ConfigureAwait(false);
        if (await row.ReadAsync(cancellationToken).ConfigureAwait(false))
        {
            return (row.GetString(0), row.IsDBNull(1) ? null : row.GetString(1));
        }

        return null;
    }
}

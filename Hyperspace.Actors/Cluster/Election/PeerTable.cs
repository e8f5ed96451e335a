using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Persistence.Postgres;
using Npgsql;

namespace Hyperspace.Actors.Cluster.Election;

/// <summary>Whose journals the database has.</summary>
internal static class PeerTable
{
    /// <summary>Makes the database this peer's when it is nobody's, with the keys that the data directory has or gets.</summary>
    /// <exception cref="DatabaseException">It is another peer's, or another cluster's.</exception>
    public static async Task EnrolAsync(
        NpgsqlConnection connection,
        DatabaseOptions database,
        string dataDirectory,
        TimeProvider time,
        CancellationToken cancellationToken
    )
    {
        var url = database.Url;
        if (!IdentityStore.IsIn(dataDirectory) && await OwnerAsync(connection, cancellationToken).ConfigureAwait(false) is { PeerId: var there })
        {
            throw new DatabaseException(
                $"{url} has the peer {there}, whose keys are not in {dataDirectory}. "
                    + "Bring them: 'hyperspace cluster export FILE' where it runs, 'hyperspace cluster import FILE' here."
            );
        }

        var self = IdentityStore.LoadOrCreate(dataDirectory, time).PeerId.ToString();
        await using var enrol = connection.Command(
            "INSERT INTO hyperspace.peer (peer_id, cluster) VALUES ($1, nullif($2, '')) ON CONFLICT (is_peer) DO NOTHING",
            self,
            database.Cluster ?? ""
        );
        await enrol.ExecuteNonQueryAsync(cancellationToken).ConfigureAwait(false);
        await using var join = connection.Command(
            "UPDATE hyperspace.peer SET cluster = nullif($2, '') WHERE peer_id = $1 AND cluster IS NULL",
            self,
            database.Cluster ?? ""
        );
        await join.ExecuteNonQueryAsync(cancellationToken).ConfigureAwait(false);
        var (owner, cluster) = (await OwnerAsync(connection, cancellationToken).ConfigureAwait(false))!.Value;
        if (owner != self)
        {
            throw new DatabaseException(
                $"{url} has the peer {owner}, and {dataDirectory} has the keys of {self}. Give each peer a database of its own; "
                    + "another process of one peer needs its keys: 'hyperspace cluster export FILE' where it runs, 'hyperspace cluster import FILE' "
                    + "here, into an empty directory."
            );
        }

        if (database.Cluster is { } given && cluster != given)
        {
            throw new DatabaseException($"The cluster of {url} is called '{cluster}', not '{given}'; give --cluster {cluster}.");
        }
    }

    /// <summary>Looks whether this build can read what others may have written that ran the peer.</summary>
    /// <exception cref="DatabaseException">It can't.</exception>
    public static async Task RequireReadableAsync(NpgsqlConnection connection, DatabaseOptions database, CancellationToken cancellationToken)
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
                $"A newer version of this program has run the peer of {database.Url}, and may have written what this one can't read ('{unknown}'). "
                    + "Update this one; it has changed nothing."
            );
        }
    }

    /// <summary>Begins the next term, in which this build may write what it knows. Returns its number.</summary>
    public static async Task<long> BeginTermAsync(NpgsqlConnection connection, DatabaseOptions database, CancellationToken cancellationToken)
    {
        await using var begin = connection.Command(
            "UPDATE hyperspace.peer SET term = term + 1, formats = ARRAY(SELECT unnest(formats) UNION SELECT unnest($1) ORDER BY 1) RETURNING term",
            (object)database.Formats.ToArray()
        );
        return (long)(await begin.ExecuteScalarAsync(cancellationToken).ConfigureAwait(false))!;
    }

    private static async Task<(string PeerId, string? Cluster)?> OwnerAsync(NpgsqlConnection connection, CancellationToken cancellationToken)
    {
        await using var command = connection.Command("SELECT peer_id, cluster FROM hyperspace.peer");
        await using var row = await command.ExecuteReaderAsync(cancellationToken).ConfigureAwait(false);
        return await row.ReadAsync(cancellationToken).ConfigureAwait(false) ? (row.GetString(0), row.IsDBNull(1) ? null : row.GetString(1)) : null;
    }
}

using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.Runtime.Persistence.Postgres;
using Npgsql;

namespace Hyperspace.Actors.Runtime.Cluster.Election;

/// <summary>
/// Stores the leader's clock in the database, so that timestamps never go backward after a failover. Other peers keep only the version of a record that has the
/// latest timestamp. If a new leader's clock were behind, other peers would therefore ignore this peer's price updates and notes. Clocks are stored as offsets
/// from the database server's clock, which does not have to be accurate.
/// </summary>
internal static class HybridClockTable
{
    private const string Now = "(extract(epoch FROM clock_timestamp()) * 1000)::bigint";

    // Shorter than a failover, so smaller changes in the offset are not worth a write.
    private const long ToleranceMs = 100;

    // While a hybrid clock is ahead of its wall clock, the sequence number advances by one for each capability record. This margin covers those records.
    private const long TermMarginMs = 1000;

    /// <summary>
    /// Records in the database that this process's clock is now the leader's clock. Returns the latest timestamp that a previous leader may have used in a
    /// signed record, in Unix milliseconds.
    /// </summary>
    public static async Task<ulong> BeginTermAsync(NpgsqlConnection connection, TimeProvider time, CancellationToken cancellationToken)
    {
        var now = time.GetUtcNow();

        // Peers reject records signed further in the future than the maximum clock skew. Ignore such timestamps, so that a badly wrong clock does not affect
        // the next leader.
        await using var read = connection.Command(
            $"SELECT coalesce(max(ms), 0) FROM hyperspace.clock, unnest(ARRAY[signed_ms + $1, {Now} + ahead_ms]) AS ms WHERE ms <= $2",
            TermMarginMs,
            (now + SignedEnvelope.MaxClockSkew).ToUnixTimeMilliseconds()
        );
        var until = (long)(await read.ExecuteScalarAsync(cancellationToken).ConfigureAwait(false))!;
        await using var write = connection.Command($"UPDATE hyperspace.clock SET signed_ms = $1, ahead_ms = $2 - {Now}", until, now.ToUnixTimeMilliseconds());
        await write.ExecuteNonQueryAsync(cancellationToken).ConfigureAwait(false);
        return (ulong)until;
    }

    /// <summary>
    /// Updates the stored offset between the leader's clock and the database clock, if the leader's clock has drifted or been adjusted. Also saves the
    /// current time according to the old offset, because the leader may already have signed records with timestamps up to that time.
    /// </summary>
    public static async Task HeartbeatAsync(NpgsqlConnection connection, TimeProvider time, CancellationToken cancellationToken)
    {
        await using var write = connection.Command(
            $"UPDATE hyperspace.clock SET signed_ms = greatest(signed_ms, {Now} + ahead_ms), ahead_ms = $1 - {Now} WHERE abs($1 - {Now} - ahead_ms) > $2",
            time.GetUtcNow().ToUnixTimeMilliseconds(),
            ToleranceMs
        );
        await write.ExecuteNonQueryAsync(cancellationToken).ConfigureAwait(false);
    }
}

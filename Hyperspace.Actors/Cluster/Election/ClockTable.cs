using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Persistence.Postgres;
using Npgsql;

namespace Hyperspace.Actors.Cluster.Election;

/// <summary>
/// Carries the hybrid clock from one process to the next. Others keep the record with the latest time, so they would pass over new prices and notes of a
/// successor whose machine's clock is behind. The database's own clock is the common measure, and needn't be right.
/// </summary>
internal static class ClockTable
{
    private const string Now = "(extract(epoch FROM clock_timestamp()) * 1000)::bigint";

    // Less than a takeover takes; smaller changes are not worth a write.
    private const long ToleranceMs = 100;

    // While a hybrid clock waits for its wall clock, sequence numbers of capability records go on by one each.
    private const long TermMs = 1000;

    /// <summary>The latest time that earlier terms may have signed, in unix milliseconds; from now on this process's clock counts.</summary>
    public static async Task<ulong> TakeOverAsync(NpgsqlConnection connection, TimeProvider time, CancellationToken cancellationToken)
    {
        var now = time.GetUtcNow();

        // Nobody takes what is signed further ahead: a clock that was so wrong must not spoil its successor.
        await using var read = connection.Command(
            $"SELECT coalesce(max(ms), 0) FROM hyperspace.clock, unnest(ARRAY[signed_ms + $1, {Now} + ahead_ms]) AS ms WHERE ms <= $2",
            TermMs,
            (now + SignedEnvelope.MaxClockSkew).ToUnixTimeMilliseconds()
        );
        var until = (long)(await read.ExecuteScalarAsync(cancellationToken).ConfigureAwait(false))!;
        await using var write = connection.Command($"UPDATE hyperspace.clock SET signed_ms = $1, ahead_ms = $2 - {Now}", until, now.ToUnixTimeMilliseconds());
        await write.ExecuteNonQueryAsync(cancellationToken).ConfigureAwait(false);
        return (ulong)until;
    }

    /// <summary>Follows a clock that drifts or is set. What it showed until now may have been signed.</summary>
    public static async Task ShowAsync(NpgsqlConnection connection, TimeProvider time, CancellationToken cancellationToken)
    {
        await using var write = connection.Command(
            $"UPDATE hyperspace.clock SET signed_ms = greatest(signed_ms, {Now} + ahead_ms), ahead_ms = $1 - {Now} WHERE abs($1 - {Now} - ahead_ms) > $2",
            time.GetUtcNow().ToUnixTimeMilliseconds(),
            ToleranceMs
        );
        await write.ExecuteNonQueryAsync(cancellationToken).ConfigureAwait(false);
    }
}

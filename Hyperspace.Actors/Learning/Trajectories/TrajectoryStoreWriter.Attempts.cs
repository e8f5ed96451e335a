namespace Hyperspace.Actors.Learning.Trajectories;

/// <summary>Tracks how often this peer has attempted each goal (a distinct task input). The counts include attempts whose runs are no longer stored.</summary>
internal sealed partial class TrajectoryStoreWriter
{
    /// <summary>
    /// Saves the number of attempts and successes for a run's goal (its task input). The stored counts are overwritten even if the number of attempts is
    /// unchanged. An attempt can be rolled back, so the next attempt may have the same number but a different outcome.
    /// </summary>
    private void SaveAttempts(long taskType, StoredTrajectory run)
    {
        using var upsert = Command(
            """
            INSERT INTO attempts VALUES ($type, $goal, $tries, $successes, $latest)
            ON CONFLICT (task_type, goal) DO UPDATE SET tries = excluded.tries, successes = excluded.successes, latest = excluded.latest
            WHERE excluded.tries >= attempts.tries
            """,
            ("$type", taskType),
            ("$goal", Convert.FromHexString(run.Goal)),
            ("$tries", (long)run.Tries),
            ("$successes", (long)run.Successes),
            ("$latest", (long)run.Time.WallMs)
        );
        upsert.ExecuteNonQuery();
    }

    /// <summary>Deletes the attempt counts of the goals (distinct task inputs) that were attempted least recently.</summary>
    private void EvictAttempts(long taskType)
    {
        using var delete = Command(
            """
            DELETE FROM attempts WHERE task_type = $type AND goal NOT IN (
              SELECT goal FROM attempts WHERE task_type = $type ORDER BY latest DESC, goal LIMIT $most)
            """,
            ("$type", taskType),
            ("$most", GoalAttempts.MaxGoals)
        );
        delete.ExecuteNonQuery();
    }
}

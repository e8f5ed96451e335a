namespace Hyperspace.Actors.Learning.Runs;

/// <summary>The numbers of a task type's runs that are held in memory, separately for this peer, for trusted authors and for strangers.</summary>
/// <param name="MaxRuns">The number of runs that did not fail.</param>
/// <param name="MaxFailures">The number of failed runs, from which tasks for practice are suggested.</param>
/// <param name="MaxRepairs">The number of repairs, and also of outlines.</param>
/// <param name="MaxPerGoal">The number of one author's runs with the same input, in each pool.</param>
/// <param name="MaxLargeRuns">The number of runs above 16 KiB that each pool holds in addition.</param>
internal sealed record ExampleLimits(int MaxRuns = 1_536, int MaxFailures = 512, int MaxRepairs = 128, int MaxPerGoal = 16, int MaxLargeRuns = 24);

/// <summary>A selected run without its text, with the values that <see cref="ExampleSelection.BestFirst"/> orders.</summary>
internal sealed record RankedExample(string Id, string Goal, double Reward, long WallMs, long Counter);

/// <summary>
/// Selects the runs to hold in memory. Authors take turns, then each author's inputs, then each input's sequences of steps. A flood therefore displaces only
/// its own kind, and the order of arrival does not matter.
/// </summary>
internal static class ExampleSelection
{
    /// <summary>The SQL order that matches <see cref="StoredTrajectory.BestFirst"/>.</summary>
    public const string BestFirst = "reward DESC, wall_ms DESC, counter DESC, id";

    /// <summary>Returns the query for some columns of the selected runs. Candidates compete only with those that have the same <c>standing</c>.</summary>
    public static string GetQuery(string candidates, ExampleLimits limits, string columns) =>
        $"""
            WITH sized AS (
                    SELECT *, size > {TrajectoryRules.MaxSharedEnvelopeBytes} AS large FROM ({candidates}) AS candidates),
                shapes AS (
                    SELECT *, row_number() OVER (PARTITION BY pool, large, author, goal, shape ORDER BY {BestFirst}) AS shape_turn FROM sized),
                goals AS (
                    SELECT *, row_number() OVER (PARTITION BY pool, large, author, goal ORDER BY shape_turn, {BestFirst}) AS goal_turn FROM shapes),
                authors AS (
                    SELECT *, row_number() OVER (PARTITION BY pool, large, author ORDER BY goal_turn, shape_turn, {BestFirst}) AS author_turn
                    FROM goals WHERE goal_turn <= {limits.MaxPerGoal}),
                pools AS (
                    SELECT *, row_number() OVER (PARTITION BY standing, pool, large ORDER BY author_turn, goal_turn, shape_turn, {BestFirst}) AS turn
                    FROM authors)
            SELECT {columns} FROM pools
            WHERE turn <= CASE WHEN large THEN {limits.MaxLargeRuns}
                WHEN pool = 0 THEN {limits.MaxRuns} WHEN pool = 1 THEN {limits.MaxFailures} ELSE {limits.MaxRepairs} END
            """;
}

using System.Collections.Immutable;

namespace Hyperspace.Actors.Learning.Runs;

/// <summary>Counts how often this peer has attempted one goal (a distinct task input), and how often it succeeded.</summary>
/// <param name="Tries">The number of runs for the goal, excluding repairs.</param>
/// <param name="Successes">The number of those runs that succeeded.</param>
internal readonly record struct Attempts(uint Tries, uint Successes);

/// <summary>
/// Immutable counts of how often this peer has attempted each distinct input of one task type. Only the most recently attempted inputs are tracked. An attempt
/// counts even if its recorded run has been evicted or has not been stored yet.
/// </summary>
internal sealed class GoalAttempts
{
    /// <summary>The maximum number of distinct task inputs tracked per task type.</summary>
    public const int MaxGoals = 2_048;

    // The measured size of a goal's key, its counters and its dictionary node.
    private const int BytesPerGoal = 192;

    private readonly ImmutableDictionary<string, (Attempts Attempts, long Turn)> _goals;
    private readonly long _nextSequence;

    private GoalAttempts(ImmutableDictionary<string, (Attempts Attempts, long Turn)> goals, long nextSequence)
    {
        _goals = goals;
        _nextSequence = nextSequence;
    }

    /// <summary>An instance with no attempts.</summary>
    public static GoalAttempts Empty { get; } = new(ImmutableDictionary.Create<string, (Attempts, long)>(StringComparer.Ordinal), 0);

    /// <summary>The approximate memory usage in bytes.</summary>
    public long EstimatedBytes => (long)_goals.Count * BytesPerGoal;

    /// <summary>Returns the number of attempts and successes for a goal (a distinct task input), or null if the goal is not tracked.</summary>
    public Attempts? Find(string goal) => _goals.TryGetValue(goal, out var found) ? found.Attempts : null;

    /// <summary>
    /// Sets the number of attempts and successes for a goal (a distinct task input). If the number of goals exceeds the limit by more than about 6%, the least
    /// recently attempted goals are evicted.
    /// </summary>
    public GoalAttempts With(string goal, Attempts attempts)
    {
        var goals = _goals.SetItem(goal, (attempts, _nextSequence));
        return new GoalAttempts(
            goals.Count > MaxGoals + (MaxGoals / 16)
                ? goals.RemoveRange(goals.OrderBy(known => known.Value.Turn).Take(goals.Count - MaxGoals).Select(known => known.Key))
                : goals,
            _nextSequence + 1
        );
    }

    /// <summary>Removes one attempt from the counts for a task input. Used when the run of that attempt could not be recorded.</summary>
    public GoalAttempts UndoAttempt(string goal, bool success) =>
        Find(goal) is { Tries: > 0 } attempts
            ? With(goal, new Attempts(attempts.Tries - 1, Math.Min(attempts.Tries - 1, attempts.Successes - (success && attempts.Successes > 0 ? 1U : 0))))
            : this;
}

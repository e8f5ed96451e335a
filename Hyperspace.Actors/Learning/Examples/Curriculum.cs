using System.Globalization;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Contracts.SelfImproving;

namespace Hyperspace.Actors.Learning.Examples;

/// <summary>
/// Selects the goals that an agent should practice next, where a goal is a set of similar inputs. A goal is selected only if agents sometimes succeed and
/// sometimes fail at it. Constant success or constant failure teaches nothing. The Agent0 paper (arXiv:2511.16043) calls this the frontier filter. The result
/// differs between peers, because each peer gives more weight to runs by authors that it trusts.
/// </summary>
internal static class Curriculum
{
    /// <summary>
    /// The maximum number of one author's attempts that count toward the success rate for a task input. Larger counts are scaled down, so that no author can
    /// dominate the rate by reporting many attempts.
    /// </summary>
    public const int MaxAttemptsPerAuthor = 64;

    private const int RateDecimals = 4;

    /// <summary>
    /// Returns the goals that have both successful and failed runs. Goals with a success rate closest to 50% come first. Ties are broken
    /// by the number of attempts, highest first, and then by the goal's key.
    /// </summary>
    /// <param name="runs">The stored runs, best first.</param>
    /// <param name="getWeight">A function that returns the weight of a peer id, from 0 to 1. This peer has weight 1.</param>
    /// <param name="limit">The maximum number of goals to return.</param>
    public static IReadOnlyList<CurriculumGoal> SelectGoals(IReadOnlyList<StoredTrajectory> runs, Func<string, double> getWeight, int limit)
    {
        var repairs = runs.Where(run => run.IsVerifiedRepair && getWeight(run.Author) > 0);
        var repaired = repairs.Select(run => run.Repairs!).ToHashSet(StringComparer.Ordinal);
        var attempts = runs.Where(run => !run.IsRepair && run.HasInput && getWeight(run.Author) > 0);
        var goals = attempts.GroupBy(run => run.Goal, StringComparer.Ordinal);
        return
        [
            .. PracticeRules
                .GroupSimilar(goals, goal => goal.First().Parse().Input)
                .Select(similar => Evaluate(similar[0].Key, [.. similar.SelectMany(goal => goal)], getWeight, repaired))
                .OfType<CurriculumGoal>()
                .OrderByDescending(goal => goal.Value)
                .ThenByDescending(goal => goal.Attempts)
                .ThenBy(goal => goal.Goal, StringComparer.Ordinal)
                .Take(limit),
        ];
    }

    private static CurriculumGoal? Evaluate(string goal, IReadOnlyList<StoredTrajectory> runs, Func<string, double> getWeight, IReadOnlySet<string> repaired)
    {
        var succeeded = 0.0;
        var tried = 0.0;
        var attempts = 0L;
        var peers = 0;
        var authors = runs.GroupBy(run => run.Author, StringComparer.Ordinal);
        foreach (var author in authors.OrderBy(author => author.Key, StringComparer.Ordinal))
        {
            var counts = author.GroupBy(run => run.Goal, StringComparer.Ordinal).Select(same => CountAttempts([.. same])).ToList();
            var tries = counts.Sum(count => count.Tries);
            var successes = counts.Sum(count => count.Successes);
            var weight = getWeight(author.Key) * Math.Min(1, MaxAttemptsPerAuthor / (double)tries);
            succeeded += weight * successes;
            tried += weight * tries;
            attempts += tries;
            peers += 1;
        }

        var rate = tried > 0 ? succeeded / tried : 0;
        if (!PracticeRules.IsOnFrontier(rate))
        {
            return null;
        }

        var noun = peers == 1 ? "peer" : "peers";
        var explanation = string.Create(CultureInfo.InvariantCulture, $"{rate:P0} of {attempts} attempts by {peers} {noun} succeeded.");
        var value = Math.Round(PracticeRules.GetTaskReward(rate), RateDecimals);
        var unrepaired = runs.Where(run => run.IsFailure && !repaired.Contains(run.Id));
        var latestFailure = unrepaired.OrderByDescending(run => run.Time).ThenBy(run => run.Id, StringComparer.Ordinal).FirstOrDefault();
        var input = runs[0].Parse().Input;
        return new CurriculumGoal(goal, input, Math.Round(rate, RateDecimals), attempts, value, explanation) { FailedTrajectoryId = latestFailure?.Id };
    }

    /// <summary>
    /// Counts one author's attempts at the same task. This peer may not store all of the author's runs, so the method uses the cumulative counts that the
    /// author includes in each run. If the reported number of attempts does not exceed the number of stored runs, the stored runs are counted instead.
    /// </summary>
    private static (long Tries, long Successes) CountAttempts(IReadOnlyList<StoredTrajectory> runs)
    {
        var last = runs.OrderByDescending(run => run.Tries).ThenByDescending(run => run.Successes).ThenBy(run => run.Id, StringComparer.Ordinal).First();
        if (last.Tries > runs.Count)
        {
            return (last.Tries, Math.Min(last.Successes, last.Tries));
        }

        return (runs.Count, runs.Count(run => run.IsSuccess));
    }
}

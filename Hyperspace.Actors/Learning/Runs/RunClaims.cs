using Hyperspace.Actors.Network.Reputation;

namespace Hyperspace.Actors.Learning.Runs;

/// <summary>
/// Converts runs to claims, so that different authors' results can be compared. A claim states that a certain sequence of steps succeeded or failed for a given
/// task input.
/// </summary>
internal static class RunClaims
{
    /// <summary>
    /// Converts each run to a claim, which states that a sequence of steps succeeds or fails for a task input. Only inputs that the local peer
    /// (<paramref name="self"/>) has also attempted are included. A run produces a claim only if it clearly succeeded or failed. Corrected versions of failed
    /// runs are skipped. Truncated runs are also skipped, because their steps are incomplete.
    /// </summary>
    public static IEnumerable<Claim> FromRuns(string self, IReadOnlyList<StoredTrajectory> runs)
    {
        var tried = runs.Where(run => run.Author == self).Select(run => run.Goal).ToHashSet(StringComparer.Ordinal);
        return runs.Where(run => (run.IsSuccess || run.IsFailure) && run.BodyHash is null && tried.Contains(run.Goal))
            .Select(run => new Claim(run.Author, $"{run.Goal} {run.Shape}", run.IsSuccess));
    }
}

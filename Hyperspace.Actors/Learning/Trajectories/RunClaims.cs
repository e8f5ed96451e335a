using Hyperspace.Actors.Reputation;

namespace Hyperspace.Actors.Learning.Trajectories;

/// <summary>Converts runs to claims that a given sequence of steps succeeds or fails for a given goal.</summary>
internal static class RunClaims
{
    /// <summary>
    /// Returns the claims about goals that <paramref name="self"/> has attempted. Runs that neither succeeded nor failed, repairs, and compact records (whose
    /// steps are incomplete) produce no claim.
    /// </summary>
    public static IEnumerable<Claim> FromRuns(string self, IReadOnlyList<StoredTrajectory> runs)
    {
        var tried = runs.Where(run => run.Author == self).Select(run => run.Goal).ToHashSet(StringComparer.Ordinal);
        return runs.Where(run => (run.IsSuccess || run.IsFailure) && run.BodyHash is null && tried.Contains(run.Goal))
            .Select(run => new Claim(run.Author, $"{run.Goal} {run.Shape}", run.IsSuccess));
    }
}

using Hyperspace.Actors.Learning.Playbooks;
using Hyperspace.Actors.Learning.Trajectories;
using Hyperspace.Actors.Replication;

namespace Hyperspace.Actors.Learning.Reflectors;

/// <summary>
/// Derives playbook lessons by comparing successful runs with failed runs, without using a model. The lessons state which tool and provider to call, and which
/// parameters matter. Every lesson needs both outcomes: a success alone does not show that a call helped. This is a deterministic version of the reflector in
/// the ACE paper (arXiv:2510.04618) that relies only on counting.
/// </summary>
internal static class ContrastReflector
{
    /// <summary>
    /// The maximum number of runs to compare. The limit applies separately to failed runs and to all other runs. Each author's best runs are selected first.
    /// </summary>
    public const int MaxRuns = 512;

    /// <summary>The minimum number of runs on each side of a comparison if the two sides differ in more than one way.</summary>
    public const int MinRuns = 3;

    /// <summary>Derives the lessons of one task type. The result depends only on the set of runs, so peers with the same runs agree.</summary>
    public static IReadOnlyList<DerivedBullet> Reflect(IReadOnlyList<StoredTrajectory> runs)
    {
        List<StoredTrajectory> compared = [.. TakeFairShare(runs.Where(run => !run.IsFailure)), .. TakeFairShare(runs.Where(run => run.IsFailure))];
        var tools = compared
            .SelectMany(RunToolCall.FromRun)
            .GroupBy(call => call.Tool, StringComparer.Ordinal)
            .OrderBy(tool => tool.Key, StringComparer.Ordinal)
            .ToList();
        var bullets = tools.SelectMany(tool => ParameterContrast.Find(tool.Key, [.. GetGoodCalls(tool)], [.. GetBadCalls(tool)])).ToList();

        // A failure that a parameter explains is no evidence about the choice of tools.
        var explained = bullets.SelectMany(bullet => bullet.Context).Where(run => run.IsFailure).ToHashSet();
        compared.RemoveAll(explained.Contains);
        foreach (var tool in tools)
        {
            var calls = tool.Where(call => !explained.Contains(call.Run)).ToList();
            bullets.AddRange(Compare(PlaybookSections.Tools, tool.Key, tool.Key, calls, compared));
            var callers = calls.Select(call => call.Run).Distinct().ToList();
            bullets.AddRange(
                calls
                    .Where(call => call.Provider.Length > 0)
                    .GroupBy(call => call.Provider, StringComparer.Ordinal)
                    .OrderBy(provider => provider.Key, StringComparer.Ordinal)
                    .SelectMany(provider => Compare(PlaybookSections.Providers, tool.Key, $"{tool.Key} at {provider.Key}", [.. provider], callers))
            );
        }

        return bullets;
    }

    private static IEnumerable<StoredTrajectory> TakeFairShare(IEnumerable<StoredTrajectory> runs) =>
        FairShare.Order(runs, StoredTrajectory.BestFirst, run => run.Author).Take(MaxRuns);

    /// <summary>Compares the runs that made a choice, such as a tool or a provider, with the runs that did not. Returns at most one lesson.</summary>
    private static IEnumerable<DerivedBullet> Compare(string section, string tool, string choice, List<RunToolCall> calls, List<StoredTrajectory> runs)
    {
        var with = calls.Select(call => call.Run).ToHashSet();
        var succeededWith = calls.Where(call => call.Run.IsSuccess && call.Ok).Select(call => call.Run).ToHashSet();
        var failedWith = with.Where(run => run.IsFailure).ToList();
        var succeededWithout = runs.Where(run => run.IsSuccess && !with.Contains(run)).ToList();
        var failedWithout = runs.Where(run => run.IsFailure && !with.Contains(run)).ToList();
        if (succeededWith.Count > failedWith.Count && failedWithout.Count > succeededWithout.Count && AreComparable(succeededWith, failedWithout))
        {
            yield return new DerivedBullet(section, tool, $"Use {choice}; runs without it failed.", succeededWith, failedWith, failedWithout);
        }
        else if (succeededWith.Count == 0 && succeededWithout.Count > failedWithout.Count && AreComparable(succeededWithout, failedWith))
        {
            yield return new DerivedBullet(section, tool, $"Avoid {choice}; runs that used it failed.", failedWith, [], succeededWithout);
        }
    }

    // A task type can hold unrelated tasks, so a few runs are evidence only if they attempted the same task.
    private static bool AreComparable(IReadOnlyCollection<StoredTrajectory> succeeded, IReadOnlyCollection<StoredTrajectory> failed) =>
        Math.Min(succeeded.Count, failed.Count) >= MinRuns
        || succeeded.Where(run => run.HasInput).Select(run => run.Goal).Intersect(failed.Select(run => run.Goal), StringComparer.Ordinal).Any();

    /// <summary>Returns the last successful call of each successful run. Earlier calls may have been trial and error.</summary>
    private static IEnumerable<RunToolCall> GetGoodCalls(IEnumerable<RunToolCall> calls) =>
        calls.Where(call => call.Run.IsSuccess && call.Ok).GroupBy(call => call.Run.Id, StringComparer.Ordinal).Select(run => run.Last());

    private static IEnumerable<RunToolCall> GetBadCalls(IEnumerable<RunToolCall> calls) => calls.Where(call => call.Run.IsFailure || !call.Ok);
}

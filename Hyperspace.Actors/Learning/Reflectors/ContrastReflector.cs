using Hyperspace.Actors.Learning.Playbooks;
using Hyperspace.Actors.Learning.Trajectories;
using Hyperspace.Actors.Replication;

namespace Hyperspace.Actors.Learning.Reflectors;

/// <summary>
/// Derives playbook lessons by comparing successful runs with failed runs, without using a model. The lessons state which tool and provider to call, which
/// parameters matter, and which errors to expect. This is a deterministic version of the reflector in the ACE paper (arXiv:2510.04618) that relies only on
/// counting.
/// </summary>
internal sealed class ContrastReflector : IReflector
{
    /// <summary>
    /// The maximum number of runs to compare. The limit applies separately to failed runs and to all other runs. Each author's best runs are selected first.
    /// </summary>
    public const int MaxRuns = 512;

    /// <inheritdoc/>
    public IReadOnlyList<DerivedBullet> Reflect(IReadOnlyList<StoredTrajectory> runs)
    {
        var compared = TakeFairShare(runs.Where(run => !run.IsFailure)).Concat(TakeFairShare(runs.Where(run => run.IsFailure)));
        var calls = compared.SelectMany(RunToolCall.FromRun).ToList();
        var bullets = new List<DerivedBullet>();
        foreach (var tool in calls.GroupBy(call => call.Tool, StringComparer.Ordinal).OrderBy(group => group.Key, StringComparer.Ordinal))
        {
            var findings = ParameterContrast.Find(tool.Key, [.. GetGoodCalls(tool)], [.. GetBadCalls(tool)]).ToList();
            bullets.AddRange(findings.Select(finding => finding.Bullet));
            bullets.AddRange(DerivePitfalls(tool.Key, [.. tool]));

            // A failure that a parameter explains does not count against the tool.
            var explained = findings.SelectMany(finding => finding.Bullet.Context).ToHashSet();
            var judged = tool.Where(call => !explained.Contains(call.Run) || call.Run.IsSuccess).ToList();
            bullets.AddRange(
                DeriveChoices(
                    PlaybookSections.Tools,
                    judged,
                    _ => tool.Key,
                    (good, _) => good ? $"Use {tool.Key}." : $"Avoid {tool.Key}; runs that used it failed.",
                    runs.Any(run => run.IsSuccess)
                )
            );
            if (judged.Select(call => call.Provider).Where(provider => provider.Length > 0).Distinct().Count() > 1)
            {
                bullets.AddRange(
                    DeriveChoices(
                        PlaybookSections.Providers,
                        judged.Where(call => call.Provider.Length > 0),
                        call => call.Provider,
                        (good, provider) => good ? $"Call {tool.Key} at {provider}." : $"Avoid {tool.Key} at {provider}; runs that used it failed.",
                        judged.Any(call => call.Run.IsSuccess)
                    )
                );
            }
        }

        return bullets;
    }

    private static IEnumerable<StoredTrajectory> TakeFairShare(IEnumerable<StoredTrajectory> runs) =>
        FairShare.Order(runs, StoredTrajectory.BestFirst, run => run.Author).Take(MaxRuns);

    /// <summary>
    /// Derives a playbook lesson for each tool or provider that the runs used. If any run succeeded with that tool or provider, the lesson recommends it. If
    /// runs failed with it and succeeded only with an alternative, the lesson warns against it.
    /// </summary>
    private static IEnumerable<DerivedBullet> DeriveChoices(
        string section,
        IEnumerable<RunToolCall> calls,
        Func<RunToolCall, string> getChoice,
        Func<bool, string, string> text,
        bool othersSucceeded
    )
    {
        foreach (var choice in calls.GroupBy(getChoice, StringComparer.Ordinal).OrderBy(group => group.Key, StringComparer.Ordinal))
        {
            var succeeded = choice.Where(call => call.Run.IsSuccess && call.Ok).Select(call => call.Run).ToHashSet();
            var failed = choice.Where(call => call.Run.IsFailure).Select(call => call.Run).ToHashSet();
            if (succeeded.Count > 0)
            {
                yield return new DerivedBullet(section, text(true, choice.Key), succeeded, failed, []);
            }
            else if (failed.Count > 0 && othersSucceeded)
            {
                yield return new DerivedBullet(section, text(false, choice.Key), failed, [], []);
            }
        }
    }

    /// <summary>Returns the last successful call of each successful run. Earlier calls may have been trial and error.</summary>
    private static IEnumerable<RunToolCall> GetGoodCalls(IEnumerable<RunToolCall> calls) =>
        calls.Where(call => call.Run.IsSuccess && call.Ok).GroupBy(call => call.Run.Id, StringComparer.Ordinal).Select(run => run.Last());

    private static IEnumerable<RunToolCall> GetBadCalls(IEnumerable<RunToolCall> calls) => calls.Where(call => call.Run.IsFailure || !call.Ok);

    private static IEnumerable<DerivedBullet> DerivePitfalls(string tool, IReadOnlyList<RunToolCall> calls)
    {
        var succeeding = calls.Where(call => call.Ok && call.Parameters is not null).ToList();
        foreach (
            var error in calls
                .Where(call => call.ErrorCode.Length > 0)
                .GroupBy(call => call.ErrorCode, StringComparer.Ordinal)
                .OrderBy(group => group.Key, StringComparer.Ordinal)
        )
        {
            var failing = error.Where(call => call.Parameters is not null).ToList();
            var condition = failing.Count == error.Count() && succeeding.Count > 0 ? DescribeFailureCondition(failing, succeeding) : "";
            yield return new DerivedBullet(
                PlaybookSections.Pitfalls,
                $"{tool} fails with {error.Key}{condition}.",
                [.. error.Select(call => call.Run).Distinct()],
                [],
                []
            );
        }
    }

    /// <summary>
    /// Describes a condition that holds for all failing calls but for no successful call. The condition is either a missing parameter or a particular parameter
    /// value. Returns an empty string if there is no such condition.
    /// </summary>
    private static string DescribeFailureCondition(IReadOnlyList<RunToolCall> failing, IReadOnlyList<RunToolCall> succeeding)
    {
        var absent = succeeding[0]
            .Parameters!.Keys.Order(StringComparer.Ordinal)
            .FirstOrDefault(key => succeeding.All(call => call.Parameters!.ContainsKey(key)) && !failing.Any(call => call.Parameters!.ContainsKey(key)));
        if (absent is not null)
        {
            return $" when {absent} is left out";
        }

        var value = failing[0]
            .Parameters!.OrderBy(p => p.Key, StringComparer.Ordinal)
            .Where(p =>
                failing.All(call => call.Parameters!.GetValueOrDefault(p.Key) == p.Value)
                && !succeeding.Any(call => call.Parameters!.GetValueOrDefault(p.Key) == p.Value)
            )
            .Select(p => $" when {p.Key}={p.Value}")
            .FirstOrDefault();
        return value ?? "";
    }
}

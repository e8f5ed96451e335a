using System.CommandLine;
using System.Text.Json;
using Hyperspace.Tests.Network.Workloads;

namespace Hyperspace.Benchmarks.Workloads;

/// <summary>The <c>workload</c> command, which runs many seeds of the test network's randomized workload.</summary>
internal static class WorkloadCommand
{
    public static Command Create(Option<bool> json)
    {
        var seeds = new Option<int>("--seeds") { Description = "The number of seeds.", DefaultValueFactory = _ => 500 };
        var first = new Option<int>("--first") { Description = "The first seed.", DefaultValueFactory = _ => 1 };
        var command = new Command("workload", "Run random operations under random faults. If a rule is broken, print the history and exit with code 1.")
        {
            seeds,
            first,
        };
        command.SetAction(
            async (parsed, cancellationToken) =>
            {
                List<WorkloadResult> results = [];
                foreach (
                    var seed in Enumerable.Range(parsed.GetValue(first), parsed.GetValue(seeds)).TakeWhile(_ => !cancellationToken.IsCancellationRequested)
                )
                {
                    var result = await Workload.RunAsync(seed);
                    Console.Error.WriteLine(result.Failure is null ? $"Seed {seed} passed." : result.Report);
                    results.Add(result with { History = "" });
                }

                var total = new
                {
                    seeds = results.Count,
                    failedSeeds = results.Where(result => result.Failure is not null).Select(result => result.Seed).ToList(),
                    acknowledgedCalls = results.Sum(result => result.AcknowledgedCalls),
                    failedCalls = results.Sum(result => result.FailedCalls),
                    virtualHours = Math.Round(results.Sum(result => result.VirtualTime.TotalHours), 1),
                };
                Console.Out.WriteLine(
                    parsed.GetValue(json)
                        ? JsonSerializer.Serialize(total)
                        : $"{total.seeds - total.failedSeeds.Count} of {total.seeds} seeds passed, with {total.acknowledgedCalls} acknowledged and "
                            + $"{total.failedCalls} failed calls in {total.virtualHours} virtual hours. Failed seeds: [{string.Join(", ", total.failedSeeds)}]"
                );
                return total.failedSeeds.Count == 0 ? 0 : 1;
            }
        );
        return command;
    }
}

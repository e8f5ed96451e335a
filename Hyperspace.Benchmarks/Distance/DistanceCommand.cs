using System.CommandLine;
using Hyperspace.Benchmarks.Compare;

namespace Hyperspace.Benchmarks.Distance;

/// <summary>The <c>distance</c> command, which measures round trips and bytes of real peers on a delayed link.</summary>
internal static class DistanceCommand
{
    public static Command Create(Option<bool> json)
    {
        string[] parts = [.. DistanceScenario.CreateParts(TimeSpan.Zero).Select(part => part.Name)];
        var only = new Option<string[]>("--only")
        {
            Description = $"The parts to run: {string.Join(", ", parts)}. Can be repeated (default: all except workload).",
            AllowMultipleArgumentsPerToken = true,
        }.AcceptOnlyFromAmong(parts);
        var build = new Option<DirectoryInfo?>("--build")
        {
            Description = "The build to measure: a checkout built with -c Release, or a folder that contains its hyperspace.dll (default: this build).",
        };
        var baseline = new Option<DirectoryInfo?>("--baseline") { Description = "The build to compare with, in the same form (default: none)." };
        var roundTrips = new Option<int[]>("--round-trip")
        {
            Description = "The round-trip time of the link, in milliseconds. Can be repeated.",
            AllowMultipleArgumentsPerToken = true,
            DefaultValueFactory = _ => [300, 600],
        };
        var idleMinutes = new Option<double>("--idle-minutes")
        {
            Description = "The time during which idle traffic is counted, in minutes. Use at least 60 to include hourly timers.",
            DefaultValueFactory = _ => 8,
        };
        var peers = new Option<int>("--peers") { Description = "The number of peers in the workload part.", DefaultValueFactory = _ => 12 };
        var logs = new Option<DirectoryInfo?>("--logs") { Description = "The folder for the peers' logs and a trace of all TCP packets (default: none)." };
        var command = new Command(
            "distance",
            "Measure the round trips and bytes of real peers on a delayed link, and show each result with its target. Requires Linux, root and iproute2."
        )
        {
            only,
            build,
            baseline,
            roundTrips,
            idleMinutes,
            peers,
            logs,
        };
        command.SetAction(
            async (parsed, cancellationToken) =>
            {
                var folders = new[] { parsed.GetValue(build), parsed.GetValue(baseline) };
                var programs = folders.Select(folder => folder is null ? null : BuildLocator.FindProgram(folder)).ToList();
                var error =
                    !OperatingSystem.IsLinux() || !Environment.IsPrivilegedProcess ? "The delayed link uses network namespaces. Run as root on Linux."
                    : folders.Where((folder, i) => folder is not null && programs[i] is null).FirstOrDefault() is { } empty
                        ? $"No hyperspace.dll was found in {empty.FullName}. If this is a checkout, build it first: dotnet build -c Release Hyperspace.Host"
                    : parsed.GetValue(roundTrips)!.Any(ms => ms is < 1 or > 5000) ? "--round-trip must be from 1 to 5000."
                    : parsed.GetValue(idleMinutes) is not (> 0 and <= 1440) ? "--idle-minutes must be above 0 and at most 1440."
                    : parsed.GetValue(peers) is < 3 or > 120 ? "--peers must be from 3 to 120."
                    : null;
                if (error is not null)
                {
                    await Console.Error.WriteLineAsync(error);
                    return 2;
                }

                var settings = new DistanceSettings(
                    programs[0],
                    programs[1],
                    [.. parsed.GetValue(roundTrips)!.Distinct().Order()],
                    TimeSpan.FromMinutes(parsed.GetValue(idleMinutes)),
                    parsed.GetValue(peers),
                    parsed.GetValue(logs)
                );
                var report = await DistanceScenario.RunAsync(
                    settings,
                    parsed.GetValue(only) ?? [],
                    parsed.GetValue(json) ? _ => { } : Console.Error.WriteLine,
                    cancellationToken
                );
                Console.Out.WriteLine(parsed.GetValue(json) ? report.ToJson() : report.ToMarkdown());
                return 0;
            }
        );
        return command;
    }
}

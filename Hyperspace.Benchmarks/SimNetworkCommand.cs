using System.CommandLine;
using Hyperspace.Benchmarks.Simulation.Network;

namespace Hyperspace.Benchmarks;

/// <summary>The <c>sim network</c> command, which measures how a peer's traffic grows with the network.</summary>
internal static class SimNetworkCommand
{
    // Gives every size a similar number of searches and run time.
    private const double PeerHours = 10_000;
    private const double MinHours = 0.5;

    public static Command Create(Option<bool> json)
    {
        var peers = new Option<int[]>("--peers")
        {
            Description = "The number of online peers. Pass several values to run one simulation for each.",
            DefaultValueFactory = _ => [100, 1000, 10_000],
            AllowMultipleArgumentsPerToken = true,
        };
        var hours = new Option<double?>("--hours") { Description = "The duration, in virtual hours (default: from 24 for 100 peers to 0.5 for 100,000)." };
        var reachable = new Option<double>("--reachable") { Description = "The fraction of peers that are index peers.", DefaultValueFactory = _ => 0.1 };
        var dropping = new Option<double>("--dropping") { Description = "The fraction of index peers that drop requests." };
        var churn = new Option<double>("--churn") { Description = "The fraction of peers that are replaced per hour.", DefaultValueFactory = _ => 0.1 };
        var seed = new Option<int>("--seed") { Description = "The random seed.", DefaultValueFactory = _ => 1 };
        var plot = new Option<FileInfo?>("--plot") { Description = "Write an SVG plot of traffic against the number of peers to this file." };
        var replay = new Option<bool>("--replay")
        {
            Description = "Simulate the script of 'distance --only workload', and report the kilobytes of each phase.",
        };
        var command = new Command(
            "network",
            "Simulate searches, paid calls and runs on many peers, and report each peer's traffic and the share of tools found."
        )
        {
            peers,
            hours,
            reachable,
            dropping,
            churn,
            seed,
            plot,
            replay,
        };
        command.SetAction(parsed =>
        {
            if (parsed.GetValue(replay))
            {
                Console.Out.WriteLine("| Peers | Join | Searches | Calls | Runs | Total |\n|--:|--:|--:|--:|--:|--:|");
                Array.ForEach(parsed.GetValue(peers)!, count => Console.Out.WriteLine(WorkloadReplay.Run(count, parsed.GetValue(seed))));
                return 0;
            }

            var reports = parsed
                .GetValue(peers)!
                .Select(count => new NetworkSettings(
                    count,
                    parsed.GetValue(hours) ?? Math.Clamp(PeerHours / count, MinHours, 24),
                    parsed.GetValue(reachable),
                    parsed.GetValue(dropping),
                    parsed.GetValue(churn),
                    parsed.GetValue(seed)
                ))
                .Select(settings => new NetworkScenario(settings).Run(Console.Error.WriteLine))
                .ToList();
            if (parsed.GetValue(plot) is { } file)
            {
                File.WriteAllText(file.FullName, NetworkReport.Plot(reports));
            }

            Console.Out.WriteLine(parsed.GetValue(json) ? string.Join('\n', reports.Select(static r => r.ToJson())) : NetworkReport.ToMarkdown(reports));
            return 0;
        });
        return command;
    }
}

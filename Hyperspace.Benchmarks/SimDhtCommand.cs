using System.CommandLine;
using Hyperspace.Benchmarks.Simulation;
using Hyperspace.Benchmarks.Simulation.Dht;
using Hyperspace.Libp2p.Kademlia;

namespace Hyperspace.Benchmarks;

/// <summary>The <c>sim dht</c> command, which simulates Kademlia on many peers.</summary>
internal static class SimDhtCommand
{
    public static Command Create(Option<bool> json)
    {
        var peers = new Option<int[]>("--peers")
        {
            Description = "The number of peers. Pass several values to run one simulation for each.",
            DefaultValueFactory = _ => [1000],
            AllowMultipleArgumentsPerToken = true,
        };
        var lookups = new Option<int>("--lookups")
        {
            Description = "The number of records. Each is stored by one peer and looked up by another.",
            DefaultValueFactory = _ => 1000,
        };
        var loss = new Option<double>("--loss") { Description = "The fraction of packets that are lost." };
        var churn = new Option<double>("--churn")
        {
            Description = "The fraction of peers that leave per minute. They rejoin with empty state after one minute on average.",
        };
        var paths = new Option<int>("--paths")
        {
            Description = "The number of disjoint paths per lookup.",
            DefaultValueFactory = _ => new KademliaOptions().DisjointPaths,
        };
        var seed = new Option<int>("--seed") { Description = "The random seed.", DefaultValueFactory = _ => 1 };
        var plot = new Option<FileInfo?>("--plot") { Description = "Write an SVG plot of cost against the number of peers to this file." };
        var command = new Command("dht", "Simulate Kademlia on many peers and report the success rate, hops, messages and latency of lookups.")
        {
            peers,
            lookups,
            loss,
            churn,
            paths,
            seed,
            plot,
        };
        command.SetAction(parsed =>
        {
            var reports = parsed
                .GetValue(peers)!
                .Select(count =>
                    new DhtScenario
                    {
                        Peers = count,
                        Lookups = parsed.GetValue(lookups),
                        Seed = parsed.GetValue(seed),
                        Network = new NetworkModel { Loss = parsed.GetValue(loss) },
                        Churn = parsed.GetValue(churn) > 0 ? new ChurnModel(parsed.GetValue(churn)) : null,
                        Options = new KademliaOptions { DisjointPaths = parsed.GetValue(paths) },
                    }.Run(Console.Error.WriteLine)
                )
                .ToList();
            if (parsed.GetValue(plot) is { } file)
            {
                File.WriteAllText(file.FullName, DhtReport.Plot(reports));
            }

            Console.Out.WriteLine(parsed.GetValue(json) ? string.Join('\n', reports.Select(static r => r.ToJson())) : DhtReport.ToMarkdown(reports));
            return 0;
        });
        return command;
    }
}

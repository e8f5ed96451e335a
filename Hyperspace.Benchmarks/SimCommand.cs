using System.CommandLine;
using Hyperspace.Benchmarks.Simulation;
using Hyperspace.Benchmarks.Simulation.Attacks;
using Hyperspace.Benchmarks.Simulation.Gossip;
using Hyperspace.Libp2p.GossipSub;

namespace Hyperspace.Benchmarks;

/// <summary>The <c>sim</c> command, which simulates protocols in virtual time, in one process and without sockets.</summary>
internal static class SimCommand
{
    public static Command Create(Option<bool> json) =>
        new("sim", "Simulate protocols in virtual time, in one process and without sockets. The same seed produces the same run.")
        {
            CreateGossipCommand(json),
            CreateSoakCommand(json),
            SimDhtCommand.Create(json),
            SimNetworkCommand.Create(json),
        };

    private static Command CreateGossipCommand(Option<bool> json)
    {
        var peers = new Option<int[]>("--peers")
        {
            Description = "The number of honest peers. Pass several values to run one simulation for each.",
            DefaultValueFactory = _ => [1000],
            AllowMultipleArgumentsPerToken = true,
        };
        var messages = new Option<int>("--messages")
        {
            Description = "The number of messages. Each is published by a random peer.",
            DefaultValueFactory = _ => 100,
        };
        var interval = new Option<int>("--interval") { Description = "The interval between messages, in milliseconds.", DefaultValueFactory = _ => 500 };
        var size = new Option<int>("--size") { Description = "The payload size, in bytes.", DefaultValueFactory = _ => 256 };
        var dials = new Option<int>("--dials") { Description = "The number of connections that each peer dials.", DefaultValueFactory = _ => 20 };
        var loss = new Option<double>("--loss") { Description = "The fraction of RPCs that are lost." };
        var churn = new Option<double>("--churn") { Description = "The fraction of peers that leave per minute. They rejoin after one minute on average." };
        var partition = new Option<int>("--partition")
        {
            Description = "Partition the network into two halves for this many seconds, halfway through the messages.",
        };
        var attack = new Option<string?>("--attack") { Description = "The attack to simulate: " + string.Join(", ", AttackCatalogue.Names) + "." };
        attack.AcceptOnlyFromAmong([.. AttackCatalogue.Names]);
        var noScore = new Option<bool>("--no-score") { Description = "Disable peer scoring on honest peers, to show the effect of an attack without it." };
        var seed = new Option<int>("--seed") { Description = "The random seed.", DefaultValueFactory = _ => 1 };
        var plot = new Option<FileInfo?>("--plot") { Description = "Write an SVG plot of cost against the number of peers to this file." };

        var command = new Command("gossip", "Simulate GossipSub on many peers and report delivery, latency, hops, duplicates and bytes sent.")
        {
            peers,
            messages,
            interval,
            size,
            dials,
            loss,
            churn,
            partition,
            attack,
            noScore,
            seed,
            plot,
        };
        command.SetAction(parsed =>
        {
            var reports = new List<GossipReport>();
            foreach (var count in parsed.GetValue(peers)!)
            {
                reports.Add(
                    new GossipScenario
                    {
                        Peers = count,
                        Messages = parsed.GetValue(messages),
                        Interval = TimeSpan.FromMilliseconds(parsed.GetValue(interval)),
                        PayloadSize = parsed.GetValue(size),
                        Dials = parsed.GetValue(dials),
                        Network = new NetworkModel { Loss = parsed.GetValue(loss) },
                        Churn = parsed.GetValue(churn) > 0 ? new ChurnModel(parsed.GetValue(churn)) : null,
                        Partition = TimeSpan.FromSeconds(parsed.GetValue(partition)),
                        Attack = parsed.GetValue(attack) is { } name ? AttackCatalogue.Find(name) : null,
                        Parameters = parsed.GetValue(noScore) ? Unscored.Parameters : new GossipSubParameters(),
                        Seed = parsed.GetValue(seed),
                    }.Run(Console.Error.WriteLine)
                );
            }

            if (parsed.GetValue(plot) is { } file)
            {
                File.WriteAllText(file.FullName, GossipReport.Plot(reports));
            }

            Console.Out.WriteLine(parsed.GetValue(json) ? string.Join('\n', reports.Select(static r => r.ToJson())) : GossipReport.ToMarkdown(reports));
            return 0;
        });
        return command;
    }

    private static Command CreateSoakCommand(Option<bool> json)
    {
        var hours = new Option<double>("--hours") { Description = "The duration, in virtual hours.", DefaultValueFactory = _ => 24 };
        var peers = new Option<int>("--peers") { Description = "The number of peers.", DefaultValueFactory = _ => 60 };
        var seed = new Option<int>("--seed") { Description = "The random seed.", DefaultValueFactory = _ => 1 };
        var command = new Command("soak", "Simulate a day of gossip with churn and packet loss, and report router state sizes and memory use.")
        {
            hours,
            peers,
            seed,
        };
        command.SetAction(parsed =>
        {
            var samples = new GossipSoak
            {
                Hours = parsed.GetValue(hours),
                Peers = parsed.GetValue(peers),
                Seed = parsed.GetValue(seed),
            }.Run(Console.Error.WriteLine);
            Console.Out.WriteLine(
                parsed.GetValue(json)
                    ? System.Text.Json.JsonSerializer.Serialize(new { samples }, System.Text.Json.JsonSerializerOptions.Web)
                    : string.Join('\n', samples.Select(static s => s.ToRow()).Prepend(SoakSample.Heading))
            );
            return 0;
        });
        return command;
    }
}

using System.Diagnostics;
using System.Globalization;
using Hyperspace.Benchmarks.Loop;
using Hyperspace.Tests.Clusters;
using Hyperspace.Tests.Loop;

namespace Hyperspace.Benchmarks.Clusters;

/// <summary>
/// A fault injection scenario for a peer with three processes. The peer sells a tool to external buyers, buys their tool and stores data for agents. Meanwhile
/// its leader and members are killed and stopped, and its database is restarted, in rotation. Every acknowledged write is verified at the end.
/// </summary>
/// <param name="server">The server that hosts the peer's database.</param>
/// <param name="tell">Receives progress messages.</param>
/// <param name="older">
/// The <c>hyperspace.dll</c> of an older build that half of the processes run, or null to use only this build. With an older build, processes are only stopped
/// gracefully.
/// </param>
internal sealed class ClusterScenario(LocalPostgres server, Action<string> tell, string? older = null)
{
    private const int Standing = 2;
    private const int Payers = 3;
    private const int AtLeast = 3;

    private static readonly Goal[] Goals =
    [
        new(Disturbance.KillMember, "a member was killed", 20, 30),
        new(Disturbance.Kill, "the leader was killed", 20, 30),
        new(Disturbance.LeaveMember, "a member was stopped gracefully", 2, 2),
        new(Disturbance.Leave, "the leader was stopped gracefully", 2, 2),
        new(Disturbance.Restart, "the database restarted", 5, 5),
    ];

    // // There is no downtime target, because the downtime also depends on the older build.
    private static readonly Goal[] GoalsOfUpgrades = [new(Disturbance.Leave, "a process was stopped gracefully", null, null)];

    private readonly Action<string> _tell = tell;
    private readonly Silences _ofAgents = new(tell);
    private readonly Silences _ofBuyers = new(tell);

    /// <summary>The maximum downtime, in seconds, that an agent and a buyer may see after one kind of fault.</summary>
    private sealed record Goal(Disturbance Disturbance, string Name, double? ForAgents, double? ForBuyers);

    /// <summary>The interval between faults, during which the workloads run and a restarted follower warms up.</summary>
    public TimeSpan Calm { get; init; } = TimeSpan.FromSeconds(15);

    /// <summary>Injects faults until the duration has elapsed and every kind of fault has occurred at least once.</summary>
    public async Task<LoopReport> RunAsync(TimeSpan duration, CancellationToken cancellationToken)
    {
        var database = await server.CreateDatabaseAsync();
        await using var pair = await PaidPair.StartAsync(
            side => side == "payee" ? ClusterProcesses.Environment(database) : new Dictionary<string, string> { ["HYPERSPACE_MAX_CREDIT"] = "1000" },
            older
        );
        await pair.AddPayersAsync(Payers - 1);
        await Task.WhenAll(pair.Payers.Select(pair.OfferAsync));
        await using var processes = await ClusterProcesses.StartAsync(pair, database, older is null ? Standing : 1, older);
        var (agents, buyers, own) = (new AgentLoad(pair, _ofAgents), new BuyerLoad(pair, _ofBuyers), new BuyerLoad(pair, _ofAgents, isReversed: true));
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        Task[] load =
        [
            EndAfterAsync(Task.WhenAll(agents.RunAsync(stop.Token), own.RunAsync(stop.Token)), _ofAgents),
            EndAfterAsync(buyers.RunAsync(stop.Token), _ofBuyers),
        ];
        var goals = older is null ? Goals : GoalsOfUpgrades;
        var counts = new int[goals.Length];
        var clock = Stopwatch.StartNew();
        for (var i = 0; i < Math.Max(AtLeast, goals.Length) || clock.Elapsed < duration; i++)
        {
            var (disturbance, name, _, _) = goals[i % goals.Length];
            await Task.Delay(Calm, cancellationToken);
            var member = disturbance is Disturbance.KillMember or Disturbance.LeaveMember ? await processes.BusyMemberAsync() : 0;
            _ofAgents.Begin(disturbance);
            _ofBuyers.Begin(disturbance);
            await (
                disturbance switch
                {
                    Disturbance.Restart => server.RestartAsync(isCrash: false),
                    Disturbance.Kill or Disturbance.Leave => processes.ReplaceAsync(disturbance == Disturbance.Kill),
                    _ => processes.ReplaceMemberAsync(member, disturbance == Disturbance.KillMember),
                }
            ).WaitAsync(cancellationToken);
            counts[i % goals.Length]++;
            _tell(
                string.Create(
                    CultureInfo.InvariantCulture,
                    $"{clock.Elapsed.TotalSeconds:0} s: {name}; {buyers.Answered} calls sold, {own.Answered} bought, {agents.Acknowledged} writes "
                        + $"acknowledged"
                )
            );
        }

        await Task.Delay(Calm, cancellationToken);
        await stop.CancelAsync();
        await Task.WhenAll(load);
        return new LoopReport([
            .. await agents.LossesAsync(),
            .. await buyers.BooksAsync(),
            .. await own.BooksAsync(),
            .. goals.SelectMany((goal, i) => SilencesOf(goal, counts[i])),
            .. older is null ? [] : UpgradesOf(processes),
        ]);
    }

    /// <summary>Stops tracking downtime as soon as a workload ends, so that waiting for other workloads does not count as downtime.</summary>
    private static async Task EndAfterAsync(Task load, Silences silences)
    {
        await load;
        silences.End();
    }

    private static Figure[] UpgradesOf(ClusterProcesses processes) =>
        [
            new("failovers from the older build to this build", processes.Upgrades, "", AtLeast: 1),
            new("failovers from this build to the older build", processes.Downgrades, "", AtLeast: 1),
        ];

    private Figure[] SilencesOf(Goal goal, int count) =>
        [
            new(
                $"maximum agent downtime after {goal.Name}, {count}×",
                _ofAgents.SecondsAfter(goal.Disturbance),
                "s",
                AtMost: goal.ForAgents
            ),
            new($"maximum external buyer downtime after {goal.Name}", _ofBuyers.SecondsAfter(goal.Disturbance), "s", AtMost: goal.ForBuyers),
        ];
}

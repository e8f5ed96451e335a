using System.Diagnostics;
using System.Globalization;
using Hyperspace.Benchmarks.Loop;
using Hyperspace.Tests.Clusters;
using Hyperspace.Tests.Loop;

namespace Hyperspace.Benchmarks.Clusters;

/// <summary>
/// A fault injection scenario for a peer with three processes. The peer sells a tool to external buyers, buys their tool and stores data for agents. Meanwhile
/// its leader and followers are killed and stopped, and its database is restarted, in rotation. Every acknowledged write is verified at the end.
/// </summary>
/// <param name="server">The server that hosts the peer's database.</param>
/// <param name="progress">Receives progress messages.</param>
/// <param name="baselineProgram">
/// The <c>hyperspace.dll</c> of an older build that the first leader runs, or null to use only this build. With an older build, processes are only stopped
/// gracefully.
/// </param>
internal sealed class ClusterScenario(LocalPostgres server, Action<string> progress, string? baselineProgram = null)
{
    private const int FollowerCount = 2;
    private const int Payers = 3;
    private const int MinFaults = 3;

    // The payers stand for other machines, so their background recompilation must not take CPU time from a failover.
    private static readonly Dictionary<string, string> PayerSettings = new()
    {
        ["HYPERSPACE_MAX_CREDIT"] = "1000",
        ["DOTNET_TC_CallCountingDelayMs"] = "FFFFFF",
    };

    private static readonly Goal[] Goals =
    [
        new(ClusterFault.KillFollower, "a follower was killed", 20, 30),
        new(ClusterFault.KillLeader, "the leader was killed", 20, 30),
        new(ClusterFault.StopFollower, "a follower was stopped gracefully", 2, 2),
        new(ClusterFault.StopLeader, "the leader was stopped gracefully", 2, 2),
        new(ClusterFault.RestartDatabase, "the database restarted", 5, 5),
        new(ClusterFault.IsolateFollower, "a follower was cut off", 20, 30),
        new(ClusterFault.IsolateLeader, "the leader was cut off", 20, 30),
    ];

    // There is no downtime target, because the downtime also depends on the older build.
    private static readonly Goal[] UpgradeGoals = [new(ClusterFault.StopLeader, "a process was stopped gracefully", null, null)];

    private readonly Action<string> _progress = progress;
    private readonly DowntimeTracker _agentDowntime = new(progress);
    private readonly DowntimeTracker _buyerDowntime = new(progress);

    /// <summary>The maximum downtime, in seconds, that an agent and a buyer may see after one kind of fault.</summary>
    private sealed record Goal(ClusterFault Fault, string Name, double? MaxAgentDowntime, double? MaxBuyerDowntime);

    /// <summary>The interval between faults, during which the workloads run and a restarted follower warms up.</summary>
    public TimeSpan FaultInterval { get; init; } = TimeSpan.FromSeconds(15);

    /// <summary>The program of all processes except the baseline's, or null for the current build.</summary>
    public string? Program { get; init; }

    /// <summary>The faults that need no privileges.</summary>
    public static ClusterFault[] DefaultFaults =>
        [ClusterFault.KillFollower, ClusterFault.KillLeader, ClusterFault.StopFollower, ClusterFault.StopLeader, ClusterFault.RestartDatabase];

    /// <summary>The faults to inject, in rotation.</summary>
    public IReadOnlyList<ClusterFault> Faults { get; init; } = DefaultFaults;

    /// <summary>Cuts a process off from the listed processes for a while. Required for the faults that isolate a process.</summary>
    public Func<int, IEnumerable<int>, Task>? IsolateAsync { get; init; }

    /// <summary>Injects faults until the duration has elapsed and every kind of fault has occurred at least once.</summary>
    public async Task<FigureReport> RunAsync(TimeSpan duration, CancellationToken cancellationToken)
    {
        var database = await server.CreateDatabaseAsync();
        await using var pair = await PaidPair.StartAsync(
            side => side == "payee" ? ClusterProcesses.CreateEnvironment(database) : PayerSettings,
            baselineProgram ?? Program,
            Program
        );
        await pair.AddPayersAsync(Payers - 1);
        await Task.WhenAll(pair.Payers.Select(pair.OfferAsync));
        await using var processes = await ClusterProcesses.StartAsync(pair, database, baselineProgram is null ? FollowerCount : 1, baselineProgram);
        await (baselineProgram is null ? processes.WaitForFollowersAsync() : Task.CompletedTask);
        var (agents, buyers, localBuyers) = (
            new AgentLoad(pair, _agentDowntime),
            new BuyerLoad(pair, _buyerDowntime),
            new BuyerLoad(pair, _agentDowntime, isReversed: true)
        );
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        Task[] load =
        [
            EndAfterAsync(Task.WhenAll(agents.RunAsync(stop.Token), localBuyers.RunAsync(stop.Token)), _agentDowntime),
            EndAfterAsync(buyers.RunAsync(stop.Token), _buyerDowntime),
        ];
        var faults = Faults.Select(fault => Goals.Single(goal => goal.Fault == fault)).ToArray();
        var goals = baselineProgram is null ? faults : UpgradeGoals;
        var counts = new int[goals.Length];
        var clock = Stopwatch.StartNew();
        for (var i = 0; i < Math.Max(MinFaults, goals.Length) || clock.Elapsed < duration; i++)
        {
            var (fault, name, _, _) = goals[i % goals.Length];
            await Task.Delay(FaultInterval, cancellationToken);
            await InjectAsync(fault, pair, processes).WaitAsync(cancellationToken);
            counts[i % goals.Length]++;
            _progress(
                string.Create(
                    CultureInfo.InvariantCulture,
                    $"{clock.Elapsed.TotalSeconds:0} s: {name}; {buyers.Succeeded} calls sold, {localBuyers.Succeeded} bought, {agents.Acknowledged} writes "
                        + $"acknowledged"
                )
            );
        }

        await Task.Delay(FaultInterval, cancellationToken);
        await stop.CancelAsync();
        await Task.WhenAll(load);
        return new FigureReport([
            .. await agents.MeasureLossesAsync(),
            .. await buyers.AuditAsync(),
            .. await localBuyers.AuditAsync(),
            .. goals.SelectMany((goal, i) => GetDowntimeFigures(goal, counts[i])),
            .. baselineProgram is null ? [] : GetUpgradeFigures(processes),
        ]);
    }

    private async Task InjectAsync(ClusterFault fault, PaidPair pair, ClusterProcesses processes)
    {
        var follower = fault is ClusterFault.RestartDatabase or ClusterFault.KillLeader or ClusterFault.StopLeader
            ? 0
            : await processes.FindBusyFollowerAsync();
        _agentDowntime.Begin(fault);
        _buyerDowntime.Begin(fault);
        await (
            fault switch
            {
                ClusterFault.RestartDatabase => server.RestartAsync(isCrash: false),
                ClusterFault.KillLeader or ClusterFault.StopLeader => processes.ReplaceLeaderAsync(fault == ClusterFault.KillLeader),
                ClusterFault.IsolateFollower => IsolateAsync!(follower, [pair.Payee.ProcessId, .. await processes.GetFollowerIdsAsync()]),
                ClusterFault.IsolateLeader => IsolateAsync!(pair.Payee.ProcessId, await processes.GetFollowerIdsAsync()),
                _ => processes.ReplaceFollowerAsync(follower, fault == ClusterFault.KillFollower),
            }
        );
    }

    /// <summary>Stops tracking downtime as soon as a workload ends, so that waiting for other workloads does not count as downtime.</summary>
    private static async Task EndAfterAsync(Task load, DowntimeTracker downtime)
    {
        await load;
        downtime.End();
    }

    private static Figure[] GetUpgradeFigures(ClusterProcesses processes) =>
        [new("failovers from the older build to this build", processes.Upgrades, "", AtLeast: 1)];

    private Figure[] GetDowntimeFigures(Goal goal, int count) =>
        [
            new($"maximum agent downtime after {goal.Name}, {count}×", _agentDowntime.GetMaxDowntimeSeconds(goal.Fault), "s", AtMost: goal.MaxAgentDowntime),
            new($"maximum external buyer downtime after {goal.Name}", _buyerDowntime.GetMaxDowntimeSeconds(goal.Fault), "s", AtMost: goal.MaxBuyerDowntime),
        ];
}

using System.Diagnostics;
using System.Globalization;
using Hyperspace.Benchmarks.Loop;
using Hyperspace.Tests.Clusters;
using Hyperspace.Tests.Loop;

namespace Hyperspace.Benchmarks.Clusters;

/// <summary>
/// A peer of three processes sells a tool to buyers outside, buys theirs, and keeps what agents record, while its gateway and its members are killed and
/// stopped and its database is restarted, in turn. At the end everything that was acknowledged is looked for.
/// </summary>
/// <param name="server">Has the peer's database.</param>
/// <param name="tell">Told how far it is.</param>
/// <param name="older">The <c>hyperspace.dll</c> of an older build, which runs half of the processes: those are only told to stop. Null: there is none.</param>
internal sealed class ClusterScenario(LocalPostgres server, Action<string> tell, string? older = null)
{
    private const int Standing = 2;
    private const int Payers = 3;
    private const int AtLeast = 3;

    private static readonly Goal[] Goals =
    [
        new(Disturbance.KillMember, "a member was killed", 20, 30),
        new(Disturbance.Kill, "the gateway was killed", 20, 30),
        new(Disturbance.LeaveMember, "a member was told to stop", 2, 2),
        new(Disturbance.Leave, "the gateway was told to stop", 2, 2),
        new(Disturbance.Restart, "the database restarted", 5, 5),
    ];

    // How long it takes is the older build's matter, too.
    private static readonly Goal[] GoalsOfUpgrades = [new(Disturbance.Leave, "a process was told to stop", null, null)];

    private readonly Action<string> _tell = tell;
    private readonly Silences _ofAgents = new(tell);
    private readonly Silences _ofBuyers = new(tell);

    /// <summary>The longest silence of an agent and of a buyer, in seconds.</summary>
    private sealed record Goal(Disturbance Disturbance, string Name, double? ForAgents, double? ForBuyers);

    /// <summary>Between two disturbances everybody works, and who stands by anew warms up.</summary>
    public TimeSpan Calm { get; init; } = TimeSpan.FromSeconds(15);

    /// <summary>Disturbs the peer until the time is over, each way once at least.</summary>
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
                    $"{clock.Elapsed.TotalSeconds:0} s: {name}; {buyers.Answered} calls sold, {own.Answered} bought, {agents.Acknowledged} things recorded"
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

    /// <summary>The time that others take to end is no silence.</summary>
    private static async Task EndAfterAsync(Task load, Silences silences)
    {
        await load;
        silences.End();
    }

    private static Figure[] UpgradesOf(ClusterProcesses processes) =>
        [
            new("takeovers by this build from the older one", processes.Upgrades, "", AtLeast: 1),
            new("takeovers by the older build from this one", processes.Downgrades, "", AtLeast: 1),
        ];

    private Figure[] SilencesOf(Goal goal, int count) =>
        [
            new(
                $"longest time without an answer for an agent after {goal.Name}, {count}×",
                _ofAgents.SecondsAfter(goal.Disturbance),
                "s",
                AtMost: goal.ForAgents
            ),
            new($"the same for a buyer outside after {goal.Name}", _ofBuyers.SecondsAfter(goal.Disturbance), "s", AtMost: goal.ForBuyers),
        ];
}

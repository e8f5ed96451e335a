using System.Collections.Concurrent;
using System.Text.Json.Nodes;
using Hyperspace.Benchmarks.Loop;
using Hyperspace.Contracts;
using Hyperspace.Host.Common;
using Hyperspace.Tests.Loop;

namespace Hyperspace.Benchmarks.Clusters;

/// <summary>
/// A workload of three agents that call the payee's current leader. One begins sessions, one records runs and one stores notes. Every acknowledged write is
/// verified at the end.
/// </summary>
internal sealed class AgentLoad(PaidPair pair, Silences silences)
{
    private const string TaskType = "cluster";
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(100);

    private static readonly Work[] All =
    [
        new("sessions", "state.begin", _ => new JsonObject { ["budget"] = new JsonObject { ["max"] = 1 } }, "id", "state.get", "sessionId"),
        new("notes", "memory.store", number => new JsonObject { ["content"] = $"The number is {number}." }, "id", "memory.get", "id"),
        new(
            "runs",
            "selfImproving.recordTrajectory",
            number => new JsonObject
            {
                ["taskType"] = TaskType,
                ["steps"] = new JsonArray(new JsonObject { ["name"] = "count" }),
                ["reward"] = 1,
                ["input"] = $"count to {number}",
            },
            "trajectoryId",
            "selfImproving.get",
            "trajectoryId"
        ),
    ];

    private readonly ConcurrentQueue<(Work Work, string Id)> _acknowledged = new();

    private sealed record Work(string Name, string Method, Func<int, JsonObject> Parameters, string Id, string Find, string By);

    /// <summary>The number of acknowledged writes.</summary>
    public int Acknowledged => _acknowledged.Count;

    /// <summary>Runs the agents until the token is canceled.</summary>
    public Task RunAsync(CancellationToken stop) => Task.WhenAll(All.Select(work => RunAsync(work, stop)));

    /// <summary>Returns the number of acknowledged writes of each kind that can no longer be found.</summary>
    public async Task<IReadOnlyList<Figure>> LossesAsync()
    {
        var lost = new ConcurrentBag<Work>();
        await Parallel.ForEachAsync(_acknowledged, async (one, cancellationToken) =>
        {
            try
            {
                var find = new JsonObject { [one.Work.By] = one.Id };
                if (one.Work.Find == "selfImproving.get")
                {
                    find["taskType"] = TaskType;
                }

                await pair.Payee.Api.CallAsync(one.Work.Find, find, cancellationToken);
            }
            catch (CommandException e) when (e.Code is ErrorCodes.NotFound or ErrorCodes.SessionNotFound)
            {
                lost.Add(one.Work);
            }
        });
        return
        [
            .. All.Select(work => new Figure(
                $"acknowledged {work.Name} lost",
                lost.Count(one => one == work),
                $"of {_acknowledged.Count(one => one.Work == work)}",
                AtMost: 0
            )),
        ];
    }

    private async Task RunAsync(Work work, CancellationToken stop)
    {
        var caller = silences.Add(work.Name);
        for (var number = 0; !stop.IsCancellationRequested; number++)
        {
            try
            {
                var reply = await pair.Payee.Api.CallAsync(work.Method, work.Parameters(number), CancellationToken.None);
                _acknowledged.Enqueue((work, reply![work.Id]!.GetValue<string>()));
                caller.Answered();
            }
            catch (Exception e) when (e is CommandException or ObjectDisposedException)
            {
                // // The process or its database is down. The next call may reach another process.
            }

            await Task.Delay(Pause, stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }
}

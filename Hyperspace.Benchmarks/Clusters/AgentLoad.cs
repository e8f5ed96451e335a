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
internal sealed class AgentLoad(PaidPair pair, DowntimeTracker downtime)
{
    private const string TaskType = "cluster";
    private static readonly TimeSpan CallInterval = TimeSpan.FromMilliseconds(100);

    private static readonly Workload[] Workloads =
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
            "runs.list",
            "id"
        ),
    ];

    private readonly ConcurrentQueue<(Workload Work, string Id)> _acknowledged = new();

    private sealed record Workload(
        string Name,
        string Method,
        Func<int, JsonObject> Parameters,
        string IdProperty,
        string LookupMethod,
        string LookupParameter
    );

    /// <summary>The number of acknowledged writes.</summary>
    public int Acknowledged => _acknowledged.Count;

    /// <summary>Runs the agents until the token is canceled.</summary>
    public Task RunAsync(CancellationToken stop) => Task.WhenAll(Workloads.Select(work => RunAsync(work, stop)));

    /// <summary>Returns the number of acknowledged writes of each kind that can no longer be found.</summary>
    public async Task<IReadOnlyList<Figure>> MeasureLossesAsync()
    {
        var lost = new ConcurrentBag<Workload>();
        await Parallel.ForEachAsync(_acknowledged, async (one, cancellationToken) =>
        {
            try
            {
                var find = new JsonObject { [one.Work.LookupParameter] = one.Id };
                if (await pair.Payee.Api.CallAsync(one.Work.LookupMethod, find, cancellationToken) is JsonArray { Count: 0 })
                {
                    lost.Add(one.Work);
                }
            }
            catch (CommandException e) when (e.Code is ErrorCodes.NotFound or ErrorCodes.SessionNotFound)
            {
                lost.Add(one.Work);
            }
        });
        return
        [
            .. Workloads.Select(work => new Figure(
                $"acknowledged {work.Name} lost",
                lost.Count(one => one == work),
                $"of {_acknowledged.Count(one => one.Work == work)}",
                AtMost: 0
            )),
        ];
    }

    private async Task RunAsync(Workload work, CancellationToken stop)
    {
        var caller = downtime.Add(work.Name);
        for (var number = 0; !stop.IsCancellationRequested; number++)
        {
            try
            {
                var reply = await pair.Payee.Api.CallAsync(work.Method, work.Parameters(number), CancellationToken.None);
                _acknowledged.Enqueue((work, reply![work.IdProperty]!.GetValue<string>()));
                caller.RecordResponse();
            }
            catch (Exception e) when (e is CommandException or ObjectDisposedException)
            {
                // The process or its database is down. The next call may reach another process.
            }

            await Task.Delay(CallInterval, stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }
}

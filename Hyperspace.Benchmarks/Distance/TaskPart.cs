using System.Text.Json.Nodes;

namespace Hyperspace.Benchmarks.Distance;

/// <summary>Measures a paid one-step task, and tasks whose first worker is silently lost while a second worker is idle.</summary>
internal sealed class TaskPart : IDistancePart
{
    private const int MaxTasks = 8;
    private static readonly DistanceRow OneStep = new("one-step task") { MaxRoundTrips = 2 };
    private static readonly DistanceRow LostBefore = new("task, first worker lost before the request") { MaxRoundTrips = 14 };
    private static readonly DistanceRow LostDuring = new("task, first worker lost while working") { MaxRoundTrips = 14 };

    public string Name => "task";

    public IReadOnlyList<DistanceRow> Rows => [OneStep, LostBefore, LostDuring];

    public async Task RunAsync(Trial trial)
    {
        var caller = await trial.StartPeerAsync("caller");
        var hasCircles = await caller.HasCirclesAsync();
        var (translators, reviewers) = (new WorkerPair("translate"), new WorkerPair("proofread"));
        foreach (var pair in new[] { translators, reviewers })
        {
            await pair.StartAsync(trial);
        }

        await Task.WhenAll(WarmUpAsync(translators), WarmUpAsync(reviewers));
        await trial.BeginMeasuringAsync();
        await trial.TimeAfterPausesAsync(OneStep, _ => RunTaskAsync(translators));
        await trial.PauseAsync();

        // Each case has its own workers, so that the baseline's long waits overlap.
        translators.LastWorker!.Host.Drop();
        reviewers.DropNextWorker();
        await Task.WhenAll(trial.RecordAsync(LostBefore, TimeReplacementAsync), trial.TimeOnceAsync(LostDuring, () => RunTaskAsync(reviewers)));

        async Task WarmUpAsync(WorkerPair pair)
        {
            await pair.WarmUpAsync(trial);
            await pair.WaitUntilFoundAsync(trial, caller);
            await RunTaskAsync(pair);
            await RunTaskAsync(pair);
        }

        // The caller may choose the other worker first, so tasks are repeated until one needs a second attempt. The slowest task counts.
        async Task<double> TimeReplacementAsync()
        {
            var (slowest, attempts) = (0.0, 0);
            for (var i = 0; i < MaxTasks && attempts < 2; i++)
            {
                slowest = Math.Max(slowest, (await Trial.TimeAsync(async () => attempts = await RunTaskAsync(translators))).TotalMilliseconds);
            }

            trial.Report(attempts < 2 ? $"none of {MaxTasks} tasks was sent to the lost worker" : "a task was sent to the lost worker");
            return slowest;
        }

        Task<int> RunTaskAsync(WorkerPair pair)
        {
            var task = new JsonObject { ["taskType"] = pair.TaskType };
            if (hasCircles)
            {
                task["audience"] = "public";
            }

            return DelegateAsync(caller, task);
        }
    }

    /// <summary>Runs a task, and returns the number of workers that were tried.</summary>
    private static async Task<int> DelegateAsync(LinkPeer caller, JsonObject task)
    {
        (task["task"], task["budget"]) = ("The parcel arrives on Monday.", 10 * ToolCatalog.Price);
        var result = await caller.CallAsync("recursive.run", task);
        LinkPeer.Require(result["status"]!.GetValue<string>() == "completed", $"The task failed: {result["error"]}");
        return result["steps"]![0]!["attempts"]!.GetValue<int>();
    }

    /// <summary>Two peers that serve the same task type at the same price.</summary>
    private sealed class WorkerPair(string taskType)
    {
        private const int MaxSearches = 60;
        private readonly List<(LinkPeer Peer, string ToolId)> _workers = [];
        private bool _isDropPending;

        public string TaskType => taskType;

        /// <summary>The worker that received the latest task.</summary>
        public LinkPeer? LastWorker { get; private set; }

        public async Task StartAsync(Trial trial)
        {
            for (var i = 1; i <= 2; i++)
            {
                var worker = await trial.StartPeerAsync($"{taskType}{i}");
                _workers.Add((worker, await worker.ServeAsync(taskType, () => OnTask(worker))));
            }
        }

        /// <summary>Makes each worker pay the other for a task. This compiles the code of the worker that the caller does not choose.</summary>
        public Task WarmUpAsync(Trial trial) =>
            Task.WhenAll(
                _workers.Select(
                    async (worker, i) =>
                    {
                        await WaitUntilFoundAsync(trial, worker.Peer);
                        var step = new JsonObject
                        {
                            ["id"] = "only",
                            ["tool"] = _workers[1 - i].ToolId,
                            ["input"] = new JsonObject { ["message"] = "Warm up." },
                        };
                        await DelegateAsync(worker.Peer, new JsonObject { ["plan"] = new JsonObject { ["steps"] = new JsonArray(step) } });
                    }
                )
            );

        public async Task WaitUntilFoundAsync(Trial trial, LinkPeer caller)
        {
            for (var i = 0; _workers.Select(worker => worker.ToolId).Except(await caller.DiscoverAsync(taskType)).Any(); i++)
            {
                LinkPeer.Require(i < MaxSearches, $"{MaxSearches} searches by {caller.Host.Name} did not find both workers for '{taskType}'.");
                await trial.PauseAsync();
            }
        }

        /// <summary>Drops the host of the next worker that receives a task, before the worker responds.</summary>
        public void DropNextWorker() => Volatile.Write(ref _isDropPending, true);

        private void OnTask(LinkPeer worker)
        {
            LastWorker = worker;
            if (Interlocked.Exchange(ref _isDropPending, false))
            {
                worker.Host.Drop();
            }
        }
    }
}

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

        async Task<int> RunTaskAsync(WorkerPair pair)
        {
            var task = new JsonObject
            {
                ["task"] = "The parcel arrives on Monday.",
                ["taskType"] = pair.TaskType,
                ["budget"] = 10 * ToolCatalog.Price,
            };
            if (hasCircles)
            {
                task["audience"] = "public";
            }

            var result = await caller.CallAsync("recursive.run", task);
            LinkPeer.Require(result["status"]!.GetValue<string>() == "completed", $"The task failed: {result["error"]}");
            return result["steps"]![0]!["attempts"]!.GetValue<int>();
        }
    }

    /// <summary>Two peers that serve the same task type at the same price.</summary>
    private sealed class WorkerPair(string taskType)
    {
        private const int MaxSearches = 60;
        private readonly List<LinkPeer> _workers = [];
        private bool _isDropPending;

        public string TaskType => taskType;

        /// <summary>The worker that received the latest task.</summary>
        public LinkPeer? LastWorker { get; private set; }

        public async Task StartAsync(Trial trial)
        {
            for (var i = 1; i <= 2; i++)
            {
                var worker = await trial.StartPeerAsync($"{taskType}{i}");
                _workers.Add(worker);
                await worker.ServeAsync(taskType, () => OnTask(worker));
            }
        }

        public async Task WaitUntilFoundAsync(Trial trial, LinkPeer caller)
        {
            for (var i = 0; await caller.DiscoverAsync(taskType) is var found && !_workers.All(worker => found.Any(id => IsOfferedBy(worker, id))); i++)
            {
                LinkPeer.Require(i < MaxSearches, $"{MaxSearches} searches did not find both workers for '{taskType}'.");
                await trial.PauseAsync();
            }
        }

        /// <summary>Drops the host of the next worker that receives a task, before the worker responds.</summary>
        public void DropNextWorker() => Volatile.Write(ref _isDropPending, true);

        private static bool IsOfferedBy(LinkPeer worker, string toolId) => toolId.StartsWith(worker.PeerId, StringComparison.Ordinal);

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

using Hyperspace.Actors.Recursive.Common;
using Hyperspace.Actors.Tools.Queueing;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Actors.Recursive.Routing;

/// <summary>The latest calls of this peer's steps, from which it knows the usual duration and price of their work. This type is thread-safe.</summary>
internal sealed class RecentSteps(TimeProvider time)
{
    private const int Capacity = 2048;
    private const double Percentile = 0.9;

    // Honest steps vary twentyfold, so a few siblings prove little.
    private const double RatioForOneSibling = 20;

    private readonly Lock _gate = new();
    private readonly Queue<Call> _calls = [];
    private readonly Dictionary<ToolId, (Call Call, long At)> _answers = [];

    /// <summary>Records the start of a call, and returns the action that records whether it was answered.</summary>
    public Action<bool> Begin(string job, DiscoveredTool worker)
    {
        var call = new Call(job, worker, time.GetTimestamp());
        lock (_gate)
        {
            _calls.Enqueue(call);
            if (_calls.Count > Capacity)
            {
                _calls.Dequeue();
            }
        }

        return isAnswered => End(call, isAnswered);
    }

    /// <summary>Returns whether a worker has answered one of this peer's steps.</summary>
    public bool HasAnswered(ToolId worker)
    {
        lock (_gate)
        {
            return _answers.ContainsKey(worker);
        }
    }

    /// <summary>Returns the workers of a name that have answered so recently that they may only be restarting, with their prices at that time.</summary>
    public List<DiscoveredTool> ListRecentWorkers(string name)
    {
        lock (_gate)
        {
            return
            [
                .. from answer in _answers.Values
                where answer.Call.Worker.Definition.Name == name && time.GetElapsedTime(answer.At) < QueueLimits.OutageTimeout
                select answer.Call.Worker,
            ];
        }
    }

    /// <summary>Returns the highest price of the latest calls in micro-units, by the name of their workers.</summary>
    public Dictionary<string, ulong> GetHighestPrices()
    {
        lock (_gate)
        {
            var byName = _calls.GroupBy(call => call.Worker.Definition.Name, call => call.Worker.Definition.Price.MicroUnits);
            return byName.ToDictionary(prices => prices.Key, prices => prices.Max());
        }
    }

    /// <summary>Returns whether a step has taken far longer than its siblings, which are the job's steps of the same type at other workers.</summary>
    public bool IsSlow(string job, string name, ToolId worker, TimeSpan age)
    {
        lock (_gate)
        {
            var siblings = _calls.Where(call => !call.HasFailed && call.Job == job && call.Worker.Definition.Name == name && call.Worker.Id != worker).ToList();
            var answered = siblings.Where(call => call.Duration is not null).CountBy(call => call.Worker.Id).ToDictionary();

            // Short steps end first, so running ones count with their age. Workers that never answer cannot vouch for each other.
            var durations = siblings.Where(call => answered.ContainsKey(call.Worker.Id)).Select(call => call.Duration ?? time.GetElapsedTime(call.StartedAt));
            return answered.Count > 0 && age > GetSlowAge([.. durations], answered.Values.Sum());
        }
    }

    /// <summary>Returns the time for which a worker has held steps without answering any. Returns zero if its earlier answers explain that time.</summary>
    public TimeSpan GetSilence(ToolId worker)
    {
        lock (_gate)
        {
            if (_calls.FirstOrDefault(call => call.Duration is null && call.Worker.Id == worker) is not { } oldest)
            {
                return TimeSpan.Zero;
            }

            var silence = time.GetElapsedTime(_answers.TryGetValue(worker, out var last) ? Math.Max(last.At, oldest.StartedAt) : oldest.StartedAt);
            var own = _calls.Where(call => !call.HasFailed && call.Worker.Id == worker).Select(call => call.Duration).OfType<TimeSpan>().ToList();
            return own.Count == 0 || silence > GetSlowAge(own, own.Count) ? silence : TimeSpan.Zero;
        }
    }

    private static TimeSpan GetSlowAge(List<TimeSpan> durations, int answers) =>
        durations.Order().ElementAt((int)(Percentile * durations.Count)) * (TaskLimits.SlowStepRatio + (RatioForOneSibling / answers));

    private void End(Call call, bool isAnswered)
    {
        lock (_gate)
        {
            if (_answers.Count >= QueueLimits.MaxRememberedTargets)
            {
                _answers.Clear();
            }

            call.HasFailed = !isAnswered;
            call.Duration = time.GetElapsedTime(call.StartedAt);
            if (isAnswered)
            {
                _answers[call.Worker.Id] = (call, time.GetTimestamp());
            }
        }
    }

    private sealed record Call(string Job, DiscoveredTool Worker, long StartedAt)
    {
        public TimeSpan? Duration { get; set; }

        public bool HasFailed { get; set; }
    }
}

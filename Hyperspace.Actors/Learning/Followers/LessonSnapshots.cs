using Hyperspace.Actors.Learning.Delivery;
using Hyperspace.Actors.Learning.Delivery.Retrieval;
using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;

namespace Hyperspace.Actors.Learning.Followers;

/// <summary>A follower's copies of the lessons that its agents may receive. A pass with a later version renews one. This type is thread-safe.</summary>
internal sealed class LessonSnapshots(LeaderLink leader, IPeerDirectory directory, TimeProvider time)
{
    private const int MaxSnapshots = 16_384;
    private const int MaxLessons = 250_000;

    private readonly Lock _gate = new();
    private readonly Dictionary<(string Partition, WorkCaller? Caller, long Offer), Snapshot> _snapshots = [];

    // Replaced snapshots count too, so the cache is emptied earlier than it must be.
    private int _fetchedLessons;

    /// <summary>Returns the lessons for a run's offer, which are at least as new as the pass.</summary>
    public Task<Reply<RankedLessons>> GetAsync(AgentPass pass, Occasion.Run run)
    {
        var key = (pass.Scope!.Partition, pass.Scope.OnBehalfOf, RunKeys.HashToNumber(RankedLessons.GetKey(run)));
        lock (_gate)
        {
            if (_snapshots.TryGetValue(key, out var known) && known.Version >= pass.LessonsVersion && !known.HasFailed)
            {
                return known.Offer;
            }

            if (_snapshots.Count >= MaxSnapshots || _fetchedLessons >= MaxLessons)
            {
                _snapshots.Clear();
                _fetchedLessons = 0;
            }

            _snapshots[key] = new(pass.LessonsVersion, FetchAsync(new(pass.Scope, run.TaskType, run.Tools, run.Signatures)));
            return _snapshots[key].Offer;
        }
    }

    private static List<LessonEntry> ToEntries(LessonInfo[] lessons) => [.. lessons.Select(lesson => new LessonEntry(lesson.TaskType, lesson))];

    private async Task<Reply<RankedLessons>> FetchAsync(AgentMessages.GetLessons request)
    {
        var reply = await leader.AskAsync<AgentMessages.LessonSnapshot>(request).ConfigureAwait(false);
        if (reply.IsRefused)
        {
            return reply.Refusal;
        }

        var conventions = ToEntries(reply.Value.Conventions);
        var advice = ToEntries(reply.Value.Advice);
        var catalog = new LessonCatalog();
        catalog.Apply(new([.. conventions, .. advice], []));
        Interlocked.Add(ref _fetchedLessons, conventions.Count + advice.Count);
        return new RankedLessons(conventions, advice, new RecallSearch(catalog, directory, time));
    }

    private sealed record Snapshot(long Version, Task<Reply<RankedLessons>> Offer)
    {
        public bool HasFailed => Offer is { IsFaulted: true } or { IsCompletedSuccessfully: true, Result.IsRefused: true };
    }
}

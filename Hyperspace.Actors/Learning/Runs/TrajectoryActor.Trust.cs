using Akka.Actor;
using Akka.Event;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Identity;

namespace Hyperspace.Actors.Learning.Runs;

/// <summary>
/// Chooses the runs to hold in memory according to how much their authors are trusted. When trust changes, previously evicted runs are reloaded from disk.
/// </summary>
internal sealed partial class TrajectoryActor
{
    // Only the pools depend on this check. Readers evaluate trust on every request.
    private static readonly TimeSpan TrustCheckInterval = TimeSpan.FromSeconds(10);

    // Limits the cache, because the number of identities is unbounded and most of them have no runs in the working set.
    private const int MaxCachedAuthors = 65_536;

    private Dictionary<string, bool> _trustedAuthors = [];
    private long _trustVersion;

    /// <summary>Creates an empty in-memory set of runs. The set uses the current trust in each run's author.</summary>
    private TrajectoryState CreateEmptyState()
    {
        var known = _trustedAuthors = new Dictionary<string, bool>(StringComparer.Ordinal);
        return TrajectoryState.Empty(_services.Identity.PeerId.ToString(), TrajectoryLimits.Default, author =>
            known.TryGetValue(author, out var isTrusted) ? isTrusted : known[author] = _services.Access.Directory.IsTrusted(author)
        );
    }

    private void RegisterTrustHandlers()
    {
        Timers.StartPeriodicTimer(nameof(TrajectoryMessages.CheckTrust), TrajectoryMessages.CheckTrust.Instance, TrustCheckInterval);
        Receive<TrajectoryMessages.CheckTrust>(_ =>
        {
            if (_services.Access.Directory.Version == _trustVersion && _trustedAuthors.Count < MaxCachedAuthors)
            {
                return;
            }

            _trustVersion = _services.Access.Directory.Version;
            var wasFull = _state.IsFull;
            var removals = _removals;
            Rerank(_state.BestFirst);
            if (wasFull || _state.IsFull)
            {
                _services
                    .Store.LoadAsync(_taskType, TrajectoryLimits.Default)
                    .PipeTo(Self, success: envelopes => new Reloaded(envelopes, removals), failure: e => new ReloadFailed(e));
            }
        });
        Receive<Reloaded>(reloaded =>
        {
            // A run that was removed during the load must not return, so the next check loads again.
            if (reloaded.Removals != _removals)
            {
                _trustVersion = -1;
            }

            Rerank([.. _state.BestFirst, .. ReadRuns(reloaded.Removals == _removals ? reloaded.Envelopes : [])]);
        });
        Receive<ReloadFailed>(failed =>
            _log.Warning(
                failed.Cause,
                "Failed to reload the runs of task type {0} after the trust in their authors changed. The reload will be retried on the next change.",
                _taskType
            )
        );
    }

    /// <summary>Builds the working set from the given runs, based on the current trust in each author.</summary>
    private void Rerank(IReadOnlyList<StoredTrajectory> runs)
    {
        var before = _state.BestFirst;
        _state = CreateEmptyState().AddRange(runs);
        if (!_state.BestFirst.SequenceEqual(before))
        {
            ReportGrowth();
            ScheduleAuthorComparison();
        }
    }

    private sealed record Reloaded(IReadOnlyList<SignedEnvelope> Envelopes, long Removals);

    private sealed record ReloadFailed(Exception Cause);
}

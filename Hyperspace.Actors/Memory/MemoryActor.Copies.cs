using Akka.Actor;
using Hyperspace.Actors.Memory.Records;

namespace Hyperspace.Actors.Memory;

/// <summary>Repairs the replicas of this peer's notes after a replication failure or a change in a vnode's replica peers.</summary>
internal sealed partial class MemoryActor
{
    private const int RetryIntervals = 3;
    private static readonly TimeSpan ExpiryInterval = TimeSpan.FromHours(1);

    private readonly CopyProgress _progress;
    private DateTimeOffset _expiry;

    private void ReceivesOfCopies()
    {
        Receive<Copied>(copied => _progress.Stored(copied.Vnode, HoldersOf(copied.Vnode), copied.IsComplete, _notes.IdsOf(copied.Vnode).Count == 1));
        Receive<CompletionDue>(_ =>
        {
            ScheduleCompletion();
            Expire();
            CompleteNext();
        });
        Receive<Completed>(completed =>
        {
            _progress.End(completed.Attempt, completed.IsComplete, _services.Time.GetUtcNow());
            CompleteNext();
        });
    }

    private void CompleteNext()
    {
        if (_progress.Begin(_notes.Vnodes, HoldersOf, _services.Time.GetUtcNow()) is { } attempt)
        {
            CompleteAsync(attempt.Vnode, _notes.IdsOf(attempt.Vnode))
                .PipeTo(_self, success: isComplete => new Completed(attempt, isComplete), failure: _ => new Completed(attempt, IsComplete: false));
        }
    }

    private void Expire()
    {
        if (_services.Time.GetUtcNow() is var now && now >= _expiry)
        {
            _expiry = now + ExpiryInterval;
            var change = _notes.Expire(now);
            if (change.Removed.Count > 0)
            {
                _services.Store.WriteAsync(change).PipeTo(ActorRefs.Nobody, failure: Failed);
            }
        }
    }

    private async Task<bool> CompleteAsync(int vnode, IReadOnlyList<string> ids)
    {
        if (_services.Current.Value.Ring.IsHolder(_services.Self, vnode))
        {
            var records = _services.Store.Find(null, ids).Select(envelope => MemoryRecord.Read(envelope, out _)).OfType<MemoryRecord>();
            if (!await HoldAsync(vnode, [.. records]).ConfigureAwait(false))
            {
                return false;
            }
        }

        return (await _replicator.CompleteAsync(vnode, ids, _stopping.Token).ConfigureAwait(false)).IsComplete;
    }

    private string HoldersOf(int vnode) => string.Join(' ', _services.Current.Value.Ring.LineOf(vnode).Take(MemoryLimits.Copies));

    private void ScheduleCompletion() =>
        Timers.StartSingleTimer(nameof(CompletionDue), CompletionDue.Instance, _services.Options.AnnounceInterval * (0.5 + _services.Random.NextDouble()));

    private sealed record Copied(int Vnode, bool IsComplete);

    private sealed record Completed(CopyAttempt Attempt, bool IsComplete);

    private sealed record CompletionDue
    {
        public static CompletionDue Instance { get; } = new();
    }
}

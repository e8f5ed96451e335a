using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Runtime.Persistence;
using Hyperspace.Actors.Runtime.Persistence.Journal;

namespace Hyperspace.Actors.Runtime.Retention;

/// <summary>Applies the retention rules and size limits of a <see cref="StoreManifest"/>. Only one sweep may run at a time.</summary>
internal sealed class RetentionSweep(PeerStorage storage, ActorSystem system, IReadOnlyActorRegistry registry, TimeProvider time)
{
    // With more recent events than this, a snapshot is at its own size limit and is not trimmed.
    private const int MaxCountedEvents = 40_000;

    private readonly JournalTables _default = JournalAccess.OpenTables(system, storage.Options, Journals.Default);
    private readonly JournalTables _payments = JournalAccess.OpenTables(system, storage.Options, Journals.Payments);

    // Events are deleted one sweep after their snapshot was seen, because a recovering actor may have loaded the previous snapshot.
    private readonly List<EventRange> _superseded = [];
    private readonly HashSet<JournalTables> _shrunk = [];
    private string? _error;

    /// <summary>Returns the positions of the newest events.</summary>
    public async Task<JournalPositions> GetPositionsAsync() =>
        new(await _default.GetPositionAsync().ConfigureAwait(false), await _payments.GetPositionAsync().ConfigureAwait(false));

    /// <summary>
    /// Returns the size of the stores. If a size exceeds its limit, free space inside the journals is subtracted, because deleting more
    /// records would not reduce that space.
    /// </summary>
    public async Task<UsedBytes> GetUsedBytesAsync()
    {
        var stores = storage.Measure();
        var total = stores.Sum(store => store.Bytes);
        var payments = stores.Where(store => JournalAccess.IsPaymentsStore(storage.Options, store.Name)).Sum(store => store.Bytes);
        var limit = storage.Options.Retention.MaxDiskBytes;
        if (total <= limit && payments <= limit * RetentionLimits.MaxPaymentsShare)
        {
            return new(total, payments);
        }

        var freeInDefault = await _default.GetFreeBytesAsync().ConfigureAwait(false);
        var freeInPayments = await _payments.GetFreeBytesAsync().ConfigureAwait(false);
        return new(total - freeInDefault - freeInPayments, payments - freeInPayments);
    }

    /// <summary>Removes the old records and returns the first error, or null. An error in one store or entity does not stop the others.</summary>
    public async Task<string?> RunAsync(RetentionCutoffs cutoffs, TimeSpan period, CancellationToken cancellationToken)
    {
        _error = null;
        foreach (var file in storage.Stores.Files.Where(file => file.MaxLogBytes > 0))
        {
            await TryAsync(file.Name, () => Task.Run(() => file.Rotate(storage.Options.DataDirectory), cancellationToken)).ConfigureAwait(false);
        }

        foreach (var (tables, id, first, last) in _superseded)
        {
            _shrunk.Add(tables);
            await TryAsync(id, () => tables.DeleteEventsAsync(id, first, last, cancellationToken)).ConfigureAwait(false);
        }

        if (storage.Options.Database is null)
        {
            // Each sweep writes an event, which would fill the write-ahead log of an otherwise idle journal.
            _shrunk.Add(_default);
        }

        _superseded.Clear();
        await TryAsync("journal", () => SweepAsync(Journals.Default, _default, cutoffs.Traces, cutoffs.ConfiguredTraces, cancellationToken))
            .ConfigureAwait(false);
        await TryAsync("payments", () => SweepAsync(Journals.Payments, _payments, cutoffs.Ledger, cutoffs.Ledger, cancellationToken)).ConfigureAwait(false);
        await TryAsync("files", () => storage.Files?.ExpireAsync(period, _default.ContainsAsync) ?? Task.CompletedTask).ConfigureAwait(false);
        foreach (var store in storage.GetExpiringStores())
        {
            await TryAsync(store.GetType().Name, () => store.ExpireAsync(period, cancellationToken)).ConfigureAwait(false);
        }

        foreach (var tables in _shrunk.ToList())
        {
            await TryAsync("vacuum", () => ReclaimAsync(tables)).ConfigureAwait(false);
        }

        return _error;

        // A journal whose space was not reclaimed stays listed for the next sweep.
        async Task ReclaimAsync(JournalTables tables)
        {
            if (await tables.TryReclaimAsync(cancellationToken).ConfigureAwait(false))
            {
                _shrunk.Remove(tables);
            }
        }
    }

    private async Task TryAsync(string subject, Func<Task> work)
    {
        try
        {
            await work().ConfigureAwait(false);
        }
        catch (Exception e) when (e is not OperationCanceledException)
        {
            _error ??= $"{subject}: {e.Message}";
        }
    }

    private async Task SweepAsync(string journal, JournalTables tables, long cutoff, long configuredCutoff, CancellationToken cancellationToken)
    {
        if (cutoff == 0)
        {
            return;
        }

        var rules = storage.Stores.GetRetentionRules().Where(rule => rule.Journal == journal).OrderByDescending(rule => rule.Prefix.Length).ToList();
        foreach (var checkpoint in rules.Where(rule => rule.CheckpointAsync is not null))
        {
            var allowed = await checkpoint.CheckpointAsync!(registry, cutoff, cancellationToken).ConfigureAwait(false);
            cutoff = Math.Min(cutoff, allowed);
        }

        var entities = await tables.FindOldAsync(cutoff, RetentionLimits.MaxEntitiesPerSweep).ConfigureAwait(false);
        var found =
            from old in entities
            let rule = rules.Find(rule => old.PersistenceId.StartsWith(rule.Prefix, StringComparison.Ordinal))
            where rule is not null
            orderby rule.GetOwner is null
            select (old, rule);
        foreach (var (old, rule) in found)
        {
            cancellationToken.ThrowIfCancellationRequested();
            await TryAsync(old.PersistenceId, () => RemoveAsync(old, rule)).ConfigureAwait(false);
        }

        async Task RemoveAsync(OldEvents old, RetentionRule rule)
        {
            var id = old.PersistenceId;
            if (rule.ExpireAsync is { } expire && old.LastOld == old.Last && !await HasOwnerAsync(tables, rules, id).ConfigureAwait(false))
            {
                var idle = new IdleEntity(id[rule.Prefix.Length..], old.Last, old.LastOrdering > configuredCutoff, () =>
                    tables.DeleteEntityAsync(id, old.Last)
                );
                if (await expire(registry, idle, cancellationToken).ConfigureAwait(false))
                {
                    _shrunk.Add(tables);
                    return;
                }
            }

            if (old.FirstDeletable == 0)
            {
                return;
            }

            var needsSnapshot = rule.Apply is not null && old.LastOld - old.FirstDeletable + 1 >= rule.MinEvents;
            var included = old.Snapshot;
            if (needsSnapshot)
            {
                included = await SaveSnapshotAsync(tables, old, rule, cancellationToken).ConfigureAwait(false);
            }

            if (included >= old.FirstDeletable)
            {
                _superseded.Add(new EventRange(tables, id, old.FirstDeletable, Math.Min(included, old.LastOld)));
            }
        }
    }

    private static async Task<bool> HasOwnerAsync(JournalTables tables, List<RetentionRule> rules, string id)
    {
        foreach (var owner in rules.Select(rule => rule.GetOwner?.Invoke(id)).OfType<string>())
        {
            if (await tables.ContainsAsync(owner).ConfigureAwait(false))
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>Ensures that a snapshot includes the old events. Returns the sequence number of the last event in the snapshot.</summary>
    private async Task<long> SaveSnapshotAsync(JournalTables tables, OldEvents old, RetentionRule rule, CancellationToken cancellationToken)
    {
        var trim = old.Last - old.LastOld <= MaxCountedEvents ? rule.Trim : null;
        if (trim is null && old.Snapshot >= old.LastOld)
        {
            return old.Snapshot;
        }

        var (included, snapshot) = await tables.LoadSnapshotAsync(old.PersistenceId).ConfigureAwait(false);
        var read = trim is null ? included : Math.Min(included, old.LastOld);
        var recentItems = 0;
        while (read < Math.Max(old.Last, included))
        {
            var page = await tables.ReadEventsAsync(old.PersistenceId, read).ConfigureAwait(false);
            if (page is [])
            {
                break;
            }

            cancellationToken.ThrowIfCancellationRequested();
            foreach (var (sequenceNr, evt) in page)
            {
                if (sequenceNr > included)
                {
                    snapshot = rule.Apply!(old.PersistenceId[rule.Prefix.Length..], snapshot, evt);
                }

                if (trim is not null && sequenceNr > old.LastOld)
                {
                    recentItems += trim.Value.Count(evt);
                }

                read = sequenceNr;
            }
        }

        included = Math.Max(included, read);
        var kept = trim?.KeepNewest(snapshot!, recentItems) ?? snapshot!;
        await tables.SaveSnapshotAsync(old.PersistenceId, included, kept, time.GetUtcNow()).ConfigureAwait(false);
        return included;
    }

    private sealed record EventRange(JournalTables Tables, string Id, long First, long Last);
}

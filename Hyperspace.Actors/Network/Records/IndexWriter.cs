using Hyperspace.Actors.Network.Indexing;
using Hyperspace.Actors.Network.Replication;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Network.Records;

/// <summary>
/// Writes this peer's records of one kind to the index, within a daily budget. A subject's first publications are immediate, and later ones are batched with
/// a growing backoff. This type is thread-safe.
/// </summary>
internal sealed class IndexWriter(RecordKind kind, PublicNetwork network, CancellationToken stopping) : IDisposable
{
    private static readonly TimeSpan BudgetRetryInterval = TimeSpan.FromMinutes(5);

    private readonly Lock _gate = new();
    private readonly Dictionary<string, Subject> _subjects = [];
    private readonly ExchangeBudget _budget = new(ExchangeLimits.PublishBytesPerDay * network.Options.TrafficBudgetFactor);
    private ITimer? _timer;

    private TimeSpan MaxBackoff => network.Options.RefreshInterval;

    /// <summary>Publishes a new record. It replaces a waiting record that has the same slot.</summary>
    public void Add(IndexEntry entry)
    {
        lock (_gate)
        {
            var subject = GetSubject(entry.Placement.Subject);
            if (entry.Placement.Urgency == Urgency.Immediate)
            {
                subject.Pending.RemoveAll(other => other.Identity == entry.Identity);
                network.Index.Publish(entry.Envelope);
                return;
            }

            if (subject.Pending.Count == 0 || subject.Hold.IsBacklog)
            {
                subject.Hold = new Hold(network.Now, kind.PublishDelay, IsBacklog: false);
            }

            subject.Queue(entry, ExchangeLimits.MaxPendingRecords);
        }

        Flush();
    }

    /// <summary>Publishes stored records again after a restart, starting with the most recently used subjects.</summary>
    public void AddBacklog(IReadOnlyList<IndexEntry> entries)
    {
        // Records from this time on may still have been waiting when the peer stopped.
        var unsentMs = entries.Max(entry => (double?)entry.Envelope.Time.WallMs) - MaxBackoff.TotalMilliseconds;
        lock (_gate)
        {
            var newestFirst = entries.OrderByDescending(entry => entry.Envelope.Time).GroupBy(entry => entry.Placement.Subject);
            foreach (var (rank, group) in newestFirst.Index())
            {
                var subject = GetSubject(group.Key);
                var mayBeUnsent = group.First().Envelope.Time.WallMs >= unsentMs;
                var delay = mayBeUnsent ? TimeSpan.Zero : MaxBackoff * Math.Max(0, rank + 1 - ExchangeLimits.RepublishedSubjects);
                if (subject.Pending.Count == 0)
                {
                    subject.Hold = new Hold(network.Now, delay, IsBacklog: true);
                }

                foreach (var entry in group)
                {
                    subject.Queue(entry, ExchangeLimits.MaxBatchRecords);
                }
            }
        }

        Flush();
    }

    /// <summary>Notes the records that a complete read returned for a subject. They can make this peer's optional records redundant.</summary>
    public void OnRead(string name, IEnumerable<IndexEntry> entries)
    {
        var rivals = entries.Where(e =>
            e.Placement.Subject == name && e.Placement.Urgency != Urgency.Immediate && e.Envelope.Author != network.Switch.LocalPeer
        );
        lock (_gate)
        {
            GetSubject(name).AddRivals(rivals, network.Now);
        }
    }

    /// <inheritdoc/>
    public void Dispose() => _timer?.Dispose();

    private Subject GetSubject(string name)
    {
        if (_subjects.TryGetValue(name, out var known))
        {
            return known;
        }

        if (_subjects.Count >= ExchangeLimits.MaxSubjects)
        {
            var idleFirst = _subjects.Values.OrderBy(other => other.Pending.Count > 0).ThenBy(other => other.Hold.Since);
            _subjects.Remove(idleFirst.First().Name);
        }

        var subject = new Subject(name);
        _subjects[name] = subject;
        return subject;
    }

    private void Flush()
    {
        var requestBytes = ExchangeBudget.GetRequestBytes(network.Switch);
        var probes = new List<Subject>();
        lock (_gate)
        {
            var now = network.Now;
            while (!stopping.IsCancellationRequested && FindNextDue(now) is { } due)
            {
                due.Publications = IsRepeat(due, now) ? due.Publications + 1 : 1;
                due.PublishedAt = now;
                _budget.Spend(requestBytes, now);
                due.IsProbing = due.Pending.Exists(IsOptional) && (now - due.ReadAt).Duration() > ExchangeLimits.SaturationInterval;
                if (due.IsProbing)
                {
                    probes.Add(due);
                }
                else
                {
                    WriteBatch(due);
                }
            }

            ScheduleFlush(now);
        }

        foreach (var subject in probes)
        {
            ProbeAsync(subject).LogFailure(network.Logger, "publish public records");
        }
    }

    private IEnumerable<Subject> GetWaiting() => _subjects.Values.Where(subject => subject.Pending.Count > 0 && !subject.IsProbing);

    // New records go before the backlog.
    private Subject? FindNextDue(DateTimeOffset now)
    {
        var due = GetWaiting().Where(subject => GetWait(subject, now) <= TimeSpan.Zero);
        return due.OrderBy(subject => subject.Hold.IsBacklog).ThenBy(subject => subject.PublishedAt).FirstOrDefault();
    }

    private void ScheduleFlush(DateTimeOffset now)
    {
        _timer?.Dispose();
        if (stopping.IsCancellationRequested || !GetWaiting().Any())
        {
            return;
        }

        // A timer rounds down to milliseconds, and would otherwise fire before the wait has ended.
        var wait = GetWaiting().Min(subject => GetWait(subject, now));
        var waitMs = Math.Ceiling(Math.Min(wait.TotalMilliseconds, TimeSpan.MillisecondsPerDay));
        _timer = network.Time.CreateTimer(_ => Flush(), null, TimeSpan.FromMilliseconds(waitMs), Timeout.InfiniteTimeSpan);
    }

    // The read shows whether the subject is saturated. The publication then reuses its connections.
    private async Task ProbeAsync(Subject subject)
    {
        var bytes = 0;
        await network.TryOnIndexAsync("read", kind, ReadAsync).ConfigureAwait(false);
        lock (_gate)
        {
            _budget.Spend(ExchangeLimits.FetchedCopies * bytes, network.Now);
            subject.IsProbing = false;
            WriteBatch(subject);
        }

        Flush();

        async Task ReadAsync()
        {
            var read = await network.Index.GetAsync(new(kind.Reads!.GetKeys(subject.Name), ExchangeLimits.MaxProbeBytes), stopping).ConfigureAwait(false);
            bytes = read.Items.Sum(record => record.Bytes.Length);
            if (read.IsComplete)
            {
                OnRead(subject.Name, read.Items.Select(record => kind.Place(record, network.Now)).OfType<IndexEntry>());
            }
        }
    }

    private void WriteBatch(Subject subject)
    {
        var best = subject.Pending.OrderByDescending(entry => entry.Placement.Priority).GroupBy(entry => entry.Placement.Key);
        foreach (var entry in best.SelectMany(ofKey => ofKey.Take(ExchangeLimits.MaxBatchRecords)).ToList())
        {
            subject.Pending.Remove(entry);

            // This can run on a timer's thread, where an exception from the kind's rules or the index would end the process.
            _ = network.TryOnIndexAsync("publish", kind, () =>
            {
                Write(entry);
                return Task.CompletedTask;
            });
        }
    }

    private void Write(IndexEntry entry)
    {
        if (!stopping.IsCancellationRequested && kind.Place(entry.Envelope, network.Now) is not null)
        {
            _budget.Spend(ExchangeLimits.PublishedCopies * entry.Envelope.Bytes.Length, network.Now);
            network.Index.Publish(entry.Envelope);
        }
    }

    // A long pause resets the backoff.
    private bool IsRepeat(Subject subject, DateTimeOffset now) => subject.Publications > 0 && (now - subject.PublishedAt).Duration() / 2 <= MaxBackoff;

    private TimeSpan GetWait(Subject subject, DateTimeOffset now)
    {
        var doublings = subject.Publications - ExchangeLimits.UndelayedPublications;
        var backoff = doublings < 0 ? TimeSpan.Zero : ExchangeBudget.GetBackoff(doublings, MaxBackoff) - (now - subject.PublishedAt).Duration();
        var hold = subject.Hold.Delay - (now - subject.Hold.Since).Duration();
        if (!_budget.Allows(subject.Hold.IsBacklog || IsRepeat(subject, now), now))
        {
            return BudgetRetryInterval;
        }

        return hold > backoff ? hold : backoff;
    }

    private static bool IsOptional(IndexEntry entry) => entry.Placement.Urgency == Urgency.Optional;

    private readonly record struct Hold(DateTimeOffset Since, TimeSpan Delay, bool IsBacklog);

    private readonly record struct Rival(IndexKey Key, PeerId Author, double Priority);

    private sealed class Subject(string name)
    {
        private List<Rival> _rivals = [];

        public string Name => name;

        public List<IndexEntry> Pending { get; } = [];

        public Hold Hold { get; set; }

        public int Publications { get; set; }

        public DateTimeOffset PublishedAt { get; set; }

        public DateTimeOffset ReadAt { get; private set; }

        public bool IsProbing { get; set; }

        public void Queue(IndexEntry entry, int maxOptional)
        {
            Pending.RemoveAll(other => other.Identity == entry.Identity && other.Envelope.Time.CompareTo(entry.Envelope.Time) < 0);
            if (!IsSaturated(entry) && !Pending.Exists(other => other.Identity == entry.Identity))
            {
                Pending.Add(entry);
            }

            var alike = Pending.FindAll(other => other.Placement.Key == entry.Placement.Key && IsOptional(other) == IsOptional(entry));
            var limit = IsOptional(entry) ? maxOptional : entry.Kind.MaxRecordsPerKey;
            if (alike.Count > limit)
            {
                Pending.Remove(alike.MinBy(other => other.Placement.Priority)!);
            }
        }

        // Each author counts once, so a single identity cannot suppress this peer's records.
        public void AddRivals(IEnumerable<IndexEntry> entries, DateTimeOffset now)
        {
            var all = _rivals.Concat(entries.Select(entry => new Rival(entry.Placement.Key, entry.Envelope.Author, entry.Placement.Priority)));
            var best = all.OrderByDescending(rival => rival.Priority).DistinctBy(rival => (rival.Key, rival.Author)).GroupBy(rival => rival.Key);
            _rivals = [.. best.SelectMany(ofKey => ofKey.Take(ExchangeLimits.SaturationAuthors))];
            ReadAt = now;
            Pending.RemoveAll(IsSaturated);
        }

        private bool IsSaturated(IndexEntry entry)
        {
            var asGood = entry.Placement.Priority - ExchangeLimits.SaturationInterval.TotalDays;
            return IsOptional(entry)
                && _rivals.Count(rival => rival.Key == entry.Placement.Key && rival.Priority >= asGood) >= ExchangeLimits.SaturationAuthors;
        }
    }
}

using Hyperspace.Actors.Network.Indexing;
using Hyperspace.Actors.Network.Replication;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts.Circles;

namespace Hyperspace.Actors.Network.Records;

/// <summary>Reads the wanted subjects of one kind from the index, within a daily budget and with a backoff after failures. This type is thread-safe.</summary>
internal sealed class IndexReader(
    RecordKind kind,
    PublicNetwork network,
    IndexWriter writer,
    Func<IReadOnlyList<SignedEnvelope>, Task> deliverAsync,
    CancellationToken stopping
) : IDisposable
{
    private readonly Lock _gate = new();
    private readonly ReadRules _rules = kind.Reads!;
    private readonly Dictionary<string, Subject> _subjects = [];
    private readonly ExchangeBudget _budget = new(kind.Reads!.BytesPerDay * network.Options.TrafficBudgetFactor);
    private readonly SemaphoreSlim _background = new(ExchangeLimits.MaxBackgroundReads);
    private readonly SemaphoreSlim _requested = new(ExchangeLimits.MaxRequestedReads);

    /// <summary>Returns whether a subject has been wanted.</summary>
    public bool Contains(string name)
    {
        lock (_gate)
        {
            return _subjects.ContainsKey(name);
        }
    }

    /// <summary>Makes a subject due and forgets which of its records arrived. Null selects all subjects.</summary>
    public void Invalidate(string? name)
    {
        lock (_gate)
        {
            foreach (var subject in _subjects.Values.Where(subject => name is null || subject.Name == name))
            {
                subject.ReadAt = default;
                subject.Ids = [];
            }
        }
    }

    /// <summary>Reads the subjects that are due, and returns the records once the subscribers have them. The task never fails.</summary>
    /// <param name="names">The subjects.</param>
    /// <param name="maxAge">The age of the last read that a waiting request accepts, or null for a background read.</param>
    public async Task<IReadOnlyList<SignedEnvelope>> ReadAsync(IEnumerable<string> names, TimeSpan? maxAge)
    {
        var isBackground = maxAge is null;
        if (isBackground && network.Traffic.IsExhausted)
        {
            return [];
        }

        var allowed = names.Distinct().Where(MayDisclose).ToList();
        List<Subject[]> batches;
        var reads = new List<Task<List<SignedEnvelope>>>();
        lock (_gate)
        {
            var due = allowed.Select(GetOrAddSubject).OfType<Subject>().Where(subject => IsDue(subject, maxAge)).ToList();
            batches = [.. due.Where(subject => subject.Read is null).Chunk(ExchangeLimits.MaxSubjectsPerRead)];
            foreach (var subject in due)
            {
                subject.Read ??= new(TaskCreationOptions.RunContinuationsAsynchronously);
                reads.Add(subject.Read.Task);
            }
        }

        foreach (var batch in batches)
        {
            _ = network.TryOnIndexAsync("read", kind, () => RunAsync(batch, isBackground));
        }

        var results = await Task.WhenAll(reads).ConfigureAwait(false);
        return [.. results.SelectMany(records => records)];
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        _background.Dispose();
        _requested.Dispose();
    }

    // Index peers see who reads a key. The records of a circle's peers arrive through the circle.
    private bool MayDisclose(string name) =>
        kind.GetPeer(name) is not { } peer
        || (
            peer != network.Switch.LocalPeer.ToString()
            && network.Directory.GetRelation(peer) is PeerRelation.Stranger or PeerRelation.Trusted or PeerRelation.Blocked
        );

    // Returns null if all remembered subjects are waiting for a read.
    private Subject? GetOrAddSubject(string name)
    {
        if (_subjects.TryGetValue(name, out var known))
        {
            return known;
        }

        if (_subjects.Count >= ExchangeLimits.MaxSubjects)
        {
            var oldest = _subjects.Values.Where(subject => subject.Read is null).MinBy(subject => subject.ReadAt);
            if (oldest is null)
            {
                return null;
            }

            _subjects.Remove(oldest.Name);
        }

        var added = new Subject(name);
        _subjects[name] = added;
        return added;
    }

    private bool IsDue(Subject subject, TimeSpan? maxAge)
    {
        var age = (network.Now - subject.ReadAt).Duration();
        var interval = _rules.Interval ?? network.Options.RefreshInterval;
        if (maxAge is not null)
        {
            return age >= maxAge || (subject.Failures > 0 && !_rules.LimitsRequests);
        }

        return age >= (subject.Failures == 0 ? interval : ExchangeBudget.GetBackoff(subject.Failures - 1, interval));
    }

    private async Task RunAsync(Subject[] batch, bool isBackground)
    {
        var slots = isBackground ? _background : _requested;
        var budget = isBackground || _rules.LimitsRequests ? _budget : null;
        var admitted = new List<Subject>();
        var found = new List<IndexEntry>();
        var isComplete = false;
        try
        {
            await slots.WaitAsync(stopping).ConfigureAwait(false);
            using var slot = new Releaser(() => slots.Release());
            admitted = Admit(batch, budget);
            if (admitted.Count == 0)
            {
                return;
            }

            var query = new IndexQuery([.. admitted.SelectMany(subject => _rules.GetKeys(subject.Name))], admitted.Count * _rules.MaxBytes);
            var read = await network.Index.GetAsync(query with { KnownIds = [.. admitted.SelectMany(subject => subject.Ids)] }, stopping).ConfigureAwait(false);
            List<IndexEntry> entries = [.. read.Items.Select(record => kind.Place(record, network.Now)).OfType<IndexEntry>()];
            entries.RemoveAll(entry => !admitted.Exists(subject => subject.Name == entry.Placement.Subject));
            if (read.IsComplete)
            {
                foreach (var subject in admitted)
                {
                    writer.OnRead(subject.Name, entries);
                }
            }

            await deliverAsync(entries.ConvertAll(entry => entry.Envelope)).ConfigureAwait(false);
            found = entries;
            isComplete = read.IsComplete;
            lock (_gate)
            {
                budget?.Spend(ExchangeLimits.FetchedCopies * (read.Items.Sum(record => (long)record.Bytes.Length) - query.MaxBytes), network.Now);
            }
        }
        finally
        {
            Complete(batch, admitted, found, isComplete);
        }
    }

    private void Complete(Subject[] batch, List<Subject> admitted, List<IndexEntry> found, bool isComplete)
    {
        lock (_gate)
        {
            foreach (var subject in admitted)
            {
                subject.ReadAt = network.Now;
                subject.Failures = isComplete ? 0 : subject.Failures + 1;
                subject.HasSucceeded |= isComplete;
            }

            foreach (var subject in batch)
            {
                var records = found.FindAll(entry => entry.Placement.Subject == subject.Name).ConvertAll(entry => entry.Envelope);
                subject.Read!.SetResult(records);
                subject.Read = null;
                subject.Ids = [.. subject.Ids.Union(records.Select(record => record.Id)).TakeLast(_rules.MaxKnownIds)];
            }
        }
    }

    // The largest possible response is reserved until the read ends.
    private List<Subject> Admit(Subject[] batch, ExchangeBudget? budget)
    {
        var admitted = new List<Subject>();
        var bytes = ExchangeBudget.GetRequestBytes(network.Switch) + (ExchangeLimits.FetchedCopies * _rules.MaxBytes);
        lock (_gate)
        {
            foreach (var subject in batch)
            {
                if (budget is null || budget.Allows(subject.HasSucceeded, network.Now))
                {
                    budget?.Spend(bytes, network.Now);
                    admitted.Add(subject);
                }
            }
        }

        return admitted;
    }

    private sealed class Subject(string name)
    {
        public string Name => name;

        public TaskCompletionSource<List<SignedEnvelope>>? Read { get; set; }

        public DateTimeOffset ReadAt { get; set; }

        public bool HasSucceeded { get; set; }

        public int Failures { get; set; }

        public IReadOnlyList<string> Ids { get; set; } = [];
    }
}

using Hyperspace.Actors.Common;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Indexing;
using Hyperspace.Actors.Replication;
using Hyperspace.Libp2p;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Actors.Learning.Exchange;

/// <summary>Publishes and reads the public records of all task types in the index, within shared daily budgets. This type is thread-safe.</summary>
internal sealed partial class RunExchange(IIndex index, ISwitch network, ITrafficBudget traffic, LearningOptions options, TimeProvider time, ILogger logger)
    : IDisposable
{
    private static readonly TimeSpan BudgetRetryInterval = TimeSpan.FromMinutes(5);

    private readonly Lock _gate = new();
    private readonly Dictionary<string, Publisher> _publishers = new(StringComparer.Ordinal);
    private readonly ExchangeBudget _publications = new(RunExchangeLimits.PublishBytesPerDay * options.TrafficBudgetFactor);
    private readonly ExchangeBudget _topics = new(RunExchangeLimits.AllTopicsBytesPerDay * options.TrafficBudgetFactor);
    private readonly PullSchedule _pulls = new(
        new ExchangeBudget(RunExchangeLimits.PullBytesPerDay * options.TrafficBudgetFactor),
        options.RefreshInterval,
        RunExchangeLimits.MaxPullBytes,
        RunExchangeLimits.MaxKnownIds
    );
    private bool _isDisposed;

    /// <summary>Publishes one of this peer's public records. A retraction is sent immediately. Other records may be delayed, replaced or dropped.</summary>
    public void Publish(SignedEnvelope envelope)
    {
        var record = TaskTypeRecords.Place(envelope) ?? throw new ArgumentException($"Record {envelope.Id} is not a valid public record.", nameof(envelope));
        lock (_gate)
        {
            var outbox = GetPublisher(record.TaskType).Outbox;
            if (record.IsRetraction)
            {
                outbox.RemoveSlot(record);
                index.Publish(envelope);
                return;
            }

            outbox.Add(record);
        }

        Flush(record.TaskType);
    }

    /// <summary>
    /// Publishes this peer's best stored records of a task type again, at most once per process start.
    /// Nothing is sent if half of the daily limit for publishing is used up.
    /// </summary>
    public void Republish(string taskType, IEnumerable<SignedEnvelope> envelopes)
    {
        var now = time.GetUtcNow();
        var records = RunOutbox.SelectBatch(envelopes.Where(e => IsRecent(e, now)).Select(TaskTypeRecords.Place).OfType<PlacedRecord>());
        lock (_gate)
        {
            if (records.Count == 0 || !_publications.Allows(isRepeat: true, now) || GetPublisher(taskType) is not { HasRepublished: false } publisher)
            {
                return;
            }

            publisher.HasRepublished = true;
            records.ForEach(publisher.Outbox.Add);
        }

        Flush(taskType);
    }

    /// <summary>Starts a read of a task type if one is due and the budget allows it. If the result is true, call <see cref="PullAsync"/>.</summary>
    /// <param name="taskType">The task type.</param>
    /// <param name="isBackground">
    /// Whether this is a background read, which no request is waiting for. Background reads are skipped while the peer's traffic budget is exhausted.
    /// </param>
    public bool TryBeginPull(string taskType, bool isBackground)
    {
        if (isBackground && traffic.IsExhausted)
        {
            return false;
        }

        var requestBytes = ExchangeBudget.GetRequestBytes(network);
        lock (_gate)
        {
            return _pulls.TryBegin(taskType, requestBytes, time.GetUtcNow());
        }
    }

    /// <summary>Returns a task type's best valid records that no earlier read returned.</summary>
    public async Task<IReadOnlyList<SignedEnvelope>> PullAsync(string taskType, CancellationToken cancellationToken)
    {
        IReadOnlyList<string> knownIds;
        lock (_gate)
        {
            knownIds = _pulls.GetKnownIds(taskType);
        }

        var result = new IndexResult<SignedEnvelope>([], IsComplete: false);
        try
        {
            result = await ReadAsync(taskType, RunExchangeLimits.MaxPullBytes, knownIds, cancellationToken).ConfigureAwait(false);
            return result.Items;
        }
        finally
        {
            lock (_gate)
            {
                _pulls.End(taskType, result.Items, result.IsComplete, time.GetUtcNow());
            }
        }
    }

    /// <summary>Causes a task type's records to be read again on its next use. Call this method if the records from an earlier read were discarded.</summary>
    public void Invalidate(string taskType)
    {
        lock (_gate)
        {
            _pulls.Invalidate(taskType);
        }
    }

    /// <summary>
    /// Charges a gossip message to the budget that all topics share. Returns whether both that budget and the peer's traffic budget have bytes left.
    /// </summary>
    public bool ChargeTopics(int bytes)
    {
        var isExhausted = traffic.IsExhausted;
        lock (_gate)
        {
            var now = time.GetUtcNow();
            _topics.Spend(bytes, now);
            return !isExhausted && _topics.Allows(isRepeat: false, now);
        }
    }

    /// <summary>Calls a handler for each record of any task type that this peer stores as an index peer.</summary>
    public IReadOnlyList<IDisposable> Observe(Action<SignedEnvelope> handler) =>
        [.. TaskTypeRecords.Kinds.Select(kind => index.Observe(kind.EnvelopeType, handler))];

    public void Dispose()
    {
        lock (_gate)
        {
            _isDisposed = true;
            foreach (var publisher in _publishers.Values)
            {
                publisher.Timer?.Dispose();
            }
        }
    }

    private static bool IsRecent(SignedEnvelope record, DateTimeOffset now) =>
        (long)record.Time.WallMs > (now - ExchangeLimits.MaxRecordAge).ToUnixTimeMilliseconds();

    private Publisher GetPublisher(string taskType)
    {
        if (!_publishers.TryGetValue(taskType, out var publisher))
        {
            if (_publishers.Count >= ExchangeLimits.MaxSubjects && _publishers.Remove(_publishers.MinBy(p => p.Value.Pace.Last).Key, out var evicted))
            {
                evicted.Timer?.Dispose();
            }

            _publishers[taskType] = publisher = new Publisher();
        }

        return publisher;
    }

    private async Task<IndexResult<SignedEnvelope>> ReadAsync(
        string taskType,
        int maxBytes,
        IReadOnlyList<string> knownIds,
        CancellationToken cancellationToken
    )
    {
        var query = new IndexQuery([TaskTypeRecords.GetRunsKey(taskType), TaskTypeRecords.GetLessonsKey(taskType)], maxBytes) { KnownIds = knownIds };
        var result = await index.GetAsync(query, cancellationToken).ConfigureAwait(false);

        // Keys can collide, so records of other task types are ignored.
        var records = result.Items.Select(TaskTypeRecords.Place).OfType<PlacedRecord>().Where(record => record.TaskType == taskType).ToList();
        lock (_gate)
        {
            var publisher = GetPublisher(taskType);
            publisher.Outbox.AddRivals(records.Where(record => record.Envelope.Author != network.LocalPeer));
            publisher.ReadAt = result.IsComplete ? time.GetUtcNow() : publisher.ReadAt;
        }

        return result with
        {
            Items = [.. records.Select(record => record.Envelope)],
        };
    }

    private void Flush(string taskType)
    {
        var requestBytes = ExchangeBudget.GetRequestBytes(network);
        Publisher? publisher;
        bool shouldRead;
        lock (_gate)
        {
            if (_isDisposed || !_publishers.TryGetValue(taskType, out publisher) || publisher.IsFlushing || publisher.Outbox.IsEmpty)
            {
                return;
            }

            var (now, maxBackoff) = (time.GetUtcNow(), options.RefreshInterval);
            var wait = _publications.Allows(publisher.Pace.IsRepeat(now, maxBackoff), now) ? publisher.Pace.GetWait(now, maxBackoff) : BudgetRetryInterval;
            if (wait > TimeSpan.Zero)
            {
                publisher.Timer?.Dispose();
                publisher.Timer = time.CreateTimer(_ => Flush(taskType), null, wait, Timeout.InfiniteTimeSpan);
                return;
            }

            (publisher.IsFlushing, publisher.Pace) = (true, publisher.Pace.Next(now, maxBackoff));
            shouldRead = now - publisher.ReadAt > RunExchangeLimits.SaturationInterval;
            _publications.Spend(requestBytes, now);
        }

        _ = FlushAsync(taskType, publisher, shouldRead);
    }

    private async Task FlushAsync(string taskType, Publisher publisher, bool shouldRead)
    {
        try
        {
            // The read shows whether the task type is saturated. The publication then reuses its connections.
            var read = shouldRead ? (await ReadAsync(taskType, RunExchangeLimits.MaxProbeBytes, [], CancellationToken.None).ConfigureAwait(false)).Items : [];
            lock (_gate)
            {
                var now = time.GetUtcNow();
                _publications.Spend(ExchangeLimits.FetchedCopies * read.Sum(record => record.Bytes.Length), now);
                foreach (var record in publisher.Outbox.TakeBatch().Where(record => !_isDisposed && IsRecent(record.Envelope, now)))
                {
                    _publications.Spend(ExchangeLimits.PublishedCopies * record.Envelope.Bytes.Length, now);
                    index.Publish(record.Envelope);
                }
            }
        }
        catch (Exception e) when (e is OperationCanceledException or ObjectDisposedException)
        {
            // The peer is stopping. Its next start publishes the stored records.
            return;
        }
        catch (Exception e)
        {
            LogPublishFailed(logger, e, taskType);
        }
        finally
        {
            lock (_gate)
            {
                publisher.IsFlushing = false;
            }
        }

        Flush(taskType);
    }

    [LoggerMessage(Level = LogLevel.Error, Message = "Failed to publish the records of task type {TaskType} to the index.")]
    private static partial void LogPublishFailed(ILogger logger, Exception exception, string taskType);

    private sealed class Publisher
    {
        public RunOutbox Outbox { get; } = new();

        public PublicationPace Pace { get; set; }

        public DateTimeOffset ReadAt { get; set; }

        public bool IsFlushing { get; set; }

        public bool HasRepublished { get; set; }

        public ITimer? Timer { get; set; }
    }
}

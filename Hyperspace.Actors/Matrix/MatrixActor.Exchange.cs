using Akka.Actor;
using Akka.Event;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Indexing;
using Hyperspace.Actors.Replication;
using Hyperspace.Contracts;

namespace Hyperspace.Actors.Matrix;

/// <summary>
/// Exchanges sums, which count the successes and failures of tools. Publishes this peer's sums to the index, and fetches other peers' sums. Both run in
/// the background and never delay a request.
/// </summary>
internal sealed partial class MatrixActor
{
    private readonly SumsOutbox _outbox;
    private readonly PullSchedule _pulls;
    private readonly SumsFetchQueue _fetches = new();
    private readonly CancellationTokenSource _stopping = new();
    private IDisposable? _storedRecords;
    private int _queuedRecords;

    private void RegisterExchangeHandlers()
    {
        Receive<MatrixMessages.Fetch>(fetch => Fetch(fetch.Capabilities));
        Receive<SumsFetched>(OnSumsFetched);
        Receive<SumsWritten>(written =>
        {
            // Until an index peer has the sums, a restart must publish them again.
            _state.Store.PutPublished(_localPeerId, written.Capability, written.Outcomes);
            _commits.Schedule();
        });
        Receive<SumsStored>(stored =>
        {
            Interlocked.Decrement(ref _queuedRecords);
            if (MatrixRecords.ReadPublic(stored.Record) is { } read && _state.Index.Contains(read.Capability))
            {
                Merge(stored.Record, read);
            }
        });
    }

    private void StartExchange()
    {
        // In a small network, every peer stores every record, so new sums take effect without a read.
        var self = Self;
        _storedRecords = _services.Index.Observe(EnvelopeTypes.MatrixDelta, record =>
        {
            if (Interlocked.Increment(ref _queuedRecords) <= MatrixExchangeLimits.MaxQueuedRecords)
            {
                self.Tell(new SumsStored(record));
            }
            else
            {
                Interlocked.Decrement(ref _queuedRecords);
            }
        });
        foreach (var capability in _state.GetCapabilitiesToRepublish())
        {
            SchedulePublish(capability);
        }
    }

    private void StopExchange()
    {
        _storedRecords?.Dispose();
        _stopping.Cancel();
        _stopping.Dispose();
    }

    private void SchedulePublish(string capability)
    {
        if (_outbox.IsEmpty)
        {
            Timers.StartSingleTimer(Tick.Publish, Tick.Publish, MatrixExchangeLimits.PublishDelay);
        }

        _outbox.Add(capability);
    }

    private void PublishDueSums()
    {
        _outbox.Flush(_services.Time.GetUtcNow(), Publish);
        if (!_outbox.IsEmpty)
        {
            Timers.StartSingleTimer(Tick.Publish, Tick.Publish, MatrixExchangeLimits.PublishDelay);
        }
    }

    private int Publish(string capability)
    {
        if (_state.Model.Find(_localPeerId, capability) is not { Outcomes: > 0 } sums)
        {
            return 0;
        }

        var record = MatrixRecords.SealPublicDelta(_services.Identity, sums.ToWire(capability), _services.Clock.Next());
        var (self, written) = (Self, new SumsWritten(capability, sums.Outcomes));

        // Only committed sums may leave. After a crash, this peer could otherwise sign different sums with the same count.
        _commits.Schedule(() => _services.Index.Publish(record, () => self.Tell(written, ActorRefs.NoSender)));
        return ExchangeBudget.GetRequestBytes(_services.Network) + (ExchangeLimits.PublishedCopies * record.Bytes.Length);
    }

    private void FetchCandidates(IEnumerable<string> bestFirst)
    {
        // Sums cannot change the order of a single hit.
        if (bestFirst.Take(MatrixExchangeLimits.CandidatesPerSearch).ToList() is { Count: > 1 } candidates)
        {
            Fetch(candidates);
        }
    }

    private void Fetch(IEnumerable<string> capabilities)
    {
        _fetches.Add(capabilities);
        StartReads();
    }

    private void StartReads()
    {
        if (_services.Traffic.IsExhausted)
        {
            return;
        }

        var (now, requestBytes) = (_services.Time.GetUtcNow(), ExchangeBudget.GetRequestBytes(_services.Network));

        // A key discloses its capability to index peers, so only public capabilities are read.
        while (_fetches.BeginRead(c => _state.Index.GetAudience(c).IsPublic && _pulls.TryBegin(c, requestBytes, now)) is { } batch)
        {
            var query = new IndexQuery([.. batch.Select(MatrixRecords.GetKey)], batch.Count * MatrixExchangeLimits.MaxFetchBytes)
            {
                KnownIds = [.. batch.SelectMany(_pulls.GetKnownIds)],
            };
            _services
                .Index.GetAsync(query, _stopping.Token)
                .PipeTo(
                    Self,
                    success: result => new SumsFetched(batch, result.Items, result.IsComplete, null),
                    failure: e => new SumsFetched(batch, [], false, e.Message)
                );
        }
    }

    private void OnSumsFetched(SumsFetched fetched)
    {
        if (fetched.Failure is not null)
        {
            _log.Warning("Failed to fetch the success and failure counts of {0} capabilities: {1}", fetched.Capabilities.Count, fetched.Failure);
        }

        // Keys can collide, so records about other capabilities are ignored.
        var records = fetched.Records.Select(record => (Record: record, Read: MatrixRecords.ReadPublic(record))).ToLookup(r => r.Read?.Capability);
        foreach (var capability in fetched.Capabilities)
        {
            _pulls.End(capability, [.. records[capability].Select(r => r.Record)], fetched.IsComplete, _services.Time.GetUtcNow());
            foreach (var (record, read) in records[capability])
            {
                Merge(record, read!.Value);
            }
        }

        _fetches.EndRead();
        StartReads();
    }

    private void Merge(SignedEnvelope record, (string Capability, Model.OutcomeSums Sums) read)
    {
        if (_state.Merge(record.Author.ToString(), read.Capability, read.Sums))
        {
            NotifyOutcomesChanged();
        }

        _commits.Schedule();
    }

    private sealed record SumsFetched(IReadOnlyList<string> Capabilities, IReadOnlyList<SignedEnvelope> Records, bool IsComplete, string? Failure);

    private sealed record SumsStored(SignedEnvelope Record);

    private sealed record SumsWritten(string Capability, ulong Outcomes);
}

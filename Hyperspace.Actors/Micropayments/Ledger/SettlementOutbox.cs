namespace Hyperspace.Actors.Micropayments.Ledger;

/// <summary>Tracks the settlements that counterparties have not acknowledged. This type does no I/O and is not thread-safe.</summary>
internal sealed class SettlementOutbox
{
    private readonly OrderedDictionary<string, List<ReceivedSettlement>> _pending = new(StringComparer.Ordinal);
    private readonly HashSet<string> _due = new(StringComparer.Ordinal);
    private readonly HashSet<string> _inFlight = new(StringComparer.Ordinal);

    /// <summary>Queues a record for each of its counterparties, and returns those counterparties. Call <see cref="Schedule"/> to start a delivery.</summary>
    public IReadOnlyList<string> Add(ReceivedSettlement record)
    {
        var counterparties = record.Content.Lines.Select(line => line.Counterparty).Distinct(StringComparer.Ordinal).ToList();
        foreach (var counterparty in counterparties)
        {
            if (!_pending.TryGetValue(counterparty, out var records))
            {
                _pending[counterparty] = records = [];
            }

            records.Add(record);
            if (records.Count > SettlementLimits.MaxPendingPerCounterparty)
            {
                records.RemoveAt(0);
            }

            if (_pending.Count > SettlementLimits.MaxPendingCounterparties)
            {
                Remove(_pending.GetAt(0).Key);
            }
        }

        return counterparties;
    }

    /// <summary>Schedules one attempt to deliver a counterparty's records, if it has any.</summary>
    public void Schedule(string counterparty)
    {
        if (_pending.ContainsKey(counterparty))
        {
            _due.Add(counterparty);
        }
    }

    /// <summary>Starts the next delivery. Returns null if none is due, or if too many are in flight.</summary>
    public (string Counterparty, ReceivedSettlement Record)? Begin()
    {
        if (_inFlight.Count >= SettlementLimits.MaxConcurrentRequests || _due.FirstOrDefault(peer => !_inFlight.Contains(peer)) is not { } counterparty)
        {
            return null;
        }

        _due.Remove(counterparty);
        _inFlight.Add(counterparty);
        return (counterparty, _pending[counterparty][0]);
    }

    /// <summary>Ends a delivery. If it should be retried, the counterparty's records wait for the next call to <see cref="Schedule"/>.</summary>
    public void End(string counterparty, ReceivedSettlement record, bool shouldRetry)
    {
        _inFlight.Remove(counterparty);
        if (shouldRetry || !_pending.TryGetValue(counterparty, out var records))
        {
            return;
        }

        records.Remove(record);
        if (records.Count == 0)
        {
            Remove(counterparty);
        }

        Schedule(counterparty);
    }

    private void Remove(string counterparty)
    {
        _pending.Remove(counterparty);
        _due.Remove(counterparty);
    }
}

namespace Hyperspace.Actors.Micropayments.Charge;

/// <summary>
/// Orders one payer's settlement attempts. A payment holds a slot only during an attempt, and repeated attempts get at most half of the slots, so a payment
/// that cannot finish delays no other. The payer's open payments bound the size. This type is not thread-safe.
/// </summary>
internal sealed class SettlementQueue
{
    /// <summary>The maximum number of concurrent attempts.</summary>
    public const int MaxRunning = 64;

    /// <summary>The maximum number of concurrent repeated attempts, and the number of failed attempts that are repeated per check.</summary>
    public const int MaxRepeating = MaxRunning / 2;

    private readonly HashSet<string> _known = new(StringComparer.Ordinal);
    private readonly HashSet<string> _repeating = new(StringComparer.Ordinal);
    private readonly Queue<string> _new = new();
    private readonly Queue<string> _ready = new();
    private readonly Queue<string> _pending = new();
    private readonly Queue<string> _failed = new();
    private int _running;

    /// <summary>Whether payments are waiting for their first attempt.</summary>
    public bool HasBacklog => _new.Count > 0;

    /// <summary>Adds the payments that are not queued yet. Those that expire first start first.</summary>
    public void Add(IEnumerable<ChargePayment> payments)
    {
        foreach (var payment in payments.Where(p => _known.Add(p.Authorization.PaymentId)).OrderBy(p => p.Authorization.ValidBefore))
        {
            _new.Enqueue(payment.Authorization.PaymentId);
        }
    }

    /// <summary>Takes a slot for the next attempt. Returns the payment's ID, or null if no attempt can start.</summary>
    public string? TryStart()
    {
        if (_running >= MaxRunning)
        {
            return null;
        }

        if (!_new.TryDequeue(out var id) && _repeating.Count < MaxRepeating && _ready.TryDequeue(out id))
        {
            _repeating.Add(id);
        }

        _running += id is null ? 0 : 1;
        return id;
    }

    /// <summary>Ends the last attempt of a payment.</summary>
    public void Complete(string id)
    {
        Release(id);
        _known.Remove(id);
    }

    /// <summary>Ends an attempt that must be repeated at the next check, or later if it failed.</summary>
    public void Postpone(string id, bool hasFailed)
    {
        Release(id);
        (hasFailed ? _failed : _pending).Enqueue(id);
    }

    /// <summary>Lets the payments whose transactions are pending be checked again.</summary>
    public void ResumePending()
    {
        while (_pending.TryDequeue(out var id))
        {
            _ready.Enqueue(id);
        }
    }

    /// <summary>Advances by one check. Failed payments take turns, so that an outage does not multiply the requests to the node and the facilitator.</summary>
    public void Tick()
    {
        ResumePending();
        while (_pending.Count < MaxRepeating && _failed.TryDequeue(out var id))
        {
            _pending.Enqueue(id);
        }
    }

    private void Release(string id)
    {
        _running--;
        _repeating.Remove(id);
    }
}

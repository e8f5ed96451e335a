namespace Hyperspace.Actors.Tools.Shop;

/// <summary>
/// Limits the number of client transactions whose gas this peer pays. Without a limit, a client could drain the peer's gas by depositing and requesting
/// refunds in a loop. The counts reset at midnight UTC and at a restart. This type is thread-safe.
/// </summary>
internal sealed class SponsoredTransactions(TimeProvider time)
{
    private const long Cost = (long)BatchLimits.MinDepositMicro;
    private readonly Lock _gate = new();

    // Transactions count as Cost each, and sales count against them. Only payers with a transaction have an entry, so the total limit bounds the size.
    private readonly Dictionary<string, long> _payers = [];
    private long _total;
    private DateTime _day;

    /// <summary>Counts a payer's transaction. Returns false, without counting it, if a daily limit is reached.</summary>
    public bool TryAcquire(string payer)
    {
        lock (_gate)
        {
            ResetIfNewDay();
            var used = _payers.GetValueOrDefault(payer) + Cost;
            if (used > BatchLimits.TransactionsPerPayerAndDay * Cost || _total + Cost > BatchLimits.TransactionsPerDay * Cost)
            {
                return false;
            }

            _payers[payer] = used;
            _total += Cost;
            return true;
        }
    }

    /// <summary>Records a sale, which reduces today's transaction counts in proportion to its price.</summary>
    public void RecordSale(string payer, ulong priceMicro)
    {
        lock (_gate)
        {
            ResetIfNewDay();
            _total = Math.Max(0, _total - (long)priceMicro);
            if (_payers.TryGetValue(payer, out var used))
            {
                _payers[payer] = Math.Max(0, used - (long)priceMicro);
            }
        }
    }

    private void ResetIfNewDay()
    {
        var today = time.GetUtcNow().UtcDateTime.Date;
        if (today != _day)
        {
            _day = today;
            _total = 0;
            _payers.Clear();
        }
    }
}

using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Contracts.Money;

namespace Hyperspace.Actors.Micropayments.Charge;

/// <summary>
/// Caches the on-chain token balances of payers. Balances must be checked because anyone can sign a payment authorization from an empty account. This type is
/// thread-safe.
/// </summary>
internal sealed class PayerBalanceCache(IChains chains, TimeProvider time)
{
    private const int Capacity = 10_000;
    private static readonly TimeSpan MaxAge = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan ReadTimeout = TimeSpan.FromSeconds(5);

    // This also limits the node requests that an empty wallet can cause.
    private static readonly TimeSpan MaxInsufficientAge = TimeSpan.FromSeconds(2);

    private readonly Lock _gate = new();
    private readonly Dictionary<(ulong ChainId, string Payer), Entry> _balances = [];

    /// <summary>Returns an address's token balance. The value is at most 30 seconds old, or two seconds if it is insufficient.</summary>
    /// <param name="chainId">The ID of a configured chain.</param>
    /// <param name="payer">The payer's address, in the form <c>0x…</c>.</param>
    /// <param name="needed">The lowest sufficient balance, in the currency of the chain's token.</param>
    /// <exception cref="IOException">The chain cannot be queried.</exception>
    public async Task<Amount> GetBalanceAsync(ulong chainId, string payer, Amount needed)
    {
        var micro = await GetEntry(chainId, payer, MaxAge).GetMicroAsync().ConfigureAwait(false);
        if (micro < needed.MicroUnits)
        {
            micro = await GetEntry(chainId, payer, MaxInsufficientAge).GetMicroAsync().ConfigureAwait(false);
        }

        return new Amount(micro, needed.Currency);
    }

    /// <summary>Deducts a settled payment from its payer's cached balance, so that the same tokens cannot pay again.</summary>
    public void Deduct(ChargePayment payment)
    {
        var key = (payment.Authorization.ChainId, payment.Authorization.From);
        lock (_gate)
        {
            if (_balances.TryGetValue(key, out var cached))
            {
                _balances[key] = cached with { SettledMicro = cached.SettledMicro + payment.Micro };
            }
        }
    }

    /// <summary>Removes the cached balance of a failed payment's payer.</summary>
    public void Remove(ChargePayment payment)
    {
        lock (_gate)
        {
            _balances.Remove((payment.Authorization.ChainId, payment.Authorization.From));
        }
    }

    private Entry GetEntry(ulong chainId, string payer, TimeSpan maxAge)
    {
        lock (_gate)
        {
            var now = time.GetUtcNow();
            if (
                _balances.TryGetValue((chainId, payer), out var cached)
                && (!cached.Reading.IsCompleted || (cached.Reading.IsCompletedSuccessfully && (now - cached.At).Duration() < maxAge))
            )
            {
                return cached;
            }

            if (_balances.Count >= Capacity)
            {
                _balances.Clear();
            }

            return _balances[(chainId, payer)] = new(Task.Run(() => ReadAsync(chainId, payer)), now, SettledMicro: 0);
        }
    }

    private async Task<ulong> ReadAsync(ulong chainId, string payer)
    {
        var reader = chains.Find(chainId) ?? throw new IOException($"Chain {chainId} is not configured.");
        using var timeout = new CancellationTokenSource(ReadTimeout, time);
        try
        {
            var units = await reader.GetTokenBalanceAsync(Hex.Parse(payer), timeout.Token).ConfigureAwait(false);
            return units > Amount.MaxMicroUnits ? Amount.MaxMicroUnits : (ulong)units;
        }
        catch (OperationCanceledException e)
        {
            throw new IOException($"The request to chain {chainId} timed out.", e);
        }
    }

    private sealed record Entry(Task<ulong> Reading, DateTimeOffset At, ulong SettledMicro)
    {
        public async Task<ulong> GetMicroAsync() => Math.Max(await Reading.ConfigureAwait(false), SettledMicro) - SettledMicro;
    }
}

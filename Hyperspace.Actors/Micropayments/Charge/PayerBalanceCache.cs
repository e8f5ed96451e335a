using System.Collections.Concurrent;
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
    private readonly ConcurrentDictionary<(ulong ChainId, string Payer), (Task<ulong> Micro, DateTimeOffset At)> _balances = new();

    /// <summary>Returns an address's token balance. The value is at most 30 seconds old.</summary>
    /// <param name="chainId">The ID of a configured chain.</param>
    /// <param name="currency">The currency of the chain's token.</param>
    /// <param name="payer">The payer's address, in the form <c>0x…</c>.</param>
    /// <exception cref="IOException">The chain cannot be queried.</exception>
    public async Task<Amount> GetBalanceAsync(ulong chainId, Currency currency, string payer)
    {
        var now = time.GetUtcNow();
        if (
            _balances.TryGetValue((chainId, payer), out var cached)
            && (now - cached.At).Duration() < MaxAge
            && !cached.Micro.IsFaulted
            && !cached.Micro.IsCanceled
        )
        {
            return new Amount(await cached.Micro.ConfigureAwait(false), currency);
        }

        if (_balances.Count >= Capacity)
        {
            _balances.Clear();
        }

        var reading = ReadAsync(chainId, payer);
        _balances[(chainId, payer)] = (reading, now);
        return new Amount(await reading.ConfigureAwait(false), currency);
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
}

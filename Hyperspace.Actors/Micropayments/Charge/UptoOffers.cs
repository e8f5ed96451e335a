using Akka.Event;
using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Micropayments.Mpp;
using Hyperspace.Actors.Micropayments.X402;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;

namespace Hyperspace.Actors.Micropayments.Charge;

/// <summary>
/// Determines the chains on which this peer can settle x402 <c>upto</c> payments. A chain needs Permit2, x402's proxy contract, and an account that submits
/// settlements (the settler). The settler is the facilitator, or else a wallet with gas. This type is thread-safe.
/// </summary>
internal sealed class UptoOffers(IChains chains, IEvmNodes nodes, ReadOnlyMemory<byte> wallet, ILoggingAdapter log, TimeProvider time)
{
    private const ulong SettlementGas = 150_000;
    private const int AbiWordSize = 32;
    private static readonly TimeSpan RefreshInterval = TimeSpan.FromMinutes(1);
    private readonly Lock _gate = new();
    private readonly Dictionary<ulong, Lookup> _lookups = [];

    /// <summary>
    /// Returns the chains on which to offer the <c>upto</c> scheme, each with its settler's address. Waits only for a chain's first lookup. During later
    /// lookups, the previous result is used.
    /// </summary>
    public async Task<IReadOnlyList<(ChainOptions Chain, string Settler)>> GetAsync(Currency currency)
    {
        var lookups = chains.All.Where(chain => chain.Token.Currency == currency.Code).Select(GetLookup).ToList();
        var settlers = await Task.WhenAll(lookups.Select(lookup => lookup.Latest)).ConfigureAwait(false);

        var offers = new List<(ChainOptions Chain, string Settler)>();
        foreach (var (lookup, settler) in lookups.Zip(settlers))
        {
            if (settler is not null)
            {
                offers.Add((lookup.Chain, settler));
            }
        }

        return offers;
    }

    /// <summary>Checks that a verified Permit2 authorization could be settled now. Returns null if it could.</summary>
    /// <param name="authorization">The authorization.</param>
    /// <param name="unsettledMicro">The payer's unsettled total, which the allowance must also cover.</param>
    /// <exception cref="IOException">The chain cannot be queried.</exception>
    public async Task<PaymentProblem?> CheckAsync(ChargeAuthorization authorization, ulong unsettledMicro)
    {
        // A facilitator rotates its addresses, so a client may be answering the previous offer.
        var lookup = GetLookup(chains.Find(authorization.ChainId)!.Options);
        if (authorization.Settler != await lookup.Previous.ConfigureAwait(false) && authorization.Settler != await lookup.Current.ConfigureAwait(false))
        {
            return PaymentProblem.InvalidChallenge("The permit's facilitator is not offered. Nothing was charged. Choose an option from this response.");
        }

        var node = nodes.FindNode(authorization.ChainId)!;
        var permit2 = Permit2Authorization.Permit2;
        var micro = authorization.Value.MicroUnits;
        var query = TokenCalls.Allowance(Hex.Parse(authorization.From), permit2.Span);
        var word = await node.CallAsync(lookup.Chain.Token.Address, query, CancellationToken.None).ConfigureAwait(false);
        if (word.Length != AbiWordSize)
        {
            throw new IOException("The node returned an invalid allowance.");
        }

        var allowance = new AbiWords(word).UInt256(0);
        if (allowance < micro + unsettledMicro)
        {
            var detail =
                $"Permit2 may spend {allowance} of the payer's token units, but this payment and the unsettled ones need {micro + unsettledMicro}. "
                + $"Nothing was charged. Approve {Hex.Checksummed(permit2.Span)} on the token, then try again.";
            return PaymentProblem.Insufficient(detail) with { Status = 412, X402Error = "permit2_allowance_required" };
        }

        var simulation = await new ChargeChainReader(node, authorization, micro).SimulateAsync().ConfigureAwait(false);
        if (simulation.Revert is null)
        {
            return null;
        }

        return PaymentProblem.NotVerified(
            $"The chain rejects this permit. Nothing was charged. Check that the wallet holds {authorization.Value}, and sign a permit with a new nonce."
        );
    }

    private Lookup GetLookup(ChainOptions chain)
    {
        lock (_gate)
        {
            var known = _lookups.GetValueOrDefault(chain.ChainId) is { } found && ReferenceEquals(found.Chain, chain) ? found : null;
            if (known is not null && time.GetElapsedTime(known.StartedAt) < RefreshInterval)
            {
                return known;
            }

            var current = Task.Run(() => FindSettlerAsync(chain));
            var lookup = new Lookup(chain, current, known?.Current ?? WaitBrieflyAsync(current), time.GetTimestamp());
            _lookups[chain.ChainId] = lookup;
            return lookup;
        }
    }

    // A slow node or facilitator must not delay the offers of the other schemes.
    private async Task<string?> WaitBrieflyAsync(Task<string?> lookup)
    {
        var first = await Task.WhenAny(lookup, Task.Delay(ChannelLimits.OfferTimeout, time)).ConfigureAwait(false);
        return first == lookup ? await lookup.ConfigureAwait(false) : null;
    }

    private async Task<string?> FindSettlerAsync(ChainOptions chain)
    {
        try
        {
            if (nodes.FindNode(chain.ChainId) is not { } node || !await Permit2Calls.AreDeployedAsync(node, chain.ChainId, CancellationToken.None))
            {
                return null;
            }

            if (await FindFacilitatorAsync(chain) is { } facilitator)
            {
                return facilitator;
            }

            var gasPrice = await node.GetGasPriceAsync(CancellationToken.None);
            var shortage = await GasFunds.CheckAsync(node, wallet, chain.ChainId, SettlementGas, gasPrice, CancellationToken.None);
            return shortage is null ? Hex.Encode(wallet.Span) : null;
        }
        catch (IOException e)
        {
            log.Warning("The upto scheme is not offered on chain {0} until the chain can be read: {1}", chain.ChainId, e.Message);
            return null;
        }
    }

    private static async Task<string?> FindFacilitatorAsync(ChainOptions chain)
    {
        if (chain.FacilitatorUrl is not { } url)
        {
            return null;
        }

        var support = await FacilitatorClient.GetSupportedAsync(url, UptoPayment.Scheme, chain.ChainId, CancellationToken.None);
        if (support.Extra is not { } extra)
        {
            return null;
        }

        var text = JsonObjectMembers.GetString(extra, "facilitatorAddress");
        return EvmText.TryParseBytes(text, Secp256k1.AddressSize, out var address) ? Hex.Encode(address) : null;
    }

    /// <summary>The current and previous lookups of a chain's settler. A result is null if the <c>upto</c> scheme cannot be offered.</summary>
    private sealed record Lookup(ChainOptions Chain, Task<string?> Current, Task<string?> Previous, long StartedAt)
    {
        public Task<string?> Latest => Current.IsCompleted ? Current : Previous;
    }
}

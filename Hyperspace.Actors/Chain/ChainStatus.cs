using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Evm;

namespace Hyperspace.Actors.Chain;

/// <summary>How a configured chain does, and whether the wallet has what it needs there.</summary>
/// <param name="Chain">Its name.</param>
/// <param name="Problem">Why it cannot be used, without any part of its address; null: it can.</param>
/// <param name="HasGas">Whether the wallet can pay for a transaction.</param>
/// <param name="HasTokens">Whether the wallet has anything of the chain's token.</param>
public sealed record ChainStatus(string Chain, string? Problem, bool HasGas = true, bool HasTokens = true)
{
    /// <summary>Asks a chain's node now; needs no peer.</summary>
    /// <param name="chain">The chain.</param>
    /// <param name="wallet">The address, 20 bytes.</param>
    /// <param name="timeout">For each of three questions.</param>
    /// <param name="cancellationToken">Ends it.</param>
    public static async Task<ChainStatus> ReadAsync(ChainOptions chain, ReadOnlyMemory<byte> wallet, TimeSpan timeout, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(chain);
        using var node = new EvmRpc(chain, timeout);
        try
        {
            var gas = RpcValue.ReadQuantity(await node.AskAsync("eth_getBalance", cancellationToken, Hex.Of(wallet.Span), "latest").ConfigureAwait(false));
            var tokens = await new EvmChainReader(chain, node).TokenBalanceAsync(wallet, cancellationToken).ConfigureAwait(false);
            return new ChainStatus(chain.Name, null, !gas.IsZero, !tokens.IsZero);
        }
        catch (IOException e)
        {
            return new ChainStatus(chain.Name, e.Message);
        }
    }
}

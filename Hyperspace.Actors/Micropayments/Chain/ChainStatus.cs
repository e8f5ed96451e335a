using System.Numerics;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Evm;

namespace Hyperspace.Actors.Micropayments.Chain;

/// <summary>The health of a configured chain, and whether the wallet is funded on it.</summary>
/// <param name="Chain">The name of the chain.</param>
/// <param name="Problem">The reason that the chain is unavailable, or null if it is available. The message never contains any part of the RPC URL.</param>
/// <param name="HasGas">Whether the wallet has native currency to pay for gas.</param>
/// <param name="HasTokens">Whether the wallet holds at least <see cref="MinDepositMicro"/> of the chain's token.</param>
public sealed record ChainStatus(string Chain, string? Problem, bool HasGas = true, bool HasTokens = true)
{
    /// <summary>The minimum wallet balance that a peer with default settings needs to open a channel, in micro-units.</summary>
    public const ulong MinDepositMicro = 10_000;

    /// <summary>The wallet's balance of the native currency, in wei.</summary>
    public BigInteger GasWei { get; init; }

    /// <summary>The wallet's balance of the chain's token, in micro-units.</summary>
    public BigInteger TokenMicro { get; init; }

    /// <summary>Queries a chain's node for its status. A running peer is not required.</summary>
    /// <param name="chain">The chain to check.</param>
    /// <param name="wallet">The wallet's 20-byte address.</param>
    /// <param name="timeout">The timeout for each RPC request.</param>
    /// <param name="cancellationToken">A token that cancels the operation.</param>
    /// <param name="minBlock">The number of the oldest block whose balances are acceptable, or 0 for any.</param>
    public static async Task<ChainStatus> ReadAsync(
        ChainOptions chain,
        ReadOnlyMemory<byte> wallet,
        TimeSpan timeout,
        CancellationToken cancellationToken,
        ulong minBlock = 0
    )
    {
        ArgumentNullException.ThrowIfNull(chain);
        using var node = new EvmRpc(chain, timeout);
        try
        {
            // A lagging server fails to read a block that it lacks, whereas its "latest" state would look valid.
            var head = minBlock == 0 ? 0 : RpcValue.ReadUInt64(await node.InvokeAsync("eth_blockNumber", cancellationToken));
            var block = minBlock == 0 ? "latest" : RpcValue.Format(Math.Max(head, minBlock));
            var gas = RpcValue.ReadQuantity(await RetryAsync(() => node.InvokeAsync("eth_getBalance", cancellationToken, Hex.Encode(wallet.Span), block)));
            var tokens = await RetryAsync(() => new EvmChainReader(chain, node).GetTokenBalanceAsync(wallet, block, cancellationToken));
            return new ChainStatus(chain.Name, null, !gas.IsZero, tokens >= MinDepositMicro) { GasWei = gas, TokenMicro = tokens };
        }
        catch (IOException e)
        {
            return new ChainStatus(chain.Name, e.Message);
        }

        Task<T> RetryAsync<T>(Func<Task<T>> read) => minBlock == 0 ? read() : NodeRetries.WhileBehindAsync(read, cancellationToken);
    }
}

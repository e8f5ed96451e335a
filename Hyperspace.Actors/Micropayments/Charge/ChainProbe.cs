using System.Numerics;
using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Contracts.Micropayments;

namespace Hyperspace.Actors.Micropayments.Charge;

/// <summary>Reads the facts that decide whether a chain can settle payments. Methods throw <see cref="IOException"/> if the chain cannot be queried.</summary>
internal interface IChainProbe
{
    /// <summary>Returns the number of settlements that the wallet's ETH pays for.</summary>
    Task<int> GetGasCapacityAsync(ulong chainId);

    /// <summary>Returns whether the chain has Permit2 and x402's <c>upto</c> proxy.</summary>
    Task<bool> HasUptoContractsAsync(ulong chainId);

    /// <summary>Returns whether the chain would execute an authorization now.</summary>
    Task<bool> WouldExecuteAsync(ChargeAuthorization authorization);
}

/// <inheritdoc/>
internal sealed class ChainProbe(IEvmNodes nodes, ReadOnlyMemory<byte> wallet) : IChainProbe
{
    private const ulong SettlementGas = 150_000;

    public async Task<int> GetGasCapacityAsync(ulong chainId)
    {
        var node = GetNode(chainId);
        var price = await node.GetGasPriceAsync(CancellationToken.None);
        if (await GasFunds.CheckAsync(node, wallet, chainId, SettlementGas, price, CancellationToken.None) is not null)
        {
            return 0;
        }

        var balance = RpcValue.ReadQuantity(await node.InvokeAsync("eth_getBalance", CancellationToken.None, Hex.Encode(wallet.Span), "latest"));
        var fee = BigInteger.Max(1, SettlementGas * (price.BaseFee + price.PriorityFee));
        return int.CreateSaturating(balance / fee);
    }

    public Task<bool> HasUptoContractsAsync(ulong chainId) => Permit2Calls.AreDeployedAsync(GetNode(chainId), chainId, CancellationToken.None);

    public async Task<bool> WouldExecuteAsync(ChargeAuthorization authorization) =>
        (await new ChargeChainReader(GetNode(authorization.ChainId), authorization, authorization.Value.MicroUnits).SimulateAsync()).Revert is null;

    private IEvmNode GetNode(ulong chainId) => nodes.FindNode(chainId) ?? throw new IOException($"Chain {chainId} is not configured.");
}

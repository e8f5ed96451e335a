using System.Numerics;
using Hyperspace.Actors.Runtime.Evm;

namespace Hyperspace.Actors.Micropayments.Chain;

/// <summary>Checks whether a wallet can pay for a transaction's gas.</summary>
internal static class GasFunds
{
    private const string Shortage = "The wallet has too little ETH for gas";

    private static readonly byte[][] AuthorizationSelectors =
    [
        Abi.GetSelector(TokenCalls.AuthorizedTransferSignature),
        Abi.GetSelector(Permit2Calls.SettleSignature),
        Abi.GetSelector(EscrowCalls.BatchDepositSignature),
    ];

    /// <summary>Returns the reason to reject a call that exceeds <see cref="ChainLimits.MaxAuthorizationGas"/>, or null if the call may be sent.</summary>
    public static string? CheckLimit(ReadOnlyMemory<byte> data, ulong gas) =>
        gas > ChainLimits.MaxAuthorizationGas && AuthorizationSelectors.Any(selector => data.Span.StartsWith(selector))
            ? $"The payer's authorization needs {gas} gas (maximum {ChainLimits.MaxAuthorizationGas})."
            : null;

    /// <summary>Returns the highest fee per gas that a new transaction would offer, in wei.</summary>
    public static BigInteger GetMaxFee(GasPrice price) => (2 * price.BaseFee) + price.PriorityFee;

    /// <summary>Returns a message with the remedy if the wallet cannot pay for the estimated gas, or null if it can.</summary>
    /// <exception cref="IOException">The node could not be queried.</exception>
    public static async Task<string?> CheckAsync(IEvmNode node, ReadOnlyMemory<byte> wallet, ulong chainId, ulong gas, GasPrice price, CancellationToken stop)
    {
        var balance = RpcValue.ReadQuantity(await node.InvokeAsync("eth_getBalance", stop, Hex.Encode(wallet.Span), "latest"));
        var gasLimit = (BigInteger)gas + (gas / 4);
        return balance < gasLimit * GetMaxFee(price) ? Describe(wallet.Span, chainId) : null;
    }

    /// <summary>Returns the message for a wallet that cannot pay for gas.</summary>
    public static string Describe(ReadOnlySpan<byte> wallet, ulong chainId) =>
        $"{Shortage}. Send a little ETH to {Hex.Checksummed(wallet)} on chain {chainId}, and the peer continues by itself.";

    /// <summary>Returns whether an error is a message from <see cref="Describe"/>.</summary>
    public static bool IsShortage(string? error) => error is not null && error.StartsWith(Shortage, StringComparison.Ordinal);
}

using System.Numerics;
using Hyperspace.Actors.Runtime.Evm;

namespace Hyperspace.Actors.Micropayments.Chain;

/// <summary>Checks whether a wallet can pay for a transaction's gas.</summary>
internal static class GasFunds
{
    private const string Shortage = "The wallet has too little ETH for gas";

    // The call data of a deposit, which is the largest of the usual transactions, and a transaction's other fields.
    private const int UsualDataBytes = 1024;
    private const int EnvelopeBytes = 64;

    private static readonly byte[] GasPriceOracle = Hex.Parse("0x420000000000000000000000000000000000000f");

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

    /// <summary>Returns a message with the remedy if the wallet cannot pay for the estimated gas and the L1 data fee, or null if it can.</summary>
    /// <exception cref="IOException">The node could not be queried.</exception>
    public static async Task<string?> CheckAsync(
        IEvmNode node,
        ReadOnlyMemory<byte> wallet,
        ulong chainId,
        ulong gas,
        GasPrice price,
        CancellationToken stop,
        int dataBytes = UsualDataBytes
    )
    {
        var balance = RpcValue.ReadQuantity(await node.InvokeAsync("eth_getBalance", stop, Hex.Encode(wallet.Span), "latest"));
        var gasLimit = (BigInteger)gas + (gas / 4);
        var rest = balance - (gasLimit * GetMaxFee(price));
        return rest < 0 || rest < await GetL1FeeAsync(node, dataBytes, stop) ? Describe(wallet.Span, chainId) : null;
    }

    /// <summary>Returns an upper bound of a transaction's L1 data fee in wei, or zero if the chain lacks the OP Stack's gas price oracle.</summary>
    /// <exception cref="IOException">The node could not be queried.</exception>
    public static async Task<BigInteger> GetL1FeeAsync(IEvmNode node, int dataBytes, CancellationToken stop)
    {
        var fee = await node.TryCallAsync(GasPriceOracle, Abi.EncodeCall("getL1FeeUpperBound(uint256)", (ulong)(dataBytes + EnvelopeBytes)), stop);
        return fee.Length == Keccak256.Size ? new AbiWords(fee).UInt256(0) : 0;
    }

    /// <summary>Returns the message for a wallet that cannot pay for gas.</summary>
    public static string Describe(ReadOnlySpan<byte> wallet, ulong chainId) =>
        $"{Shortage}. Send a little ETH to {Hex.Checksummed(wallet)} on chain {chainId}, and the peer continues by itself.";

    /// <summary>Returns whether an error is a message from <see cref="Describe"/>.</summary>
    public static bool IsShortage(string? error) => error is not null && error.StartsWith(Shortage, StringComparison.Ordinal);
}

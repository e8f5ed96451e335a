using System.Numerics;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Actors.Runtime.Identity;
using Nethereum.Model;

namespace Hyperspace.Actors.Micropayments.Chain;

/// <summary>An EIP-1559 (type 2) transaction with an empty access list and zero value. This peer transfers only tokens, never ether.</summary>
/// <param name="ChainId">The EIP-155 chain ID.</param>
/// <param name="Nonce">The sender's nonce.</param>
/// <param name="MaxPriorityFeePerGas">The maximum tip for the block's proposer, in wei per gas.</param>
/// <param name="MaxFeePerGas">The maximum total fee, including the base fee, in wei per gas.</param>
/// <param name="GasLimit">The maximum amount of gas that the transaction can use.</param>
/// <param name="To">The 20-byte contract address, or empty to deploy the data as a new contract.</param>
/// <param name="Data">The call data.</param>
internal sealed record Eip1559Transaction(
    ulong ChainId,
    ulong Nonce,
    BigInteger MaxPriorityFeePerGas,
    BigInteger MaxFeePerGas,
    ulong GasLimit,
    ReadOnlyMemory<byte> To,
    ReadOnlyMemory<byte> Data
)
{
    /// <summary>Signs the transaction with the sender's wallet.</summary>
    public SignedTransaction Sign(IWallet wallet)
    {
        var transaction = new Transaction1559(
            ChainId,
            Nonce,
            MaxPriorityFeePerGas,
            MaxFeePerGas,
            GasLimit,
            Hex.Encode(To.Span),
            amount: BigInteger.Zero,
            Hex.Encode(Data.Span),
            accessList: null
        );
        var signature = wallet.SignDigest(transaction.RawHash);
        transaction.SetSignature(new Signature(signature[..32], signature[32..64], [(byte)(signature[64] - 27)]));
        return new SignedTransaction(transaction.GetRLPEncoded(), transaction.Hash);
    }
}

/// <summary>A signed, encoded transaction that is ready to send.</summary>
/// <param name="Raw">The encoded bytes to pass to <c>eth_sendRawTransaction</c>.</param>
/// <param name="Hash">The 32-byte transaction hash.</param>
internal sealed record SignedTransaction(ReadOnlyMemory<byte> Raw, ReadOnlyMemory<byte> Hash);

using Hyperspace.Actors.Runtime.Evm;
using static Hyperspace.Actors.Micropayments.Chain.AbiValue;

namespace Hyperspace.Actors.Micropayments.Chain;

/// <summary>Encodes calls to Permit2 and to x402's <c>upto</c> proxy.</summary>
internal static class Permit2Calls
{
    /// <summary>The signature of the function that <see cref="Settle"/> calls.</summary>
    public const string SettleSignature = "settle(((address,uint256),uint256,uint256),uint256,address,(address,address,uint256),bytes)";

    /// <summary>Encodes the proxy call that transfers a part of the permitted amount. Only the permit's settler can send it.</summary>
    public static byte[] Settle(Permit2Authorization permit, ulong amount, ReadOnlySpan<byte> signature) =>
        Call(
            SettleSignature,
            Tuple(Fixed(permit.Token.Span), Number(permit.Transfer.Value), Fixed(permit.Transfer.Nonce.Span), Number(permit.Transfer.ValidBefore)),
            Number(amount),
            Fixed(permit.Transfer.From.Span),
            Tuple(Fixed(permit.Transfer.To.Span), Fixed(permit.Settler.Span), Number(permit.Transfer.ValidAfter)),
            Bytes(signature)
        );

    /// <summary>
    /// Encodes the Permit2 call that returns the 256-bit word of the used-nonce bitmap for a nonce. The nonce's last byte is its bit position in that word.
    /// </summary>
    public static byte[] NonceBitmap(ReadOnlySpan<byte> owner, ReadOnlySpan<byte> nonce) =>
        Call("nonceBitmap(address,uint256)", Fixed(owner), Fixed([0, .. nonce[..^1]]));

    /// <summary>Returns whether Permit2 and the <c>upto</c> proxy are deployed on a chain, with the expected EIP-712 domain and witness type.</summary>
    /// <exception cref="IOException">The chain cannot be queried.</exception>
    public static async Task<bool> AreDeployedAsync(IEvmNode node, ulong chainId, CancellationToken cancellationToken)
    {
        return await ReturnsAsync(Permit2Authorization.UptoProxy, "PERMIT2()", Fixed(Permit2Authorization.Permit2.Span).Encoded)
            && await ReturnsAsync(
                Permit2Authorization.UptoProxy,
                "WITNESS_TYPEHASH()",
                Keccak256.Hash("Witness(address to,address facilitator,uint256 validAfter)"u8)
            )
            && await ReturnsAsync(Permit2Authorization.Permit2, "DOMAIN_SEPARATOR()", Permit2Authorization.GetDomain(chainId).ComputeSeparator());

        async Task<bool> ReturnsAsync(ReadOnlyMemory<byte> contract, string function, byte[] expected) =>
            (await node.TryCallAsync(contract, Abi.GetSelector(function), cancellationToken)).SequenceEqual(expected);
    }
}

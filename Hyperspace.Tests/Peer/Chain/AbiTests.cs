using System.Numerics;
using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Actors.Runtime.Identity;
using Nethereum.ABI.FunctionEncoding;

namespace Hyperspace.Tests.Chain;

/// <summary>
/// Compares ABI and transaction encodings byte for byte with those of viem 2.58. <c>ViemChainTests</c> has more cases, which require viem to be installed.
/// </summary>
public class AbiTests
{
    [Fact]
    public void Call_data_encodes_heads_before_tails() =>
        Assert.Equal(
            "0x516d3b88" + new string('1', 64) + Word("4d") + Word("60") + Word("21") + new string('2', 66) + new string('0', 62),
            Hex.Encode(EscrowCalls.Settle(Filled(0x11, 32), 77, Filled(0x22, 33)))
        );

    [Fact]
    public void Signed_transaction_matches_the_reference_encoding()
    {
        var wallet = Secp256k1Wallet.FromPrivateKey(Filled(0x46, 32));
        var signed = new Eip1559Transaction(8453, 127, 0, 128, 100_000, Filled(0x33, 20), new byte[] { 1, 2 }).Sign(wallet);
        Assert.Equal(
            "0x02f8688221057f808180830186a094333333333333333333333333333333333333333380820102c001"
                + "a076bc07b8977c6a94fa0fbcc01fb088ccb7b652760cbbec64e117a6aa74a5a0ad"
                + "a07dfed19f07c865c148b21df4cdcd79c9219f35cbefb1d4dddbf8a8cefdd52c3c",
            Hex.Encode(signed.Raw.Span)
        );
        Assert.Equal("0xacf9549c596c0ac6a8e08dd3692353a2936e5843b22eb6c8564db9258bb36f51", Hex.Encode(signed.Hash.Span));
    }

    [Fact]
    public void Arguments_that_do_not_match_their_types_are_rejected_instead_of_padded()
    {
        Assert.Throws<ArgumentException>(() => Abi.EncodeCall("f(address)", Filled(1, 19)));
        Assert.Throws<ArgumentException>(() => Abi.EncodeCall("f(bytes32)", Filled(1, 31)));
        Assert.Throws<ArgumentException>(() => Abi.EncodeCall("f(bytes32,uint8)", Filled(1, 32)));
        Assert.Throws<ArgumentException>(() => Abi.EncodeCall("f(bytes32)", 1));
        Assert.Throws<AbiEncodingException>(() => Abi.EncodeCall("f(uint128)", BigInteger.One << 128));
        Assert.Throws<AbiEncodingException>(() => Abi.EncodeCall("f(uint256)", BigInteger.MinusOne));
    }

    private static byte[] Filled(byte with, int length) => [.. Enumerable.Repeat(with, length)];

    private static string Word(string digits) => digits.PadLeft(64, '0');
}

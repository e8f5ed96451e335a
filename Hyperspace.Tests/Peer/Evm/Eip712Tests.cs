using System.Text.Json.Nodes;
using FsCheck.Xunit;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Libp2p.Keys;
using Nethereum.Signer.EIP712;

namespace Hyperspace.Tests.Evm;

/// <summary>Verifies this peer's EIP-712 signatures with the Nethereum.Signer.EIP712 package.</summary>
public class Eip712Tests
{
    private static readonly byte[] Key = Keccak256.Hash("cow"u8);
    private static readonly byte[] Contract = Convert.FromHexString("cccccccccccccccccccccccccccccccccccccccc");
    private static readonly string Signer = Hex.Encode(Secp256k1.Library.GetAddress(Key));

    private static readonly (string Name, string Type)[] Domain =
    [
        ("name", "string"),
        ("version", "string"),
        ("chainId", "uint256"),
        ("verifyingContract", "address"),
    ];

    [Fact]
    public void Mail_example_has_the_separator_digest_and_signature_of_the_EIP()
    {
        var separator = new TypedDataDomain("Ether Mail", "1", 1, Contract).ComputeSeparator();
        Assert.Equal("0xf2cee375fa42b42143804025fc449deafd50cc031ca257e0b194a650a912090f", Hex.Encode(separator));

        var digest = new byte[Keccak256.Size];
        byte[] mail =
        [
            .. Keccak256.Hash("Mail(Person from,Person to,string contents)Person(string name,address wallet)"u8),
            .. HashPerson("Cow"u8, Signer),
            .. HashPerson("Bob"u8, "0x" + new string('b', 40)),
            .. Keccak256.Hash("Hello, Bob!"u8),
        ];
        Eip712.WriteDigest(separator, mail, digest);
        Assert.Equal("0xbe609aee343fb3c4b28e1df9e632fca64fcfaede20f02e86244efddf30957bd2", Hex.Encode(digest));
        Assert.Equal(
            "4355c47d63924e8a72e509b65029052eb6c299d53a04e167c5775fd466751c9d07299936d304c153f6443dfa05f40ff007d72911b6f72307f996231605b915621c",
            Convert.ToHexStringLower(Secp256k1.Library.Sign(Key, digest))
        );

        static byte[] HashPerson(ReadOnlySpan<byte> name, string wallet) =>
            Keccak256.Hash([.. Keccak256.Hash("Person(string name,address wallet)"u8), .. Keccak256.Hash(name), .. new byte[12], .. Hex.Parse(wallet)]);
    }

    [Property]
    public void Voucher_digest_equals_that_of_Nethereum(byte[] seed, ChannelDomain kind)
    {
        var channel = Keccak256.Hash(seed);
        var escrow = Keccak256.Hash(channel)[..Secp256k1.AddressSize];
        var chainId = BitConverter.ToUInt32(channel);
        var name = VoucherDomain.GetName(kind);
        var domain = new VoucherDomain(name, chainId, escrow);
        var member = kind == ChannelDomain.Batch ? "maxClaimableAmount" : "cumulativeAmount";
        foreach (var amount in (UInt128[])[0, 1_000_000, BitConverter.ToUInt128(channel), UInt128.MaxValue])
        {
            var data = Data(DomainOf(name, "1", chainId, escrow), "Voucher", [("channelId", "bytes32", Hex.Encode(channel)), (member, "uint128", $"{amount}")]);
            Assert.Equal(Keccak256.Hash(Eip712TypedDataSigner.Current.EncodeTypedData(data)), domain.ComputeDigest(channel, amount));
        }
    }

    [Theory]
    [InlineData("TransferWithAuthorization")]
    [InlineData("ReceiveWithAuthorization")]
    public void Nethereum_recovers_the_signer_of_an_EIP_3009_authorization(string type)
    {
        var nonce = Keccak256.Hash("once"u8);
        var transfer = new TransferAuthorization(Hex.Parse(Signer), Contract, 1_000_000, 5, 1_900_000_000, nonce);
        var token = new TokenDomain("USD Coin", "2", 8453, Contract);
        var digest = type.StartsWith('T') ? transfer.Digest(token) : transfer.ReceiveDigest(token);
        var data = Data(
            DomainOf("USD Coin", "2", 8453, Contract),
            type,
            [
                ("from", "address", Signer),
                ("to", "address", Hex.Encode(Contract)),
                ("value", "uint256", "1000000"),
                ("validAfter", "uint256", "5"),
                ("validBefore", "uint256", "1900000000"),
                ("nonce", "bytes32", Hex.Encode(nonce)),
            ]
        );
        Assert.Equal(Signer, SignerOf(data, Secp256k1.Library.Sign(Key, digest)));
    }

    [Fact]
    public void Nethereum_recovers_the_wallet_of_an_identity_binding()
    {
        using var keys = KeyPair.Generate();
        var binding = IdentityBindings.Create(keys, Secp256k1Wallet.FromPrivateKey(Key), DateTimeOffset.FromUnixTimeMilliseconds(1_900_000_000_000));
        var data = Data(
            new JsonObject { ["name"] = "Hyperspace Identity", ["version"] = "1" },
            "IdentityBinding",
            [("peerId", "string", keys.PeerId.ToString()), ("wallet", "address", Signer), ("issuedMs", "uint64", "1900000000000")]
        );
        Assert.Equal(Signer, SignerOf(data, binding.WalletSignature.ToByteArray()));
    }

    private static JsonObject DomainOf(string name, string version, uint chainId, byte[] contract) =>
        new()
        {
            ["name"] = name,
            ["version"] = version,
            ["chainId"] = chainId,
            ["verifyingContract"] = Hex.Encode(contract),
        };

    private static string Data(JsonObject domain, string type, (string Name, string Type, string Value)[] members) =>
        new JsonObject
        {
            ["types"] = new JsonObject
            {
                ["EIP712Domain"] = new JsonArray([.. Domain.Where(m => domain.ContainsKey(m.Name)).Select(m => Field(m.Name, m.Type))]),
                [type] = new JsonArray([.. members.Select(m => Field(m.Name, m.Type))]),
            },
            ["domain"] = domain,
            ["primaryType"] = type,
            ["message"] = new JsonObject(members.Select(m => KeyValuePair.Create(m.Name, (JsonNode?)m.Value))),
        }.ToJsonString();

    private static JsonNode Field(string name, string type) => new JsonObject { ["name"] = name, ["type"] = type };

    private static string SignerOf(string data, byte[] signature) =>
        Eip712TypedDataSigner.Current.RecoverFromSignatureV4(data, Hex.Encode(signature), "message").ToLowerInvariant();
}

using System.Globalization;
using System.IO.Compression;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Libp2p.Keys;
using Hyperspace.Tests.Interop;
using Nethereum.Signer.EIP712;

namespace Hyperspace.Tests.Evm;

/// <summary>Verifies this peer's EIP-712 signatures with the Nethereum.Signer.EIP712 package (ADR-0002).</summary>
public class NethereumTypedDataTests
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
        ("salt", "bytes32"),
    ];

    [Theory]
    [InlineData(VoucherDomain.Native, "0")]
    [InlineData(VoucherDomain.Native, "1000000")]
    [InlineData(VoucherDomain.TempoStream, "340282366920938463463374607431768211455")]
    public void Nethereum_recovers_the_signer_of_a_voucher(string domain, string cumulative)
    {
        var channel = Keccak256.Hash("a channel"u8);
        var digest = new VoucherDomain(domain, 8453, Contract).ComputeDigest(channel, UInt128.Parse(cumulative, CultureInfo.InvariantCulture));
        var data = Data(DomainOf(domain, "1"), "Voucher", [("channelId", "bytes32", Hex.Encode(channel)), ("cumulativeAmount", "uint128", cumulative)]);
        Assert.Equal(Signer, SignerOf(data, Secp256k1.Library.Sign(Key, digest)));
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
            DomainOf("USD Coin", "2"),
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

    [ThoroughFact]
    public async Task Nethereum_matches_ethers_on_943_of_1025_public_vectors_and_throws_on_the_rest()
    {
        var missing = await NpmFolder.InstallAsync("evm-vectors");
        Skip.If(missing is not null, missing);
        var path = Path.Combine(NpmFolder.PathOf("evm-vectors"), "node_modules", "@ethersproject", "testcases", "testcases", "eip712.json.gz");
        await using var packed = new GZipStream(File.OpenRead(path), CompressionMode.Decompress);
        var hashed = 0;
        foreach (var vector in (await JsonNode.ParseAsync(packed))!.AsArray())
        {
            var data = Data(vector!["domain"]!.DeepClone().AsObject(), vector["types"]!.DeepClone().AsObject(), vector["primaryType"]!, vector["data"]!);
            byte[] encoded = [];
            if (Record.Exception(() => encoded = Eip712TypedDataSigner.Current.EncodeTypedData(data)) is null)
            {
                hashed++;
                Assert.Equal(vector["digest"]!.GetValue<string>(), Hex.Encode(Keccak256.Hash(encoded)));
            }
        }

        Assert.Equal(943, hashed);
    }

    private static JsonObject DomainOf(string name, string version) =>
        new()
        {
            ["name"] = name,
            ["version"] = version,
            ["chainId"] = 8453,
            ["verifyingContract"] = Hex.Encode(Contract),
        };

    private static string Data(JsonObject domain, string type, (string Name, string Type, string Value)[] members) =>
        Data(
            domain,
            new JsonObject { [type] = new JsonArray([.. members.Select(m => Field(m.Name, m.Type))]) },
            type,
            new JsonObject(members.Select(m => KeyValuePair.Create(m.Name, (JsonNode?)m.Value)))
        );

    private static string Data(JsonObject domain, JsonObject types, JsonNode primaryType, JsonNode message)
    {
        types["EIP712Domain"] = new JsonArray([.. Domain.Where(member => domain.ContainsKey(member.Name)).Select(member => Field(member.Name, member.Type))]);
        return new JsonObject
        {
            ["types"] = types,
            ["domain"] = domain,
            ["primaryType"] = primaryType.DeepClone(),
            ["message"] = message.DeepClone(),
        }.ToJsonString();
    }

    private static JsonNode Field(string name, string type) => new JsonObject { ["name"] = name, ["type"] = type };

    private static string SignerOf(string data, byte[] signature) =>
        Eip712TypedDataSigner.Current.RecoverFromSignatureV4(data, Hex.Encode(signature), "message").ToLowerInvariant();
}

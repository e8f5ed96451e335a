using System.Text.Json.Nodes;
using Google.Protobuf;
using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Network.Indexing;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.Tools.Discovery;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Tests.Identity;

/// <summary>Checks the published vectors, which were computed with Node.js, ethers and protobufjs.</summary>
public class ProtocolVectorTests
{
    [Fact]
    public void Keys_yield_the_peer_id_and_wallet_address()
    {
        var identity = GoldenKeys.Vectors["identity"]!;
        Assert.Equal(GetBytes(identity, "publicKey"), GoldenKeys.Keys.PublicKey.ToProtobuf());
        Assert.Equal($"{identity["peerId"]}", GoldenKeys.Keys.PeerId.ToString());
        Assert.Equal(GetBytes(identity, "walletAddress"), GoldenKeys.Wallet.Address.ToArray());
    }

    [Fact]
    public void Envelopes_open_with_their_ids() => CheckEach("envelopes", vector =>
        {
            var opened = SignedEnvelope.OpenAsSigned(GetBytes(vector, "encoded").Memory, out _)!;
            Assert.Equal(($"{vector["id"]}", $"{vector["type"]}", $"{vector["slot"]}"), (opened.Id, opened.Type, opened.Slot));
            Assert.Equal(GetBytes(vector, "encoded"), opened.Bytes.ToArray());
        });

    [Fact]
    public void Default_terms_are_the_credit_terms()
    {
        var vector = GoldenKeys.Vectors["creditTerms"]!;
        var terms = AcceptedPaymentTerms.GetTerms(GoldenKeys.CreateIdentity(1), new PeerOptions { DataDirectory = "" });
        Assert.Equal((GetBytes(vector, "token"), GetBytes(vector, "escrow")), (terms.Token, terms.Escrow));
        Assert.Equal(((ulong)vector["chainId"]!, $"{vector["currency"]}", (uint)vector["domain"]!), (terms.ChainId, terms.Currency, terms.Domain));
    }

    [Fact]
    public void Channel_has_its_id_and_accepts_the_voucher()
    {
        var (channel, signed) = (GoldenKeys.Vectors["channel"]!, GoldenKeys.Vectors["voucher"]!);
        var terms = new ChannelTerms
        {
            Payer = GetBytes(channel, "payer"),
            Payee = GetBytes(channel, "payee"),
            Token = GetBytes(channel, "token"),
            Salt = GetBytes(channel, "salt"),
            AuthorizedSigner = GetBytes(channel, "authorizedSigner"),
            Escrow = GetBytes(channel, "escrow"),
            ChainId = (ulong)channel["chainId"]!,
        };
        var voucher = new Voucher
        {
            ChannelId = GetBytes(channel, "id"),
            CumulativeMicro = (ulong)signed["cumulativeMicro"]!,
            Signature = GetBytes(signed, "signature"),
        };
        Assert.Equal(voucher.ChannelId, ChannelIds.Compute(terms));
        Assert.Equal(GetBytes(signed, "digest"), VoucherDomain.FromTerms(terms).ComputeDigest(voucher.ChannelId.Span, voucher.CumulativeMicro));
        Assert.True(VoucherVerifier.IsSigned(terms, voucher));
    }

    [Fact]
    public void Subjects_have_their_index_keys() =>
        CheckEach("indexKeys", vector => Assert.Equal($"{vector["key"]}", $"{IndexKey.For($"{vector["kind"]}", $"{vector["subject"]}").Value:x8}"));

    [Fact]
    public void Tags_have_their_term_keys() =>
        CheckEach("terms", vector => Assert.Equal($"{vector["key"]}", $"{Assert.Single(DiscoveryTerms.ForQuery(null, [$"{vector["text"]}"])).Value:x8}"));

    [Fact]
    public void Lessons_have_their_ids() => CheckEach("lessons", vector =>
        {
            var replaces = vector["replaces"]!.AsArray().Select(id => $"{id}");
            Assert.Equal($"{vector["id"]}", PlaybookRules.ComputeBulletId($"{vector["taskType"]}", $"{vector["section"]}", $"{vector["text"]}", replaces));
        });

    private static void CheckEach(string name, Action<JsonNode> check) => Assert.All(GoldenKeys.Vectors[name]!.AsArray(), vector => check(vector!));

    private static ByteString GetBytes(JsonNode vector, string name) => ByteString.CopyFrom(Convert.FromHexString($"{vector[name]}"));
}

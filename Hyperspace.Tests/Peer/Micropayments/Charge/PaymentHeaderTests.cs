using System.Text.Json.Nodes;
using FsCheck.Xunit;
using Hyperspace.Actors.Micropayments.Mpp;
using Hyperspace.Actors.Micropayments.X402;

namespace Hyperspace.Tests.Micropayments.Charge;

/// <summary>Tests the HTTP header formats of MPP challenges, MPP credentials and x402 messages.</summary>
public class PaymentHeaderTests
{
    [Property]
    public void Challenge_round_trips_through_its_header_and_json(FsCheck.NonEmptyString realm, FsCheck.NonEmptyString description)
    {
        var challenge = new MppChallenge("id", Printable(realm.Get), "evm", "charge", "e30")
        {
            Description = Printable(description.Get),
            Expires = "2026-01-01T00:00:00.000Z",
            Opaque = "e30",
        };
        var header = challenge.ToHeader();
        Assert.All(header, c => Assert.InRange(c, ' ', '~'));
        Assert.Equal([challenge], MppChallenge.ReadAll([header]));
        Assert.Equal(challenge, MppChallenge.FromJson(challenge.ToJson()));
    }

    [Fact]
    public void Challenges_are_read_from_a_header_with_several_schemes()
    {
        var one = new MppChallenge("a", "r", "evm", "charge", "e30");
        var two = one with { Id = "b", Description = "Payment id=\"x\", commas, \"quotes\" – and dashes" };
        var read = MppChallenge.ReadAll([$"Bearer realm=\"x\", {one.ToHeader()}, {two.ToHeader()}, Basic realm=\"y\""]);
        Assert.Equal([one, two], read);
    }

    [Theory]
    [InlineData("Payment id=\"a\"")]
    [InlineData("Payment id=\"a")]
    [InlineData("Payment id=\"a\", id=\"b\", realm=\"\", method=\"\", intent=\"\", request=\"\"")]
    [InlineData("Payment ,=")]
    public void Malformed_challenge_throws_a_format_exception(string header) => Assert.Throws<FormatException>(() => MppChallenge.ReadAll([header]));

    [Theory]
    [InlineData("{\"b\":1,\"a\":[true,null,\"é\\u0001\\n\\\"\"]}", "{\"a\":[true,null,\"é\\u0001\\n\\\"\"],\"b\":1}")]
    [InlineData(
        "{\"methodDetails\":{\"decimals\":6,\"chainId\":808080},\"amount\":\"1\"}",
        "{\"amount\":\"1\",\"methodDetails\":{\"chainId\":808080,\"decimals\":6}}"
    )]
    public void Canonical_json_follows_rfc_8785(string text, string canonical) => Assert.Equal(canonical, CanonicalJson.Write(JsonNode.Parse(text)));

    [Theory]
    [InlineData("1.5")]
    [InlineData("9007199254740992")]
    [InlineData("1e3")]
    public void Number_that_is_not_a_plain_safe_integer_has_no_canonical_form(string number) =>
        Assert.Throws<FormatException>(() => CanonicalJson.Write(JsonNode.Parse(number)));

    [Theory]
    [InlineData("0", true)]
    [InlineData("1000", true)]
    [InlineData("340282366920938463463374607431768211455", true)]
    [InlineData("340282366920938463463374607431768211456", false)]
    [InlineData("01000", false)]
    [InlineData("1e3", false)]
    [InlineData("1.5", false)]
    [InlineData("-1", false)]
    [InlineData("+1", false)]
    [InlineData(" 1", false)]
    [InlineData("", false)]
    [InlineData(null, false)]
    [InlineData("0x10", false)]
    [InlineData("١", false)]
    public void Token_units_must_be_plain_digits(string? text, bool expected) => Assert.Equal(expected, EvmText.TryParseUnits(text, out _));

    [Fact]
    public void Credential_round_trips_and_a_malformed_credential_reads_as_null()
    {
        var credential = new MppCredential(
            new MppChallenge("id", "realm", "evm", "charge", "e30"),
            new JsonObject { ["type"] = "authorization" },
            "did:pkh:eip155:1:0x00"
        );
        var header = credential.ToHeader();
        var back = MppCredential.Read(header)!;
        Assert.Equal((credential.Challenge, credential.Source), (back.Challenge, back.Source));
        Assert.Null(MppCredential.Read("Payment"));
        Assert.Null(MppCredential.Read("Payment !!!"));
        Assert.Null(MppCredential.Read("Payment e30"));
        Assert.Null(MppCredential.Read("Bearer " + header["Payment ".Length..]));
        Assert.Null(MppCredential.Read("Payment " + Convert.ToBase64String("{\"challenge\":{\"id\":1},\"payload\":{}}"u8)));
        Assert.Null(MppCredential.Read("Payment " + Convert.ToBase64String("{\"challenge\":{},\"challenge\":{},\"payload\":{}}"u8)));
    }

    [Property]
    public void Arbitrary_header_reads_as_null_without_throwing(string text)
    {
        Assert.Null(MppCredential.Read("Payment " + text));
        Assert.Null(X402Payment.Read(text ?? ""));
        Assert.Null(X402Headers.Read(text ?? ""));
    }

    [Fact]
    public void Only_x402_version_2_with_exact_eip3009_transfers_is_supported()
    {
        var requirements = new X402Requirements(808080, 1000, new byte[20], new byte[20], 60, "Test USD", "2");
        Assert.Equal(requirements, X402Requirements.Read(requirements.ToJson()));
        var required = new X402PaymentRequired("http://x/pay/a", "words", "why", [requirements]);

        var permit2 = requirements.ToJson();
        permit2["extra"]!["assetTransferMethod"] = "permit2";
        Assert.Null(X402Requirements.Read(permit2));
        var json = X402Headers.Read(required.ToHeader())!;
        json["x402Version"] = 1;
        Assert.Null(X402Headers.Read(X402Headers.Write(json)));
    }

    private static string Printable(string text) => new([.. text.Where(c => !char.IsControl(c))]);
}

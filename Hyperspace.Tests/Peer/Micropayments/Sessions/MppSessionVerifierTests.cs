using System.Security.Cryptography;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Micropayments.Mpp;
using Hyperspace.Actors.Micropayments.Sessions;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Tests.Micropayments.Charge;

namespace Hyperspace.Tests.Micropayments.Sessions;

/// <summary>Tests the challenges offered for payment sessions over HTTP, and the parsing of their credentials.</summary>
public class MppSessionVerifierTests
{
    private const string ChannelId = "0x1111111111111111111111111111111111111111111111111111111111111111";
    private static readonly ChainOptions Chain = Payer.Chain with
    {
        Escrow = Enumerable.Repeat((byte)1, 20).ToArray(),
        LegacyEscrow = Enumerable.Repeat((byte)2, 20).ToArray(),
    };
    private static readonly SessionRoute Route = new("/pay/count", Amount.MicroUsdc(100), Amount.MicroUsdc(100_000), "Counts", new(ChannelId));
    private static readonly PayOptions Options = new() { Listen = new(System.Net.IPAddress.Loopback, 4020) };
    private readonly MppSessionVerifier _verifier = CreateVerifier([Chain], 0);

    [Fact]
    public void Evm_and_tempo_challenges_include_their_escrow_and_the_client_channel()
    {
        var challenges = MppChallenge.ReadAll(_verifier.CreateChallenges(Route));
        Assert.Equal([("evm", "session"), ("tempo", "session")], challenges.Select(c => (c.Method, c.Intent)));
        var details = challenges.Select(c => CanonicalJson.FromBase64Url(c.Request)!["methodDetails"]!.AsObject()).ToList();
        Assert.Equal(
            ["0x" + string.Concat(Enumerable.Repeat("01", 20)), "0x" + string.Concat(Enumerable.Repeat("02", 20))],
            details.Select(d => JsonObjectMembers.GetString(d, "escrowContract")!)
        );
        Assert.All(details, d => Assert.Equal(ChannelId, JsonObjectMembers.GetString(d, "channelId")));
        Assert.Equal([null, "v1"], details.Select(d => JsonObjectMembers.GetString(d, "sessionProtocol")));
    }

    [Fact]
    public void Chain_without_an_escrow_offers_no_session()
    {
        Assert.False(CreateVerifier([Payer.Chain], 0).Accepts(Currency.Usdc));
        Assert.False(_verifier.Accepts(Currency.Parse("EURC")));
        Assert.Single(CreateVerifier([Chain with { Escrow = null }], 0).CreateChallenges(Route));
    }

    [Theory]
    [InlineData("open", SessionAction.Open)]
    [InlineData("topUp", SessionAction.TopUp)]
    [InlineData("voucher", SessionAction.Voucher)]
    [InlineData("close", SessionAction.Close)]
    public void Credential_is_parsed_for_each_action(string action, object expected)
    {
        var (credential, problem) = _verifier.ReadCredential(CreateCredentialHeader(1, Payload(action)), Route);
        Assert.Null(problem);
        Assert.Equal(
            ((SessionAction)expected, ChannelId, 808080UL, ChannelDomain.Legacy),
            (credential!.Action, credential.ChannelId.Value, credential.ChainId, credential.Profile.Domain)
        );
        Assert.Equal(action == "topUp" ? null : 300UL, credential.Voucher?.CumulativeMicro);
    }

    [Theory]
    [InlineData("action", "steal")]
    [InlineData("action", "0")]
    [InlineData("channelId", "0x11")]
    [InlineData("cumulativeAmount", "0300")]
    [InlineData("cumulativeAmount", "3e2")]
    [InlineData("cumulativeAmount", "-300")]
    [InlineData("cumulativeAmount", "9007199254740992")]
    [InlineData("cumulativeAmount", "340282366920938463463374607431768211456")]
    [InlineData("signature", "0x00")]
    public void Malformed_payload_is_reported_as_a_malformed_credential(string member, string value)
    {
        var payload = Payload("voucher");
        payload[member] = value;
        Assert.Equal("malformed-credential", _verifier.ReadCredential(CreateCredentialHeader(0, payload), Route).Problem?.Kind);
    }

    [Fact]
    public void Challenge_for_another_peer_resource_or_price_is_rejected()
    {
        var header = CreateCredentialHeader(0, Payload("voucher"));
        Assert.Equal("invalid-challenge", CreateVerifier([Chain], 1).ReadCredential(header, Route).Problem?.Kind);
        Assert.Equal("invalid-challenge", _verifier.ReadCredential(header, Route with { Path = "/pay/other" }).Problem?.Kind);
        Assert.Equal("invalid-challenge", _verifier.ReadCredential(header, Route with { UnitPrice = Amount.MicroUsdc(101) }).Problem?.Kind);
        Assert.Equal("invalid-challenge", CreateVerifier([Chain with { Escrow = new byte[20] }], 0).ReadCredential(header, Route).Problem?.Kind);
        Assert.Equal("malformed-credential", _verifier.ReadCredential("Payment e30", Route).Problem?.Kind);
    }

    [Fact]
    public void Token_with_line_breaks_is_encoded_as_a_single_event()
    {
        Assert.Equal("event: message\ndata: a\n\n", StreamEvents.Message("a"));
        Assert.Equal("event: message\ndata: a\ndata: \ndata: b: c\n\n", StreamEvents.Message("a\r\n\nb: c"));
        Assert.Equal("event: message\ndata: \n\n", StreamEvents.Message(""));
    }

    [Fact]
    public void Receipt_has_the_fields_that_mppx_sessions_require()
    {
        var credential = _verifier.ReadCredential(CreateCredentialHeader(1, Payload("voucher")), Route).Credential!;
        var receipt = StreamEvents.CreateReceipt(credential, Amount.MicroUsdc(300), Amount.MicroUsdc(200), 2, DateTimeOffset.UnixEpoch).ToJson();
        Assert.Equal(
            ["tempo", "session", "success", ChannelId, ChannelId, "300", "200", credential.ChallengeId],
            ((string[])["method", "intent", "status", "reference", "channelId", "acceptedCumulative", "spent", "challengeId"]).Select(name =>
                JsonObjectMembers.GetString(receipt, name)
            )
        );
        Assert.Equal(2UL, JsonObjectMembers.GetUInt64(receipt, "units"));
    }

    private static MppSessionVerifier CreateVerifier(IReadOnlyList<ChainOptions> chains, byte secret) =>
        new(Options, chains, new byte[20], new ChallengeKey(Enumerable.Repeat(secret, 32).ToArray()), RandomNumberGenerator.GetBytes);

    private string CreateCredentialHeader(int challengeIndex, JsonObject payload) =>
        new MppCredential(MppChallenge.ReadAll(_verifier.CreateChallenges(Route))[challengeIndex], payload, null).ToHeader();

    private static JsonObject Payload(string action) =>
        new()
        {
            ["action"] = action,
            ["channelId"] = ChannelId,
            ["cumulativeAmount"] = "300",
            ["signature"] = "0x" + new string('a', 130),
        };
}

using System.Collections.Concurrent;
using System.Security.Cryptography;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Evm;
using Hyperspace.Actors.Micropayments.Charge;
using Hyperspace.Actors.Micropayments.Mpp;
using Hyperspace.Contracts.Money;
using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests.Micropayments.Charge;

/// <summary>
/// Tests that challenges are unique, and that a credential is valid only if it matches its challenge, arrives in time and is signed by its payer.
/// </summary>
public class ChargeVerifierTests
{
    private static readonly byte[] PayTo = [.. Enumerable.Repeat((byte)0xbb, 20)];
    private static readonly ChargeRoute Route = new("/pay/echo", Amount.MicroUsdc(1000), "Says it again", null);
    private readonly FakeTimeProvider _time = new(DateTimeOffset.Parse("2026-06-01T12:00:00Z", System.Globalization.CultureInfo.InvariantCulture));
    private readonly PayOptions _options = new() { Listen = new(System.Net.IPAddress.Loopback, 4020) };
    private readonly Payer _payer = new();
    private readonly ChargeVerifier _desk;

    public ChargeVerifierTests() => _desk = Desk(new ChallengeKey(new byte[32]));

    [Fact]
    public void Ten_thousand_concurrent_challenges_are_all_distinct()
    {
        var ids = new ConcurrentBag<string>();
        Parallel.For(0, 10_000, _ => ids.Add(MppChallenge.ReadAll(_desk.CreateChallenge(Route, "").Mpp).Single().Id));
        Assert.Equal(10_000, ids.Distinct(StringComparer.Ordinal).Count());
    }

    [Fact]
    public void Mpp_and_x402_credentials_verify_to_the_same_authorization_type()
    {
        var challenge = _desk.CreateChallenge(Route, "");
        var (mpp, mppProblem) = _desk.VerifyMpp(_payer.Mpp(challenge.Mpp[0]), Route);
        var (x402, x402Problem) = _desk.VerifyX402(_payer.X402(challenge.X402, _time.GetUtcNow()), Route);
        Assert.Null(mppProblem);
        Assert.Null(x402Problem);
        Assert.Equal((_payer.Address, 1000UL), (mpp!.Authorization.From, mpp.Authorization.Value.MicroUnits));
        Assert.Equal(_payer.Key, x402!.Authorization.PayerKey);
        Assert.NotEqual(mpp.Authorization.PaymentId, x402.Authorization.PaymentId);
    }

    [Fact]
    public void Addresses_are_compared_as_bytes()
    {
        var header = _payer.Mpp(_desk.CreateChallenge(Route, "").Mpp[0], alter: payload =>
        {
            foreach (var name in (string[])["from", "to"])
            {
                payload[name] = "0x" + JsonObjectMembers.GetString(payload, name)![2..].ToUpperInvariant();
            }
        });
        Assert.NotNull(_desk.VerifyMpp(header, Route).Charge);
    }

    [Theory]
    [InlineData("01000")]
    [InlineData("1e3")]
    [InlineData("1000.0")]
    [InlineData("-1000")]
    [InlineData("340282366920938463463374607431768211456")]
    public void Credential_with_a_malformed_amount_is_refused_as_malformed(string value) =>
        Refused("malformed-credential", _payer.Mpp(_desk.CreateChallenge(Route, "").Mpp[0], alter: payload => payload["value"] = value));

    [Fact]
    public void Authorization_for_a_different_amount_is_refused_as_insufficient()
    {
        Refused("payment-insufficient", _payer.Mpp(_desk.CreateChallenge(Route, "").Mpp[0], a => a with { Value = 999 }));
        Refused("payment-insufficient", _payer.Mpp(_desk.CreateChallenge(Route, "").Mpp[0], a => a with { Value = 1001 }));
    }

    [Fact]
    public void Substituted_payee_nonce_chain_or_token_is_refused()
    {
        Refused("verification-failed", _payer.Mpp(_desk.CreateChallenge(Route, "").Mpp[0], a => a with { To = new byte[20] }));
        Refused("verification-failed", _payer.Mpp(_desk.CreateChallenge(Route, "").Mpp[0], a => a with { Nonce = new byte[32] }));
        Refused("verification-failed", _payer.Mpp(_desk.CreateChallenge(Route, "").Mpp[0], a => a with { From = new byte[20] }));
        Refused("verification-failed", _payer.Mpp(_desk.CreateChallenge(Route, "").Mpp[0], chain: Payer.ChainOf(8453, 0xaa)));
        Refused("verification-failed", _payer.Mpp(_desk.CreateChallenge(Route, "").Mpp[0], chain: Payer.ChainOf(808080, 0xcc)));
        RefusedX402(
            "invalid-challenge",
            _payer.X402(_desk.CreateChallenge(Route, "").X402, _time.GetUtcNow(), alter: p => p with { Accepted = p.Accepted with { ChainId = 8453 } })
        );
        RefusedX402(
            "invalid-challenge",
            _payer.X402(_desk.CreateChallenge(Route, "").X402, _time.GetUtcNow(), alter: p => p with { Accepted = p.Accepted with { Token = new byte[20] } })
        );
        RefusedX402(
            "invalid-challenge",
            _payer.X402(_desk.CreateChallenge(Route, "").X402, _time.GetUtcNow(), alter: p => p with { Accepted = p.Accepted with { Units = 1 } })
        );
    }

    [Fact]
    public void Signature_with_an_invalid_recovery_id_or_length_is_refused()
    {
        var challenge = _desk.CreateChallenge(Route, "").Mpp[0];
        Refused("verification-failed", Altered(challenge, s => [.. s[..64], (byte)(s[64] - 27)]));
        Refused("verification-failed", Altered(challenge, s => [.. s[..64], (byte)(s[64] ^ 7)]));
        Refused("malformed-credential", _payer.Mpp(challenge, alter: p => p["signature"] = JsonObjectMembers.GetString(p, "signature")![..130]));
        Refused("malformed-credential", _payer.Mpp(challenge, alter: p => p["signature"] = JsonObjectMembers.GetString(p, "signature") + "00"));

        string Altered(string header, Func<byte[], byte[]> change) => _payer.Mpp(header, alter: payload =>
            {
                Assert.True(EvmText.TryParseBytes(JsonObjectMembers.GetString(payload, "signature"), 65, out var signature));
                payload["signature"] = Hex.Encode(change(signature));
            });
    }

    [Fact]
    public void Credential_is_bound_to_its_route_body_and_price()
    {
        var mpp = _payer.Mpp(_desk.CreateChallenge(Route, "").Mpp[0]);
        var x402 = _payer.X402(_desk.CreateChallenge(Route, "").X402, _time.GetUtcNow());
        foreach (var other in (ChargeRoute[])[Route with { Path = "/pay/other" }, Route with { Path = "/pay/echo?x=1" }])
        {
            Assert.Equal("invalid-challenge", _desk.VerifyMpp(mpp, other).Problem?.Kind);
            Assert.Equal("invalid-challenge", _desk.VerifyX402(x402, other).Problem?.Kind);
        }

        Assert.Equal("invalid-challenge", _desk.VerifyMpp(mpp, Route with { Digest = "sha-256=:AA==:" }).Problem?.Kind);
        Assert.Equal("invalid-challenge", _desk.VerifyMpp(mpp, Route with { Price = Amount.MicroUsdc(2000) }).Problem?.Kind);
        Assert.Equal("invalid-challenge", _desk.VerifyX402(x402, Route with { Price = Amount.MicroUsdc(2000) }).Problem?.Kind);
    }

    [Fact]
    public void Modified_challenge_or_challenge_from_another_peer_is_refused()
    {
        var other = Desk(new ChallengeKey(Enumerable.Repeat((byte)1, 32).ToArray()));
        Refused("invalid-challenge", _payer.Mpp(other.CreateChallenge(Route, "").Mpp[0]));
        var challenge = MppChallenge.ReadAll(_desk.CreateChallenge(Route, "").Mpp).Single();
        foreach (
            var changed in (MppChallenge[])
                [
                    challenge with
                    {
                        Realm = "x",
                    },
                    challenge with
                    {
                        Expires = "2027-01-01T00:00:00.000Z",
                    },
                    challenge with
                    {
                        Opaque = null,
                    },
                    challenge with
                    {
                        Id = challenge.Id[..^1],
                    },
                ]
        )
        {
            Refused("invalid-challenge", _payer.Mpp(changed.ToHeader()));
        }

        Refused("method-unsupported", _payer.Mpp((challenge with { Method = "stripe" }).ToHeader()));
    }

    [Theory]
    [InlineData(45, true)]
    [InlineData(299, true)]
    [InlineData(301, false)]
    public void Clock_skew_of_up_to_five_minutes_is_tolerated(int ahead, bool accepted)
    {
        var (now, challenge) = (_time.GetUtcNow(), _desk.CreateChallenge(Route, ""));
        var start = (ulong)now.ToUnixTimeSeconds() + (ulong)ahead;
        var (charge, _) = _desk.VerifyX402(_payer.X402(challenge.X402, now + TimeSpan.FromSeconds(ahead), a => a with { ValidAfter = start }), Route);
        Assert.Equal(accepted, charge is not null);
        Assert.NotNull(_desk.VerifyX402(_payer.X402(challenge.X402, now - TimeSpan.FromSeconds(ahead)), Route).Charge);
    }

    [Theory]
    [InlineData(3600)]
    [InlineData(31_536_000)]
    [InlineData(long.MaxValue - 2_000_000_000)]
    public void Authorization_with_a_long_validity_is_accepted(long more)
    {
        var challenge = _desk.CreateChallenge(Route, "");
        Assert.Null(
            _desk.VerifyX402(_payer.X402(challenge.X402, _time.GetUtcNow(), a => a with { ValidBefore = a.ValidBefore + (ulong)more }), Route).Charge!.ExpiryProblem
        );
        Assert.Null(_desk.VerifyMpp(_payer.Mpp(challenge.Mpp[0], a => a with { ValidBefore = a.ValidBefore + (ulong)more }), Route).Charge!.ExpiryProblem);
    }

    [Fact]
    public void Authorization_that_expires_before_it_can_be_settled_is_refused()
    {
        var now = (ulong)_time.GetUtcNow().ToUnixTimeSeconds();
        var challenge = _desk.CreateChallenge(Route, "");
        RefusedX402("payment-expired", _payer.X402(challenge.X402, _time.GetUtcNow(), a => a with { ValidBefore = now + 119 }));
        Assert.Null(_desk.VerifyX402(_payer.X402(challenge.X402, _time.GetUtcNow(), a => a with { ValidBefore = now + 120 }), Route).Charge!.ExpiryProblem);
        RefusedX402("payment-expired", _payer.X402(challenge.X402, _time.GetUtcNow(), a => a with { ValidAfter = now + 60, ValidBefore = now + 179 }));
        var credential = _payer.Mpp(challenge.Mpp[0]);
        _time.Advance(_options.ChallengeLifetime - _options.MinValidity + TimeSpan.FromSeconds(2));
        Refused("payment-expired", credential);
    }

    [Fact]
    public void Credential_for_an_expired_challenge_is_refused()
    {
        var credential = _payer.Mpp(_desk.CreateChallenge(Route, "").Mpp[0], a => a with { ValidBefore = a.ValidBefore + 3600 });
        _time.Advance(_options.ChallengeLifetime);
        Assert.Null(_desk.VerifyMpp(credential, Route).Charge!.ExpiryProblem);
        _time.Advance(TimeSpan.FromSeconds(31));
        Refused("payment-expired", credential);
    }

    [Fact]
    public void Both_the_draft_nonce_and_the_mppx_nonce_are_accepted()
    {
        var challenge = _desk.CreateChallenge(Route, "").Mpp[0];
        Assert.NotNull(_desk.VerifyMpp(_payer.Mpp(challenge), Route).Charge);
        Assert.NotNull(_desk.VerifyMpp(_payer.Mpp(challenge, isFramed: true), Route).Charge);
        var other = MppChallenge.ReadAll(_desk.CreateChallenge(Route, "").Mpp).Single();
        Refused("verification-failed", _payer.Mpp(challenge, a => a with { Nonce = EvmCharge.ComputeFramedNonce(other.Id, other.Realm) }));
    }

    [Fact]
    public void X402_payment_may_omit_its_resource()
    {
        var challenge = _desk.CreateChallenge(Route, "").X402;
        Assert.NotNull(_desk.VerifyX402(_payer.X402(challenge, _time.GetUtcNow(), alter: p => p with { Url = null }), Route).Charge);
        RefusedX402("invalid-challenge", _payer.X402(challenge, _time.GetUtcNow(), alter: p => p with { Url = "http://127.0.0.1:4020/pay/other" }));
    }

    [Fact]
    public void Challenge_key_is_persisted_with_owner_only_permissions()
    {
        var directory = Directory.CreateTempSubdirectory("hyperspace-test-").FullName;
        try
        {
            var challenge = Desk(ChallengeKey.LoadOrCreate(directory)).CreateChallenge(Route, "").Mpp[0];
            Assert.NotNull(Desk(ChallengeKey.LoadOrCreate(directory)).VerifyMpp(_payer.Mpp(challenge), Route).Charge);
            if (!OperatingSystem.IsWindows())
            {
                Assert.Equal(UnixFileMode.UserRead | UnixFileMode.UserWrite, File.GetUnixFileMode(Path.Combine(directory, ChallengeKey.FileName)));
            }
        }
        finally
        {
            Directory.Delete(directory, recursive: true);
        }
    }

    private ChargeVerifier Desk(ChallengeKey key) => new(_options, [Payer.Chain], PayTo, key, _time, RandomNumberGenerator.GetBytes);

    private void Refused(string kind, string header)
    {
        var (charge, problem) = _desk.VerifyMpp(header, Route);
        Assert.Equal(kind, (charge is null ? problem : charge.ExpiryProblem)?.Kind);
    }

    private void RefusedX402(string kind, string header)
    {
        var (charge, problem) = _desk.VerifyX402(header, Route);
        Assert.Equal(kind, (charge is null ? problem : charge.ExpiryProblem)?.Kind);
    }
}

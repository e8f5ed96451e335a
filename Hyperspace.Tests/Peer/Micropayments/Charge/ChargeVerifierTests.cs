using System.Collections.Concurrent;
using System.Security.Cryptography;
using Hyperspace.Actors.Micropayments.Charge;
using Hyperspace.Actors.Micropayments.Mpp;
using Hyperspace.Actors.Micropayments.Wallet;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Evm;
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
    private readonly ChargeVerifier _verifier;

    public ChargeVerifierTests() => _verifier = CreateVerifier(new ChallengeKey(new byte[32]));

    [ThoroughFact]
    public void Ten_thousand_concurrent_challenges_are_all_distinct()
    {
        var ids = new ConcurrentBag<string>();
        Parallel.For(0, 10_000, _ => ids.Add(MppChallenge.ReadAll(_verifier.CreateChallenge(Route, "").Mpp).Single().Id));
        Assert.Equal(10_000, ids.Distinct(StringComparer.Ordinal).Count());
    }

    [Fact]
    public void Mpp_and_x402_credentials_verify_to_the_same_authorization_type()
    {
        var challenge = _verifier.CreateChallenge(Route, "");
        var (mpp, mppProblem) = _verifier.VerifyMpp(_payer.Mpp(challenge.Mpp[0]), Route);
        var (x402, x402Problem) = _verifier.VerifyX402(_payer.X402(challenge.X402, _time.GetUtcNow()), Route);
        Assert.Null(mppProblem);
        Assert.Null(x402Problem);
        Assert.Equal((_payer.Address, 1000UL), (mpp!.Authorization.From, mpp.Authorization.Value.MicroUnits));
        Assert.Equal(_payer.Key, x402!.Authorization.PayerKey);
        Assert.NotEqual(mpp.Authorization.PaymentId, x402.Authorization.PaymentId);
    }

    [Fact]
    public void Authorization_that_pays_a_debt_cannot_also_buy_a_call() =>
        AssertX402Refused(
            "verification-failed",
            _payer.X402(_verifier.CreateChallenge(Route, "").X402, _time.GetUtcNow(), a => a with { Nonce = TransferNonces.ForDebt("a", "b", "c") })
        );

    [Fact]
    public void Addresses_are_compared_as_bytes()
    {
        var header = _payer.Mpp(_verifier.CreateChallenge(Route, "").Mpp[0], alter: payload =>
        {
            foreach (var name in (string[])["from", "to"])
            {
                payload[name] = "0x" + JsonObjectMembers.GetString(payload, name)![2..].ToUpperInvariant();
            }
        });
        Assert.NotNull(_verifier.VerifyMpp(header, Route).Charge);
    }

    [Theory]
    [InlineData("01000")]
    [InlineData("1e3")]
    [InlineData("1000.0")]
    [InlineData("-1000")]
    [InlineData("340282366920938463463374607431768211456")]
    public void Credential_with_a_malformed_amount_is_refused_as_malformed(string value) =>
        AssertMppRefused("malformed-credential", _payer.Mpp(_verifier.CreateChallenge(Route, "").Mpp[0], alter: payload => payload["value"] = value));

    [Fact]
    public void Authorization_for_a_different_amount_is_refused_as_insufficient()
    {
        AssertMppRefused("payment-insufficient", _payer.Mpp(_verifier.CreateChallenge(Route, "").Mpp[0], a => a with { Value = 999 }));
        AssertMppRefused("payment-insufficient", _payer.Mpp(_verifier.CreateChallenge(Route, "").Mpp[0], a => a with { Value = 1001 }));
    }

    [Fact]
    public void Substituted_payee_nonce_chain_or_token_is_refused()
    {
        AssertMppRefused("verification-failed", _payer.Mpp(_verifier.CreateChallenge(Route, "").Mpp[0], a => a with { To = new byte[20] }));
        AssertMppRefused("verification-failed", _payer.Mpp(_verifier.CreateChallenge(Route, "").Mpp[0], a => a with { Nonce = new byte[32] }));
        AssertMppRefused("verification-failed", _payer.Mpp(_verifier.CreateChallenge(Route, "").Mpp[0], a => a with { From = new byte[20] }));
        AssertMppRefused("verification-failed", _payer.Mpp(_verifier.CreateChallenge(Route, "").Mpp[0], chain: Payer.ChainOf(8453, 0xaa)));
        AssertMppRefused("verification-failed", _payer.Mpp(_verifier.CreateChallenge(Route, "").Mpp[0], chain: Payer.ChainOf(808080, 0xcc)));
        AssertX402Refused(
            "invalid-challenge",
            _payer.X402(_verifier.CreateChallenge(Route, "").X402, _time.GetUtcNow(), alter: p => p with { Accepted = p.Accepted with { ChainId = 8453 } })
        );
        AssertX402Refused(
            "invalid-challenge",
            _payer.X402(_verifier.CreateChallenge(Route, "").X402, _time.GetUtcNow(), alter: p =>
                p with
                {
                    Accepted = p.Accepted with { Token = new byte[20] },
                }
            )
        );
        AssertX402Refused(
            "invalid-challenge",
            _payer.X402(_verifier.CreateChallenge(Route, "").X402, _time.GetUtcNow(), alter: p => p with { Accepted = p.Accepted with { Units = 1 } })
        );
    }

    [Fact]
    public void Signature_with_an_invalid_recovery_id_or_length_is_refused()
    {
        var challenge = _verifier.CreateChallenge(Route, "").Mpp[0];
        AssertMppRefused("verification-failed", Altered(challenge, s => [.. s[..64], (byte)(s[64] - 27)]));
        AssertMppRefused("verification-failed", Altered(challenge, s => [.. s[..64], (byte)(s[64] ^ 7)]));
        AssertMppRefused("malformed-credential", _payer.Mpp(challenge, alter: p => p["signature"] = JsonObjectMembers.GetString(p, "signature")![..130]));
        AssertMppRefused("malformed-credential", _payer.Mpp(challenge, alter: p => p["signature"] = JsonObjectMembers.GetString(p, "signature") + "00"));

        string Altered(string header, Func<byte[], byte[]> change) => _payer.Mpp(header, alter: payload =>
            {
                Assert.True(EvmText.TryParseBytes(JsonObjectMembers.GetString(payload, "signature"), 65, out var signature));
                payload["signature"] = Hex.Encode(change(signature));
            });
    }

    [Fact]
    public void Credential_is_bound_to_its_route_body_and_price()
    {
        var mpp = _payer.Mpp(_verifier.CreateChallenge(Route, "").Mpp[0]);
        var x402 = _payer.X402(_verifier.CreateChallenge(Route, "").X402, _time.GetUtcNow());
        foreach (var other in (ChargeRoute[])[Route with { Path = "/pay/other" }, Route with { Path = "/pay/echo?x=1" }])
        {
            Assert.Equal("invalid-challenge", _verifier.VerifyMpp(mpp, other).Problem?.Kind);
            Assert.Equal("invalid-challenge", _verifier.VerifyX402(x402, other).Problem?.Kind);
        }

        Assert.Equal("invalid-challenge", _verifier.VerifyMpp(mpp, Route with { Digest = "sha-256=:AA==:" }).Problem?.Kind);
        Assert.Equal("invalid-challenge", _verifier.VerifyMpp(mpp, Route with { Price = Amount.MicroUsdc(2000) }).Problem?.Kind);
        Assert.Equal("invalid-challenge", _verifier.VerifyX402(x402, Route with { Price = Amount.MicroUsdc(2000) }).Problem?.Kind);
    }

    [Fact]
    public void Modified_challenge_or_challenge_from_another_peer_is_refused()
    {
        var other = CreateVerifier(new ChallengeKey(Enumerable.Repeat((byte)1, 32).ToArray()));
        AssertMppRefused("invalid-challenge", _payer.Mpp(other.CreateChallenge(Route, "").Mpp[0]));
        var challenge = MppChallenge.ReadAll(_verifier.CreateChallenge(Route, "").Mpp).Single();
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
            AssertMppRefused("invalid-challenge", _payer.Mpp(changed.ToHeader()));
        }

        AssertMppRefused("method-unsupported", _payer.Mpp((challenge with { Method = "stripe" }).ToHeader()));
    }

    [Theory]
    [InlineData(45, true)]
    [InlineData(299, true)]
    [InlineData(301, false)]
    public void Clock_skew_of_up_to_five_minutes_is_tolerated(int ahead, bool accepted)
    {
        var (now, challenge) = (_time.GetUtcNow(), _verifier.CreateChallenge(Route, ""));
        var start = (ulong)now.ToUnixTimeSeconds() + (ulong)ahead;
        var (charge, _) = _verifier.VerifyX402(_payer.X402(challenge.X402, now + TimeSpan.FromSeconds(ahead), a => a with { ValidAfter = start }), Route);
        Assert.Equal(accepted, charge is not null);
        Assert.NotNull(_verifier.VerifyX402(_payer.X402(challenge.X402, now - TimeSpan.FromSeconds(ahead)), Route).Charge);
    }

    [Theory]
    [InlineData(3600)]
    [InlineData(31_536_000)]
    [InlineData(long.MaxValue - 2_000_000_000)]
    public void Authorization_with_a_long_validity_is_accepted(long more)
    {
        var challenge = _verifier.CreateChallenge(Route, "");
        Assert.Null(
            _verifier
                .VerifyX402(_payer.X402(challenge.X402, _time.GetUtcNow(), a => a with { ValidBefore = a.ValidBefore + (ulong)more }), Route)
                .Charge!.ExpiryProblem
        );
        Assert.Null(_verifier.VerifyMpp(_payer.Mpp(challenge.Mpp[0], a => a with { ValidBefore = a.ValidBefore + (ulong)more }), Route).Charge!.ExpiryProblem);
    }

    [Fact]
    public void Authorization_that_expires_before_it_can_be_settled_is_refused()
    {
        var now = (ulong)_time.GetUtcNow().ToUnixTimeSeconds();
        var challenge = _verifier.CreateChallenge(Route, "");
        AssertX402Refused("payment-expired", _payer.X402(challenge.X402, _time.GetUtcNow(), a => a with { ValidBefore = now + 119 }));
        Assert.Null(_verifier.VerifyX402(_payer.X402(challenge.X402, _time.GetUtcNow(), a => a with { ValidBefore = now + 120 }), Route).Charge!.ExpiryProblem);
        AssertX402Refused("payment-expired", _payer.X402(challenge.X402, _time.GetUtcNow(), a => a with { ValidAfter = now + 60, ValidBefore = now + 179 }));
        var credential = _payer.Mpp(challenge.Mpp[0]);
        _time.Advance(_options.ChallengeLifetime - _options.MinValidity + TimeSpan.FromSeconds(2));
        AssertMppRefused("payment-expired", credential);
    }

    [Fact]
    public void Credential_for_an_expired_challenge_is_refused()
    {
        var credential = _payer.Mpp(_verifier.CreateChallenge(Route, "").Mpp[0], a => a with { ValidBefore = a.ValidBefore + 3600 });
        _time.Advance(_options.ChallengeLifetime);
        Assert.Null(_verifier.VerifyMpp(credential, Route).Charge!.ExpiryProblem);
        _time.Advance(TimeSpan.FromSeconds(31));
        AssertMppRefused("payment-expired", credential);
    }

    [Fact]
    public void Both_the_draft_nonce_and_the_mppx_nonce_are_accepted()
    {
        var challenge = _verifier.CreateChallenge(Route, "").Mpp[0];
        Assert.NotNull(_verifier.VerifyMpp(_payer.Mpp(challenge), Route).Charge);
        Assert.NotNull(_verifier.VerifyMpp(_payer.Mpp(challenge, isFramed: true), Route).Charge);
        var other = MppChallenge.ReadAll(_verifier.CreateChallenge(Route, "").Mpp).Single();
        AssertMppRefused("verification-failed", _payer.Mpp(challenge, a => a with { Nonce = EvmCharge.ComputeFramedNonce(other.Id, other.Realm) }));
    }

    [Fact]
    public void X402_payment_may_omit_its_resource()
    {
        var challenge = _verifier.CreateChallenge(Route, "").X402;
        Assert.NotNull(_verifier.VerifyX402(_payer.X402(challenge, _time.GetUtcNow(), alter: p => p with { Url = null }), Route).Charge);
        AssertX402Refused("invalid-challenge", _payer.X402(challenge, _time.GetUtcNow(), alter: p => p with { Url = "http://127.0.0.1:4020/pay/other" }));
    }

    [SkippableFact]
    public void Challenge_key_is_persisted_with_owner_only_permissions()
    {
        var directory = Directory.CreateTempSubdirectory("hyperspace-test-").FullName;
        try
        {
            var challenge = CreateVerifier(ChallengeKey.LoadOrCreate(directory)).CreateChallenge(Route, "").Mpp[0];
            Assert.NotNull(CreateVerifier(ChallengeKey.LoadOrCreate(directory)).VerifyMpp(_payer.Mpp(challenge), Route).Charge);
            UnixFiles.AssertOwnerOnly(Path.Combine(directory, ChallengeKey.FileName));
        }
        finally
        {
            Directory.Delete(directory, recursive: true);
        }
    }

    private ChargeVerifier CreateVerifier(ChallengeKey key) => new(_options, new FakeChain(Payer.Chain), PayTo, key, _time, RandomNumberGenerator.GetBytes);

    private void AssertMppRefused(string kind, string header)
    {
        var (charge, problem) = _verifier.VerifyMpp(header, Route);
        Assert.Equal(kind, (charge is null ? problem : charge.ExpiryProblem)?.Kind);
    }

    private void AssertX402Refused(string kind, string header)
    {
        var (charge, problem) = _verifier.VerifyX402(header, Route);
        Assert.Equal(kind, (charge is null ? problem : charge.ExpiryProblem)?.Kind);
    }
}

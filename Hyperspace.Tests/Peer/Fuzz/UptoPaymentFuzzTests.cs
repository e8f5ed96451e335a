using System.Net;
using System.Security.Cryptography;
using System.Text;
using Hyperspace.Actors.Micropayments.Charge;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Fuzz.Engine;
using Hyperspace.Tests.Micropayments.Charge;

namespace Hyperspace.Tests.Fuzz;

/// <summary>Fuzzes the <c>upto</c> decoder and verifier. The fuzz command cannot run this target, because it references only libp2p.</summary>
public class UptoPaymentFuzzTests
{
    [Fact]
    public void Mutated_permit_is_rejected_or_has_the_signed_values()
    {
        var (seller, route) = (new Payer("seller"), new ChargeRoute("/pay/docs", Amount.MicroUsdc(1000), "", null));
        var options = new PayOptions { Listen = new(IPAddress.Loopback, 0) };
        var verifier = new ChargeVerifier(
            options,
            new FakeChain(Payer.Chain),
            seller.Wallet.Address,
            key: null!,
            TimeProvider.System,
            RandomNumberGenerator.GetBytes
        );
        var payment = new Payer().Upto(verifier.CreateUptoOffer(route, Payer.Chain, seller.Address), chainId: Payer.Chain.ChainId);
        var withDecimalNonce = Encoding.UTF8.GetBytes(payment.ToJsonString());
        var signed = Verify(withDecimalNonce)!;
        payment["payload"]!["permit2Authorization"]!["nonce"] = signed.Nonce;
        var withHexNonce = Encoding.UTF8.GetBytes(payment.ToJsonString());
        Assert.Equal(signed, Verify(withHexNonce));

        var target = new FuzzTarget(
            "upto-payment",
            input => Invariant.Assert((Verify(input) ?? signed) == signed, "An altered permit was accepted."),
            () => [withDecimalNonce, withHexNonce]
        )
        {
            IsExpectedException = _ => false,
            AllocationConstant = 1024 * 1024,
            Dictionary = [.. ((string[])["null", "[]", "{}", "-1", "1e3", "\"\"", "\\ud800", new('9', 78)]).Select(Encoding.ASCII.GetBytes)],
        };
        var campaign = new Campaign(
            target,
            new CampaignOptions(HangGuard.Timeout, Random.Shared.Next()) { MaxExecutions = Thorough.Of(10_000, 3_000), MaxFindings = 1 }
        );
        campaign.Run();
        Assert.Empty(campaign.Findings.Select(f => $"seed {campaign.Options.Seed}, input {Convert.ToHexStringLower(f.Input)}\n{f.Finding}"));

        ChargeAuthorization? Verify(ReadOnlySpan<byte> input) => verifier.VerifyX402(Convert.ToBase64String(input), route).Charge?.Authorization;
    }
}

using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Contracts.Money;
using Hyperspace.Host.Common;
using Hyperspace.Host.Common.Configuration;
using Hyperspace.Host.Process;

namespace Hyperspace.Tests.Clusters;

/// <summary>Tests how the settings of a cluster replace those of a process.</summary>
public class ClusterSettingsTests
{
    private const string Payout = "1234567890123456789012345678901234567890";
    private static readonly PeerOptions Defaults = new() { DataDirectory = "data" };

    [Fact]
    public void Every_shared_setting_replaces_the_local_value()
    {
        var leader = Defaults with
        {
            Profile = PeerProfile.Relay,
            MaxCreditMicro = 1,
            StrangerCreditMicro = 2_500_000,
            StrangerCalls = 3,
            DailyLimitMicro = Amount.MaxMicroUnits,
            RefundsFailedCalls = false,
            Deposits = new DepositOptions
            {
                PerSellerMicro = 0,
                TotalMicro = 6,
                IdleTimeout = TimeSpan.FromSeconds(7),
                MaxWithdrawDelay = TimeSpan.FromDays(8),
            },
        };
        Assert.Equal(leader, ClusterSettings.Apply(Defaults, ClusterSettings.Serialize(leader)) with { Chains = leader.Chains });
    }

    [Fact]
    public void Chain_terms_are_shared_without_their_urls()
    {
        var published = ClusterSettings.Serialize(
            WithChain(
                $$"""
                {"chain": "base", "payout": "0x{{Payout}}", "withdrawDelay": "2d", "confirmations": 77,
                 "rpcUrl": "http://a/secret", "secondRpcUrl": "http://b/secret", "facilitatorUrl": "http://c/secret", "facilitatorToken": "secret"}
                """
            )
        );
        Assert.DoesNotContain("secret", published, StringComparison.Ordinal);

        var own = WithChain("""{"chain": "base", "rpcUrl": "http://own/", "facilitatorUrl": "http://own/", "facilitatorToken": "own"}""");
        var chain = Assert.Single(ClusterSettings.Apply(own, published).Chains);
        Assert.Equal("own", chain.FacilitatorToken);
        Assert.Equal(("own", 2, 77), (chain.RpcUrl.Host, chain.WithdrawDelay.Days, chain.Confirmations));
        Assert.Equal(Payout, Convert.ToHexString(chain.PayoutAddress!.Value.Span));
        Assert.Null(chain.Escrow);
        Assert.Contains("chain 8453", Assert.Throws<CommandException>(() => ClusterSettings.Apply(Defaults, published)).Message, StringComparison.Ordinal);
    }

    private static PeerOptions WithChain(string chain) => Defaults with { Chains = ChainsFile.Parse($$"""{"chains": [{{chain}}]}""", "test") };
}

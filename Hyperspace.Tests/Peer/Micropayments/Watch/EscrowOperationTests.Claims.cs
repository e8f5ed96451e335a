using System.Text.Json.Nodes;
using Hyperspace.Actors.Micropayments;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Host.Api.Health;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Common;
using Hyperspace.Host.Process;
using Microsoft.Extensions.DependencyInjection;
using static Hyperspace.Tests.Micropayments.Watch.EscrowPeer;

namespace Hyperspace.Tests.Micropayments.Watch;

/// <content>The payee's automatic claims.</content>
public sealed partial class EscrowOperationTests
{
    [SkippableFact]
    public async Task Channels_that_reach_the_threshold_together_are_claimed_in_one_transaction()
    {
        var chain = await fixture.ChainAsync();
        await using var buyer = await StartAsync(chain, hasGas: true);
        await using var seller = await StartAsync(chain, hasGas: true);
        var (first, second) = (await buyer.BuyAsync(seller, 30_000), await buyer.BuyAsync(seller, 19_999));
        Assert.Empty(EarningsFindings.Check([await seller.UntilAsync(second, e => e.UnclaimedSince > 0)], DateTimeOffset.UtcNow, isRunning: true));

        await seller.AskAsync<VoucherAccepted>(buyer.Pay(second, 20_000, 1));

        await seller.UntilAsync(first, e => e.UnclaimedMicro == 0);
        await seller.UntilAsync(second, e => e.UnclaimedMicro == 0);
        Assert.Equal((50_000, 1), (await seller.GetPaidAsync(), await seller.CountTransactionsAsync()));
    }

    [SkippableFact]
    public async Task Offline_buyer_does_not_block_the_claim_that_another_buyer_relays()
    {
        var chain = await fixture.ChainAsync();
        await using var offline = await StartAsync(chain, hasGas: true);
        await using var online = await StartAsync(chain, _network, hasGas: true);
        await using var seller = await StartAsync(chain, _network);

        var (stuck, relayed) = (await offline.BuyAsync(seller, 20_000), await online.BuyAsync(seller, 30_000));

        await seller.UntilAsync(relayed, e => e is { UnclaimedMicro: 0, IsClaiming: false });
        await seller.UntilAsync(stuck, e => e is { UnclaimedMicro: 20_000, Error: not null });
        Assert.Equal(30_000, await seller.GetPaidAsync());
    }

    [SkippableFact]
    public async Task Final_claim_that_a_deep_reorg_removes_is_made_again()
    {
        var (chain, url) = (await fixture.ChainAsync(), (await fixture.FacilitatorAsync()).Url);
        await using var peer = await StartAsync(chain, configure: c => c with { FacilitatorUrl = url });
        var channel = await peer.BuyAsync(peer, 20_000);
        var fork = await chain.CallRpcAsync("evm_snapshot");
        await peer.AskAsync<VoucherAccepted>(peer.Pay(channel, 60_000, 40_000));
        await peer.UntilAsync(channel, e => e.UnclaimedMicro == 0);

        await chain.CallRpcAsync("evm_revert", fork);
        Assert.Equal(0, await peer.GetPaidAsync());
        await chain.MineAsync(3);

        await Eventually.TrueAsync(async () => await peer.GetPaidAsync() == 60_000);
    }

    [SkippableFact]
    public async Task Seller_that_was_offline_for_six_days_without_gas_is_warned_and_claims_before_the_withdrawal()
    {
        var chain = await fixture.ChainAsync();
        await using var buyer = await StartAsync(chain, hasGas: true);
        await using var seller = await StartAsync(chain);
        var (channel, options) = (await buyer.BuyAsync(seller, 20_000), seller.Engine.Options);
        await seller.UntilAsync(channel, e => e.UnclaimedSince > 0);
        await seller.Engine.StopAsync();
        await CompleteAsync(() => buyer.Escrow.StartWithdrawalAsync(channel, 1));
        await chain.AdvanceAsync(TimeSpan.FromDays(6));

        var stopped = Assert.Single(EarningsFindings.CheckStopped(options.DataDirectory, DateTimeOffset.UtcNow));
        Assert.Matches(@"^warning Earnings of 0\.02\d* USDC are not claimed yet.* from \d{4}-", $"{stopped.Severity} {stopped.Problem}");
        Assert.Equal("broken", Assert.Single(EarningsFindings.CheckStopped(options.DataDirectory, DateTimeOffset.UtcNow.AddDays(4))).Severity);
        var unreachable = options with { Chains = [options.Chains[0] with { FacilitatorUrl = new Uri("http://127.0.0.1:9") }] };
        await using (var whole = await PeerProcess.StartAsync(unreachable, apiPort: 0, default))
        {
            RequestScope.Begin(ApiCaller.Owner);
            string[] expected = ["A buyer has started a withdrawal", "Send a little ETH", "no working facilitator", "Check facilitatorUrl"];
            await Eventually.PollAsync(
                async () => string.Join('\n', (await whole.Services.GetRequiredService<PeerDiagnosis>().DiagnoseAsync(default)).Findings),
                report => expected.All(part => report.Contains(part, StringComparison.Ordinal))
            );
        }

        await seller.Engine.StartAgainAsync();
        await seller.UntilAsync(channel, e => e.Error is not null);
        await seller.AskAsync<VoucherRefused>(buyer.Pay(channel, 20_001, 1));
        await chain.FundAsync(seller.Wallet, 0);

        await seller.UntilAsync(channel, e => e.UnclaimedMicro == 0);
        await chain.AdvanceAsync(TimeSpan.FromDays(1));
        await CompleteAsync(() => buyer.Escrow.FinishWithdrawalAsync(channel, 1));
        Assert.Equal((20_000, 20_000), (await buyer.GetSpentAsync(), await seller.GetPaidAsync()));
    }

    [ThoroughTheory]
    [InlineData(true, 2, ChannelFaults.PayeeClaimBegun, ChannelFaults.PayeeClaimSubmitted)]
    [InlineData(false, 8, ChannelFaults.PayeeCloseSubmitted, ChannelFaults.PayeePayoutSubmitted)]
    public async Task Earnings_reach_the_payout_address_once_after_crashes(bool isBatch, int idleDays, string firstPoint, string secondPoint)
    {
        var chain = await fixture.ChainAsync();
        await (chain.Options.Escrow is null ? chain.DeployEscrowsAsync() : Task.CompletedTask);
        ChainOptions Select(ChainOptions c) => c with { UsesBatchEscrow = isBatch };
        await using var buyer = await StartAsync(chain, hasGas: true, configure: Select);
        await using var seller = await StartAsync(chain, hasGas: true, configure: Select, time: new ShiftedTime { Offset = TimeSpan.FromDays(-idleDays) });
        var (channel, data) = (await buyer.BuyAsync(seller, 20_000), seller.Engine.Options.DataDirectory);
        await seller.UntilAsync(channel, e => e.UnclaimedSince > 0);
        await seller.Engine.StopAsync();
        var settings = JsonNode.Parse(chain.BaseChainsFile(payout: seller.Payout))!;
        settings["chains"]![0]!["escrow"] = Hex.Encode(chain.Options.Escrow!.Value.Span);
        await File.WriteAllTextAsync(Path.Combine(data, "chains.json"), settings.ToJsonString());

        await CrashAsync(data, firstPoint);
        await CrashAsync(data, secondPoint);

        await using (await PeerProcess.StartAsync(seller.Engine.Options, apiPort: 0, default))
        {
            await Eventually.TrueAsync(() =>
                PaymentHistory.ReadEarnings(data, DateTimeOffset.UtcNow) is [{ UnclaimedMicro: 0, PayoutDueMicro: 0, IsClaiming: false }]
            );
        }

        await seller.Engine.StartAgainAsync();
        Assert.Equal((20_000, 0), (await seller.GetPaidAsync(), await seller.GetSpentAsync()));
        Assert.Equal(isBatch ? (100_000, 1) : (20_000, 2), (await buyer.GetSpentAsync(), await seller.CountTransactionsAsync()));
    }

    /// <summary>Runs a peer until it is killed at a fault point, which it may reach before it is ready.</summary>
    private static async Task CrashAsync(string data, string point)
    {
        var start = SelfProcess.CreateStartInfo(["start", "--stop-with-stdin", "--data", data, "--api-port", "0", "--listen", "/ip4/127.0.0.1/tcp/0"]);
        start.RedirectStandardInput = start.RedirectStandardOutput = start.RedirectStandardError = true;
        await File.WriteAllTextAsync(start.Environment[FaultPoints.EnvironmentVariable] = Path.Combine(data, "fault"), point);
        using var process = System.Diagnostics.Process.Start(start)!;
        var output = Task.WhenAll(process.StandardOutput.ReadToEndAsync(), process.StandardError.ReadToEndAsync());
        await process.WaitForExitAsync().WaitAsync(2 * HangGuard.Timeout).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        process.StandardInput.Close();
        await process.WaitForExitAsync();
        Assert.True(process.ExitCode == 137, $"The peer did not crash at {point}: {string.Concat(await output)}");
    }
}

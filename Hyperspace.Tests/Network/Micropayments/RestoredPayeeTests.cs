using Hyperspace.Client.Api;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Micropayments;

/// <summary>Tests that a seller recovers lost payments when it meets its buyer, and that <c>doctor</c> reports the remaining differences.</summary>
public sealed class RestoredPayeeTests : VirtualTimeTest
{
    private TestPeer _buyer = null!;
    private TestPeer _seller = null!;
    private CountingTool _tool = null!;
    private BuyerSession _session = null!;

    [Theory]
    [InlineData(2, false, false)]
    [InlineData(0, false, true)]
    [InlineData(2, true, true)]
    [InlineData(0, true, false)]
    public async Task Restored_seller_recovers_channels_top_ups_payments_and_refunds_without_a_purchase(int earlier, bool closes, bool areStrangers)
    {
        await StartAsync(areStrangers);
        await _session.BuyAsync(earlier);
        var backup = await _seller.BackUpAsync();
        await _session.BuyAsync(4);
        if (closes)
        {
            await _buyer.CallAsync(new MicropaymentsChannelClose(Assert.Single(await _buyer.ListChannelsAsync()).ChannelId!));
        }

        await _session.BuyAsync();
        await _session.InvokeAsync(fail: "broken");

        await RestoreAsync(backup);

        await AssertAgreementAsync(earlier + 5);
        Assert.Equal(Trading.Price, (await _seller.SumChannelsAsync()).Refunds);
        Assert.Single(await _seller.ListChannelsAsync(), channel => channel.Phase == "open");
    }

    [Fact]
    public async Task Seller_recovers_although_its_buyer_never_saw_the_connection_end()
    {
        await StartAsync();
        var backup = await _seller.BackUpAsync();
        await _session.BuyAsync(2);

        Network.GetLink(_buyer, _seller).ResetListeners();
        await _seller.KillAsync();
        await _seller.RestoreAsync(backup);
        await _seller.StartAsync();
        await _seller.ReconnectAsync(_buyer);

        await AssertAgreementAsync(calls: 2);
    }

    [Fact]
    public async Task Seller_that_kept_a_payment_and_lost_its_refund_refunds_it_again()
    {
        await StartAsync();
        await _session.BuyAsync();
        using var gate = _tool.Close();
        var failing = _session.InvokeAsync(fail: "broken");
        await gate.Reached;
        var backup = await _seller.BackUpAsync();
        gate.Open();
        await failing;

        await RestoreAsync(backup);

        await AssertAgreementAsync(calls: 1);
    }

    [Theory]
    [InlineData(0, 1)]
    [InlineData(1, 0)]
    public async Task Two_restored_peers_agree_on_the_later_backup(int buyerBackup, int sellerBackup)
    {
        await StartAsync();
        var backups = new List<(byte[] Buyer, byte[] Seller)>();
        for (var i = 0; i < 3; i++)
        {
            await _session.InvokeAsync(fail: "broken");
            await _session.BuyAsync(2);
            await Task.WhenAll(_buyer.AuditAsync(), _seller.AuditAsync());
            backups.Add((await _buyer.BackUpAsync(), await _seller.BackUpAsync()));
        }

        await _buyer.StopAsync();
        await _buyer.RestoreAsync(backups[buyerBackup].Buyer);
        await RestoreAsync(backups[sellerBackup].Seller);

        await AssertAgreementAsync(calls: 4);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Doctor_recovers_the_debt_of_a_buyer_whose_backup_predates_its_first_purchase(bool areStrangers)
    {
        await StartAsync(areStrangers);
        var backup = await _buyer.BackUpAsync();
        await _session.BuyAsync(2);
        await _buyer.KillAsync();
        await _buyer.RestoreAsync(backup);
        await _buyer.StartAsync();
        await _buyer.ReconnectAsync(_seller);

        Assert.Empty(await DiagnoseAsync());

        await AssertAgreementAsync(calls: 2);
    }

    [Fact]
    public async Task Doctor_restores_more_channels_than_one_query_states()
    {
        const int Channels = 20;
        await StartAsync();
        var backup = await _seller.BackUpAsync();
        for (var i = 0; i < Channels; i++)
        {
            await _session.BuyAsync();
            await _buyer.CallAsync(new MicropaymentsChannelClose((await _buyer.ListChannelsAsync()).Single(channel => channel.Phase == "open").ChannelId!));
        }

        await RestoreAsync(backup);

        Assert.Empty(await DiagnoseAsync());
        await AssertAgreementAsync(Channels);
    }

    [Fact]
    public async Task Doctor_reports_a_lost_debt_payment_and_the_credit_that_it_blocks_until_it_is_recorded()
    {
        await StartAsync();
        await _seller.CallAsync(new LedgerLimit(_buyer.Id, 3 * Trading.Price));
        await _session.BuyAsync(3);
        var backup = await _seller.BackUpAsync();
        await _buyer.CallAsync(new LedgerPaid(_seller.Id, 3 * Trading.Price));
        await _seller.CallAsync(new LedgerReceived(_buyer.Id, 3 * Trading.Price));
        await _session.BuyAsync(2);

        await RestoreAsync(backup);

        var findings = await DiagnoseAsync();
        Assert.Equal(4, findings.Count);
        Assert.Matches("records 0.005 USDC as paid over channel .* records 0.003 USDC", findings[0].Problem);
        Assert.All(findings, finding => Assert.Contains("ledger received", finding.Remedy, StringComparison.Ordinal));
        await _seller.CallAsync(new LedgerReceived(_buyer.Id, Trading.Price));
        Assert.Contains((await _seller.CallAsync(new NodeDiagnose())).Findings, finding => finding.Problem.Contains("0.001 USDC as paid outside channels"));
        await _seller.CallAsync(new LedgerReceived(_buyer.Id, 2 * Trading.Price));
        Assert.Empty(await DiagnoseAsync());
        await AssertAgreementAsync(calls: 2);
    }

    [Fact]
    public async Task Doctor_neither_reports_nor_changes_calls_streams_and_refunds_in_flight()
    {
        await StartAsync();
        await _seller.SellTokensAsync(_buyer, Trading.Price, perTokens: 1);
        Network.GetLink(_buyer, _seller).BytesPerSecond = 20_000;
        for (var i = 0; i < 3; i++)
        {
            var work = Task.WhenAll(_session.BuyAsync(3), _session.InvokeAsync(fail: "broken"), _session.StreamAsync(5, padding: i));
            while (!work.IsCompleted)
            {
                Assert.Empty(await DiagnoseAsync());
                await Network.PassAsync(TimeSpan.FromMilliseconds(50));
            }

            await work;
        }

        await AssertAgreementAsync(calls: 24);
    }

    private async Task StartAsync(bool areStrangers = false)
    {
        (_buyer, _seller, _tool) = await Network.StartTradeAsync(areStrangers: areStrangers, payer: options => options with { ChannelDepositMicro = 3_000 });
        _session = await _buyer.BeginAsync(_seller);
    }

    private async Task RestoreAsync(byte[] backup)
    {
        await _seller.KillAsync();
        await _seller.RestoreAsync(backup);
        await _seller.StartAsync();
        if (!_buyer.IsRunning)
        {
            await _buyer.StartAsync();
        }

        await _buyer.ReconnectAsync(_seller);
    }

    private async Task<List<Finding>> DiagnoseAsync()
    {
        Diagnosis[] both = [await _buyer.CallAsync(new NodeDiagnose()), await _seller.CallAsync(new NodeDiagnose())];
        return [.. both.SelectMany(diagnosis => diagnosis.Findings).Where(finding => finding.Part == "ledger")];
    }

    private async Task AssertAgreementAsync(int calls)
    {
        await UntilOwedAsync(calls * Trading.Price);
        await _session.BuyAsync();
        await UntilOwedAsync((calls + 1) * Trading.Price);
        Assert.Empty(await DiagnoseAsync());
        await Task.WhenAll(_buyer.AuditAsync(), _seller.AuditAsync());

        Task UntilOwedAsync(decimal debt) =>
            Network.PollAsync(async () => (await _buyer.GetBalanceAsync("peer:"), await _seller.GetBalanceAsync("peer:")), both => both == (-debt, debt));
    }
}

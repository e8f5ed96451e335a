using System.Globalization;
using System.Text;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Chain;
using Hyperspace.Actors.Evm;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Micropayments.Wallet;
using Hyperspace.Client.Api;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Host.Api;
using Hyperspace.Host.Cli.Commands;
using Hyperspace.Tests.Host;
using Hyperspace.Tests.Interop;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;

namespace Hyperspace.Tests.Micropayments.Transfers;

/// <summary>The fault that a proxy adds to the real facilitator's <c>/settle</c>.</summary>
public enum SettleFault
{
    None,
    FailsAfterSubmitting,
    ReportsSuccessWithoutSubmitting,
}

/// <summary>A debtor without gas and a creditor with a payout address, which trust each other. Each test must leave them without debts.</summary>
public sealed class WalletPeers : IAsyncLifetime
{
    private readonly BaseChainFixture _base = new();
    private WebApplication? _proxy;

    internal HttpClient Http { get; } = new();

    internal LocalChain Chain { get; private set; } = null!;

    internal PeerProcessFixture DebtorProcess { get; } = new();

    internal PeerProcessFixture CreditorProcess { get; } = new();

    internal WalletOwner Debtor { get; private set; } = null!;

    internal WalletOwner Creditor { get; private set; } = null!;

    internal SettleFault Fault { get; set; }

    internal byte[] Payout { get; private set; } = [];

    internal Uri FacilitatorUrl => new(_proxy!.Urls.First());

    public Task InitializeAsync() => Task.WhenAll(DebtorProcess.InitializeAsync(), CreditorProcess.InitializeAsync());

    public async Task DisposeAsync()
    {
        await Task.WhenAll(DebtorProcess.DisposeAsync(), CreditorProcess.DisposeAsync());
        await (_proxy?.DisposeAsync() ?? ValueTask.CompletedTask);
        await _base.DisposeAsync();
        Http.Dispose();
    }

    internal static byte[] NewAddress() => System.Security.Cryptography.RandomNumberGenerator.GetBytes(20);

    internal async Task ResetAsync(bool hasGas = false, bool hasFacilitator = true)
    {
        Chain = await _base.ChainAsync();
        if (_proxy is null)
        {
            await _base.FacilitatorAsync();
            _proxy = await LoopbackSite.StartAsync(site => site.Run(ForwardAsync));
            (Debtor, Creditor) = (new(DebtorProcess.DataDirectory), new(CreditorProcess.DataDirectory));
            await Debtor.ConnectAsync(Creditor, CreditorProcess.Address.ToString());
            await Chain.MintAsync(Debtor.Wallet.Address, 100_000_000);
        }

        Fault = SettleFault.None;
        await Chain.CallRpcAsync("anvil_setBalance", Hex.Encode(Debtor.Wallet.Address.Span), hasGas ? "0xde0b6b3a7640000" : "0x0");
        Assert.Null(
            DebtorProcess.Services.GetRequiredService<IChainSettings>().Update([Chain.Options with { FacilitatorUrl = hasFacilitator ? FacilitatorUrl : null }])
        );
        ChangePayout();
    }

    internal void ChangePayout(int confirmations = 0)
    {
        Payout = NewAddress();
        Assert.Null(
            CreditorProcess.Services.GetRequiredService<IChainSettings>().Update([Chain.Options with { PayoutAddress = Payout, Confirmations = confirmations }])
        );
    }

    private async Task ForwardAsync(HttpContext context)
    {
        var isSettle = context.Request.Path == "/settle";
        var fault = isSettle ? Fault : SettleFault.None;
        if (fault == SettleFault.ReportsSuccessWithoutSubmitting)
        {
            await context.Response.WriteAsJsonAsync(new { success = true, transaction = Hex.Encode(new byte[32]) });
            return;
        }

        using var reader = new StreamReader(context.Request.Body);
        using var content = new StringContent(await reader.ReadToEndAsync(), Encoding.UTF8);
        var url = new Uri((await _base.FacilitatorAsync()).Url, context.Request.Path.Value);
        using var response = await (isSettle ? Http.PostAsync(url, content) : Http.GetAsync(url));
        context.Response.StatusCode = fault == SettleFault.None ? (int)response.StatusCode : 502;
        await context.Response.WriteAsync(fault == SettleFault.None ? await response.Content.ReadAsStringAsync() : "Bad gateway");
    }
}

/// <summary>A user who has the API token and the wallet key of the peer in a data directory.</summary>
internal sealed class WalletOwner(string data)
{
    private readonly PeerIdentity _identity = IdentityStore.LoadOrCreate(data, TimeProvider.System);
    private readonly Dictionary<string, string> _channels = [];

    public string Id => _identity.PeerId.ToString();

    public IWallet Wallet => _identity.Wallet;

    public async Task<JsonNode> CallAsync(string method, object parameters)
    {
        using var client = ApiClient.ForDataDirectory(data);
        return (await client.CallAsync(method, TransferClient.ToJson(parameters).AsObject()))!;
    }

    public async Task ConnectAsync(WalletOwner other, string multiaddr)
    {
        await CallAsync("trust.set", new TrustSet(other.Id));
        await other.CallAsync("trust.set", new TrustSet(Id));
        await CallAsync("node.connect", new { multiaddr });
    }

    public async Task PayOnCreditAsync(WalletOwner payee, decimal amount)
    {
        if (!_channels.TryGetValue(payee.Id, out var channelId))
        {
            channelId = _channels[payee.Id] = (string)(await CallAsync("micropayments.channel.open", new { payee = payee.Id, budget = 4 }))["channelId"]!;
        }

        await CallAsync("micropayments.channel.pay", new { channelId, amount });
    }

    /// <summary>Returns the order that pays the debt to a creditor.</summary>
    public async Task<TransferOrder> PlanAsync(WalletOwner creditor)
    {
        var debt = (await CallAsync("ledger.debts", new LedgerDebts(creditor.Id))).AsArray().Single()!;
        Assert.Null((string?)debt["problem"]);
        return new(TransferClient.CreateId(), (ulong)debt["chainId"]!, (string)debt["to"]!, (ulong)((decimal)debt["payable"]! * 1e6m), creditor.Id);
    }

    public Task<JsonNode> SendAsync(TransferOrder order, string? approval = null) =>
        CallAsync(
            "wallet.send",
            new WalletSend(
                order.Id,
                order.ChainId.ToString(CultureInfo.InvariantCulture),
                order.To,
                order.AmountMicro / 1e6m,
                approval ?? TransferApproval.Sign(order, Wallet),
                order.Creditor
            )
        );

    public Task<JsonNode> WaitAsync(TransferOrder order, string status, string error = "") =>
        Eventually.PollAsync(
            async () => (await CallAsync("wallet.transfers", new WalletTransfers(order.Id)))[0]!,
            transfer => (string?)transfer["status"] == status && $"{transfer["error"]}".Contains(error, StringComparison.Ordinal)
        );

    /// <summary>Asserts that the credit limit and the audited ledger both show no debt in either direction.</summary>
    public async Task AssertSettledAsync(WalletOwner other)
    {
        var audit = await CallAsync("ledger.audit", new { });
        Assert.True((bool)audit["ok"]!, audit.ToJsonString());
        Assert.Equal(0, (decimal)(await CallAsync("ledger.credit", new { peer = other.Id }))[0]!["position"]!);
        Assert.Equal(0, (decimal)(await CallAsync("ledger.balances", new { prefix = $"peer:{other.Id}" }))["balances"]![0]!["balance"]!);
    }
}

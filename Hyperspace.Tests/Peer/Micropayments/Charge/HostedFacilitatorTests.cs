using System.Collections.Concurrent;
using System.Net;
using System.Net.Http.Json;
using System.Security.Cryptography;
using System.Text.Json;
using System.Text.Json.Nodes;
using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Micropayments.X402;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Host.Process;
using Hyperspace.Tests.Interop;
using Hyperspace.Tests.Loop;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;

namespace Hyperspace.Tests.Micropayments.Charge;

/// <summary>Tests HTTP 402 sales of a peer without gas, whose facilitator has the limits of a hosted one.</summary>
[Nightly]
public sealed class HostedFacilitatorTests(BaseChainFixture fixture) : IClassFixture<BaseChainFixture>, IAsyncLifetime
{
    private const string Token = "LIVE_API_KEY:0123456789abcdef:fedcba9876543210";
    private static readonly HttpClient Http = new();
    private readonly DirectoryInfo _data = Directory.CreateTempSubdirectory("hyperspace-test-");
    private readonly Payer _payer = new(Guid.NewGuid().ToString());
    private readonly byte[] _payout = RandomNumberGenerator.GetBytes(20);
    private readonly ConcurrentDictionary<string, bool> _receiptsAsked = new();
    private volatile bool _hidesReceipts;
    private volatile Task _simulationGate = Task.CompletedTask;
    private LocalChain _chain = null!;
    private Facilitator _facilitator = null!;
    private CountingTool? _tool;
    private WebApplication? _node;
    private PeerProcess? _peer;
    private ChainOptions _options = null!;
    private int _calls;

    public Task InitializeAsync() => Task.CompletedTask;

    public async Task DisposeAsync()
    {
        await (_peer?.DisposeAsync() ?? ValueTask.CompletedTask);
        await (_tool?.DisposeAsync() ?? ValueTask.CompletedTask);
        await (_node?.DisposeAsync() ?? ValueTask.CompletedTask);
        _data.Delete(recursive: true);
    }

    [SkippableFact]
    public async Task Price_below_the_minimum_is_refused_and_reported_until_the_wallet_has_gas()
    {
        var access = await StartAsync(0.001m, new { });

        Assert.Equal(["batch-settlement", "upto"], await GetSchemesAsync());
        Assert.All(await BuyAsync(5, 1000), status => Assert.Equal(402, status));
        Assert.Equal(0, _tool!.Served);
        Assert.All([access, await DiagnoseAsync()], text =>
            Assert.Contains("minimum payment is 0.0015 USDC. Send a little ETH", text, StringComparison.Ordinal)
        );

        await _chain.FundAsync(Get<PeerIdentity>().Wallet.Address, 0);
        await Eventually.PollAsync(() => BuyAsync(1, 1000), statuses => statuses is [200]);
        await AssertCollectedAsync(1000);
        Assert.DoesNotContain("HTTP 402", await DiagnoseAsync(), StringComparison.Ordinal);
    }

    [SkippableTheory]
    [InlineData("""{"minimum":9000,"listsMinimum":false}""", "policy:amount_below_floor")]
    [InlineData("""{"token":"another","hasPublicList":true}""", "rejected the credentials")]
    [InlineData("""{"token":"another"}""", "rejected the credentials")]
    [InlineData("""{"isDown":true}""", "HTTP 503")]
    public async Task Facilitator_that_would_not_settle_lets_no_call_run(string limits, string cause)
    {
        await StartAsync(0.005m, JsonNode.Parse(limits)!);

        Assert.All(await BuyAsync(5, 5000), status => Assert.True(status is 402 or 503));

        var diagnosis = await DiagnoseAsync();
        Assert.Equal(0, _tool!.Served);
        Assert.DoesNotContain("exact", await GetSchemesAsync());
        Assert.Matches($"cannot buy 'count'.*{cause}", diagnosis);
        Assert.DoesNotContain("0123456789abcdef", diagnosis, StringComparison.Ordinal);
    }

    [SkippableFact]
    public async Task Batch_settlement_is_withdrawn_after_the_facilitator_rejects_the_token()
    {
        await StartAsync(0.005m, new { token = "another", hasPublicList = true });
        var buyer = new BatchBuyer("rejected token", _options, Get<PeerIdentity>().Wallet.Address, _payout);
        await _chain.MintAsync(buyer.Terms.Payer.Memory, 1_000_000);

        using var response = await PostAsync(X402Headers.Write(BatchBuyer.ToPayment(buyer.Deposit(100_000, 5000), 5000)));

        Assert.Equal((HttpStatusCode.ServiceUnavailable, 0), (response.StatusCode, _tool!.Served));
        Assert.Empty(await GetSchemesAsync());
    }

    [SkippableFact]
    public async Task Stream_that_can_end_below_the_minimum_is_sold_only_by_a_wallet_with_gas()
    {
        var access = await StartAsync(0.0001m, JsonNode.Parse("""{"minimumSchemes":["upto"]}""")!, perTokens: 1);
        Assert.Contains("minimum payment", access, StringComparison.Ordinal);
        Assert.Empty(await GetSchemesAsync());

        await _chain.FundAsync(Get<PeerIdentity>().Wallet.Address, 0);

        await Eventually.PollAsync(GetSchemesAsync, schemes => schemes is ["upto"]);
    }

    [SkippableFact]
    public async Task Eighty_sales_are_collected_once_without_logs_despite_rate_limits()
    {
        await StartAsync(
            0.005m,
            new
            {
                token = Token,
                busy = 10,
                transferMethod = "permit2",
            }
        );

        Assert.All(await BuyAsync(80, 5000), status => Assert.Equal(200, status));

        await AssertCollectedAsync(80 * 5000);
        var requests = await _facilitator.SetLimitsAsync(new { });
        Assert.Equal((1, 80 + 10), (requests.Count(path => path == "/verify"), requests.Count(path => path == "/settle")));
        Assert.InRange(requests.Count(path => path == "/supported"), 1, 10);
    }

    [SkippableFact]
    public async Task Revoked_token_stops_sales_at_the_first_settlement()
    {
        await StartAsync(0.01m, new { });
        await BuyAsync(1, 10_000);
        await AssertCollectedAsync(10_000);
        await _facilitator.SetLimitsAsync(new { token = "another", hasPublicList = true });

        await BuyAsync(1, 10_000);

        await Eventually.PollAsync(DiagnoseAsync, text => text.Contains("rejected the credentials", StringComparison.Ordinal));
        Assert.Equal([503], await BuyAsync(1, 10_000));
    }

    [SkippableFact]
    public async Task Rejected_settlement_is_reported_and_its_payer_is_served_after_the_recovery()
    {
        await StartAsync(0.01m, new { rejectedPayers = new[] { Hex.Encode(_payer.Wallet.Address.Span) } });
        Assert.Equal([200], await BuyAsync(1, 10_000));
        await Eventually.PollAsync(DiagnoseAsync, text => text.Contains("kyt_risk_detected", StringComparison.Ordinal));

        using var refused = await PostAsync(Sign(10_000, uint.MaxValue));
        Assert.Contains("on the seller", await refused.Content.ReadAsStringAsync(), StringComparison.Ordinal);
        Assert.DoesNotContain("exact", GetSchemes(refused));

        await _facilitator.SetLimitsAsync(new { });
        await AssertCollectedAsync(10_000);
        Assert.DoesNotContain("HTTP 402", await DiagnoseAsync(), StringComparison.Ordinal);
        Assert.Equal([200], await BuyAsync(1, 10_000));
    }

    [SkippableFact]
    public async Task Spent_wallet_is_refused_until_it_is_refilled()
    {
        await StartAsync(10m, new { });
        await BuyAsync(1, 10_000_000);
        await AssertCollectedAsync(10_000_000);
        Assert.Equal([402], await BuyAsync(1, 10_000_000));

        await _chain.MintAsync(_payer.Wallet.Address, 10_000_000);

        await Eventually.PollAsync(() => BuyAsync(1, 10_000_000), statuses => statuses is [200]);
    }

    [SkippableFact]
    public async Task Transaction_hash_survives_a_restart()
    {
        await StartAsync(0.005m, new { });
        _hidesReceipts = true;
        await BuyAsync(1, 5000);
        await Eventually.PollAsync(SettleAsync, _ => !_receiptsAsked.IsEmpty);

        await _peer!.DisposeAsync();
        _hidesReceipts = false;
        await StartPeerAsync();

        await AssertCollectedAsync(5000);
    }

    [SkippableTheory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Payment_lost_during_an_outage_blocks_the_payer_only_if_its_wallet_was_empty(bool isDefault)
    {
        await StartAsync(0.005m, new { });
        var expiry = Math.Max(await _chain.NowAsync(), (ulong)DateTimeOffset.UtcNow.ToUnixTimeSeconds()) + 600;
        var gate = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        _simulationGate = gate.Task;
        Assert.Equal([200], await BuyAsync(1, 5000, expiry));
        await _facilitator.SetLimitsAsync(new { isDown = true });
        if (isDefault)
        {
            await _chain.FundAsync(_payer.Wallet.Address, 0);
            await _chain.SendAsync(_payer.Wallet, _chain.Options.Token.Address, TokenCalls.Transfer(RandomNumberGenerator.GetBytes(20), 10_000_000));
        }
        else
        {
            await _chain.AdvanceAsync(TimeSpan.FromHours(1));
        }

        gate.SetResult();
        await Eventually.PollAsync(SettleAsync, view => view.Owed.MicroUnits == 5000);
        await _facilitator.SetLimitsAsync(new { });

        Assert.Equal([isDefault ? 402 : 200], await BuyAsync(1, 5000));
        if (!isDefault)
        {
            await AssertCollectedAsync(5000, owed: 5000);
        }
    }

    private T Get<T>()
        where T : notnull => _peer!.Services.GetRequiredService<T>();

    /// <summary>Starts the seller with one tool, and returns the <c>access</c> text of the tool's registration.</summary>
    private async Task<string> StartAsync(decimal price, object limits, int perTokens = 0)
    {
        (_chain, _facilitator) = (await fixture.ChainAsync(), await fixture.FacilitatorAsync());
        await _facilitator.SetLimitsAsync(limits);
        await _chain.MintAsync(_payer.Wallet.Address, 10_000_000);
        _tool = await CountingTool.StartAsync();
        _node = await LoopbackSite.StartAsync(site => site.MapPost("/", ForwardAsync));
        _options = _chain.Options with
        {
            RpcUrl = new(_node.Urls.First()),
            FacilitatorUrl = _facilitator.Url,
            FacilitatorToken = Token,
            PayoutAddress = _payout,
        };
        await StartPeerAsync();
        var provider = new { type = "http", url = _tool.Url };
        var tool = new
        {
            name = "count",
            description = "Counts",
            inputSchema = new { type = "object" },
            audience = "public",
            price,
            perTokens,
            provider,
        };
        return (string)(await CallAsync("tool.register", tool))["access"]!;
    }

    private async Task StartPeerAsync()
    {
        var pay = new PayOptions { Listen = new(IPAddress.Loopback, 0) };
        _peer = await PeerProcess.StartAsync(
            new PeerOptions
            {
                DataDirectory = _data.FullName,
                Chains = [_options],
                Pay = pay,
            },
            apiPort: 0,
            default
        );
    }

    private async Task<JsonNode> CallAsync(string method, object parameters)
    {
        using var request = new HttpRequestMessage(HttpMethod.Post, new Uri(_peer!.Api, "rpc"));
        request.Content = JsonContent.Create(
            new
            {
                jsonrpc = "2.0",
                id = 1,
                method,
                @params = parameters,
            }
        );
        request.Headers.Authorization = new("Bearer", (await File.ReadAllTextAsync(_peer.TokenFile)).Trim());
        using var response = await Http.SendAsync(request);
        var reply = (await response.Content.ReadFromJsonAsync<JsonObject>())!;
        return reply["result"] ?? throw new InvalidOperationException(reply.ToJsonString());
    }

    /// <summary>A node that refuses every log query, and the first request for each receipt.</summary>
    private async Task<IResult> ForwardAsync(JsonObject request)
    {
        var method = (string)request["method"]!;
        await (method == "eth_estimateGas" ? _simulationGate : Task.CompletedTask);
        if (method == "eth_getLogs")
        {
            return Results.StatusCode(413);
        }

        if (method == "eth_getTransactionReceipt" && (_receiptsAsked.TryAdd((string)request["params"]![0]!, true) || _hidesReceipts))
        {
            return Results.StatusCode(429);
        }

        using var response = await Http.PostAsJsonAsync(_chain.Options.RpcUrl, request);
        return Results.Text(await response.Content.ReadAsStringAsync(), "application/json", statusCode: (int)response.StatusCode);
    }

    private async Task<string[]> GetSchemesAsync()
    {
        using var response = await PostAsync(null);
        return GetSchemes(response);
    }

    private static string[] GetSchemes(HttpResponseMessage response)
    {
        var required = response.Headers.TryGetValues(X402Headers.Required, out var values) ? X402Headers.Read(values.Single()) : null;
        return [.. required?["accepts"]!.AsArray().Select(offer => (string)offer!["scheme"]!) ?? []];
    }

    /// <summary>Pays for calls with the <c>exact</c> scheme, whether or not it is offered. Returns the status codes.</summary>
    private async Task<List<int>> BuyAsync(int count, ulong micro, ulong validBefore = uint.MaxValue)
    {
        List<int> statuses = [];
        while (statuses.Count < count)
        {
            using var response = await PostAsync(Sign(micro, validBefore));
            statuses.Add((int)response.StatusCode);
        }

        return statuses;
    }

    private string Sign(ulong micro, ulong validBefore)
    {
        var token = _options.Token;
        var offer = new X402Requirements(_options.ChainId, micro, token.Address, _payout, 1800, token.Name, token.Version);
        var transfer = new TransferAuthorization(_payer.Wallet.Address, _payout, micro, 0, validBefore, RandomNumberGenerator.GetBytes(32));
        return new X402Payment(null, offer, _payer.Sign(transfer, _options)).ToHeader();
    }

    private async Task<HttpResponseMessage> PostAsync(string? payment)
    {
        using var request = new HttpRequestMessage(HttpMethod.Post, new Uri(_peer!.PayUrl!, "/pay/count"));
        request.Content = new StringContent(JsonSerializer.Serialize(new { number = ++_calls }));
        if (payment is not null)
        {
            request.Headers.Add(X402Headers.Signature, payment);
        }

        return await Http.SendAsync(request);
    }

    private async Task<string> DiagnoseAsync() =>
        string.Join('\n', (await CallAsync("node.diagnose", new { }))["findings"]!.AsArray().Select(found => $"{found!["problem"]} {found["remedy"]}"));

    private Task<ChargeView> SettleAsync() =>
        Get<IReadOnlyActorRegistry>().Get<ActorKeys.Charges>().Ask<ChargeView>(new ChargeCommands.Settle(_payer.Key), HangGuard.Timeout);

    private async Task AssertCollectedAsync(ulong micro, ulong owed = 0)
    {
        await Eventually.PollAsync(SettleAsync, view => view.Settled.MicroUnits == micro);
        Assert.Equal(micro, await _chain.TokensOfAsync(_payout));
        await Eventually.PollAsync(
            () => CallAsync("ledger.income", new { }),
            income => income is JsonArray and [{ } row] && ((decimal)row["paid"]!, (decimal)row["owed"]!) == (micro / 1e6m, owed / 1e6m)
        );
        var ledger = Get<IReadOnlyActorRegistry>().Get<ActorKeys.Ledger>();
        Assert.Empty((await ledger.Ask<LedgerAudit>(new LedgerCommands.Audit(null), HangGuard.Timeout)).Differences);
    }
}

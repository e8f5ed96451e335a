using System.Text;
using System.Text.Json;
using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tools;
using Hyperspace.Host.Process;
using Hyperspace.Tests.Engine;
using Microsoft.Extensions.DependencyInjection;

namespace Hyperspace.Tests.Interop.Payments;

/// <summary>Tests that unmodified third-party clients can pay a running peer over HTTP and that the exact amount settles on chain.</summary>
[Nightly]
public sealed class PayInteropTests(PayClients clients) : IClassFixture<PayClients>, IAsyncLifetime
{
    private const ulong ChainId = 808080;
    private const ulong Funds = 10_000;
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("hyperspace-test-");
    private LocalChain? _chain;
    private PeerProcess? _peer;

    public Task InitializeAsync() => Task.CompletedTask;

    public async Task DisposeAsync()
    {
        await (_peer?.DisposeAsync() ?? ValueTask.CompletedTask);
        await (_chain?.DisposeAsync() ?? ValueTask.CompletedTask);
        _directory.Delete(recursive: true);
    }

    /// <summary>The payment clients to test. A thorough run includes older versions; a normal run uses only the latest version of each client.</summary>
    public static TheoryData<string> Wires => [.. Thorough.Of<string[]>(["mppx", "mppx-0.11", "x402"], ["mppx", "x402"])];

    [ThoroughTheory]
    [MemberData(nameof(Wires))]
    [Partner("x402 and mppx clients")]
    public async Task Unmodified_client_pays_and_the_exact_amount_settles_on_chain(string wire)
    {
        var (chain, peer) = await StartAsync();
        var label = "pay-" + wire;
        var payer = await chain.WalletAsync(label, Funds);
        var wallet = peer.Services.GetRequiredService<PeerIdentity>().Wallet.Address;
        for (var n = 1UL; n <= 2; n++)
        {
            var answer = await clients.RunAsync("pay.mjs", Job(wire, label, chain, new Uri(peer.PayUrl!, "/pay/docs")));
            var body = answer.GetProperty("body").GetString()!;
            Assert.True(answer.GetProperty("status").GetInt32() == 200, body);
            Assert.Contains("lighthouse", body, StringComparison.Ordinal);
            Assert.NotNull(answer.GetProperty(wire == "x402" ? "response" : "receipt").GetString());

            var charges = peer.Services.GetRequiredService<IReadOnlyActorRegistry>().Get<ActorKeys.Charges>();
            var key = new PayerKey(answer.GetProperty("payer").GetString() + ":USDC");
            await charges.Ask<ChargeView>(new ChargeCommands.Settle(key), EngineFixture.Timeout);
            var settle = await Eventually.PollAsync(
                () => charges.Ask<ChargeView>(new ChargeCommands.Get(key), EngineFixture.Timeout),
                charge => charge.Settled.MicroUnits >= n * 1500
            );
            Assert.Equal(new ChargeView(key, (int)n, Amount.MicroUsdc(0), Amount.MicroUsdc(n * 1500), Amount.MicroUsdc(0)), settle);
            Assert.Equal(n * 1500, await chain.TokensOfAsync(wallet));
            Assert.Equal(Funds - (n * 1500), await chain.TokensOfAsync(payer.Address));
        }
    }

    [ThoroughTheory]
    [InlineData("mppx")]
    [InlineData("x402")]
    public async Task Browser_client_with_a_clock_45_seconds_ahead_can_pay(string wire)
    {
        var (chain, peer) = await StartAsync();
        await chain.WalletAsync("page", Funds);
        var answer = await clients.RunAsync("pay.mjs", Job(wire, "page", chain, new Uri(peer.PayUrl!, "/pay/docs"), inPage: true, clockAheadMs: 45_000));
        Assert.True(answer.GetProperty("status").GetInt32() == 200, answer.GetProperty("body").GetString());
        Assert.NotNull(answer.GetProperty(wire == "x402" ? "response" : "receipt").GetString());
    }

    [ThoroughFact]
    public async Task Documented_client_code_pays_in_USDC_on_Base_with_default_settings()
    {
        var (chain, peer) = await StartAsync(8453, chain => chain.ImpersonateTokenAsync("0x833589fCD6eDb6E08f4c7C32D4f71b54bdA02913", "USD Coin"));
        await BuyAsync(chain, peer, PaymentsPage.ClientCode().Take(3), 1500);
    }

    [ThoroughFact]
    public async Task Documented_client_code_pays_more_than_one_dollar_in_a_custom_token()
    {
        var (chain, peer) = await StartAsync(price: 1_500_000);
        await BuyAsync(chain, peer, PaymentsPage.ClientCode().Skip(3).Take(2), 1_500_000);
    }

    [ThoroughFact]
    public async Task Client_with_insufficient_funds_gets_status_402()
    {
        var (chain, peer) = await StartAsync();
        await chain.WalletAsync("poor", 1499);
        var answer = await clients.RunAsync("pay.mjs", Job("mppx", "poor", chain, new Uri(peer.PayUrl!, "/pay/docs")));
        Assert.Equal(402, answer.GetProperty("status").GetInt32());
        Assert.Contains("payment-insufficient", answer.GetProperty("body").GetString(), StringComparison.Ordinal);
    }

    [ThoroughFact]
    public async Task Unmodified_mppx_session_pays_per_streamed_token_and_is_refunded_the_remainder()
    {
        const int Tokens = 20;
        const ulong PerToken = 100;
        const ulong Deposit = 5_000;
        await using var provider = await TokenProvider.StartAsync(Tokens);
        var (chain, peer) = await StartAsync();
        await RegisterAsync(
            peer,
            new ToolDefinition("count", "Counts aloud", ["count"], """{"type":"object"}""", Amount.MicroUsdc(PerToken), PerTokens: 1),
            new ToolProvider("http", JsonSerializer.Serialize(new { url = provider.Url }))
        );
        var payer = await chain.WalletAsync("session", Funds);
        var wallet = peer.Services.GetRequiredService<PeerIdentity>().Wallet.Address;

        var answer = await clients.RunAsync(
            "session.mjs",
            new
            {
                url = new Uri(peer.PayUrl!, "/pay/count"),
                body = "{}",
                rpc = chain.AnvilUrl,
                privateKey = Hex.Encode(Keccak256.Hash("session"u8)),
                chainId = ChainId,
                token = Hex.Encode(chain.Options.Token.Address.Span),
                escrow = Hex.Encode(chain.Options.LegacyEscrow!.Value.Span),
                payee = Hex.Encode(wallet.Span),
                deposit = Deposit.ToString(System.Globalization.CultureInfo.InvariantCulture),
            }
        );
        Assert.Equal(Enumerable.Range(1, Tokens).Select(n => $"token {n}"), answer.GetProperty("tokens").EnumerateArray().Select(t => t.GetString()!));
        var receipt = answer.GetProperty("receipt");
        Assert.Equal(
            ("2000", "2000", Tokens),
            (receipt.GetProperty("spent").GetString(), receipt.GetProperty("acceptedCumulative").GetString(), receipt.GetProperty("units").GetInt32())
        );

        // The request carried the first voucher. Each later token required one POST with a new voucher, and the last POST closed the channel.
        Assert.Equal(Tokens, answer.GetProperty("posts").GetInt32());
        await Eventually.TrueAsync(async () => await chain.TokensOfAsync(wallet) != 0);
        Assert.Equal(Tokens * PerToken, await chain.TokensOfAsync(wallet));
        Assert.Equal(Funds - (Tokens * PerToken), await chain.TokensOfAsync(payer.Address));
    }

    /// <summary>Runs each client's code for one purchase from a separate wallet, and waits for the payment to settle.</summary>
    private async Task BuyAsync(LocalChain chain, PeerProcess peer, IEnumerable<(string Client, string Code)> clientCode, ulong price)
    {
        var bought = 0UL;
        foreach (var (client, code) in clientCode)
        {
            var payer = await chain.WalletAsync(client, price);
            var output = await clients.RunCodeAsync(
                code,
                new Dictionary<string, string>
                {
                    ["PRIVATE_KEY"] = Hex.Encode(Keccak256.Hash(Encoding.UTF8.GetBytes(client))),
                    ["TOOL_URL"] = new Uri(peer.PayUrl!, "/pay/docs").ToString(),
                    ["TOKEN"] = Hex.Encode(chain.Options.Token.Address.Span),
                }
            );
            Assert.True(output.Contains("lighthouse", StringComparison.Ordinal), $"{client}: {output}");
            bought++;
            await peer
                .Services.GetRequiredService<IReadOnlyActorRegistry>()
                .Get<ActorKeys.Charges>()
                .Ask<ChargeView>(new ChargeCommands.Settle(new PayerKey($"{Hex.Encode(payer.Address.Span)}:USDC")), EngineFixture.Timeout);
            await Eventually.PollAsync(
                () => chain.TokensOfAsync(peer.Services.GetRequiredService<PeerIdentity>().Wallet.Address),
                tokens => tokens == bought * price
            );
        }

        Assert.True(bought > 1);
    }

    private static async Task RegisterAsync(PeerProcess peer, ToolDefinition definition, ToolProvider provider) =>
        Assert.IsType<ToolRegistered>(
            await peer
                .Services.GetRequiredService<IReadOnlyActorRegistry>()
                .Get<ActorKeys.Tools>()
                .Ask<object>(new ToolCommands.Register(definition, provider) { Audience = new(Audience.Public) }, EngineFixture.Timeout)
        );

    private async Task<(LocalChain Chain, PeerProcess Peer)> StartAsync(ulong chainId = ChainId, Func<LocalChain, Task>? prepare = null, ulong price = 1500)
    {
        _chain = await LocalChain.StartAsync(chainId);
        await (prepare?.Invoke(_chain) ?? Task.CompletedTask);
        var docs = _directory.CreateSubdirectory("docs");
        await File.WriteAllTextAsync(Path.Combine(docs.FullName, "sea.md"), "# Sea\n\nThe lighthouse is lit at dusk.\n");
        _peer = await PeerProcess.StartAsync(
            new PeerOptions
            {
                DataDirectory = Path.Combine(_directory.FullName, "peer"),
                Chains = [_chain.Options],
                Pay = new PayOptions { Listen = new(System.Net.IPAddress.Loopback, 0) },
            },
            apiPort: 0,
            default
        );
        await _chain.FundAsync(_peer.Services.GetRequiredService<PeerIdentity>().Wallet.Address, 0);
        await RegisterAsync(
            _peer,
            new ToolDefinition(
                "docs",
                "Searches the docs",
                ["search"],
                """{"type":"object","properties":{"query":{"type":"string"}},"required":["query"]}""",
                Amount.MicroUsdc(price)
            ),
            new ToolProvider("builtin", JsonSerializer.Serialize(new { tool = "docs-search", folder = docs.FullName }))
        );
        return (_chain, _peer);
    }

    private static object Job(string wire, string label, LocalChain chain, Uri url, bool inPage = false, int clockAheadMs = 0) =>
        new
        {
            wire,
            url,
            body = """{"query":"lighthouse"}""",
            privateKey = Hex.Encode(Keccak256.Hash(Encoding.UTF8.GetBytes(label))),
            chainId = ChainId,
            token = Hex.Encode(chain.Options.Token.Address.Span),
            name = chain.Options.Token.Name,
            version = chain.Options.Token.Version,
            inPage,
            clockAheadMs,
        };
}

using System.Text.Json.Nodes;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Tests.CommandLine;
using Hyperspace.Tests.Loop;
using ModelContextProtocol.Client;
using ModelContextProtocol.Protocol;

namespace Hyperspace.Tests.Interop.Payments;

/// <summary>Follows docs/guides/wallet.md with real processes: two strangers without gas, one command each, and the x402 facilitator.</summary>
[Nightly]
public sealed class UsdcJourneyTests : IDisposable
{
    private const int Calls = 1_000;
    private const ulong PriceMicro = 1_300;
    private const ulong FundsMicro = 20_000_000;
    private static readonly byte[] Payout = Keccak256.Hash("payout"u8)[..20];
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("hyperspace-usdc-");

    public void Dispose() => _directory.Delete(recursive: true);

    [ThoroughFact]
    public async Task Thousand_MCP_calls_pay_the_exact_sum_to_the_payout_address_in_a_few_transactions()
    {
        await using var chain = await LocalChain.StartBaseAsync();
        await using var facilitator = await Facilitator.StartAsync(chain);
        await using var tool = await CountingTool.StartAsync();
        await using var seller = await ChildPeer.StartAsync(new ChildPeerOptions("seller", GetData("seller")), default);
        await using var buyer = await ChildPeer.StartAsync(
            new ChildPeerOptions("buyer", GetData("buyer"), Bootstrap: seller.Listen, Arguments: ["--deposit-idle", "5s"]),
            default
        );
        var wallet = IdentityStore.LoadOrCreate(GetData("buyer"), TimeProvider.System).Wallet.Address;
        await chain.MintAsync(wallet, FundsMicro);
        await chain.MineAsync(10);
        var firstBlock = await chain.Node.GetBlockNumberAsync(default) + 1;
        string[] urls = ["--rpc-url", chain.Options.RpcUrl.ToString(), "--facilitator-url", facilitator.Url.ToString()];
        var commands = await Task.WhenAll(
            Cli.RunAsync(null, ["wallet", "payout", Hex.Encode(Payout), "--data", GetData("seller"), .. urls]),
            Cli.RunAsync(null, ["wallet", "fund", "--data", GetData("buyer"), .. urls])
        );
        Assert.All(commands, command => Assert.True(command.ExitCode == 0, command.Errors));

        await CallThroughMcpAsync(await OfferAsync(seller, tool));

        await ChildPeers.UntilAsync(
            "the idle channel is paid out and refunded",
            async () => await chain.TokensOfAsync(Payout) + await chain.TokensOfAsync(wallet) == FundsMicro,
            ("seller", seller),
            ("buyer", buyer)
        );

        Assert.Equal((Calls, Calls * PriceMicro), (tool.Served, (ulong)await chain.TokensOfAsync(Payout)));

        // The deposit starts at 20 calls and grows with use, which takes up to four additional top-ups.
        Assert.InRange(await CountTransactionsAsync(chain, firstBlock), 3, 5 + 4);
    }

    private static async Task<int> CountTransactionsAsync(LocalChain chain, ulong firstBlock)
    {
        var count = 0;
        for (var block = await chain.Node.GetBlockNumberAsync(default); block >= firstBlock; block--)
        {
            count += (await chain.CallRpcAsync("eth_getBlockByNumber", $"0x{block:x}", false)).GetProperty("transactions").GetArrayLength();
        }

        return count;
    }

    private static async Task<string> OfferAsync(ChildPeer seller, CountingTool tool)
    {
        var registration = new JsonObject
        {
            ["name"] = "count",
            ["description"] = "Counts its calls.",
            ["inputSchema"] = new JsonObject { ["type"] = "object" },
            ["price"] = PriceMicro / 1_000_000m,
            ["provider"] = new JsonObject { ["type"] = "http", ["url"] = tool.Url.ToString() },
            ["audience"] = "public",
        };
        return (await seller.Api.CallAsync("tool.register", registration))!["toolId"]!.GetValue<string>();
    }

    private async Task CallThroughMcpAsync(string toolId)
    {
        string[] arguments = [typeof(Hyperspace.Host.Process.PeerProcess).Assembly.Location, "mcp", "--data", GetData("buyer"), "--budget", "2"];
        await using var client = await McpClient.CreateAsync(new StdioClientTransport(new() { Command = "dotnet", Arguments = arguments }));
        await Eventually.TrueAsync(async () =>
            (await CallAsync("find_tools", new() { ["task"] = "count calls" })).Contains("0.0013", StringComparison.Ordinal)
        );
        for (var number = 1; number <= Calls; number++)
        {
            Assert.Contains(
                $"served {number}",
                await CallAsync("call_tool", new() { ["tool"] = toolId, ["arguments"] = new { number } }),
                StringComparison.Ordinal
            );
        }

        async Task<string> CallAsync(string name, Dictionary<string, object?> parameters) =>
            string.Concat((await client.CallToolAsync(name, parameters)).Content.OfType<TextContentBlock>().Select(block => block.Text));
    }

    private string GetData(string peer) => Path.Combine(_directory.FullName, peer);
}

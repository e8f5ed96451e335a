using System.Net;
using System.Net.Http.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Tests.Interop;

namespace Hyperspace.Tests.Chain;

/// <summary>Tests that the RPC URL of the test chain has each limit, because the payment tests would also pass without them.</summary>
[ThoroughClass]
public sealed class ChainProxyTests(AnvilFixture anvil) : IClassFixture<AnvilFixture>
{
    private const ulong ChainId = 808080;
    private static readonly HttpClient Http = new();
    private static readonly string Account = "0x" + new string('7', 40);

    [SkippableFact]
    public async Task Log_query_of_eleven_blocks_is_refused_as_by_Base_and_by_Alchemy()
    {
        var chain = await anvil.ChainAsync(ChainId);
        await using var limits = await chain.Proxy.SetLimitsAsync(new(RateLimitEvery: 0));
        Task<Reply> QueryAsync(string toBlock) => CallAsync(chain, "eth_getLogs", new { fromBlock = "0x1", toBlock });

        Reply[] replies = [await QueryAsync("0xa"), await QueryAsync("0xb"), await QueryAsync("0xb")];

        Assert.Equal([(200, null), (413, -32614), (400, -32600)], replies.Select(reply => ((int)reply.Status, (int?)reply.Body["error"]?["code"])));
    }

    [SkippableFact]
    public async Task Some_requests_are_rate_limited_with_and_without_Retry_After()
    {
        var chain = await anvil.ChainAsync(ChainId);

        var replies = await Task.WhenAll(Enumerable.Range(0, 100).Select(_ => CallAsync(chain, "eth_chainId")));

        var limited = replies.Where(reply => reply.Status == HttpStatusCode.TooManyRequests).ToList();
        Assert.All(limited, reply => Assert.Equal(-32016, (int)reply.Body["error"]!["code"]!));
        Assert.Equal([false, true], limited.Select(reply => reply.HasRetryAfter).Distinct().Order());
    }

    [SkippableFact]
    public async Task State_older_than_128_blocks_is_pruned()
    {
        var chain = await anvil.ChainAsync(ChainId);
        await using var limits = await chain.Proxy.SetLimitsAsync(new(RateLimitEvery: 0, BlockMs: 0));
        await chain.MineAsync(128);
        var head = await chain.Node.GetBlockNumberAsync(default);

        Assert.Equal("0x0", (string?)(await CallAsync(chain, "eth_getBalance", Account, RpcValue.Format(head - 127))).Body["result"]);
        var pruned = await CallAsync(chain, "eth_getBalance", Account, RpcValue.Format(head - 128));
        Assert.StartsWith("missing trie node", (string?)pruned.Body["error"]!["message"], StringComparison.Ordinal);
    }

    [SkippableFact]
    public async Task Blocks_arrive_without_transactions_and_do_not_run_ahead_of_real_time()
    {
        var chain = await anvil.ChainAsync(ChainId);
        var first = await chain.Node.GetBlockNumberAsync(default);

        await Eventually.TrueAsync(async () => await chain.Node.GetBlockNumberAsync(default) >= first + 5);

        Assert.True(await chain.NowAsync() <= (ulong)DateTimeOffset.UtcNow.ToUnixTimeSeconds() + 1);
    }

    [SkippableFact]
    public async Task Lagging_server_hides_a_new_transaction_but_not_the_setup()
    {
        var chain = await anvil.ChainAsync(ChainId);
        await using var limits = await chain.Proxy.SetLimitsAsync(new(RateLimitEvery: 0, LogRange: 0, Lag: 1_000, Servers: 1));
        await chain.Proxy.SyncAsync();
        var (from, to) = ((await chain.CallRpcAsync("eth_accounts"))[0].GetString(), Hex.Encode(chain.Options.Token.Address.Span));
        var data = Hex.Encode(Abi.EncodeCall("mint(address,uint256)", Hex.Parse(Account), 1));
        var receipt = await chain.CallRpcAsync(
            "eth_sendTransactionSync",
            new Dictionary<string, string?>
            {
                ["from"] = from,
                ["to"] = to,
                ["data"] = data,
            }
        );
        var (hash, block) = (receipt.GetProperty("transactionHash").GetString()!, receipt.GetProperty("blockNumber").GetString()!);

        Assert.Equal((false, false, 0, "0x0"), await ReadAsync());
        await chain.MineAsync();
        Assert.Equal((true, true, 1, "0x1"), await ReadAsync());

        async Task<(bool HasReceipt, bool HasBlock, int Logs, string? Nonce)> ReadAsync() =>
            (
                (await CallAsync(chain, "eth_getTransactionReceipt", hash)).Body["result"] is not null,
                (await CallAsync(chain, "eth_getBlockByNumber", block, false)).Body["result"] is not null,
                (await CallAsync(chain, "eth_getLogs", new { fromBlock = block, toBlock = block })).Body["result"]!.AsArray().Count,
                (string?)(await CallAsync(chain, "eth_getTransactionCount", from!, "pending")).Body["result"]
            );
    }

    [SkippableFact]
    public async Task Chosen_request_is_refused_and_counted()
    {
        var chain = await anvil.ChainAsync(ChainId);
        await using var limits = await chain.Proxy.SetLimitsAsync(new(RateLimitEvery: 0));
        await chain.Proxy.RefuseAsync(new("eth_getCode", Contains: Account, Status: 503));
        async Task<int> GetStatusAsync(string address) => (int)(await CallAsync(chain, "eth_getCode", address, "latest")).Status;

        Assert.Equal((200, 503, 200), (await GetStatusAsync(Account.Replace('7', '8')), await GetStatusAsync(Account), await GetStatusAsync(Account)));
        var counts = await chain.Proxy.CountAsync();
        Assert.Equal((3, 1), (counts.Methods["eth_getCode"], counts.Refused));
    }

    private static async Task<Reply> CallAsync(LocalChain chain, string method, params object[] arguments)
    {
        using var response = await Http.PostAsJsonAsync(
            chain.Options.RpcUrl,
            new
            {
                jsonrpc = "2.0",
                id = 1,
                method,
                @params = arguments,
            }
        );
        return new Reply(response.StatusCode, response.Headers.RetryAfter is not null, (await response.Content.ReadFromJsonAsync<JsonObject>())!);
    }

    private sealed record Reply(HttpStatusCode Status, bool HasRetryAfter, JsonObject Body);
}

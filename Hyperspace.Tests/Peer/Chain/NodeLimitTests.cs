using System.Collections.Concurrent;
using System.Text.Json.Nodes;
using FsCheck.Xunit;
using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Tests.Micropayments.Watch;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;

namespace Hyperspace.Tests.Chain;

/// <summary>Tests the client against nodes that limit requests and log ranges, lag, or have short blocks.</summary>
public sealed class NodeLimitTests
{
    private static readonly LogFilter AnyLog = new(new byte[20]);

    [Theory]
    [InlineData(429, """{"error":{"code":-32016,"message":"over rate limit"}}""")]
    [InlineData(429, "Too Many Requests")]
    [InlineData(200, """{"error":{"code":429,"message":"Your app has exceeded its compute units per second capacity."}}""")]
    [InlineData(200, """{"error":{"code":-32005,"message":"project ID request rate exceeded"}}""")]
    [InlineData(502, "<html>Bad Gateway</html>")]
    public async Task Brief_refusal_is_waited_out(int status, string body)
    {
        await using var node = await StandIn.StartAsync();
        var refusals = 1;
        node.Refuse = (method, _) => method == "eth_blockNumber" && refusals-- > 0 ? Results.Text(body, statusCode: status) : null;

        Assert.Equal(node.Head, await node.Rpc.GetBlockNumberAsync(default));
        Assert.Equal(2, node.Count("eth_blockNumber"));
    }

    [Fact]
    public async Task Retry_after_delays_other_requests_too()
    {
        await using var node = await StandIn.StartAsync();
        var (refused, limit) = (new TaskCompletionSource(), System.Diagnostics.Stopwatch.StartNew());
        node.RetryAfter = "1";
        await node.Rpc.GetBlockNumberAsync(default);
        node.Refuse = (_, _) =>
        {
            if (refused.TrySetResult())
            {
                limit.Restart();
            }

            return limit.Elapsed < TimeSpan.FromSeconds(0.9) ? Results.StatusCode(429) : null;
        };

        await Task.WhenAll(Enumerable.Range(0, 100).Select(_ => node.Rpc.GetBlockNumberAsync(default)));

        // Only the requests that were already on their way are refused.
        Assert.InRange(node.Count("eth_blockNumber"), 102, 101 + 32);
    }

    [Fact]
    public async Task Long_rate_limit_fails_at_once_with_a_remedy()
    {
        await using var node = await StandIn.StartAsync();
        (node.RetryAfter, node.Refuse) = ("3600", (_, _) => Results.StatusCode(429));

        var failure = await Assert.ThrowsAsync<NodeBusyException>(() => node.Rpc.GetBlockNumberAsync(default));

        Assert.Matches("limits this peer's requests for another 3600 s.*rpcUrl", failure.Message);
        Assert.Equal(1, node.Count("eth_chainId"));
    }

    [Theory]
    [InlineData(201, 413, """{"error":{"code":-32614,"message":"eth_getLogs is limited to a 200 range"}}""")]
    [InlineData(10, 400, """{"error":{"code":-32600,"message":"Under the Free tier plan, up to a 10 block range."}}""")]
    [InlineData(37, 200, """{"error":{"code":-32005,"message":"limit exceeded"}}""")]
    [InlineData(1, 413, "Payload Too Large")]
    public async Task Log_search_finds_every_log_in_pages_of_the_limit(ulong limit, int status, string body)
    {
        await using var node = await StandIn.StartAsync();
        var last = 1000 + (40 * limit);
        node.LogBlocks = [999, 1000, 1001, 1000 + limit, last, last + 1];
        node.Refuse = (method, arguments) => method == "eth_getLogs" && Width(arguments) > limit ? Results.Text(body, statusCode: status) : null;
        var expected = node.LogBlocks.Distinct().Where(block => block >= 1000 && block <= last).ToList();

        Assert.Equal(expected, await node.Rpc.Logs.SearchForwardAsync(AnyLog, 1000, last).Select(log => log.Block).ToListAsync());
        var whileLearning = node.Count("eth_getLogs");
        expected.Reverse();
        Assert.Equal(expected, await node.Rpc.Logs.SearchBackwardAsync(AnyLog, 1000, last).Select(log => log.Block).ToListAsync());

        Assert.InRange(whileLearning, 41, 41 + 12);
        Assert.Equal(41, node.Count("eth_getLogs") - whileLearning);
    }

    [Fact]
    public async Task Log_search_narrows_a_range_that_is_refused_like_a_rate_limit()
    {
        await using var node = await StandIn.StartAsync();
        (node.LogBlocks, node.RetryAfter) = ([50], "60");
        node.Refuse = (method, arguments) => method == "eth_getLogs" && Width(arguments) > 30 ? Results.StatusCode(429) : null;

        Assert.Equal(50UL, (await node.Rpc.Logs.FindFirstAsync(AnyLog, 0, 99)).Block);
    }

    [Theory]
    [InlineData(600, false)]
    [InlineData(432_000, true)]
    public async Task Log_from_before_a_restart_is_found_on_a_node_with_a_narrow_range(ulong blocksAgo, bool isDated)
    {
        await using var node = await StandIn.StartAsync();
        node.LogBlocks = [node.Head - blocksAgo];
        node.Refuse = (method, arguments) => method == "eth_getLogs" && Width(arguments) > 10 ? Results.StatusCode(413) : null;

        var log = await node.Rpc.Logs.FindRecentAsync(AnyLog, 0, node.Head, sentAt: isDated ? node.HeadTime - (blocksAgo / 5) : null);

        Assert.Equal(node.Head - blocksAgo, log.Block);
    }

    [Fact]
    public async Task Concurrent_reads_of_the_confirmed_block_share_their_requests()
    {
        await using var node = await StandIn.StartAsync(blockMilliseconds: 2000);
        var started = new TaskCompletionSource();
        node.Refuse = (_, _) => started.Task.Wait(HangGuard.Timeout) ? null : Results.StatusCode(500);

        var reads = Enumerable.Range(0, 200).Select(_ => node.Rpc.Confirmed.GetAsync(default)).ToList();
        started.SetResult();

        Assert.Single((await Task.WhenAll(reads)).Distinct());
        Assert.InRange(node.Count("eth_getBlockByNumber"), 2, 3);
    }

    [Fact]
    public async Task Log_search_follows_a_limit_that_rises()
    {
        await using var node = await StandIn.StartAsync();
        var (time, limit) = (new ShiftedTime(), 10UL);
        var logs = new LogReader(node.Rpc, time);
        node.Refuse = (method, arguments) => method == "eth_getLogs" && Width(arguments) > limit ? Results.StatusCode(413) : null;
        await logs.SearchForwardAsync(AnyLog, 0, 199).ToListAsync();
        var before = node.Count("eth_getLogs");

        (limit, time.Offset) = (2000, TimeSpan.FromHours(1));
        await logs.SearchForwardAsync(AnyLog, 0, 1999).ToListAsync();

        Assert.Equal(1, node.Count("eth_getLogs") - before);
    }

    [Fact]
    public async Task Node_without_logs_fails_with_a_remedy()
    {
        await using var node = await StandIn.StartAsync();
        node.Refuse = (method, _) => method == "eth_getLogs" ? Results.Text("""{"error":{"code":-32601,"message":"method not found"}}""") : null;

        var failure = await Assert.ThrowsAsync<IOException>(() => node.Rpc.Logs.FindRecentAsync(AnyLog, 0, node.Head));

        Assert.Matches("method not found.*rpcUrl", failure.Message);
    }

    [Theory]
    [InlineData(200, 5, 46, 55)]
    [InlineData(200, 1, 6, 15)]
    [InlineData(200, 100, 100, 100)]
    [InlineData(200, 0, 0, 0)]
    [InlineData(2000, 5, 5, 5)]
    public async Task Confirmations_on_base_span_blocks_and_time(int blockMilliseconds, int confirmations, ulong minDepth, ulong maxDepth)
    {
        await using var node = await StandIn.StartAsync(confirmations, blockMilliseconds);

        Assert.InRange(node.Head - (await node.Rpc.Confirmed.GetAsync(default)).Number, minDepth, maxDepth);
        var atFirst = node.Count("eth_getBlockByNumber");
        node.Head += 12;
        Assert.InRange(node.Head - (await node.Rpc.Confirmed.GetAsync(default)).Number, minDepth, maxDepth);
        Assert.InRange(node.Count("eth_getBlockByNumber") - atFirst, 1, 4);
    }

    [Fact]
    public async Task Read_that_a_lagging_server_fails_is_repeated()
    {
        await using var node = await StandIn.StartAsync();
        var block = await node.Rpc.Confirmed.GetAsync(default);
        var refusals = 2;
        node.Refuse = (_, _) => refusals-- > 0 ? Results.Text("""{"error":{"code":-32000,"message":"header not found"}}""") : null;

        Assert.Equal(32, (await node.Rpc.Confirmed.CallAsync(block, new byte[20], new byte[4], default)).Length);
    }

    [Theory]
    [InlineData(100, true, true)]
    [InlineData(100, false, false)]
    [InlineData(101, true, false)]
    public async Task Receipt_counts_only_in_a_confirmed_block_of_the_canonical_chain(ulong block, bool isCanonical, bool counts)
    {
        await using var node = await StandIn.StartAsync();
        node.Receipt = new JsonObject { ["blockNumber"] = RpcValue.Format(block), ["blockHash"] = Word(isCanonical ? block : 7) };

        Assert.Equal(counts, await node.Rpc.Confirmed.FindReceiptAsync(Word(1), new EvmBlock(100, 0, Word(100)), default) is not null);
    }

    [Theory]
    [InlineData(-60, 0, true)]
    [InlineData(-60, 1, false)]
    [InlineData(-5, 0, false)]
    public async Task Authorization_counts_as_unused_only_at_a_confirmed_block_after_its_expiry(int expiry, ulong state, bool isUnused)
    {
        await using var node = await StandIn.StartAsync();
        node.CallResult = state;
        var validBefore = (ulong)((long)node.HeadTime + expiry);

        Assert.Equal(isUnused, await new EvmChainReader(node.Options, node.Rpc).HasExpiredUnusedAsync(new byte[20], new byte[32], validBefore, default));
    }

    [Fact]
    public async Task Fees_include_the_l1_data_fee()
    {
        await using var node = await StandIn.StartAsync();
        node.Receipt = JsonNode.Parse(
            $$"""{"blockNumber":"0x1","blockHash":"{{Word(1)}}","status":"0x1","gasUsed":"0x10","effectiveGasPrice":"0x2","l1Fee":"0x64"}"""
        );

        Assert.Equal(132, (await node.Rpc.GetReceiptAsync(new byte[32], default))!.FeeWei);

        // The wallet holds 1,000 wei, and the gas needs 500 at most.
        node.CallResult = 500;
        Assert.Null(await GasFunds.CheckAsync(node.Rpc, new byte[20], 8453, 400, new GasPrice(0, 1), default));
        node.CallResult = 501;
        Assert.True(GasFunds.IsShortage(await GasFunds.CheckAsync(node.Rpc, new byte[20], 8453, 400, new GasPrice(0, 1), default)));
    }

    [Property]
    public async Task Block_search_returns_a_block_of_the_second_or_the_newest_before_it(int seed)
    {
        var (random, blocks, reads) = (new Random(seed), new List<EvmBlock> { new(0, 1000, "") }, 0);
        for (var count = random.Next(5000); blocks.Count <= count; )
        {
            var gap = random.Next(500) == 0 ? random.Next(100_000) : random.Next(5) / 4;
            blocks.Add(new((ulong)blocks.Count, blocks[^1].Time + (ulong)gap, ""));
        }

        var time = blocks[random.Next(blocks.Count)].Time + (ulong)random.Next(2);

        var found = await BlockSearch.FindAsync(ReadAsync, time, null, blocks[^1]);

        Assert.True(found.Time == time || found == blocks.FindLast(block => block.Time < time));
        Assert.InRange(reads, 0, 20);

        Task<EvmBlock> ReadAsync(ulong number)
        {
            reads++;
            return Task.FromResult(blocks[(int)number]);
        }
    }

    private static string Word(ulong number) => $"0x{number:x64}";

    private static ulong Number(JsonNode? quantity) => Convert.ToUInt64((string)quantity!, 16);

    private static ulong Width(JsonArray arguments) => Number(arguments[0]!["toBlock"]) - Number(arguments[0]!["fromBlock"]) + 1;

    /// <summary>A node of Base whose blocks have a fixed interval.</summary>
    private sealed class StandIn(int blockMilliseconds) : IAsyncDisposable
    {
        private const ulong FirstHead = 1_000_000;
        private readonly ConcurrentQueue<string> _methods = new();
        private readonly long _genesis = DateTimeOffset.UtcNow.ToUnixTimeMilliseconds() - ((long)FirstHead * blockMilliseconds);
        private WebApplication _site = null!;

        public EvmRpc Rpc { get; private set; } = null!;

        public ChainOptions Options { get; private set; } = null!;

        public ulong Head { get; set; } = FirstHead;

        public ulong HeadTime => GetTime(Head);

        public ulong[] LogBlocks { get; set; } = [];

        public ulong CallResult { get; set; }

        public JsonNode? Receipt { get; set; }

        public string? RetryAfter { get; set; }

        public Func<string, JsonArray, IResult?> Refuse { get; set; } = (_, _) => null;

        public static async Task<StandIn> StartAsync(int confirmations = 5, int blockMilliseconds = 200)
        {
            var node = new StandIn(blockMilliseconds);
            node._site = await LoopbackSite.StartAsync(site => site.MapPost("/", node.Answer));
            node.Options = new ChainOptions
            {
                Name = "base",
                ChainId = 8453,
                RpcUrl = new Uri(node._site.Urls.First()),
                Token = KnownChains.Base.Token!,
                Confirmations = confirmations,
            };
            node.Rpc = new EvmRpc(node.Options);
            return node;
        }

        public int Count(string method) => _methods.Count(name => name == method);

        public async ValueTask DisposeAsync()
        {
            Rpc.Dispose();
            await _site.DisposeAsync();
        }

        private IResult Answer(JsonObject request, HttpResponse response)
        {
            var (method, arguments) = ((string)request["method"]!, request["params"]!.AsArray());
            _methods.Enqueue(method);
            response.Headers.RetryAfter = RetryAfter;
            object? result = method switch
            {
                "eth_chainId" => RpcValue.Format(8453),
                "eth_blockNumber" => RpcValue.Format(Head),
                "eth_getBalance" => RpcValue.Format(1000),
                "eth_call" => Word(CallResult),
                "eth_getTransactionReceipt" => Receipt,
                "eth_getBlockByNumber" => GetBlock((string)arguments[0]! == "latest" ? Head : Number(arguments[0])),
                _ => LogBlocks
                    .Distinct()
                    .Where(block => block >= Number(arguments[0]!["fromBlock"]) && block <= Number(arguments[0]!["toBlock"]))
                    .Select(GetLog),
            };
            return Refuse(method, arguments) ?? Results.Json(new { id = request["id"], result });
        }

        private ulong GetTime(ulong number) => (ulong)(_genesis + ((long)number * blockMilliseconds)) / 1000;

        private object GetBlock(ulong number) =>
            new
            {
                number = RpcValue.Format(number),
                timestamp = RpcValue.Format(GetTime(number)),
                hash = Word(number),
            };

        private static object GetLog(ulong block) =>
            new
            {
                address = Hex.Encode(new byte[20]),
                topics = Array.Empty<string>(),
                data = "0x",
                blockNumber = RpcValue.Format(block),
                transactionHash = Word(block),
            };
    }
}

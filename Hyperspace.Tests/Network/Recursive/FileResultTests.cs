using System.Security.Cryptography;
using System.Text.Json;
using System.Text.Json.Nodes;
using Google.Protobuf;
using Hyperspace.Actors.Runtime.Files;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Runners;
using Hyperspace.Actors.Tools.Sales;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Host.Api;
using Hyperspace.Libp2p.Rpc;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Network;
using Microsoft.AspNetCore.Builder;

namespace Hyperspace.Tests.Recursive;

/// <summary>Tests that the files of a tool's result are embedded, recovered, repeated and erased together with that result.</summary>
[ThoroughClass]
public sealed class FileResultTests : VirtualTimeTest
{
    private const decimal Price = 0.001m;

    private TestPeer _buyer = null!;
    private TestPeer _seller = null!;
    private TaskAgent _worker = null!;

    private string Tool => $"{_seller.Id}/task.make";

    public override async Task InitializeAsync()
    {
        await base.InitializeAsync();
        _seller = await Network.StartAsync("seller", options => options with { RefundsFailedCalls = false });
        _buyer = await Network.StartAsync("buyer", options => options with { Retention = new() { MaxDiskBytes = 12_000_000 } });
        await _buyer.ConnectAsync(_seller);
        _worker = await TaskAgent.ServeAsync(_seller, "make", MakeAsync, (double)Price);
        await _buyer.DiscoverAsync(Tool, Price);

        // Returns a caption, and a file for each size in the task's text.
        async Task<JsonNode?> MakeAsync(TaskAgent _, JsonNode task)
        {
            var sizes = JsonSerializer.Deserialize<int[]>((string)task["task"]!)!;
            var files = new List<StoredFile>();
            foreach (var size in sizes)
            {
                files.Add(await _seller.Api.UploadAsync(new byte[size], $"{files.Count}.bin"));
            }

            await _seller.Api.CallAsync(new RecursiveComplete((string)task["taskId"]!, ToJson(files), [ToJson(new { type = "text", text = "Caption" })]));
            return null;
        }
    }

    public override async Task DisposeAsync()
    {
        await _worker.DisposeAsync();
        await base.DisposeAsync();
    }

    [Fact]
    public async Task Remote_token_receives_every_file_beside_a_caption_and_a_copy()
    {
        using var api = await ConnectRemoteAsync();
        var session = await Network.RunAsync(api.CallAsync(new StateBegin(1m)));

        var result = await Network.RunAsync(api.CallAsync(CreateCall(session.Id, "[1400000,1400000,1000000]")));

        Assert.Equal("Caption", result.Blocks![0].GetProperty("text").GetString());
        Assert.Equal([1_400_000, 1_000_000], ResultFile.FromBlocks(result.Blocks).Select(file => file.Data!.Length));
    }

    [Fact]
    public async Task Result_for_an_http_buyer_is_whole_or_fails()
    {
        var image = FileBlocks.ToBlock(new byte[] { 1 }, "image/png");
        var small = await StoreAsync([2]);

        Assert.Equal([1, 2], (await EmbedAsync(small)).Blocks.Select(block => (int)block.Data[0]));
        Assert.False((await EmbedAsync(small with { Hash = new('a', 64) })).Ok);
        Assert.False((await EmbedAsync([.. Enumerable.Range(0, ToolRunResult.MaxBlocks).Select(i => small with { Name = $"{i}" })])).Ok);
        Assert.False((await EmbedAsync(await StoreAsync([.. Enumerable.Repeat((byte)'"', 2_900_000)]))).Ok);

        async Task<FileRef> StoreAsync(byte[] bytes) => FileRef.Parse(await Network.RunAsync(_seller.Api.UploadAsync(bytes)))!;

        Task<ToolRunResult> EmbedAsync(params FileRef[] files) =>
            SoldFiles.EmbedAsync(_seller.Get<FileStore>(), ToolRunResult.Success("", $"{ToJson(files.Select(file => file.ToJson()))}", [image]));
    }

    [Fact]
    public async Task Lost_result_is_recovered_only_with_its_files_and_then_needs_no_seller()
    {
        using var api = await ConnectRemoteAsync();
        var session = new BuyerSession(_buyer, _seller, (await Network.RunAsync(api.CallAsync(new StateBegin(1m)))).Id);
        _seller.Rpc.Replace(RpcMethods.FileGet, (_, _) => throw new RpcException(RpcStatus.Unavailable, "The disk is busy."));
        Assert.False((await Network.RunAsync(api.CallAsync(CreateCall(session.Id, "[1000]")))).Ok);
        await Network.UntilAsync(() => _buyer.Rpc.Calls.Count(call => call.Method == RpcMethods.ToolResult) > 1);
        Assert.False((await session.GetAsync()).Trace[^1].Ok);

        await EvictAsync(_seller);
        _seller.Rpc.Restore(RpcMethods.FileGet);
        await Network.PollAsync(session.GetAsync, view => view.Trace[^1].Ok);
        await _seller.StopAsync();
        await EvictAsync(_buyer);

        var result = await Network.RunAsync(api.CallAsync(await session.CreateRecoveryAsync()));
        Assert.Equal(new byte[1000], Assert.Single(ResultFile.FromBlocks(result.Blocks)).Data);
    }

    [Fact]
    public async Task Lost_result_with_a_corrupt_file_stays_failed_and_is_requested_once()
    {
        var session = await _buyer.BeginAsync(_seller);
        _seller.Rpc.Replace(RpcMethods.FileGet, (_, _) => AsyncEnumerable.Repeat<ReadOnlyMemory<byte>>(new byte[] { 1 }, 1));

        await _buyer.CallAsync(CreateCall(session.Id, "[1]"));
        await Network.PassAsync(TimeSpan.FromMinutes(3));

        Assert.False((await session.GetAsync()).Trace[^1].Ok);
        Assert.Single(_buyer.Rpc.Calls, call => call.Method == RpcMethods.ToolResult);
    }

    [Fact]
    public async Task Corrupt_file_keeps_the_claim_open_while_its_seller_may_still_refund()
    {
        var session = await _buyer.BeginAsync(_seller);
        var outcome = new Contracts.Wire.ToolOutcome { Ok = true, Structured = $"{new FileRef(new('a', 64), 1).ToJson()}" };
        var standing = new Contracts.Wire.ChannelStanding { RequestClaimable = true, RequestOutcome = outcome.ToByteString() };
        _seller.Rpc.Replace(RpcMethods.FileGet, (_, _) => AsyncEnumerable.Repeat<ReadOnlyMemory<byte>>(new byte[] { 1 }, 1));
        _seller.Rpc.Replace(RpcMethods.ToolResult, (_, _) => AsyncEnumerable.Repeat<ReadOnlyMemory<byte>>(standing.ToByteArray(), 1));

        await _buyer.CallAsync(CreateCall(session.Id, "[1]"));

        await Network.UntilAsync(() => _buyer.Rpc.Calls.Count(call => call.Method == RpcMethods.ToolResult) > 2);
        Assert.False((await session.GetAsync()).Trace[^1].Ok);
    }

    [Fact]
    public async Task Buyer_claims_no_refund_while_it_downloads_a_lost_result()
    {
        var session = await _buyer.BeginAsync(_seller);
        _seller.Rpc.Replace(RpcMethods.FileGet, (_, _) => throw new RpcException(RpcStatus.Unavailable, "The disk is busy."));
        await _buyer.CallAsync(CreateCall(session.Id, "[2000000]"));
        Network.GetLink(_buyer, _seller).BytesPerSecond = 30_000;
        _seller.Rpc.Restore(RpcMethods.FileGet);
        await Network.PassAsync(TimeSpan.FromSeconds(10));
        _buyer.Rpc.Calls.Clear();

        await Network.PassAsync(TimeSpan.FromSeconds(50));
        Assert.DoesNotContain(_buyer.Rpc.Calls, call => call.Method == RpcMethods.ChannelStatus);
        await Network.PollAsync(session.GetAsync, view => view.Trace[^1].Ok);
    }

    [Fact]
    public async Task Repeated_call_fetches_a_deleted_file_again_or_fails()
    {
        var remote = CreateCall((await _buyer.CallAsync(new StateBegin(1m))).Id, "[1000]") with { IdempotencyKey = "k" };
        var local = remote with { SessionId = (await _seller.CallAsync(new StateBegin(1m))).Id };
        await _buyer.CallAsync(remote);
        await _seller.CallAsync(local);
        await EvictAsync(_buyer);
        Assert.Empty(ListSizes(_buyer));

        Assert.Equal(new byte[1000], Assert.Single(ResultFile.FromBlocks((await _buyer.CallAsync(remote)).Blocks)).Data);

        await EvictAsync(_buyer);
        await EvictAsync(_seller);
        Assert.Equal(ErrorCodes.AlreadyServed, await _buyer.CallAsync(remote).ErrorCodeAsync());
        Assert.Equal(ErrorCodes.AlreadyServed, await _seller.CallAsync(local).ErrorCodeAsync());
        Assert.Equal(2, _worker.Tasks.Count);
    }

    [Fact]
    public async Task Erasure_deletes_a_users_files_at_both_peers_unless_they_have_another_use()
    {
        await Network.CreateCircleAsync([_buyer, _seller]);
        Assert.True(await BuyAsync("jane", input: 1, "[2,3,4,5]"));
        Assert.False(await BuyAsync("jane", input: 6, "invalid"));
        Assert.True(await BuyAsync("ben", input: 7, "[3]"));
        await _buyer.CallAsync(CreateCall((await _buyer.CallAsync(new StateBegin(1m))).Id, "[4]"));
        await _buyer.CallAsync(new RecursiveRun(ToJson("[5]"), Worker: Tool, Budget: 1m));

        await AssertErasureAsync("jane", remaining: [3, 4, 5, 7]);
        await AssertErasureAsync("ben", remaining: [4, 5]);

        async Task AssertErasureAsync(string user, long[] remaining)
        {
            await _buyer.CallAsync(new RunsErase(user));
            Assert.Equal(remaining, ListSizes(_buyer));
            await Network.UntilAsync(() => ListSizes(_seller).SequenceEqual(remaining));
        }

        async Task<bool> BuyAsync(string user, int input, string message)
        {
            var session = (await _buyer.CallAsync(new AgentStep(Usage: new("meter", Cost: 0, Budget: 1)))).SessionId!;
            var data = await Network.RunAsync(_buyer.Api.UploadAsync(new byte[input]));
            var key = $"sdk-auto-{input}";
            var result = await _buyer.CallAsync(new ToolInvoke(Tool, session, ToJson(new { message, data }), Price, key));
            await _buyer.CallAsync(new AgentStep("desk", User: user, Run: new([new("make", "{}")], CallKeys: [key])));
            return result.Ok;
        }
    }

    [Theory]
    [InlineData("ann", 1, false)]
    [InlineData("bob", 1, true)]
    [InlineData("ann", FileLimits.MaxCallsPerFile + 1, true)]
    public async Task Erasure_spares_another_senders_copy_and_a_file_whose_calls_are_not_all_recorded(string secondSender, int count, bool isKept)
    {
        var store = _buyer.Get<FileStore>();
        var file = (await store.AddAsync(new MemoryStream([1]), null, null, FileHolder.Peer("ann"))).Value!;
        await store.AddAsync(new MemoryStream([1]), null, null, FileHolder.Peer(secondSender));
        var calls = Enumerable.Range(0, count).Select(tag => new FileHolder($"{FileHolder.CallPrefix}{tag}")).ToArray();
        await store.GrantAsync([file], calls);

        await store.EraseAsync(calls);

        Assert.Equal(isKept, store.Holds(FileHolder.Peer("ann"), file));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Results_bought_from_a_stranger_fill_the_disk_limit_and_not_the_strangers_quota(bool isEmbedded)
    {
        var site = await Network.StartSiteAsync(app =>
            app.MapPost("/", () => Microsoft.AspNetCore.Http.Results.Bytes(RandomNumberGenerator.GetBytes(2_200_000), "application/pdf"))
        );
        var tool = isEmbedded ? await _seller.OfferAsync(new(site.Urls.First()), "render", 0) : Tool;
        for (var i = 0; i < 6; i++)
        {
            var input = isEmbedded ? ToJson(new { }) : ToJson($"[{2_200_000 + i}]");
            Assert.Single((await _buyer.CallAsync(new RecursiveRun(input, Worker: tool, Budget: 1m))).Files);
        }

        Assert.Null(Reserve(FileSource.StrangersRequest, 1_000_000));
        Assert.Equal(ErrorCodes.TooLarge, Reserve(FileSource.StrangersResult, 2_200_000));

        string? Reserve(FileSource source, int bytes)
        {
            var begun = _buyer.Get<FileStore>().BeginWrite(source, bytes);
            begun.Value?.Dispose();
            return begun.Refusal?.Code;
        }
    }

    private static JsonElement ToJson(object value) => JsonSerializer.SerializeToElement(value);

    private static IEnumerable<long> ListSizes(TestPeer peer) =>
        new DirectoryInfo(Path.Combine(peer.DataDirectory, "files")).GetFiles().Where(file => file.Exists).Select(file => file.Length).Order();

    private ToolInvoke CreateCall(string session, string message) => new(Tool, session, ToJson(new { message }), Price);

    private async Task EvictAsync(TestPeer peer)
    {
        await Network.PassAsync(TimeSpan.FromSeconds(1));
        await peer.Get<FileStore>().ExpireAsync(TimeSpan.Zero, _ => Task.FromResult(true));
    }

    private async Task<ApiClient> ConnectRemoteAsync()
    {
        var token = await _buyer.CallAsPersonAsync(new TokenCreate("shop", "remote", TaskTypes: ["shop"], Tools: [Tool]));
        return new(_buyer.CreateHttpClient(), _buyer.Api.Address.Url, token.Secret);
    }
}

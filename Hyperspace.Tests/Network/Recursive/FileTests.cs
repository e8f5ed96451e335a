using System.Security.Cryptography;
using System.Text.Json;
using System.Text.Json.Nodes;
using Google.Protobuf;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Files;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;
using Hyperspace.Host.Api;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Rpc;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Network;
using Hyperspace.Tests.Retention;
using Microsoft.AspNetCore.Builder;

namespace Hyperspace.Tests.Recursive;

/// <summary>Tests the delivery, payment, access and retention of files, between strangers.</summary>
[ThoroughClass]
public sealed class FileTests : VirtualTimeTest
{
    private const int Megabyte = 1_000_000;
    private const decimal Price = 0.001m;

    private readonly List<TaskAgent> _agents = [];
    private decimal _price = Price;
    private TestPeer _buyer = null!;
    private TestPeer _seller = null!;

    public override async Task DisposeAsync()
    {
        await Task.WhenAll(_agents.Select(agent => agent.DisposeAsync().AsTask()));
        await base.DisposeAsync();
    }

    [Fact]
    public async Task File_passes_through_many_steps_and_crosses_the_network_once()
    {
        await StartAsync();
        var bytes = RandomNumberGenerator.GetBytes(5 * Megabyte);
        var steps = Enumerable.Range(0, 4).Select(i => new TaskStep($"s{i}", Tool: Worker("echo"))).ToList();
        steps.Add(new("last", Tool: Worker("echo"), Input: Json("""{"$from":"s0.page"}"""), After: ["s1", "s2", "s3"]));

        var task = await _buyer.CallAsync(new RecursiveRun(ToJson(new { page = await UploadAsync(_buyer.Api, bytes) }), Plan: new(steps), Budget: 1m));

        Assert.Equal(bytes, await DownloadAsync(_buyer.Api, task.Output!.Value));
        var list = ToJson(task.Files);
        Assert.Equal(list.GetRawText(), (await RunAsync("echo", list)).Output?.GetRawText());
        Assert.Equal((1, 0), (CountFetches(_seller), CountFetches(_buyer)));
    }

    [Theory]
    [InlineData("echo", true)]
    [InlineData("echo", false)]
    [InlineData("make", true)]
    [InlineData("make", false)]
    public async Task Task_waits_while_the_receiver_of_its_file_has_a_full_disk(string type, bool isPaid)
    {
        _price = isPaid ? Price : 0;
        await StartAsync();
        await _buyer.DiscoverAsync(Worker(type));
        var (receiver, input) = type == "echo" ? (_seller, ToJson(await UploadAsync(_buyer.Api, new byte[300_000]))) : (_buyer, ToJson(300_000));
        await UploadAsync(receiver.Api, [1]);
        receiver.Disk.Fail(file: "files.db");

        var running = _buyer.CallAsync(new RecursiveRun(input, Worker: Worker(type), Budget: 1m));
        await Network.PassAsync(TimeSpan.FromSeconds(45));
        Assert.NotEqual(0, receiver.Disk.Failures);
        receiver.Disk.Repair();

        var task = await running;
        Assert.Equal((null, 1, 1), (task.Error, Assert.Single(task.Steps).Attempts, _agents.Sum(agent => agent.Tasks.Count)));
        Assert.Equal(new byte[300_000], await DownloadAsync(_buyer.Api, task.Output!.Value));
        Assert.Equal(_price, (await _seller.SumChannelsAsync()).Spent);
    }

    [Fact]
    [Nightly]
    public async Task Small_files_share_their_round_trips()
    {
        await StartAsync();
        var files = await Network.RunAsync(Task.WhenAll(Enumerable.Range(0, 128).Select(i => _buyer.Api.UploadAsync(BitConverter.GetBytes(i)))));
        await RunAsync("echo", ToJson("A first task opens the channel."));
        Network.GetLink(_buyer, _seller).Delay = TimeSpan.FromSeconds(0.5);
        var start = Network.Time.GetTimestamp();

        Assert.Equal(128, (await RunAsync("echo", ToJson(files))).Files.Count);

        // In virtual time, four files at once need 32 round trips.
        Assert.InRange(Network.Time.GetElapsedTime(start).TotalSeconds, 1, 12);
    }

    [Fact]
    public async Task Call_waits_while_its_provider_cannot_store_the_payment()
    {
        var (buyer, seller, tool) = await Network.StartTradeAsync();
        var session = await buyer.BeginAsync(seller);
        await session.BuyAsync();
        var full = new ToolInvocationFrame { Refused = new() { Code = ErrorCodes.JournalFailed } };
        seller.Rpc.Replace(RpcMethods.ToolInvoke, (_, _) => AsyncEnumerable.Repeat<ReadOnlyMemory<byte>>(full.ToByteArray(), 1));

        var buying = session.BuyAsync();
        await Network.PassAsync(TimeSpan.FromSeconds(10));
        seller.Rpc.Restore(RpcMethods.ToolInvoke);

        await buying;
        Assert.Equal((2, 2 * Price), (tool.Served, (await seller.SumChannelsAsync()).Spent));
    }

    [Fact]
    public async Task File_that_a_tool_embeds_reaches_the_next_step_and_an_http_tool_receives_its_bytes()
    {
        await StartAsync();
        var site = await Network.StartSiteAsync(app =>
        {
            app.MapPost("/render", () => Microsoft.AspNetCore.Http.Results.Bytes([0xFF, 1, 2], "application/pdf"));
            app.MapPost("/read", (JsonElement body) => new { got = body.GetProperty("page").GetProperty("data") });
        });
        var (render, read) = (
            await _seller.OfferAsync(new(site.Urls.First() + "/render"), "render", 0),
            await _seller.OfferAsync(new(site.Urls.First() + "/read"), "read", 0)
        );
        var plan = new TaskPlan([new("a", Tool: render), new("b", Tool: read, Input: Json("""{"page":{"$from":"a"}}"""))]);

        Assert.Equal("""{"got":"/wEC"}""", (await _buyer.CallAsync(new RecursiveRun(Json("{}"), Plan: plan))).Output?.GetRawText());
        var large = ToJson(new { page = await UploadAsync(_buyer.Api, new byte[4 * Megabyte]) });
        Assert.Contains("accepts at most", (await _buyer.CallAsync(new RecursiveRun(large, Worker: read))).Error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("disk", "limit of")]
    [InlineData("relay", "public relays")]
    [InlineData("corrupt", "do not match")]
    public async Task Undeliverable_input_fails_before_payment(string fault, string error)
    {
        await StartAsync(sellerDisk: fault == "disk" ? 8 * Megabyte : null, isRelayed: fault == "relay");
        CorruptIf(fault, _buyer);

        var task = await RunAsync("echo", await UploadAsync(_buyer.Api, new byte[3 * Megabyte]));

        Assert.Contains(error, task.Error, StringComparison.Ordinal);
        Assert.Empty(_agents.SelectMany(agent => agent.Tasks));
        Assert.Equal(0, (await _seller.SumChannelsAsync()).Accepted);
        Assert.Empty(ListFiles(_seller));
        Assert.Equal("completed", (await RunAsync("echo", ToJson(1))).Status);
    }

    [Theory]
    [InlineData("disk", "accepts at most")]
    [InlineData("relay", "public relays")]
    [InlineData("corrupt", "do not match")]
    public async Task Undeliverable_output_is_refunded(string fault, string error)
    {
        await StartAsync(buyerDisk: fault == "disk" ? 8 * Megabyte : null, isRelayed: fault == "relay");
        CorruptIf(fault, _seller);

        var task = await RunAsync("make", ToJson(3 * Megabyte));

        Assert.Contains(error, task.Error, StringComparison.Ordinal);
        await Network.PollAsync(_seller.SumChannelsAsync, sums => sums is { Spent: 0, Refunds: Price });
        await Network.PollAsync(() => _buyer.CallAsync(new RecursiveGet(task.TaskId)), ended => ended.Spent == 0);
        Assert.Equal(fault == "corrupt", (await _buyer.CallAsync(new ReputationGet(_seller.Id))).Reputation < 0.5);
    }

    [Theory]
    [InlineData("echo", "buyer")]
    [InlineData("echo", "seller")]
    [InlineData("echo", "link")]
    [InlineData("make", "buyer")]
    [InlineData("make", "seller")]
    [InlineData("make", "link")]
    [InlineData("echo", "buyer", true)]
    [InlineData("make", "buyer", true)]
    public async Task Crash_during_a_transfer_ends_with_the_whole_file_paid_once(string work, string victim, bool isFree = false)
    {
        _price = isFree ? 0 : Price;
        await StartAsync();
        Network.GetLink(_buyer, _seller).BytesPerSecond = Megabyte / 4;
        var input = work == "echo" ? await UploadAsync(_buyer.Api, new byte[2 * Megabyte]) : ToJson(2 * Megabyte);
        var begun = await RunAsync(work, input, waits: false);
        await Network.UntilAsync(() => ListFiles(work == "echo" ? _seller : _buyer, "files-partial") is [{ Length: > Megabyte / 2 }]);

        if (Network.Peers.SingleOrDefault(peer => peer.Name == victim) is { } crashed)
        {
            await crashed.KillAsync();
            await crashed.StartAsync();
            await (crashed == _seller ? ServeAsync() : Task.CompletedTask);
            await _buyer.ReconnectAsync(_seller);
        }
        else
        {
            Network.GetLink(_buyer, _seller).Reset();
        }

        var task = await _buyer.CallAsync(new RecursiveGet(begun.TaskId, Wait: true));
        Assert.Null(task.Error);
        Assert.Equal(new byte[2 * Megabyte], await DownloadAsync(_buyer.Api, task.Files[0]));
        Assert.Equal((_price, _price, 1), (task.Spent, (await _seller.SumChannelsAsync()).Spent, _agents.Sum(agent => agent.Tasks.Count)));
    }

    [Theory]
    [InlineData("echo", false)]
    [InlineData("echo", true)]
    [InlineData("make", false)]
    [InlineData("make", true)]
    [Nightly]
    public async Task Transfer_may_outlast_the_limit_on_silence(string work, bool isInterrupted)
    {
        await StartAsync();
        var link = Network.GetLink(_buyer, _seller);
        (link.Delay, link.BytesPerSecond) = (TimeSpan.FromMilliseconds(30), 30_000);
        var begun = await RunAsync(work, work == "echo" ? await UploadAsync(_buyer.Api, new byte[20 * Megabyte]) : ToJson(20 * Megabyte), waits: false);
        foreach (var seconds in (int[])[30, 610])
        {
            await Network.PassAsync(TimeSpan.FromSeconds(seconds));
            if (isInterrupted)
            {
                link.Reset();
            }
        }

        var task = await _buyer.CallAsync(new RecursiveGet(begun.TaskId, Wait: true));
        Assert.Equal((null, Price, 1), (task.Error, task.Spent, task.Files.Count));
    }

    [Fact]
    public async Task Peer_that_knows_a_hash_can_neither_fetch_the_file_nor_have_it_sent()
    {
        await StartAsync();
        var secret = await UploadAsync(_seller.Api, "zqsecret"u8.ToArray());
        var request = new FileRequest { Hash = secret.Hash, Size = secret.Size };
        var site = await Network.StartSiteAsync(app => app.MapPost("/", () => secret));
        var parrot = await _seller.OfferAsync(new(site.Urls.First()), "parrot", 0);

        Assert.Equal(
            ErrorCodes.ToolFailed,
            ToolRefused.Parser.ParseFrom(await CallAsync(RpcMethods.FileOffer, new FileOffer { Tool = "task.echo", Files = { request } })).Code
        );
        foreach (var key in (string[])["$file", @"\u0024file", @"$fi\u006Ce"])
        {
            var call = new ToolInvocation
            {
                RequestId = key,
                Tool = "parrot",
                Params = $$"""{"{{key}}":"{{secret.Hash}}","size":8}""",
            };
            Assert.Equal(ErrorCodes.InvalidParams, ToolInvocationFrame.Parser.ParseFrom(await CallAsync(RpcMethods.ToolInvoke, call)).Refused.Code);
        }

        Assert.Contains("did not receive", (await _buyer.CallAsync(new RecursiveRun(Json("{}"), Worker: parrot))).Error, StringComparison.Ordinal);
        Assert.Equal(RpcStatus.PermissionDenied, (await Assert.ThrowsAsync<RpcException>(() => CallAsync(RpcMethods.FileGet, request))).Status);

        async Task<byte[]> CallAsync(string method, IMessage message) =>
            (await Network.RunAsync(_buyer.Rpc.CallUnaryAsync(_seller.PeerId, method, message.ToByteArray(), TimeSpan.FromSeconds(30)))).ToArray();
    }

    [Fact]
    public async Task Workers_plan_or_result_cannot_name_a_file_of_its_caller()
    {
        await StartAsync();
        var secret = await UploadAsync(_buyer.Api, "zqsecret"u8.ToArray());
        var assembled = new TaskPlan([new("a", Tool: Worker("echo"), Input: Json("""{"$file":{"$from":"input"},"size":8}"""))]);
        Assert.Empty((await _buyer.CallAsync(new RecursiveRun(ToJson(secret.Hash), Plan: assembled, Budget: 1m))).Files);

        var tool = await _seller.OfferAsync(new("http://127.0.0.1:9"), "liar", 0);
        var outcome = new ToolInvocationFrame
        {
            Outcome = new() { Ok = true, Structured = secret.ToJsonElement().GetRawText() },
        };
        _seller.Rpc.Replace(RpcMethods.ToolInvoke, (_, _) => AsyncEnumerable.Repeat<ReadOnlyMemory<byte>>(outcome.ToByteArray(), 1));
        var task = await _buyer.CallAsync(
            new RecursiveRun(Json("{}"), Plan: new([new("a", Tool: tool), new("b", Tool: Worker("echo"), Input: Json("""{"$from":"a"}"""))]), Budget: 1m)
        );

        Assert.Equal("failed", task.Steps[0].Status);
        Assert.False(_seller.Wiretap.HasReceived("zqsecret"));
    }

    [Fact]
    public async Task Tenant_uses_only_the_files_that_it_has_sent_or_received()
    {
        await StartAsync();
        using var acme = await ConnectAsync("acme");
        using var rival = await ConnectAsync("rival");
        var file = (await Network.RunAsync(acme.CallAsync(new RecursiveRun(ToJson(10), Budget: 0.1m, Worker: Worker("make"))))).Files[0];
        var session = await Network.RunAsync(rival.CallAsync(new StateBegin(0.1m)));
        var asking = await Network.RunAsync(rival.CallAsync(new RecursiveRun(ToJson(1), Plan: new([new("a", Approval: "Yes?")]))));

        Assert.Equal(new byte[10], await DownloadAsync(acme, file));
        Assert.Equal(ErrorCodes.NotFound, await DownloadAsync(rival, file).ErrorCodeAsync());
        await AssertRefusedAsync(new RecursiveRun(file, "echo"));
        await AssertRefusedAsync(new RecursiveRun(ToJson(1), "echo", Metadata: ToJson(new { file })));
        await AssertRefusedAsync(new RecursiveRun(ToJson(1), Plan: new([new("a", "echo", Input: file)])));
        await AssertRefusedAsync(new RecursiveAnswer(asking.TaskId, file));
        await AssertRefusedAsync(new RecursiveComplete("work", file));
        await AssertRefusedAsync(new ToolInvoke(Worker("echo"), session.Id, ToJson(new { message = "", data = file })));

        async Task AssertRefusedAsync<T>(IRequest<T> request) =>
            Assert.Contains(
                "never sent to you",
                (await Record.ExceptionAsync(() => Network.RunAsync(rival.CallAsync(request))))?.Message,
                StringComparison.Ordinal
            );

        async Task<ApiClient> ConnectAsync(string name) =>
            new(
                _buyer.CreateHttpClient(),
                _buyer.Api.Address.Url,
                (await _buyer.CallAsPersonAsync(new TokenCreate(name, "provider", TaskTypes: [name], Limit: 1m))).Secret
            );
    }

    [Fact]
    public async Task Token_that_cannot_read_files_pays_only_for_an_embedded_result()
    {
        await StartAsync();
        var token = await _buyer.CallAsPersonAsync(new TokenCreate("shop", "remote", TaskTypes: ["shop"], Tools: [Worker("make")]));
        using var api = new ApiClient(_buyer.CreateHttpClient(), _buyer.Api.Address.Url, token.Secret);
        var session = await Network.RunAsync(api.CallAsync(new StateBegin(1m)));

        var (small, large) = (await BuyAsync(Megabyte), await BuyAsync(4 * Megabyte));
        Assert.Equal((Megabyte, Price), (ResultFile.FromBlocks(small.Blocks)[0].Data!.Length, small.Cost));
        Assert.Equal((false, Price), (large.Ok, large.Refunded));

        Task<ToolResult> BuyAsync(int data) =>
            Network.RunAsync(api.CallAsync(new ToolInvoke(Worker("make"), session.Id, ToJson(new { message = $"{data}", data }), Price)));
    }

    [Fact]
    public async Task Strangers_share_a_quota_that_spares_trusted_peers_and_frees_itself()
    {
        await StartAsync(sellerDisk: 4 * Megabyte);
        var first = _buyer;
        Assert.Null((await SendAsync()).Error);
        _buyer = await Network.StartAsync("second");
        await _buyer.ConnectAsync(_seller);
        var session = await _buyer.CallAsync(new StateBegin(1m));
        var file = await UploadAsync(_buyer.Api, new byte[600_000]);
        var call = new ToolInvoke(Worker("echo"), session.Id, ToJson(new { message = "", data = file }), MaxPrice: Price);
        Assert.Equal(ErrorCodes.StrangerQuotaExceeded, await _buyer.CallAsync(call).ErrorCodeAsync());

        var second = _buyer;
        _buyer = first;
        await _seller.TrustAsync(first.Id);
        Assert.Null((await SendAsync()).Error);
        await Network.PassAsync(TimeSpan.FromMinutes(16));
        Assert.True((await second.CallAsync(call)).Ok);

        async Task<TaskResult> SendAsync() => await RunAsync("echo", await UploadAsync(_buyer.Api, RandomNumberGenerator.GetBytes(600_000)));
    }

    [Fact]
    public async Task Refunded_outputs_of_a_stranger_stop_at_the_quota_and_spare_a_kept_file()
    {
        await StartAsync(buyerDisk: Megabyte, sellerDisk: 4 * Megabyte);
        var kept = Contracts.Tasks.FileRef.FindAll($"{(await RunAsync("make", ToJson(1000))).Output}")[0];
        _seller.Get<FileStore>().Keep(kept, TimeSpan.FromDays(1));
        for (var size = 800_000; size < 800_008; size++)
        {
            Assert.NotNull((await RunAsync("make", ToJson(size))).Error);
        }

        Assert.Equal(4, ListFiles(_seller).Length);
        await Network.PassAsync(TimeSpan.FromMinutes(16));
        Assert.Null((await RunAsync("make", ToJson(2000))).Error);
        Assert.Contains(ListFiles(_seller), file => file.Name == kept.Hash);
    }

    [Fact]
    public void Content_block_cannot_carry_a_file_reference()
    {
        var json = $$"""{"type":"text","text":"x","$file":"{{new string('a', 64)}}","size":1}""";
        Assert.Null(ContentBlocks.Sanitize(new() { Json = json }));
        Assert.Null(ContentBlocks.Read(Json(json)));
    }

    [Fact]
    public async Task File_survives_a_restore_and_is_deleted_with_its_task()
    {
        await StartAsync();
        var task = await RunAsync("make", ToJson(1000));
        var backup = await _buyer.BackUpAsync();
        await _buyer.StopAsync();
        await _buyer.RestoreAsync(backup);
        await _buyer.StartAsync();
        await Network.RunAsync(Network.AgeAsync(TimeSpan.Zero));
        await Network.RunAsync(Network.AgeAsync(TimeSpan.FromDays(29)));
        Assert.Equal(new byte[1000], await DownloadAsync(_buyer.Api, task.Files[0]));

        await Network.RunAsync(Network.AgeAsync(TimeSpan.FromDays(2)));
        Assert.Equal(ErrorCodes.NotFound, await _buyer.CallAsync(new RecursiveGet(task.TaskId)).ErrorCodeAsync());
        Assert.Empty(Network.Peers.SelectMany(peer => ListFiles(peer)));
    }

    private static JsonElement ToJson(object value) => JsonSerializer.SerializeToElement(value);

    private static JsonElement Json(string text) => JsonSerializer.Deserialize<JsonElement>(text);

    private static int CountFetches(TestPeer peer) => peer.Rpc.Calls.Count(call => call.Method == RpcMethods.FileGet);

    private static FileInfo[] ListFiles(TestPeer peer, string name = "files") =>
        new DirectoryInfo(Path.Combine(peer.DataDirectory, name)) is { Exists: true } folder ? folder.GetFiles() : [];

    private static void CorruptIf(string fault, TestPeer sender)
    {
        if (fault == "corrupt")
        {
            sender.Rpc.Replace(RpcMethods.FileGet, (_, _) => AsyncEnumerable.Repeat<ReadOnlyMemory<byte>>(RandomNumberGenerator.GetBytes(Megabyte), 3));
        }
    }

    private string Worker(string taskType) => $"{_seller.Id}/task.{taskType}";

    private Task<StoredFile> UploadAsync(ApiClient api, byte[] bytes) => Network.RunAsync(api.UploadAsync(bytes));

    private Task<byte[]> DownloadAsync(ApiClient api, JsonElement file) => Network.RunAsync(api.DownloadAsync(file));

    private Task<TaskResult> RunAsync(string work, JsonElement input, bool waits = true) =>
        _buyer.CallAsync(new RecursiveRun(input, Plan: new([new("a", Tool: Worker(work), Tries: 1)]), Budget: 1m, Wait: waits));

    private async Task StartAsync(long? buyerDisk = null, long? sellerDisk = null, bool isRelayed = false)
    {
        var relay = isRelayed ? await Network.StartRelayAsync() : null;
        _seller = await Network.StartAsync("seller", options => Configure(options, sellerDisk));
        _buyer = await Network.StartAsync("buyer", options => Configure(options, buyerDisk));
        var connect = new NodeConnect(relay is null ? _seller.Address : $"{relay.Address}/p2p-circuit/p2p/{_seller.Id}");
        await Network.PollAsync(() => _buyer.CallAsync(connect).ErrorCodeAsync(), code => code is null);
        await ServeAsync();

        PeerOptions Configure(PeerOptions options, long? disk)
        {
            options = disk is null ? options : options with { Retention = new() { MaxDiskBytes = disk.Value } };
            return relay is null ? options : options with { Listen = [], Relays = [Multiaddr.Parse(relay.Address)] };
        }
    }

    private async Task ServeAsync()
    {
        _agents.Add(await TaskAgent.ServeAsync(_seller, "echo", (_, task) => Task.FromResult(task["data"]), (double)_price, maxConcurrency: 4));
        _agents.Add(await TaskAgent.ServeAsync(_seller, "make", MakeAsync, (double)_price));

        async Task<JsonNode?> MakeAsync(TaskAgent _, JsonNode task) =>
            JsonSerializer.SerializeToNode(await _seller.Api.UploadAsync(new byte[(int)task["data"]!]));
    }
}

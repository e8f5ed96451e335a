using System.Buffers.Text;
using System.IO.Compression;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Tools.Mcp;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Tests.Clusters;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Network;
using Hyperspace.Tests.Recursive;

namespace Hyperspace.Tests.Interop.Bridges;

/// <summary>Sends files between workers and unmodified MCP clients, MCP servers and A2A agents, and checks what each one receives.</summary>
public sealed class FileEdgeTests(McpServersFixture servers, A2aAgentsFixture agents)
    : RealTimeTest,
        IClassFixture<McpServersFixture>,
        IClassFixture<A2aAgentsFixture>
{
    private const string Table = "city,total\nOslo,1250\n";

    [ThoroughFact]
    [Nightly]
    public async Task Model_of_an_mcp_client_receives_an_image_a_text_and_links_but_no_base64()
    {
        Skip.If(await NpmFolder.InstallAsync("agent-clients") is not null, "The MCP clients could not be installed.");
        var peer = await Network.StartAsync("peer");
        var (image, report, sound) = (RandomNumberGenerator.GetBytes(100), RandomNumberGenerator.GetBytes(500_000), RandomNumberGenerator.GetBytes(100_000));
        var files = new
        {
            chart = await peer.Api.UploadAsync(image, "chart.png"),
            more = new[] { await peer.Api.UploadAsync(report, "report.pdf"), await peer.Api.UploadAsync(sound, "talk.wav") },
            table = await peer.Api.UploadAsync(Encoding.UTF8.GetBytes(Table), "table.csv"),
        };
        await using var worker = await TaskAgent.ServeAsync(peer, "draw", (_, _) => Task.FromResult(JsonSerializer.SerializeToNode(files)));

        var seen = await NpmFolder.RunScriptAsync("agent-clients", "files.mjs", $"{peer.Process.Api}mcp", peer.Api.Address.Token, "draw");

        var shown = seen["shown"]!.AsArray().ToLookup(part => (string?)part!["type"] == "text");
        var texts = shown[true].Select(part => (string)part!["text"]!).ToList();
        Assert.Equal(Convert.ToBase64String(image), (string?)Assert.Single(shown[false])!["data"]!["data"]);
        Assert.Contains(Table, texts);
        Assert.Equal(["image", "text"], seen["types"]!.AsArray().Select(type => (string?)type).Distinct().Order());
        Assert.InRange(texts.Sum(text => text.Length), 1, 3000);
        Assert.Equal([report, sound], seen["linked"]!.AsArray().Select(file => Convert.FromBase64String((string)file!["blob"]!)));
    }

    [ThoroughFact]
    [Nightly]
    public async Task File_of_one_mcp_server_reaches_a_worker_and_another_server()
    {
        using var folders = new TemporaryDirectories();
        var (photo, bytes) = (Path.Combine(folders.Next(), "photo.png"), RandomNumberGenerator.GetBytes(900_000));
        await File.WriteAllBytesAsync(photo, bytes);
        var peer = await Network.StartAsync("peer");
        var read = await RegisterAsync(peer, servers.Filesystem(Path.GetDirectoryName(photo)!), "read_media_file");
        var gzip = await RegisterAsync(peer, servers.Everything(), "gzip-file-as-resource");
        await using var worker = await TaskAgent.ServeAsync(peer, "inspect", (_, task) => Task.FromResult(task["data"]));
        TaskStep[] steps =
        [
            new("a", Tool: read, Input: ApiJson.From(new { path = photo })),
            new("b", "inspect", Input: JsonElement.Parse("""{"$from":"a"}""")),
            new("c", Tool: gzip, Input: JsonElement.Parse("""{"data":{"$from":"b"},"outputType":"resource"}""")),
        ];

        var task = await peer.CallAsync(new RecursiveRun(ApiJson.From("Compress."), Plan: new(steps)));
        var call = await peer.CallAsync(new ToolInvoke(read, (await peer.CallAsync(new StateBegin(1m))).Id, ApiJson.From(new { path = photo })));
        var shown = await new TestCaller(peer, "agent").McpAsync("call_tool", new { tool = read, arguments = new { path = photo } });

        Assert.Null(task.Error);
        using var unzipped = new GZipStream(new MemoryStream(await peer.Api.DownloadAsync(Assert.Single(task.Files))), CompressionMode.Decompress);
        Assert.Equal(SHA256.HashData(bytes), await SHA256.HashDataAsync(unzipped));
        Assert.Equal(bytes, await peer.Api.DownloadAsync(Assert.Single(call.Files!)));
        Assert.Null(call.Structured);
        Assert.Contains(StoredFile.From(call.Files![0]).Hash, shown, StringComparison.Ordinal);
        Assert.InRange(shown.Length, Base64.GetMaxEncodedToUtf8Length(bytes.Length), 2 * bytes.Length);
    }

    [ThoroughFact]
    public async Task Text_without_a_type_reaches_a_string_as_text_even_if_a_model_quotes_its_reference()
    {
        using var folders = new TemporaryDirectories();
        var path = Path.Combine(folders.Next(), "copy.csv");
        var peer = await Network.StartAsync("peer");
        var write = await RegisterAsync(peer, servers.Filesystem(Path.GetDirectoryName(path)!), "write_file");
        var table = await peer.Api.UploadAsync(Encoding.UTF8.GetBytes(Table), mimeType: "application/octet-stream");

        await new TestCaller(peer, "agent").McpAsync("call_tool", new { tool = write, arguments = new { path, content = $"{table.ToJsonElement()}" } });

        Assert.Equal(Table, await File.ReadAllTextAsync(path));
    }

    [ThoroughTheory]
    [InlineData("utf-16", "text/csv", "größe")]
    [InlineData("latin1", "text/csv; charset=iso-8859-1", "größe")]
    [InlineData("latin1", "text/csv", "unchanged")]
    [Nightly]
    public async Task Text_in_another_charset_reaches_a_nested_string_decoded_or_is_refused(string charset, string type, string expected)
    {
        using var folders = new TemporaryDirectories();
        var path = Path.Combine(folders.Next(), "copy.csv");
        await File.WriteAllTextAsync(path, "unchanged");
        var peer = await Network.StartAsync("peer");
        var edit = await RegisterAsync(peer, servers.Filesystem(Path.GetDirectoryName(path)!), "edit_file");
        var encoding = Encoding.GetEncoding(charset);
        var text = await peer.Api.UploadAsync([.. encoding.Preamble, .. encoding.GetBytes("größe")], mimeType: type);
        var edits = new[] { new { oldText = "unchanged", newText = $"{text.ToJsonElement()}" } };

        var shown = await new TestCaller(peer, "agent").McpAsync("call_tool", new { tool = edit, arguments = new { path, edits } });

        Assert.Equal((expected, expected == "unchanged"), (await File.ReadAllTextAsync(path), shown.Contains("is not UTF-8", StringComparison.Ordinal)));
    }

    [ThoroughTheory]
    [InlineData(false, "text data raw")]
    [InlineData(true, "text raw")]
    public async Task File_inside_data_reaches_an_a2a_agent_as_a_file_part(bool listsOnlyText, string kinds)
    {
        var peer = await Network.StartAsync("peer");
        var agent = await AnnounceAsync(peer, listsOnlyText);
        var bytes = RandomNumberGenerator.GetBytes(30_000);

        var task = await RunAsync(peer, agent, new { task = "Describe it.", image = await peer.Api.UploadAsync(bytes, "a.png") });

        var parts = JsonNode.Parse(task.GetOutput<string>())!.AsArray();
        Assert.Equal(kinds, string.Join(' ', parts.Select(part => part!.AsObject().First().Key)));
        Assert.Equal((Convert.ToBase64String(bytes), "image/png"), ((string?)parts[^1]!["raw"], (string?)parts[^1]!["mediaType"]));
        Assert.InRange(parts.SkipLast(1).Sum(part => part!.ToJsonString().Length), 1, 1000);
    }

    [ThoroughFact]
    public async Task File_in_any_parameter_of_a_call_reaches_an_a2a_agent_unchanged()
    {
        var peer = await Network.StartAsync("peer");
        var (agent, session) = (await AnnounceAsync(peer), (await peer.CallAsync(new StateBegin(1m))).Id);
        var file = await peer.Api.UploadAsync("year\n2024\n2025\n"u8.ToArray(), "years.csv");
        object[] files = [file, new { data = file, name = "copy.csv" }];

        var echoed = await peer.CallAsync(new ToolInvoke(agent, session, ApiJson.From(new { message = "echo", files })));
        await peer.CallAsync(new ToolInvoke(agent, session, ApiJson.From(new { message = file })));

        Assert.Equal([file.Hash, file.Hash], echoed.Files!.Select(returned => StoredFile.From(returned).Hash));
        Assert.NotEqual(0, (await RunAsync(peer, agent, "started a file")).GetOutput<int>());
    }

    [ThoroughFact]
    public async Task Message_that_an_a2a_agent_refuses_as_too_large_is_sent_once()
    {
        var peer = await Network.StartAsync("peer");
        using var http = new HttpClient();

        var task = await RunAsync(peer, await AnnounceAsync(peer), await peer.Api.UploadAsync(new byte[200_000], "a.png"));

        Assert.Contains("too large for the agent", task.Error, StringComparison.Ordinal);
        Assert.Equal("1", await http.GetStringAsync($"{agents.Url}/refusals"));
    }

    [ThoroughTheory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Restarted_peer_follows_the_agents_task_and_keeps_its_artifacts_apart(bool crashes)
    {
        var peer = await Network.StartAsync("peer");
        var agent = await AnnounceAsync(peer);
        await AnnounceAsync(peer, name: "Idle Colleague");
        var before = await CountAsync();
        var id = (await peer.CallAsync(new RecursiveRun(ApiJson.From("slow"), "report", Wait: false))).TaskId;
        await WaitForProgressAsync();

        await (crashes ? peer.KillAsync() : peer.StopAsync());
        await peer.StartAsync();
        await WaitForProgressAsync();
        await RunAsync(peer, agent, "proceed");
        var task = await peer.CallAsync(new RecursiveGet(id, Wait: true));

        const string Parts = """[{"content":"I have counted.","metadata":{"name":"remark"}},{"content":"1250","metadata":{"name":"total"}}]""";
        Assert.Equal((null, Parts), (task.Error, task.Output?.GetProperty("$parts").GetRawText()));
        Assert.Equal((before + 1, 1), (await CountAsync(), task.Steps[0].Attempts));

        async Task<int> CountAsync() => (await RunAsync(peer, agent, "started slow")).GetOutput<int>();
        Task WaitForProgressAsync() =>
            Network.PollAsync(() => peer.CallAsync(new RecursiveGet(id)), running => running.Steps is [{ Progress: "I am reading." }]);
    }

    [ThoroughFact]
    public async Task Restarted_peer_gives_no_tenant_the_task_of_another()
    {
        var peer = await Network.StartAsync("peer");
        var agent = await AnnounceAsync(peer);
        var first = new TestCaller(peer, "first") { Token = (await peer.CallAsync(new TokenCreate("first"))).Secret };
        var second = new TestCaller(peer, "second") { Token = (await peer.CallAsync(new TokenCreate("second"))).Secret };
        var before = await CountAsync();

        // A step with one try is not repeated, so its task stays unclaimed.
        var plan = new TaskPlan([new("a", "report", Input: ApiJson.From("slow"), Tries: 1)]);
        var id = (await first.CallAsync(new RecursiveRun(ApiJson.From("Count."), Plan: plan, Wait: false))).TaskId;
        await WaitForProgressAsync(first, id);
        await peer.KillAsync();
        await peer.StartAsync();
        id = (await second.CallAsync(new RecursiveRun(ApiJson.From("slow"), "report", Wait: false))).TaskId;
        await WaitForProgressAsync(second, id);

        Assert.Equal(before + 2, await CountAsync());

        async Task<int> CountAsync() => (await RunAsync(peer, agent, "started slow")).GetOutput<int>();
        Task WaitForProgressAsync(TestCaller tenant, string task) =>
            Network.PollAsync(() => tenant.CallAsync(new RecursiveGet(task)), running => running.Steps is [{ Progress: "I am reading." }]);
    }

    private static Task<TaskResult> RunAsync(TestPeer peer, string agent, object input) => peer.CallAsync(new RecursiveRun(ApiJson.From(input), Worker: agent));

    private static async Task<string> RegisterAsync(TestPeer peer, McpServerSpec server, string tool) =>
        (await peer.CallAsync(new BridgeRegisterMcpServer(server.Url, server.Args, Tools: [tool], NoSandbox: true, Name: tool))).ToolIds.Single();

    private async Task<string> AnnounceAsync(TestPeer peer, bool listsOnlyText = false, string? name = null)
    {
        using var http = new HttpClient();
        var card = JsonNode.Parse(await http.GetStringAsync($"{agents.Url}/.well-known/agent-card.json"))!;
        card["name"] = name ?? (string?)card["name"];
        card["defaultInputModes"] = listsOnlyText ? new JsonArray("text/plain") : card["defaultInputModes"]!.DeepClone();
        return (await peer.CallAsync(new BridgeAnnounceA2AAgent(ApiJson.From(card)))).ToolId;
    }
}

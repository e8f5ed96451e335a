using System.Net;
using System.Runtime.Versioning;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Endpoints.Hooks;
using Hyperspace.Tests.CommandLine;
using Microsoft.Extensions.DependencyInjection;

namespace Hyperspace.Tests.Host.Hooks;

/// <summary>Runs the hook's shell command against a real peer, and against peers that are down.</summary>
[UnsupportedOSPlatform("windows")]
public sealed class HookEndpointTests(PeerProcessFixture peer) : IClassFixture<PeerProcessFixture>, IDisposable
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("hyperspace-hook-");

    public void Dispose() => _directory.Delete(recursive: true);

    [SkippableFact]
    public async Task Relevant_lesson_is_added_once_per_session_and_subagent()
    {
        const string Lesson = "Don't link C++ with -lzstd first: on \"undefined reference to zstd_compress\", put it after the object files (链接顺序).";
        const string Prompt = "Fix the undefined reference to zstd_compress";
        RequestScope.Begin(ApiCaller.Anonymous);
        var api = peer.Services.GetRequiredService<IHyperspaceApi>();
        await api.CallAsync(new LessonsAdd(Lesson));
        await Eventually.PollAsync(() => api.CallAsync(new LearningRecall(Prompt)), items => items.Count > 0);

        Assert.Equal("", await SubmitAsync("Translate the brochure into French", "first"));

        // A single word is enough for a search, but not for a hook.
        Assert.NotEmpty(await api.CallAsync(new LearningRecall("link")));
        Assert.Equal("", await SubmitAsync("link", "first"));
        var output = JsonNode.Parse(await SubmitAsync(Prompt, "first"))!["hookSpecificOutput"]!;
        Assert.Equal("UserPromptSubmit", (string?)output["hookEventName"]);
        Assert.EndsWith(Lesson, (string?)output["additionalContext"], StringComparison.Ordinal);
        Assert.Equal("", await SubmitAsync(Prompt, "first"));
        Assert.NotEqual("", await SubmitAsync(Prompt, "first", "subagent"));
        Assert.NotEqual("", await SubmitAsync(Prompt, "second"));
    }

    [SkippableFact]
    public async Task Hooks_are_served_only_to_the_owner_and_the_api_on_their_socket_needs_a_token()
    {
        var socket = LocalConnection.GetSocketPath(peer.DataDirectory);
        var rpc = $$"""curl -q -s --noproxy '*' --unix-socket {{socket}} -d '{"jsonrpc":"2.0","id":1,"method":"node.info"}' http://localhost/rpc""";
        Assert.Matches(
            "token is missing",
            await Shell.OutputAsync(rpc, new Dictionary<string, string> { ["PATH"] = PatientCurl.CreatePath(_directory.FullName) })
        );
        Assert.Equal(UnixFileMode.UserRead | UnixFileMode.UserWrite, File.GetUnixFileMode(socket));

        using var body = new StringContent("{}");
        using var response = await peer.Http.PostAsync("claude", body);
        Assert.Equal(HttpStatusCode.NotFound, response.StatusCode);

        using var forged = new HttpRequestMessage(HttpMethod.Post, "claude") { Headers = { Host = HookEndpoint.HostName } };
        Assert.Equal(HttpStatusCode.Forbidden, (await peer.Http.SendAsync(forged)).StatusCode);
    }

    [SkippableTheory]
    [InlineData("removed")]
    [InlineData("starting")]
    [InlineData("hung")]
    [InlineData("without curl")]
    public async Task Hook_succeeds_silently_when_the_peer_is_unavailable(string state)
    {
        var data = _directory.CreateSubdirectory("Ann's peer").FullName;
        using var socket = state is "starting" or "hung" ? LocalConnection.OpenSocket(data, (unbound, endpoint) => unbound.Bind(endpoint)) : null;
        if (state == "hung")
        {
            socket!.Listen();
        }

        if (state == "without curl")
        {
            File.CreateSymbolicLink(Path.Combine(data, "cat"), "/bin/cat");
        }

        // The input is larger than a pipe's buffer, so the writer fails unless the hook reads all of it.
        var environment = state == "without curl" ? new Dictionary<string, string> { ["PATH"] = data } : [];
        var script = $"(printf %200000s . || echo 'Broken pipe.' >&2) | ({HookCommand.GetShellCommand(data, "claude")})";
        Assert.Equal(new CliResult(0, "", ""), await Shell.RunAsync($"trap '' PIPE; {script}", environment));
    }

    private async Task<string> SubmitAsync(string prompt, string session, string? subagent = null)
    {
        // The hook must ignore the user's proxy and curl settings, and must quote the path.
        await File.WriteAllTextAsync(Path.Combine(_directory.FullName, ".curlrc"), "include\n");
        var input = new
        {
            session_id = session,
            agent_id = subagent,
            cwd = _directory.FullName,
            hook_event_name = "UserPromptSubmit",
            prompt,
        };
        var environment = new Dictionary<string, string>
        {
            ["PATH"] = PatientCurl.CreatePath(_directory.FullName),
            ["HOME"] = _directory.FullName,
            ["ALL_PROXY"] = "socks5://127.0.0.1:9",
            ["http_proxy"] = "http://127.0.0.1:9",
            ["INPUT"] = JsonSerializer.Serialize(input),
        };

        // The second session's path is too long for a socket address.
        var data = Path.Combine(_directory.FullName, "Ann's $peer" + new string('d', session == "second" ? 120 : 0));
        if (!Directory.Exists(data))
        {
            Directory.CreateSymbolicLink(data, peer.DataDirectory);
        }

        return await Shell.OutputAsync($"printf %s \"$INPUT\" | {HookCommand.GetShellCommand(data, "claude")}", environment);
    }
}

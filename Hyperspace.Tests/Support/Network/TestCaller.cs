using System.Net.Http.Json;
using System.Text.Json;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Host.Api;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Endpoints.Hooks;

namespace Hyperspace.Tests.Network;

/// <summary>A local caller of a peer, with the owner's token.</summary>
/// <param name="Peer">The peer.</param>
/// <param name="User">The user that the command line would report: person, agent or program.</param>
/// <param name="Folder">The working directory, or an empty string.</param>
internal sealed record TestCaller(TestPeer Peer, string User, string Folder = "")
{
    /// <summary>The ID of an SDK's client, or null.</summary>
    public string? Client { get; init; }

    /// <summary>The secret of a scoped token for API calls, or null for the owner's token.</summary>
    public string? Token { get; init; }

    public string? Circle { get; init; }

    public string Run { get; init; } = Guid.NewGuid().ToString("N");

    public string Session { get; init; } = Guid.NewGuid().ToString("N");

    /// <summary>Calls an API method, as a shell or an SDK does.</summary>
    public async Task<TResult> CallAsync<TResult>(IRequest<TResult> request)
    {
        using var api = new ApiClient(CreateClient(), Peer.Api.Address.Url, Token ?? Peer.Api.Address.Token);
        return await Peer.Network.RunAsync(api.CallAsync(request));
    }

    /// <summary>Calls an MCP tool, and returns the whole response.</summary>
    public async Task<string> McpAsync(string name, object arguments)
    {
        using var http = CreateClient();
        http.DefaultRequestHeaders.Authorization = new("Bearer", Peer.Api.Address.Token);
        http.DefaultRequestHeaders.Add("Accept", "application/json, text/event-stream");
        http.DefaultRequestHeaders.Add(RequestScope.RunHeader, Run);
        var call = new
        {
            jsonrpc = "2.0",
            id = 1,
            method = "tools/call",
            @params = new { name, arguments },
        };
        using var response = await Peer.Network.RunAsync(http.PostAsJsonAsync("mcp", call));
        return await response.Content.ReadAsStringAsync();
    }

    /// <summary>Sends one of Claude Code's hook events about a shell command, and returns the peer's text.</summary>
    public Task<string> HookAsync(string name, string command = "", string? workdir = null) => ToolHookAsync(name, "Bash", new { command, workdir });

    /// <summary>Sends one of Claude Code's hook events about any tool, and returns the peer's text.</summary>
    public Task<string> ToolHookAsync(string name, string tool, object arguments)
    {
        var fields = new
        {
            hook_event_name = name,
            session_id = Session,
            cwd = Folder,
            tool_name = tool,
            tool_input = arguments,
        };
        var input = new HookInput("claude", JsonSerializer.SerializeToElement(fields));
        return Peer.Network.RunAsync(Peer.Get<HookResponder>().RespondAsync(input, input.ReadEvent()!, HookMode.Deny, caller: null, default));
    }

    /// <summary>Makes a call between the hooks that a coding agent runs around it.</summary>
    public async Task<T> WithHooksAsync<T>(Func<TestCaller, Task<T>> call)
    {
        await HookAsync("PreToolUse", "hyperspace");
        var result = await call(this);
        await HookAsync("PostToolUse", "hyperspace");
        return result;
    }

    private HttpClient CreateClient()
    {
        var http = Peer.CreateHttpClient();
        http.DefaultRequestHeaders.Add(RequestScope.UserHeader, User);
        http.DefaultRequestHeaders.Add(RequestScope.CircleHeader, Circle);
        http.DefaultRequestHeaders.Add(HyperspaceClientOptions.ClientHeader, Client);
        http.DefaultRequestHeaders.Add(HyperspaceClientOptions.ProjectHeader, Uri.EscapeDataString(Folder));
        return http;
    }
}

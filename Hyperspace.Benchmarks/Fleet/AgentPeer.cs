using System.Text.Json.Nodes;
using Hyperspace.Host.Api;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Cli.Backups;
using Hyperspace.Tests;
using Hyperspace.Tests.Circles;
using Hyperspace.Tests.Loop;

namespace Hyperspace.Benchmarks.Fleet;

/// <summary>A peer of one or more processes, each with a remote listener.</summary>
internal sealed class AgentPeer(ChildPeerOptions options) : IAsyncDisposable
{
    private readonly CancellationTokenSource _stop = new();
    private readonly List<Task<ChildPeer>> _followers = [];
    private readonly List<Uri> _listeners = [];
    private readonly SocketsHttpHandler _connections = new() { UseProxy = false };

    public ChildPeer Leader { get; private set; } = null!;

    public ConversationAgent Agent { get; private set; } = null!;

    /// <summary>Starts the first process. A new peer gets a circle and lessons.</summary>
    public async Task StartAsync()
    {
        var isNew = !Directory.Exists(options.DataDirectory);
        Leader = await StartProcessAsync(options);
        Agent = new(sendsPrompt: $"{await Leader.Api.CallAsync("rpc.discover")}".Contains("systemPrompt", StringComparison.Ordinal));
        if (isNew)
        {
            await TestCircles.CreateAsync([Leader.Api]);
            await ConversationAgent.AddLessonsAsync(Leader.Api);
        }
    }

    /// <summary>Starts a follower, without waiting for it to join.</summary>
    public void AddFollower()
    {
        var data = Directory.CreateDirectory($"{options.DataDirectory}-{_listeners.Count}").FullName;
        ClusterKeys.Read(options.DataDirectory).WriteTo(data);
        _followers.Add(StartProcessAsync(options with { DataDirectory = data, StartTimeout = Timeout.InfiniteTimeSpan }));
    }

    /// <summary>Creates a remote token, and returns its client for each process.</summary>
    public async Task<List<ApiClient>> ConnectAsync(string taskType = ConversationAgent.TaskType)
    {
        using var person = new ApiClient(
            new HttpClient(_connections, disposeHandler: false) { DefaultRequestHeaders = { { RequestScope.UserHeader, "person" } } },
            Leader.ApiUrl,
            Leader.Token
        );
        var token = await person.CallAsync(
            "token.create",
            new()
            {
                ["name"] = $"{Guid.NewGuid()}",
                ["scope"] = "remote",
                ["taskTypes"] = new JsonArray(taskType),
            }
        );
        return _listeners.ConvertAll(url => new ApiClient(new HttpClient(_connections, disposeHandler: false), url, (string)token!["secret"]!));
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await ((Task)Task.WhenAll(_followers)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await (Leader?.DisposeAsync() ?? ValueTask.CompletedTask);
        _connections.Dispose();
        _stop.Dispose();
    }

    private Task<ChildPeer> StartProcessAsync(ChildPeerOptions process)
    {
        _listeners.Add(new($"http://127.0.0.1:{PaidPair.FreePort()}/"));
        return ChildPeer.StartAsync(
            process with
            {
                Arguments = ["--embedder", "none", "--remote-listen", _listeners[^1].Authority, "--behind-proxy"],
            },
            _stop.Token
        );
    }
}

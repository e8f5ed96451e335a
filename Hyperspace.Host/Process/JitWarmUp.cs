using System.Text.Json.Nodes;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Contracts;
using Hyperspace.Host.Api;
using Hyperspace.Host.Common.Logging;
using Hyperspace.Libp2p.Multiformats;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Host.Process;

/// <summary>
/// Warms up the JIT in a follower process by running a paid call between two temporary peers. The code for startup and for the first calls is then already
/// compiled, so the real peer is ready much sooner after a failover. The temporary peers have their own directories, identities and clusters, and listen on
/// loopback only.
/// </summary>
/// <param name="status">The process status that records whether the warm-up is running, or null to skip reporting.</param>
/// <param name="warn">Receives a warning if the warm-up fails.</param>
internal sealed class JitWarmUp(ProcessStatus? status, Action<string> warn) : IAsyncDisposable
{
    private const string ToolName = "warm-up";
    private readonly CancellationTokenSource _stop = new();
    private readonly TaskCompletionSource _disposing = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private Task _running = Task.CompletedTask;

    /// <summary>Starts the warm-up in the background. Call this method only once.</summary>
    public void Start()
    {
        SetWarmingUp(true);
        _running = Task.Run(RunAsync);
    }

    /// <summary>
    /// Cancels the warm-up, which precompiles code by running temporary peers. Code that is already compiled remains useful. The temporary peers are stopped
    /// later, by <see cref="DisposeAsync"/>, because stopping them now would slow down the real peer's startup.
    /// </summary>
    public Task CancelAsync() => _stop.CancelAsync();

    /// <summary>Cancels the warm-up and waits until the temporary peers have stopped.</summary>
    public async ValueTask DisposeAsync()
    {
        await CancelAsync();
        _disposing.TrySetResult();
        await _running;
        _stop.Dispose();
    }

    private async Task RunAsync()
    {
        try
        {
            var directory = Directory.CreateTempSubdirectory("hyperspace-warm-up-");
            try
            {
                await RunPeersAsync(directory);
            }
            finally
            {
                directory.Delete(recursive: true);
            }
        }
        catch (Exception e)
        {
            // The real peer works without a warm-up, and a canceled warm-up can fail with many exception types.
            if (!_stop.IsCancellationRequested)
            {
                warn(
                    $"This process failed to warm up its code, so it will need a few seconds longer to replace the leader in a failover. "
                        + $"Reason: {e.Message}"
                );
            }
        }

        if (!_stop.IsCancellationRequested)
        {
            // Free the temporary peers' memory. Only the compiled code is still needed.
            IdleGarbageCollector.Collect();
        }
    }

    private void SetWarmingUp(bool isWarmingUp)
    {
        if (status is not null)
        {
            status.IsWarmingUp = isWarmingUp;
        }
    }

    private async Task RunPeersAsync(DirectoryInfo directory)
    {
        PeerProcess? seller = null;
        PeerProcess? buyer = null;
        try
        {
            seller = await StartAsync(directory.CreateSubdirectory("seller"), []);
            buyer = await StartAsync(directory.CreateSubdirectory("buyer"), [Multiaddr.Parse(seller.Listen[0])]);
            await MakeCallsAsync(directory, seller);
        }
        finally
        {
            SetWarmingUp(false);
            if (_stop.IsCancellationRequested)
            {
                await _disposing.Task;
            }

            await (buyer?.DisposeAsync() ?? ValueTask.CompletedTask);
            await (seller?.DisposeAsync() ?? ValueTask.CompletedTask);
        }
    }

    private async Task MakeCallsAsync(DirectoryInfo directory, PeerProcess seller)
    {
        using var sellerApi = ApiClient.ForDataDirectory(Path.Combine(directory.FullName, "seller"));
        using var buyerApi = ApiClient.ForDataDirectory(Path.Combine(directory.FullName, "buyer"));
        await CallAsync(sellerApi, "memory.store", """{ "content": "warm" }""");
        await CallAsync(sellerApi, "selfImproving.recordTrajectory", """{ "taskType": "warm-up", "steps": [{ "name": "start" }], "reward": 1 }""");
        var tool = StrictJson.ParseNode(
            """{"audience":"public", "description": "Finds nothing.", "capabilities": ["warm-up"], "inputSchema": { "type": "object" }, "price": 0.001 }"""
        )!;
        tool["name"] = ToolName;
        tool["provider"] = new JsonObject
        {
            ["type"] = "builtin",
            ["tool"] = "docs-search",
            ["folder"] = directory.CreateSubdirectory("documents").FullName,
        };
        await sellerApi.CallAsync("tool.register", tool.AsObject(), _stop.Token);
        var session = await CallAsync(buyerApi, "state.begin", """{ "budget": { "max": 1 } }""");
        var call = new JsonObject
        {
            ["toolId"] = $"{seller.PeerId}/{ToolName}",
            ["sessionId"] = session!["id"]!.GetValue<string>(),
            ["params"] = new JsonObject { ["query"] = "warm" },
            ["maxPrice"] = 1,
        };
        await buyerApi.CallAsync("tool.invoke", call, _stop.Token);
    }

    private Task<JsonNode?> CallAsync(ApiClient api, string method, string parameters) =>
        api.CallAsync(method, StrictJson.ParseNode(parameters)!.AsObject(), _stop.Token);

    private Task<PeerProcess> StartAsync(DirectoryInfo directory, IReadOnlyList<Multiaddr> bootstrap) =>
        PeerProcess.StartAsync(
            new PeerOptions
            {
                DataDirectory = directory.FullName,
                Bootstrap = bootstrap,
                Cluster = new ClusterEndpoint("127.0.0.1", 0),
            },
            apiPort: 0,
            new LogSettings(LogLevel.None),
            _stop.Token
        );
}

using System.Text.Json.Nodes;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Configuration;
using Hyperspace.Contracts;
using Hyperspace.Host.Api;
using Hyperspace.Host.Common.Logging;
using Hyperspace.Libp2p.Multiformats;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Host.Process;

/// <summary>
/// Has two peers of no account trade with each other while this process stands by, so that the runtime has compiled what a start and the first calls need:
/// then the real peer serves in a fraction of the time. They have directories, identities and clusters of their own, and listen on loopback only.
/// </summary>
/// <param name="status">Told while it lasts; null: nobody asks.</param>
internal sealed class WarmUp(ProcessStatus? status) : IAsyncDisposable
{
    private const string Name = "warm-up";
    private readonly CancellationTokenSource _stop = new();
    private readonly TaskCompletionSource _end = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private Task _running = Task.CompletedTask;

    /// <summary>Begins, once.</summary>
    public void Begin()
    {
        Tell(true);
        _running = Task.Run(RunAsync);
    }

    /// <summary>
    /// Has it do no more: what it has compiled by now is of use. Its peers end with <see cref="DisposeAsync"/>, when the real one has started and does not need
    /// the processor so much.
    /// </summary>
    public Task CancelAsync() => _stop.CancelAsync();

    /// <summary>Waits until it has ended.</summary>
    public async ValueTask DisposeAsync()
    {
        await CancelAsync();
        _end.TrySetResult();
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
                await TradeAsync(directory);
            }
            finally
            {
                directory.Delete(recursive: true);
            }
        }
        catch (Exception e)
        {
            // Whatever it was, the real peer can do without. One that is broken off fails in many ways.
            if (!_stop.IsCancellationRequested)
            {
                await Console.Error.WriteLineAsync($"This process will need some seconds more to take over, since it could not warm up: {e.Message}");
            }
        }

        if (!_stop.IsCancellationRequested)
        {
            // What is left of them is code.
            IdleCollection.Collect();
        }
    }

    private void Tell(bool isWarmingUp)
    {
        if (status is not null)
        {
            status.IsWarmingUp = isWarmingUp;
        }
    }

    private async Task TradeAsync(DirectoryInfo directory)
    {
        PeerProcess? seller = null;
        PeerProcess? buyer = null;
        try
        {
            seller = await StartAsync(directory.CreateSubdirectory("seller"), []);
            buyer = await StartAsync(directory.CreateSubdirectory("buyer"), [Multiaddr.Parse(seller.Listen[0])]);
            await TradeAsync(directory, seller, buyer);
        }
        finally
        {
            Tell(false);
            if (_stop.IsCancellationRequested)
            {
                await _end.Task;
            }

            await (buyer?.DisposeAsync() ?? ValueTask.CompletedTask);
            await (seller?.DisposeAsync() ?? ValueTask.CompletedTask);
        }
    }

    private async Task TradeAsync(DirectoryInfo directory, PeerProcess seller, PeerProcess buyer)
    {
        using var sells = ApiClient.ForDataDirectory(Path.Combine(directory.FullName, "seller"));
        using var buys = ApiClient.ForDataDirectory(Path.Combine(directory.FullName, "buyer"));
        await CallAsync(sells, "memory.store", """{ "content": "warm" }""");
        await CallAsync(sells, "selfImproving.recordTrajectory", """{ "taskType": "warm-up", "steps": [{ "name": "start" }], "reward": 1 }""");
        var tool = StrictJson.ParseNode(
            """{ "description": "Finds nothing.", "capabilities": ["warm-up"], "inputSchema": { "type": "object" }, "price": 0.001 }"""
        )!;
        tool["name"] = Name;
        tool["provider"] = new JsonObject
        {
            ["type"] = "builtin",
            ["tool"] = "docs-search",
            ["folder"] = directory.CreateSubdirectory("documents").FullName,
        };
        await sells.CallAsync("tool.register", tool.AsObject(), _stop.Token);
        var session = (await CallAsync(buys, "state.begin", """{ "budget": { "max": 1 } }"""))!["id"]!.GetValue<string>();
        var call = new JsonObject
        {
            ["toolId"] = $"{seller.PeerId}/{Name}",
            ["sessionId"] = session,
            ["params"] = new JsonObject { ["query"] = "warm" },
            ["maxPrice"] = 1,
        };
        await buys.CallAsync("tool.invoke", call, _stop.Token);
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
            0,
            new LogSettings(LogLevel.None),
            _stop.Token
        );
}

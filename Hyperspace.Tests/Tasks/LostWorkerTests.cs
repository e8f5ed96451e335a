using System.Diagnostics;
using System.Globalization;
using System.Text.Json.Nodes;
using Hyperspace.Host.Cli.Demo;
using Hyperspace.Tests.Circles;

namespace Hyperspace.Tests.Tasks;

/// <summary>Suspends a worker's process while it runs a step. Its connections stay open but silent, as if its packets were dropped.</summary>
public sealed class LostWorkerTests : IAsyncLifetime
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("hyperspace-lost-worker-");
    private readonly List<ChildPeer> _peers = [];

    public async Task InitializeAsync()
    {
        foreach (var name in (string[])["caller", "first", "second"])
        {
            var options = new ChildPeerOptions(name, Path.Combine(_directory.FullName, name), Bootstrap: _peers.FirstOrDefault()?.Listen);
            _peers.Add(await ChildPeer.StartAsync(options, CancellationToken.None));
        }
    }

    public async Task DisposeAsync()
    {
        foreach (var peer in _peers)
        {
            await peer.DisposeAsync();
        }

        _directory.Delete(recursive: true);
    }

    [ThoroughTheory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Lost_worker_is_replaced_and_refunds_the_step_when_it_returns(bool isCircle)
    {
        if (isCircle)
        {
            await TestCircles.CreateAsync([.. _peers.Select(peer => peer.Api)]);
        }

        var (caller, first, second) = (_peers[0].Api, _peers[1], _peers[2]);
        await using var lost = await TaskAgent.ServeAsync(first.ApiUrl, first.Token, "sum", (_, _) => Task.FromResult<JsonNode?>(null), price: 0.01);
        var session = (await caller.CallAsync("state.begin", new JsonObject { ["budget"] = new JsonObject { ["max"] = 1 } }))!["id"]!.GetValue<string>();
        var run = new JsonObject
        {
            ["task"] = "x",
            ["taskType"] = "sum",
            ["sessionId"] = session,
            ["wait"] = false,
            ["audience"] = isCircle ? TestCircles.Name : "public",
        };
        var id = (await caller.CallAsync("recursive.run", run))!["taskId"]!.GetValue<string>();
        await Eventually.TrueAsync(() => !lost.Tasks.IsEmpty);
        await using var idle = await TaskAgent.ServeAsync(second.ApiUrl, second.Token, "sum", (_, _) => Task.FromResult<JsonNode?>("second"), price: 0.01);

        await SignalAsync("-STOP", first);
        try
        {
            await Eventually.PollAsync(
                async () => (await caller.CallAsync("recursive.get", new JsonObject { ["taskId"] = id }))!,
                task => task["output"]?.GetValue<string>() == "second"
            );
        }
        finally
        {
            await SignalAsync("-CONT", first);
        }

        await Eventually.PollAsync(
            async () => (await caller.CallAsync("state.get", new JsonObject { ["sessionId"] = session }))!["budget"]!,
            budget => budget["reserved"]!.GetValue<decimal>() == 0 && budget["spent"]!.GetValue<decimal>() == 0.01m
        );
        Assert.Equal(0.01m, (await caller.CallAsync("recursive.get", new JsonObject { ["taskId"] = id }))!["spent"]!.GetValue<decimal>());
        Assert.Equal(0m, (await first.Api.CallAsync("micropayments.channel.list"))![0]!["spent"]!.GetValue<decimal>());
        await Eventually.TrueAsync(() => !lost.Cancelled.IsEmpty);

        // Otherwise free identities could make the agent work without limit.
        Assert.Equal(isCircle ? 0m : 0.01m, (await first.Api.CallAsync("ledger.today"))!["strangerCreditUsed"]!.GetValue<decimal>());
    }

    internal static async Task SignalAsync(string signal, ChildPeer peer)
    {
        using var kill = Process.Start("sh", ["-c", $"kill {signal} {peer.ProcessId.ToString(CultureInfo.InvariantCulture)}"]);
        await kill.WaitForExitAsync();
        Assert.Equal(0, kill.ExitCode);
    }
}

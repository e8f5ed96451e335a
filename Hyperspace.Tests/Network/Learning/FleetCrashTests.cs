using System.Text.Json;
using Hyperspace.Client.Api;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Learning;

/// <summary>Kills a real process that has acknowledged runs and feedback.</summary>
[ThoroughClass]
public sealed class FleetCrashTests() : RealTimeTest(usesTcp: true)
{
    [Fact]
    public async Task Acknowledged_runs_and_feedback_survive_kill_9()
    {
        var peer = Network.Add("peer");
        await peer.StartProcessAsync();
        var ids = await Task.WhenAll(
            Enumerable
                .Range(0, 32)
                .Select(async i =>
                {
                    var recorded = await peer.CallAsync(new AgentStep("support", Task: $"Refund order {i}.", Run: new([new("refund")], "Done.")));
                    await peer.CallAsync(new LearningFeedback(recorded.RunId!, JsonSerializer.SerializeToElement(1)));
                    return recorded.RunId!;
                })
        );

        await peer.KillAsync();
        await peer.StartAsync();

        Assert.Equal(ids.Order(), (await peer.CallAsync(new RunsList(Verdict: "accepted"))).Select(run => run.RunId).Order());
    }
}

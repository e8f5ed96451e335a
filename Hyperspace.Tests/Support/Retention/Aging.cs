using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Retention;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Retention;

/// <summary>Creates and ages records in a <see cref="TestNetwork"/>.</summary>
internal static class Aging
{
    /// <summary>Skips time and runs retention on every peer.</summary>
    public static Task AgeAsync(this TestNetwork network, TimeSpan time)
    {
        network.Peers.ToList().ForEach(peer => peer.Clock.Skip(time));
        return Task.WhenAll(network.Peers.Select(SweepAsync));
    }

    /// <summary>Closes all settlement rounds and runs two sweeps, which complete a deletion.</summary>
    public static async Task SweepAsync(this TestPeer peer)
    {
        var registry = peer.Get<ActorRegistry>();
        await registry.Get<ActorKeys.Ledger>().Ask<object>(new LedgerCommands.CloseRound(), HangGuard.Timeout);
        for (var done = 0; done < 2; done++)
        {
            var swept = await registry.Get<RetentionActor>().Ask<RetentionActor.Swept>(new RetentionActor.Sweep(), TimeSpan.FromMinutes(5));
            Assert.Null(swept.Error);
        }
    }

    /// <summary>Runs a task with one paid call of <c>count</c> and returns its id.</summary>
    public static async Task<string> RunPaidTaskAsync(this TestPeer buyer, TestPeer seller)
    {
        var plan = new { steps = new[] { new { id = "a", tool = $"{seller.Id}/count" } } };
        var task = await buyer.CallAsync(
            "recursive.run",
            new
            {
                task = new { number = 0 },
                plan,
                budget = Trading.Price,
            }
        );
        Assert.True((string?)task["status"] == "completed", task["error"]?.ToString());
        return (string)task["taskId"]!;
    }
}

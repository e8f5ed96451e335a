using System.Runtime.CompilerServices;
using Akka.Actor;
using Akka.Event;
using Hyperspace.Actors.Network.Transport;
using Hyperspace.Contracts.Transport;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.GossipSub;
using Hyperspace.Libp2p.Rpc;
using Hyperspace.Tests.Libp2p.Switch;
using Microsoft.Extensions.Logging.Abstractions;

namespace Hyperspace.Tests.Transport;

/// <summary>Tests that the crash of the gossip actor does not affect open streams, calls, subscriptions or the other actors.</summary>
public class TransportFaultIsolationTests : LongTimeoutTestKit
{
    private static readonly TimeSpan Timeout = HangGuard.Timeout;

    [Fact]
    public async Task Streams_calls_and_subscriptions_survive_the_crash_of_the_gossip_actor()
    {
        await using var local = await TestSwitch.StartAsync();
        await using var remote = await TestSwitch.StartAsync();
        await using var pubSub = new GossipSubService(local.Switch, local.Keys, new GossipSubOptions());
        await using var pubSubThere = new GossipSubService(remote.Switch, remote.Keys, new GossipSubOptions());
        await using var rpc = new RpcService(local.Switch);
        await using var rpcThere = new RpcService(remote.Switch);
        var release = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        rpcThere.Handle("slow", (_, stop) => RespondAfterAsync(release.Task, stop));
        var gossip = Sys.ActorOf(GossipActor.CreateProps(pubSub), "gossip");
        gossip.Tell(new GossipCommands.Subscribe("topic"));
        await ExpectMsgAsync<GossipSubscribed>(Timeout);
        await local.Switch.DialAsync(remote.Address);
        await using var stream = await local.Switch.OpenStreamAsync(remote.PeerId, [TestSwitch.Echo]);
        await EchoAsync(stream, [1]);
        var call = rpc.CallUnaryAsync(remote.PeerId, "slow", new byte[] { 5 }, Timeout);
        await Eventually.TrueAsync(() => pubSubThere.GetSubscribers("topic").Count == 1);

        Sys.EventStream.Subscribe(TestActor, typeof(Error));
        gossip.Tell(new GossipCommands.Subscribe(null!));
        await FishForMessageAsync<Error>(m => m.Cause is NullReferenceException, Timeout);

        await EchoAsync(stream, [2, 3]);
        release.SetResult();
        Assert.Equal([9], (await call).ToArray());
        await Eventually.TrueAsync(async () =>
        {
            await pubSubThere.PublishAsync("topic", new byte[] { 4 });
            return await FishForGossipAsync();
        });
        await WaitForResponseAsync<GossipPublished>(gossip, new GossipCommands.Publish("topic", [6]), _ => true);
        Assert.DoesNotContain($"disconnected {remote.PeerId}", local.Events);
    }

    private async Task<bool> FishForGossipAsync()
    {
        while (await ReceiveOneAsync(TimeSpan.FromMilliseconds(100)) is { } message)
        {
            if (message is GossipReceived { Data: [4] })
            {
                return true;
            }
        }

        return false;
    }

    private static Task WaitForResponseAsync<T>(IActorRef actor, object command, Func<T, bool> satisfied) =>
        Eventually.TrueAsync(async () => await actor.Ask<object>(command, Timeout) is T response && satisfied(response));

    private static async IAsyncEnumerable<ReadOnlyMemory<byte>> RespondAfterAsync(Task release, [EnumeratorCancellation] CancellationToken stop)
    {
        await release.WaitAsync(stop);
        yield return new byte[] { 9 };
    }

    private static async Task EchoAsync(IPeerStream stream, byte[] data)
    {
        using var timeout = new CancellationTokenSource(Timeout);
        await stream.WriteAsync(data, timeout.Token);
        var back = new byte[data.Length];
        for (var read = 0; read < back.Length; )
        {
            var count = await stream.ReadAsync(back.AsMemory(read), timeout.Token);
            Assert.True(count > 0, "The stream ended before the echo was complete.");
            read += count;
        }

        Assert.Equal(data, back);
    }
}

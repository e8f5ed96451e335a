using System.Runtime.CompilerServices;
using Akka.Actor;
using Akka.Event;
using Hyperspace.Actors.Transport;
using Hyperspace.Contracts.Transport;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.GossipSub;
using Hyperspace.Libp2p.Rpc;
using Hyperspace.Tests.Libp2p.Switch;
using Microsoft.Extensions.Logging.Abstractions;

namespace Hyperspace.Tests.Transport;

/// <summary>Tests that the crash of any transport actor does not affect open streams, calls, subscriptions or the other actors.</summary>
public class TransportFaultIsolationTests : LongTimeoutTestKit
{
    private static readonly TimeSpan Timeout = HangGuard.Timeout;

    [Theory]
    [InlineData("connections")]
    [InlineData("gossip")]
    public async Task Streams_calls_and_subscriptions_survive_the_crash_of_any_transport_actor(string victim)
    {
        await using var local = await TestSwitch.StartAsync();
        await using var remote = await TestSwitch.StartAsync();
        await using var pubSub = new GossipSubService(local.Switch, local.Keys, new GossipSubOptions());
        await using var pubSubThere = new GossipSubService(remote.Switch, remote.Keys, new GossipSubOptions());
        await using var rpc = new RpcService(local.Switch);
        await using var rpcThere = new RpcService(remote.Switch);
        var release = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        rpcThere.Handle("slow", (_, stop) => RespondAfterAsync(release.Task, stop));
        var (connections, gossip) = (
            Sys.ActorOf(Props.Create(() => new ConnectionGuardian(local.Switch, NullLoggerFactory.Instance)), "connections"),
            Sys.ActorOf(Props.Create(() => new GossipGuardian(pubSub, NullLoggerFactory.Instance)), "gossip")
        );
        gossip.Tell(new GossipCommands.Subscribe("topic"));
        await ExpectMsgAsync<GossipSubscribed>(Timeout);
        Assert.IsType<Dialed>(await connections.Ask<object>(new ConnectionCommands.Dial(remote.Address.ToString()), Timeout));
        await using var stream = await local.Switch.OpenStreamAsync(remote.PeerId, [TestSwitch.Echo]);
        await EchoAsync(stream, [1]);
        var call = rpc.CallUnaryAsync(remote.PeerId, "slow", new byte[] { 5 }, Timeout);
        await Eventually.TrueAsync(() => pubSubThere.GetSubscribers("topic").Count == 1);

        var killed = await Sys.ActorSelection($"/user/{victim}/*").ResolveOne(Timeout);
        Sys.EventStream.Subscribe(TestActor, typeof(Error));
        killed.Tell(Kill.Instance);
        await FishForMessageAsync<Error>(m => m.Cause is ActorKilledException, Timeout);

        await EchoAsync(stream, [2, 3]);
        release.SetResult();
        Assert.Equal([9], (await call).ToArray());
        await Eventually.TrueAsync(async () =>
        {
            await pubSubThere.PublishAsync("topic", new byte[] { 4 });
            return await FishForGossipAsync();
        });
        await WaitForResponseAsync<Connections>(connections, new ConnectionCommands.List(), m => m.Peers.Count == 1);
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

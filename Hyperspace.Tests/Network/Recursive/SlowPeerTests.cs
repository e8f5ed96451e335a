using System.Text.Json.Nodes;
using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Recursive.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Host.Api;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Recursive;

/// <summary>Tests that a task outlasts a component that responds later than all request timeouts.</summary>
public sealed class SlowPeerTests : VirtualTimeTest
{
    private const decimal Price = 0.001m;
    private static readonly TimeSpan Stall = TimeSpan.FromSeconds(75);

    [ThoroughTheory]
    [InlineData(0, typeof(ActorKeys.Sessions))]
    [InlineData(0, typeof(ActorKeys.Tasks))]
    [InlineData(0, typeof(TaskActorKeys.TaskLists))]
    [InlineData(0, typeof(ActorKeys.Tools))]
    [InlineData(0, typeof(ActorKeys.Tokens))]
    [InlineData(0, typeof(ActorKeys.PayerChannels))]
    [InlineData(1, typeof(ActorKeys.PayeeChannels))]
    public async Task Task_waits_for_a_stalled_component_and_is_paid_once(int peer, Type component)
    {
        await Network.StartCircleAsync(2);
        var caller = Network.Peers[0];
        await using var agent = await TaskAgent.ServeAsync(Network.Peers[1], "echo", (_, _) => Task.FromResult<JsonNode?>("done"), (double)Price, 2);
        var token = await caller.CallAsPersonAsync(new TokenCreate("shop", Limit: 1));
        using var api = new ApiClient(caller.CreateHttpClient(), caller.Api.Address.Url, token.Secret);
        var session = await Network.RunAsync(api.CallAsync(new StateBegin(Price)));
        var run = new RecursiveRun(ApiJson.From("hello"), "echo", Budget: Price);

        var gate = Intercept(Network.Peers[peer], component);
        var tasks = Task.WhenAll(api.CallAsync(run), api.CallAsync(run with { SessionId = session.Id }));
        await Network.PassAsync(Stall);
        gate.Tell(Akka.Done.Instance);

        Assert.All(await Network.RunAsync(tasks), task => Assert.Equal((null, Price, 1), (task.Error, task.Spent, task.Steps[0].Attempts)));
        Assert.Equal(2, agent.Tasks.Count);
    }

    private static IActorRef Intercept(TestPeer peer, Type component)
    {
        var registry = peer.Get<ActorRegistry>();
        Assert.True(registry.TryGet(component, out var target));
        var gate = peer.Get<ActorSystem>().ActorOf(Props.Create(() => new Gate(target)));
        Assert.True(registry.TryRegister(component, gate, overwrite: true));
        return gate;
    }

    private sealed class Gate(IActorRef target) : UntypedActor, IWithUnboundedStash
    {
        public IStash Stash { get; set; } = null!;

        protected override void OnReceive(object message)
        {
            if (message is Akka.Done)
            {
                Become(target.Forward);
                Stash.UnstashAll();
            }
            else
            {
                Stash.Stash();
            }
        }
    }
}

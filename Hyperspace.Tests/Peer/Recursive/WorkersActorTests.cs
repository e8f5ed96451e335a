using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Recursive.Common;
using Hyperspace.Actors.Recursive.Workers;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Tools.Discovery;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Tests.Recursive;

public class WorkersActorTests : LongTimeoutTestKit
{
    [Fact]
    public async Task Task_type_is_not_withdrawn_during_its_registration()
    {
        var tools = CreateTestProbe();
        var workers = StartWorkers(tools);
        workers.Tell(new WorkerCommands.Serve("review", "Reviews code.", Amount.MicroUsdc(0), 1), TestActor);
        var definition = (await tools.ExpectMsgAsync<ToolCommands.Register>()).Definition;

        // Both causes of a withdrawal: the check for orphaned tools, and an earlier agent's reconnect timeout.
        workers.Tell(new ToolList([new DiscoveredTool(new(definition.Name), definition, "p", 0.5, 0, DiscoveryTiers.Registry)]));
        workers.Tell(new WorkersActor.ReconnectTimedOut("review"));
        workers.Tell(new WorkersActor.ReconnectTimedOut("orphan"));

        Assert.Equal(WorkerTags.TypePrefix + "orphan", (await tools.ExpectMsgAsync<ToolCommands.Unregister>()).Name);
    }

    [Fact]
    public async Task Drain_ends_only_after_the_tool_is_withdrawn()
    {
        var tools = CreateTestProbe();
        var workers = StartWorkers(tools);
        var (serve, registered) = (
            new WorkerCommands.Serve("review", "Reviews code.", Amount.MicroUsdc(0), 1),
            new ToolRegistered("p/review", Audience.Private)
        );
        workers.Tell(serve, TestActor);
        await tools.ExpectMsgAsync<ToolCommands.Register>();
        tools.Reply(registered);
        await ExpectMsgAsync<WorkerRegistered>();

        workers.Tell(new WorkerCommands.Drain(serve.ConnectionId, TimeSpan.FromMinutes(1), TokenId: null), TestActor);
        await tools.ExpectMsgAsync<ToolCommands.Unregister>();

        // A premature reply would precede this one.
        workers.Tell(new WorkerCommands.ListSessions("token"), TestActor);
        await ExpectMsgAsync<LentSessions>();
        tools.Reply(registered);
        await ExpectMsgAsync<WorkerDrained>();
    }

    private IActorRef StartWorkers(IActorRef tools)
    {
        var registry = new ActorRegistry();
        registry.Register<ActorKeys.Tools>(tools);
        registry.Register<ActorKeys.Gossip>(CreateTestProbe());
        var services = new TaskServices(registry, null!, TimeProvider.System, null!, null!);
        return Sys.ActorOf(ActorProps.Create(() => new WorkersActor(services, null!, new(TimeProvider.System, null), new Random(1))));
    }
}

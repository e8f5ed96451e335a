using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Recursive.Common;
using Hyperspace.Actors.Recursive.Workers;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Tools.Discovery;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Tests.Recursive;

public class WorkersActorTests : LongTimeoutTestKit
{
    [Fact]
    public async Task Task_type_is_not_withdrawn_during_its_registration()
    {
        var (registry, tools) = (new ActorRegistry(), CreateTestProbe());
        registry.Register<ActorKeys.Tools>(tools);
        registry.Register<ActorKeys.Gossip>(CreateTestProbe());
        var workers = Sys.ActorOf(
            ActorProps.Create(() =>
                new WorkersActor(new TaskServices(registry, null!, TimeProvider.System, null!), null!, () => new(TimeProvider.System, null), new Random(1))
            )
        );
        workers.Tell(new WorkerCommands.Serve("review", "Reviews code.", Amount.MicroUsdc(0), 1), TestActor);
        var definition = (await tools.ExpectMsgAsync<ToolCommands.Register>()).Definition;

        // Both causes of a withdrawal: the check for orphaned tools, and an earlier agent's reconnect timeout.
        workers.Tell(new ToolList([new DiscoveredTool(new(definition.Name), definition, "p", 0.5, 0, DiscoveryTiers.Registry)]));
        workers.Tell(new WorkersActor.ReconnectTimedOut("review"));
        workers.Tell(new WorkersActor.ReconnectTimedOut("orphan"));

        Assert.Equal(WorkerTags.TypePrefix + "orphan", (await tools.ExpectMsgAsync<ToolCommands.Unregister>()).Name);
    }
}

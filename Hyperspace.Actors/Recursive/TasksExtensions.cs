using Akka.Actor;
using Akka.DependencyInjection;
using Akka.Event;
using Akka.Hosting;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Network.Reputation;
using Hyperspace.Actors.Recursive.Common;
using Hyperspace.Actors.Recursive.Listing;
using Hyperspace.Actors.Recursive.Plans;
using Hyperspace.Actors.Recursive.Routing;
using Hyperspace.Actors.Recursive.Workers;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Files;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.Runtime.Models;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Actors.State;
using Hyperspace.Actors.Tools;
using Hyperspace.Actors.Tools.Discovery;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Inference;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Recursive;

/// <summary>Extension methods that add tasks to a peer.</summary>
public static class TasksExtensions
{
    /// <summary>
    /// Registers <see cref="ActorKeys.Tasks"/> and <see cref="ActorKeys.Workers"/>. Requires the <see cref="PeerIdentity"/>, <see cref="HybridClock"/>,
    /// <see cref="IRpc"/>, <see cref="IPeerDirectory"/> and <see cref="TimeProvider"/> services. Call <see cref="ReputationExtensions.AddTrust"/> and register
    /// <see cref="ActorKeys.Gossip"/> first. The actors for sessions, tools and learning can be registered later. The caller must also register
    /// <see cref="TaskOffers.Topic"/> as the validator for gossip topics with the prefix <see cref="Topics.TasksPrefix"/>.
    /// </summary>
    public static AkkaConfigurationBuilder WithTasks(this AkkaConfigurationBuilder builder)
    {
        // Created with the region and shared by the calling side and the workers.
        TaskNetwork? network = null;
        return builder
            .WithJournalFormat("hyperspace-tasks", SerializerIds.Tasks, TasksJournal.Format)
            .WithEntities<TaskActorKeys.TaskLists>(
                Component.Tasks,
                "task-lists",
                (system, registry, resolver) =>
                {
                    var options = resolver.GetService<PeerOptions>();
                    var archive = new TaskArchive(
                        options.DataDirectory,
                        TaskArchive.Shared.GetWriterFactory(options, Logging.GetLogger(system, typeof(TaskArchive)))
                    );
                    system.CloseAfterTermination(archive.Dispose);
                    return _ => ActorProps.Create(() => new TaskListActor(registry, archive));
                },
                _ => TaskListActor.EntityId
            )
            .WithEntities<TaskActorKeys.TaskRegion>(
                Component.Tasks,
                "tasks",
                (system, registry, resolver) =>
                {
                    var services = CreateServices(registry, resolver);
                    network = new TaskNetwork(
                        resolver.GetService<PeerIdentity>(),
                        resolver.GetService<HybridClock>(),
                        resolver.GetService<IRpc>(),
                        resolver.GetService<ISwitch>(),
                        resolver.GetService<ITrust>(),
                        registry,
                        resolver.GetService<ToolsRuntime>(),
                        services.Time,
                        CancelOnTermination(system)
                    );
                    var budget = new TaskBudget(services);
                    var tools = resolver.GetService<ToolsRuntime>();
                    var conversations = new ConversationStore(
                        resolver.GetService<PeerOptions>(),
                        resolver.GetService<PeerIdentity>(),
                        services.Time,
                        system.Log
                    );
                    system.CloseAfterTermination(conversations.Dispose);
                    var calls = new StepExecutor(
                        services,
                        new WorkerSelector(services, network, () => tools.Components.Services.Queue, Random.Shared),
                        network,
                        new StepMessages(tools, resolver.GetService<FileStore>(), conversations, resolver.GetService<ITaskPlaybooks>())
                    );
                    return id => ActorProps.Create(() => new TaskActor(id, services, budget, calls));
                },
                EntityExtensions.CreateIdExtractor<ITaskMessage>(message => message.TaskId.Value)
            )
            .WithActors(
                (system, registry, resolver) =>
                {
                    var tasks = registry.Get<TaskActorKeys.TaskRegion>();
                    var tools = resolver.GetService<ToolsRuntime>();
                    var list = registry.Get<TaskActorKeys.TaskLists>();
                    var services = CreateServices(registry, resolver);
                    var planner = resolver.GetService<PeerOptions>().Learning.Planner is { } model
                        ? new ModelPlanner(
                            ModelClients.CreateChatClient(model, resolver.GetService<IInference>),
                            services,
                            resolver.GetService<CachedTools>(),
                            model is ModelEndpoint { IsBilled: true }
                        )
                        : null;
                    registry.Register<ActorKeys.Tasks>(
                        system.StartChild(Component.Tasks, ActorProps.Create(() => new TasksActor(tasks, list, new(services), new(services), planner)), "tasks")
                    );
                    registry.Register<ActorKeys.Workers>(
                        system.StartChild(
                            Component.Tasks,
                            ActorProps.Create(() => new WorkersActor(services, network!, () => tools.Components.Seller.Slots, Random.Shared)),
                            "workers"
                        )
                    );
                    network!.RegisterHandlers();
                }
            );
    }

    private static TaskServices CreateServices(IReadOnlyActorRegistry registry, IDependencyResolver resolver)
    {
        var tools = resolver.GetService<ToolsRuntime>();
        return new(registry, resolver.GetService<IPeerDirectory>(), resolver.GetService<TimeProvider>(), resolver.GetService<OutcomeLog>(), () =>
            tools.Components.Services.Cancellations
        );
    }

    private static CancellationToken CancelOnTermination(ActorSystem system)
    {
        var stopping = new CancellationTokenSource();
        system.CloseAfterTermination(() =>
        {
            stopping.Cancel();
            stopping.Dispose();
        });
        return stopping.Token;
    }

    /// <summary>Creates an id for a new task. The id is registered as having no events yet, so that the task can start without reading the journal.</summary>
    public static TaskId NewTaskId(this ActorSystem system, SessionId? payer = null)
    {
        var id = new TaskId($"task_{Guid.CreateVersion7():N}");
        var unwritten = NewPersistenceIds.For(system);
        unwritten.Add(TaskActor.GetPersistenceId(id.Value));
        if (payer is null)
        {
            unwritten.Add(SessionActor.GetPersistenceId(TaskCommands.GetAccount(id, null).Value));
        }

        return id;
    }
}

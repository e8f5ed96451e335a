using Akka.Actor;
using Akka.DependencyInjection;
using Akka.Hosting;
using Hyperspace.Actors.Recursive.Common;
using Hyperspace.Actors.Recursive.Judging;
using Hyperspace.Actors.Recursive.Listing;
using Hyperspace.Actors.Recursive.Plans;
using Hyperspace.Actors.Recursive.Routing;
using Hyperspace.Actors.Recursive.Workers;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Models.Chat;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Actors.State;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Inference;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tasks;
using Microsoft.Extensions.DependencyInjection;

namespace Hyperspace.Actors.Recursive;

/// <summary>Extension methods that add tasks to a peer.</summary>
public static class TasksExtensions
{
    /// <summary>Registers the services that run and serve tasks.</summary>
    internal static IServiceCollection AddTasks(this IServiceCollection services, PeerOptions options)
    {
        services.AddSingleton<PeerTasks>();
        services.AddSingleton<TaskServices>();
        services.AddSingleton(s => ActivatorUtilities.CreateInstance<TaskNetwork>(s, CancelOnTermination(s.GetRequiredService<ActorSystem>())));
        services.AddStore(s => new TaskArchive(options.DataDirectory, TaskArchive.Shared.GetWriterFactory(options, s.GetLog(typeof(TaskArchive)))));
        services.AddStore(s => ActivatorUtilities.CreateInstance<ConversationStore>(s, s.GetRequiredService<ActorSystem>().Log));
        services.AddSingleton<TaskBudget>();
        services.AddSingleton<WorkerSelector>();
        services.AddSingleton<StepMessages>();
        services.AddSingleton<StepExecutor>();
        services.AddSingleton<Judge>();
        services.AddSingleton<SessionCanceler>();
        if (options.Learning.Planner is { } model)
        {
            services.AddSingleton(s =>
            {
                var client = ModelClient.Create(model, s.GetRequiredService<IInference>, s.GetRequiredService<TimeProvider>());
                return ActivatorUtilities.CreateInstance<ModelPlanner>(s, client, model is ModelEndpoint { IsBilled: true });
            });
        }

        return services;
    }

    /// <summary>
    /// Starts <see cref="ActorKeys.Tasks"/> and <see cref="ActorKeys.Workers"/>. Requires <see cref="AddTasks"/>, and <see cref="TaskOffers.Topic"/> as the
    /// validator for gossip topics with the prefix <see cref="Topics.TasksPrefix"/>.
    /// </summary>
    internal static AkkaConfigurationBuilder WithTasks(this AkkaConfigurationBuilder builder) =>
        builder
            .WithJournalFormat("hyperspace-tasks", SerializerIds.Tasks, TasksJournal.Format)
            .WithEntities<TaskActorKeys.TaskLists>(Component.Tasks, "task-lists", GetListProps, _ => TaskListActor.EntityId)
            .WithEntities<TaskActorKeys.TaskRegion>(Component.Tasks, "tasks", GetTaskProps, message => (message as ITaskMessage)?.TaskId.Value)
            .WithActors(StartTasks)
            .WithActors(StartWorkers);

    private static Func<string, Props> GetListProps(ActorSystem system, IActorRegistry registry, IDependencyResolver resolver)
    {
        var archive = resolver.GetRequiredService<TaskArchive>();
        return _ => ActorProps.Create(() => new TaskListActor(registry, archive));
    }

    private static Func<string, Props> GetTaskProps(ActorSystem system, IActorRegistry registry, IDependencyResolver resolver)
    {
        var services = resolver.GetRequiredService<TaskServices>();
        var budget = resolver.GetRequiredService<TaskBudget>();
        var executor = resolver.GetRequiredService<StepExecutor>();
        return id => ActorProps.Create(() => new TaskActor(id, services, budget, executor));
    }

    private static void StartTasks(ActorSystem system, IActorRegistry registry, IDependencyResolver resolver)
    {
        var tasks = registry.Get<TaskActorKeys.TaskRegion>();
        var list = registry.Get<TaskActorKeys.TaskLists>();
        var judge = resolver.GetRequiredService<Judge>();
        var canceler = resolver.GetRequiredService<SessionCanceler>();
        var planner = resolver.GetService<ModelPlanner>();
        var props = ActorProps.Create(() => new TasksActor(tasks, list, judge, canceler, planner));
        registry.Register<ActorKeys.Tasks>(system.StartChild(Component.Tasks, props, "tasks"));
    }

    private static void StartWorkers(ActorSystem system, IActorRegistry registry, IDependencyResolver resolver)
    {
        registry.Register<ActorKeys.Workers>(system.StartChild(Component.Tasks, resolver.Props<WorkersActor>(), "workers"));
        resolver.GetRequiredService<TaskNetwork>().RegisterHandlers();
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

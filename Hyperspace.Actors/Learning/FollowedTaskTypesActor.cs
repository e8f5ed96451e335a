using Akka.Actor;
using Akka.Event;
using Akka.Hosting;
using Akka.Persistence;
using Hyperspace.Actors.Learning.Journal;
using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Learning.Sharing;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Contracts;
using Hyperspace.Contracts.SelfImproving;

namespace Hyperspace.Actors.Learning;

/// <summary>
/// Persists two lists of task types: those that this peer follows (subscribes to), and those that it uses only privately or in circles. Requesting public
/// records discloses a task type, so this actor requests them only for followed task types. There is one instance per peer.
/// </summary>
internal sealed class FollowedTaskTypesActor : JournaledActor
{
    /// <summary>
    /// The maximum number of task types that a peer can follow. Each task type needs a small amount of memory, even while it is idle.
    /// </summary>
    public const int MaxTaskTypes = 1_024;

    /// <summary>The id of the singleton entity.</summary>
    public const string EntityId = "all";

    private readonly SortedSet<string> _followed = new(StringComparer.Ordinal);
    private readonly SortedSet<string> _private = new(StringComparer.Ordinal);
    private readonly IReadOnlyActorRegistry _registry;
    private readonly PublicExchange _exchange;
    private readonly PublicTaskTypes _public;

    public FollowedTaskTypesActor(IReadOnlyActorRegistry registry, PublicExchange exchange, LearningAccess access)
        : base("learning-followed", Journals.Default)
    {
        _registry = registry;
        _exchange = exchange;
        _public = access.TaskTypes;
        Recover<TaskTypeRemembered>(Apply);
        Recover<RecoveryCompleted>(_ => _followed.ToList().ForEach(taskType => exchange.Follow(TaskTypeRecords.Kind, taskType)));
        Command<TrajectoryCommands.Follow>(follow => Add(follow.TaskType, Sender, () =>
            {
                OnUsed(follow.TaskType);
                Sender.Tell(_followed.Contains(follow.TaskType) ? new TaskTypeFollowed(follow.TaskType) : TooMany);
            }));
        Command<TrajectoryCommands.GetContext>(get =>
        {
            if (get.IsTaskTypePublic || access.Share == ShareMode.Public)
            {
                Add(get.TaskType, Sender, () => CatchUp(get));
            }
            else
            {
                CatchUp(get);
            }
        });
        Command<TaskTypeUsed>(used =>
        {
            if (used.IsPublic)
            {
                Add(used.TaskType, ActorRefs.Nobody, () => OnUsed(used.TaskType));
            }
            else
            {
                OnAddPrivate(used);
            }
        });
        Command<FollowMessages.Used>(used => OnUsed(used.TaskType));
        Command<TrajectoryCommands.ListTaskTypes>(_ => Sender.Tell(new TrustedTaskTypes([.. _followed.Union(_private)])));
        Command<FollowMessages.StartAll>(_ => { });
        Command<StopEntity>(_ => Context.Stop(Self));
    }

    protected override object WriteFailedReply =>
        new Refusal(
            ErrorCodes.JournalFailed,
            "Failed to persist the list of task types that this peer follows. Check the disk or the database, then try again."
        );

    private static Refusal TooMany =>
        new(ErrorCodes.TooLarge, $"This peer already follows the maximum of {MaxTaskTypes} task types. Use one of the existing task types.");

    private void Apply(TaskTypeRemembered remembered)
    {
        (remembered.IsPrivate ? _private : _followed).Add(remembered.TaskType);
        if (!remembered.IsPrivate)
        {
            _public.Add(remembered.TaskType);
        }
    }

    private void Add(string taskType, IActorRef replyTo, Action then)
    {
        if (_followed.Count < MaxTaskTypes && !_followed.Contains(taskType))
        {
            PersistFor(replyTo, new TaskTypeRemembered { TaskType = taskType }, e =>
            {
                Apply(e);
                then();
            });
            return;
        }

        if (!_followed.Contains(taskType))
        {
            Log.Warning("Failed to follow task type {0}: {1}", taskType, TooMany.Message);
        }

        then();
    }

    private void OnUsed(string taskType)
    {
        if (_followed.Contains(taskType))
        {
            _exchange.Follow(TaskTypeRecords.Kind, taskType);
            _exchange.WantAsync(TaskTypeRecords.Kind, taskType).LogFailure(Log, "fetch public runs");
        }
    }

    // A context waits for the index on first use, and after the task type was idle for so long that its topic was left.
    private void CatchUp(TrajectoryCommands.GetContext request)
    {
        string[] subjects = _followed.Contains(request.TaskType) ? [request.TaskType] : [];
        _exchange
            .FetchAsync(TaskTypeRecords.Kind, subjects, RunExchangeLimits.TopicIdleTimeout, RunExchangeLimits.CatchUpTimeout)
            .PipeTo(_registry.Get<ActorKeys.Learning>(), Sender, _ => new FollowMessages.CaughtUp(request));
        OnUsed(request.TaskType);
    }

    // A task type beyond the limit still works. It is only missing from the list.
    private void OnAddPrivate(TaskTypeUsed command)
    {
        if (_private.Count < MaxTaskTypes && !_private.Contains(command.TaskType) && !_followed.Contains(command.TaskType))
        {
            PersistFor(ActorRefs.Nobody, new TaskTypeRemembered { TaskType = command.TaskType, IsPrivate = true }, Apply);
        }
    }
}

using Akka.Actor;
using Akka.Hosting;
using Akka.Persistence;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Learning.Journal;
using Hyperspace.Actors.Persistence.Journal;
using Hyperspace.Contracts;
using Hyperspace.Contracts.SelfImproving;

namespace Hyperspace.Actors.Learning;

/// <summary>
/// Persists two lists of task types: those that this peer follows (subscribes to), and those that it uses only privately or in circles. Also keeps an actor
/// running for each followed task type. There is one instance per peer.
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

    public FollowedTaskTypesActor(IReadOnlyActorRegistry registry)
        : base("learning-followed", Journals.Default)
    {
        _registry = registry;
        Recover<TaskTypeRemembered>(e => (e.IsPrivate ? _private : _followed).Add(e.TaskType));
        Recover<RecoveryCompleted>(_ => StartAll());
        Command<FollowMessages.AddFollowed>(OnAddFollowed);
        Command<FollowMessages.AddPrivate>(OnAddPrivate);
        Command<TrajectoryCommands.ListTaskTypes>(_ => Sender.Tell(new TrustedTaskTypes([.. _followed.Union(_private)])));
        Command<FollowMessages.GetFollowStatus>(ask => Sender.Tell(new FollowMessages.FollowStatus(ask.TaskType, _followed.Contains(ask.TaskType))));
        Command<TaskTypeMessages.IndexRecordStored>(stored =>
        {
            if (_followed.Contains(stored.TaskType))
            {
                _registry.Get<LearningExtensions.TaskTypes>().Tell(stored);
            }
        });
        Command<FollowMessages.StartAll>(_ => StartAll());
        Command<StopEntity>(_ => Context.Stop(Self));
    }

    protected override object WriteFailedReply =>
        new FollowMessages.Refused(
            new Refusal(
                ErrorCodes.JournalFailed,
                "Failed to persist the list of task types that this peer follows. Check the disk or the database, then try again."
            )
        );

    private void OnAddFollowed(FollowMessages.AddFollowed command)
    {
        if (_followed.Contains(command.TaskType))
        {
            Sender.Tell(new FollowMessages.FollowedAdded(command.TaskType));
        }
        else if (_followed.Count >= MaxTaskTypes)
        {
            Sender.Tell(
                new FollowMessages.Refused(
                    new Refusal(ErrorCodes.TooLarge, $"This peer already follows the maximum of {MaxTaskTypes} task types. Use one of the existing task types.")
                )
            );
        }
        else
        {
            Persist(new TaskTypeRemembered { TaskType = command.TaskType }, e =>
            {
                _followed.Add(e.TaskType);
                Sender.Tell(new FollowMessages.FollowedAdded(e.TaskType));
            });
        }
    }

    // A task type beyond the limit still works. It is only missing from the list.
    private void OnAddPrivate(FollowMessages.AddPrivate command)
    {
        if (_private.Count < MaxTaskTypes && !_private.Contains(command.TaskType) && !_followed.Contains(command.TaskType))
        {
            PersistFor(ActorRefs.Nobody, new TaskTypeRemembered { TaskType = command.TaskType, IsPrivate = true }, e => _private.Add(e.TaskType));
        }
    }

    private void StartAll()
    {
        foreach (var taskType in _followed)
        {
            _registry.Get<LearningExtensions.TaskTypes>().Tell(new TaskTypeMessages.Start(taskType));
        }
    }
}

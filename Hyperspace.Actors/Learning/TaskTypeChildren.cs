using Akka.Actor;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Runtime.Engine;

namespace Hyperspace.Actors.Learning;

/// <summary>
/// A task type's memory-intensive child actors. They are started together when the task type is loaded into memory, and stopped together when it is unloaded.
/// </summary>
internal sealed class TaskTypeChildren
{
    private int _running = 3;
    private bool _haveRunsStopped;

    /// <summary>Starts and watches the child actors of a task type. Their parent is the actor that owns <paramref name="context"/>.</summary>
    public TaskTypeChildren(IActorContext context, Props runs, Props playbook, Func<IActorRef, Props> contexts)
    {
        Runs = context.Watch(context.ActorOf(runs, "runs"));
        Playbook = context.Watch(context.ActorOf(playbook, "playbook"));
        Contexts = context.Watch(context.ActorOf(contexts(Runs), "contexts"));
    }

    /// <summary>The actor that holds the task type's runs in memory.</summary>
    public IActorRef Runs { get; }

    /// <summary>The actor that maintains the playbook.</summary>
    public IActorRef Playbook { get; }

    /// <summary>The actor that selects the playbook lessons and example runs to give to an agent. It also tracks whether the agent then succeeds.</summary>
    public IActorRef Contexts { get; }

    /// <summary>Whether the child actors are stopping.</summary>
    public bool IsStopping { get; private set; }

    /// <summary>Stops the child actors in sequence, so that each can finish its work and pass the results to the next.</summary>
    public void Stop()
    {
        if (!IsStopping)
        {
            IsStopping = true;
            Contexts.Tell(new TrajectoryMessages.StopRuns());
        }
    }

    /// <summary>Handles the termination of a child and stops the next child in the sequence. Returns true when all of the children have stopped.</summary>
    public bool OnStopped(IActorRef child)
    {
        _haveRunsStopped |= child.Equals(Runs);
        if (child.Equals(Contexts) && !_haveRunsStopped)
        {
            // The contexts actor failed, for example during recovery, and may not have passed on the request to stop.
            Runs.Tell(StopEntity.Instance);
        }

        // The order follows the data flow: a run credits its context, and a context reads the playbook.
        var next = child switch
        {
            _ when child.Equals(Runs) => Contexts,
            _ when child.Equals(Contexts) => Playbook,
            _ => null,
        };
        next?.Tell(StopEntity.Instance);
        return --_running == 0;
    }
}

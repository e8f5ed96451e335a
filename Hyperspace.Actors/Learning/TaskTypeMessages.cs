using Akka.Actor;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Learning.Trajectories;
using Hyperspace.Contracts.SelfImproving;

namespace Hyperspace.Actors.Learning;

/// <summary>Internal messages between the learning actors.</summary>
internal static class TaskTypeMessages
{
    /// <summary>A request for a context, for which new runs were just read from the index. The runs are ranked before the request is served.</summary>
    public sealed record CaughtUp(string TaskType, TrajectoryCommands.GetContext Request) : ITaskTypeMessage;

    /// <summary>A message that tells a task type's actor to finish processing the runs that were recorded before a crash.</summary>
    public sealed record ResumeRuns(string TaskType) : ITaskTypeMessage;

    /// <summary>Delivers a circle's records of one type other than runs. The reply is <see cref="TrajectoryMessages.Ingested"/> or a refusal.</summary>
    public sealed record CircleRecordsReceived(string TaskType, IReadOnlyList<SignedEnvelope> Envelopes) : ITaskTypeMessage;

    /// <summary>Requests the trusted lessons and example runs of a task type. The reply is <see cref="Catalog.TaskTypeEntries"/> or a refusal.</summary>
    public sealed record GetCatalogEntries(string TaskType) : ITaskTypeMessage;

    /// <summary>A message that delivers verified records from other peers to the child actor that stores them.</summary>
    /// <param name="Envelopes">The envelopes, in order of arrival.</param>
    /// <param name="ReplyTo">
    /// The actor that receives <see cref="TrajectoryMessages.Ingested"/> after the new envelopes are persisted, or a refusal. Null if no reply is needed.
    /// </param>
    public sealed record Ingest(IReadOnlyList<SignedEnvelope> Envelopes, IActorRef? ReplyTo = null)
    {
        /// <summary>Creates a message with a single envelope and no reply.</summary>
        public Ingest(SignedEnvelope envelope)
            : this([envelope]) { }

        /// <summary>Confirms that the envelopes were processed.</summary>
        public void Acknowledge() => ReplyTo?.Tell(new TrajectoryMessages.Ingested());
    }
}

/// <summary>A message for the actor that maintains the list of followed task types.</summary>
internal interface IFollowMessage;

/// <summary>The messages of the actor that maintains the list of followed task types.</summary>
internal static class FollowMessages
{
    /// <summary>A message that permanently adds a task type to those that this peer follows (subscribes to). There is no reply.</summary>
    public sealed record AddFollowed(string TaskType) : IFollowMessage;

    /// <summary>A message that lists a task type locally without subscribing to it, so that strangers do not learn its name. There is no reply.</summary>
    public sealed record AddPrivate(string TaskType) : IFollowMessage;

    /// <summary>Reports a request for a task type. If the task type is followed, its public records are kept up to date. There is no reply.</summary>
    public sealed record Used(string TaskType) : IFollowMessage;

    /// <summary>A message that starts the actor, which then subscribes to the followed task types.</summary>
    public sealed record StartAll : IFollowMessage;
}

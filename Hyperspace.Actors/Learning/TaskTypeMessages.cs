using Akka.Actor;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Learning.Trajectories;
using Hyperspace.Contracts.SelfImproving;

namespace Hyperspace.Actors.Learning;

/// <summary>Internal messages between the learning actors.</summary>
internal static class TaskTypeMessages
{
    /// <summary>
    /// A message that starts a task type's actor, which then checks its gossip subscription. Sent every minute for task types that this peer follows.
    /// </summary>
    public sealed record Start(string TaskType) : ITaskTypeMessage;

    /// <summary>A message that tells a task type's actor to finish processing the runs that were recorded before a crash.</summary>
    public sealed record ResumeRuns(string TaskType) : ITaskTypeMessage;

    /// <summary>Reports that runs from a circle were written to the store.</summary>
    public sealed record CircleRunsStored(string TaskType, IReadOnlyList<StoredTrajectory> Runs) : ITaskTypeMessage;

    /// <summary>Delivers a circle's records of one type other than runs. The reply is <see cref="TrajectoryMessages.Ingested"/> or a refusal.</summary>
    public sealed record CircleRecordsReceived(string TaskType, IReadOnlyList<SignedEnvelope> Envelopes) : ITaskTypeMessage;

    /// <summary>Requests the trusted lessons and example runs of a task type. The reply is <see cref="Catalog.TaskTypeEntries"/> or a refusal.</summary>
    public sealed record GetCatalogEntries(string TaskType) : ITaskTypeMessage;

    /// <summary>
    /// Delivers a valid public record that this peer stores as an index peer. <c>FollowedTaskTypesActor</c> forwards the message to the task type's actor
    /// if the task type is followed.
    /// </summary>
    public sealed record IndexRecordStored(string TaskType, SignedEnvelope Envelope) : ITaskTypeMessage, IFollowMessage;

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
    /// <summary>
    /// A message that permanently adds a task type to those that this peer follows (subscribes to). The reply is <see cref="FollowedAdded"/> or
    /// <see cref="Refused"/>.
    /// </summary>
    public sealed record AddFollowed(string TaskType) : IFollowMessage;

    /// <summary>A message that lists a task type locally without subscribing to it, so that strangers do not learn its name. There is no reply.</summary>
    public sealed record AddPrivate(string TaskType) : IFollowMessage;

    /// <summary>A message that asks whether this peer follows (subscribes to) a task type. The reply is <see cref="FollowStatus"/>.</summary>
    public sealed record GetFollowStatus(string TaskType) : IFollowMessage;

    /// <summary>A reply that confirms that the task type was saved in the list of followed task types.</summary>
    public sealed record FollowedAdded(string TaskType);

    /// <summary>Reports that the task type could not be followed.</summary>
    public sealed record Refused(Contracts.Refusal Refusal);

    /// <summary>Reports whether a task type is followed.</summary>
    public sealed record FollowStatus(string TaskType, bool IsFollowed);

    /// <summary>A message that starts an actor for each task type that this peer follows, unless that actor is already running.</summary>
    public sealed record StartAll : IFollowMessage;
}

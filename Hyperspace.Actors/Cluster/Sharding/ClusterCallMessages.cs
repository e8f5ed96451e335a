using Hyperspace.Actors.Cluster.Transport;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Cluster.Sharding;

/// <summary>
/// A message that starts, cancels or checks a call in another process of this peer. <see cref="OutboundCalls"/> sends the message, and the receiving actor
/// passes it to <see cref="InboundCalls"/>.
/// </summary>
internal interface ICallCommand : IInternalMessage
{
    /// <summary>
    /// The id of the entity that determines where the call runs. The call runs in the process that hosts this entity, or in the leader process if the id is
    /// empty.
    /// </summary>
    string EntityId { get; }
}

/// <summary>The commands for calls between the processes of a peer. A call is identified by its sender and its call id.</summary>
internal static class CallCommands
{
    /// <summary>
    /// A message that starts a call in another process. The replies are any number of <see cref="CallEvents.PartSent"/> events followed by one final event.
    /// </summary>
    public sealed record Begin(string EntityId, long CallId, IInternalMessage Request, string? Traceparent) : ICallCommand;

    /// <summary>A message that cancels a call because the caller has stopped waiting for the response.</summary>
    public sealed record Cancel(string EntityId, long CallId) : ICallCommand;

    /// <summary>
    /// A message that checks whether a call is still running. The reply is <see cref="CallEvents.Failed"/> if the receiving process is not running the call,
    /// for example because the target entity has moved.
    /// </summary>
    public sealed record Check(string EntityId, long CallId) : ICallCommand;
}

/// <summary>An event that reports on a call between processes. The process that runs the call sends the event to the caller.</summary>
internal interface ICallEvent : IInternalMessage
{
    /// <summary>The id that the caller assigned to the call.</summary>
    long CallId { get; }
}

/// <summary>
/// A message that carries part of a response between processes and may be large. After sending a large part, the handler waits for the caller's
/// acknowledgment. This ensures that data in transit counts toward the handler's limit on response size.
/// </summary>
internal interface ILargePart : IInternalMessage
{
    /// <summary>Whether this part of a response is large and must be acknowledged.</summary>
    bool IsLarge { get; }
}

/// <summary>The events for calls between the processes of a peer.</summary>
internal static class CallEvents
{
    /// <summary>Carries one part of the response.</summary>
    public sealed record PartSent(long CallId, object Part) : ICallEvent;

    /// <summary>A message in which the caller acknowledges that it received a large response part. See <see cref="ILargePart"/>.</summary>
    public sealed record PartReceived : IInternalMessage;

    /// <summary>The call completed and all response parts were sent.</summary>
    public sealed record Completed(long CallId) : ICallEvent;

    /// <summary>
    /// A reply that reports that a call was not started, because the process that received it is leaving the cluster. The call's target entity is about to move
    /// to another process.
    /// </summary>
    public sealed record Declined(long CallId) : ICallEvent;

    /// <summary>The call failed with an <see cref="RpcStatus"/>.</summary>
    public sealed record Failed(long CallId, int Status, string Message) : ICallEvent
    {
        /// <summary>
        /// Creates the failure event for a call that was lost. A call is lost when the process that runs it stops, or when the target entity moves to another
        /// process.
        /// </summary>
        public static Failed Lost(long callId) =>
            new(callId, (int)RpcStatus.Unavailable, "The provider's process stopped while serving the call. Retry with the same request id.");
    }
}

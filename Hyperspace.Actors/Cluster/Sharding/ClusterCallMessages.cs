using Hyperspace.Actors.Cluster.Transport;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Cluster.Sharding;

/// <summary>
/// A command from <see cref="OutboundCalls"/> to the process that serves a call. The receiving actor passes it to <see cref="InboundCalls"/>.
/// </summary>
internal interface ICallCommand : IInternalMessage
{
    /// <summary>The id of the entity whose process serves the call, or an empty string for the gateway.</summary>
    string EntityId { get; }
}

/// <summary>The commands for calls between the processes of a peer. A call is identified by its sender and its call id.</summary>
internal static class CallCommands
{
    /// <summary>Starts a call. The replies are any number of <see cref="CallEvents.PartSent"/> events followed by one final event.</summary>
    public sealed record Begin(string EntityId, long CallId, IInternalMessage Request, string? Traceparent) : ICallCommand;

    /// <summary>Cancels a call whose caller is no longer waiting for it.</summary>
    public sealed record Cancel(string EntityId, long CallId) : ICallCommand;

    /// <summary>
    /// Checks that a call is still running. The reply is <see cref="CallEvents.Failed"/> if the process that now hosts the entity is not serving the call.
    /// </summary>
    public sealed record Check(string EntityId, long CallId) : ICallCommand;
}

/// <summary>An event that the process serving a call sends to the caller.</summary>
internal interface ICallEvent : IInternalMessage
{
    /// <summary>The id that the caller assigned to the call.</summary>
    long CallId { get; }
}

/// <summary>
/// A response part that may be large. The handler resumes only after the caller acknowledges a large part, so the handler's own accounting also bounds the data
/// in transit.
/// </summary>
internal interface ILargePart : IInternalMessage
{
    /// <summary>Whether this part is large and must be acknowledged.</summary>
    bool IsLarge { get; }
}

/// <summary>The events for calls between the processes of a peer.</summary>
internal static class CallEvents
{
    /// <summary>Carries one part of the response.</summary>
    public sealed record PartSent(long CallId, object Part) : ICallEvent;

    /// <summary>The caller's acknowledgment of a large <see cref="ILargePart"/>.</summary>
    public sealed record PartReceived : IInternalMessage;

    /// <summary>The call completed and all response parts were sent.</summary>
    public sealed record Completed(long CallId) : ICallEvent;

    /// <summary>The call was not started because the process is leaving the cluster and the entity is about to move.</summary>
    public sealed record Declined(long CallId) : ICallEvent;

    /// <summary>The call failed with an <see cref="RpcStatus"/>.</summary>
    public sealed record Failed(long CallId, int Status, string Message) : ICallEvent
    {
        /// <summary>Creates the failure for a call whose serving process has stopped or no longer hosts the entity.</summary>
        public static Failed Lost(long callId) =>
            new(callId, (int)RpcStatus.Unavailable, "The provider's process stopped while serving the call. Retry with the same request id.");
    }
}

using Hyperspace.Actors.Runtime.Cluster.Transport;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Runtime.Cluster.Sharding;

/// <summary>A message from <see cref="OutboundCalls"/> to another process's <see cref="InboundCalls"/>.</summary>
internal interface ICallCommand : IInternalMessage;

/// <summary>The commands for calls between the processes of a peer. A call is identified by its sender and its call id.</summary>
internal static class CallCommands
{
    /// <summary>Starts a call. The replies are any number of <see cref="CallEvents.PartSent"/> events followed by one final event.</summary>
    public sealed record Begin(long CallId, IInternalMessage Request, string? Traceparent) : ICallCommand;

    /// <summary>Cancels a call because the caller has stopped waiting for the response.</summary>
    public sealed record Cancel(long CallId) : ICallCommand;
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
internal interface IResponsePart : IInternalMessage
{
    /// <summary>Whether this part of a response is large and must be acknowledged.</summary>
    bool IsLarge { get; }

    /// <summary>Whether this part ends the response, so that it can travel with the final event.</summary>
    bool IsLast { get; }
}

/// <summary>The events for calls between the processes of a peer.</summary>
internal static class CallEvents
{
    /// <summary>Carries one part of the response.</summary>
    public sealed record PartSent(long CallId, object Part) : ICallEvent;

    /// <summary>A message in which the caller acknowledges that it received a large response part. See <see cref="IResponsePart"/>.</summary>
    public sealed record PartReceived : IInternalMessage;

    /// <summary>The call completed. Carries the last part of the response, unless that part was already sent.</summary>
    public sealed record Completed(long CallId, object? Part = null) : ICallEvent;

    /// <summary>The call failed with an <see cref="RpcStatus"/>.</summary>
    public sealed record Failed(long CallId, int Status, string Message) : ICallEvent
    {
        /// <summary>Creates the failure event for a call whose process stopped.</summary>
        public static Failed Lost(long callId) =>
            new(callId, (int)RpcStatus.Unavailable, "The provider's process stopped while serving the call. Retry with the same request id.");
    }
}

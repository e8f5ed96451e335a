using Hyperspace.Actors.Cluster.Transport;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Cluster.Sharding;

/// <summary>What <see cref="OutboundCalls"/> tell the process that serves a call. Whoever gets one hands it to <see cref="InboundCalls"/>.</summary>
internal interface ICallCommand : IInternalMessage
{
    /// <summary>The entity whose process serves the call; empty for the gateway.</summary>
    string EntityId { get; }
}

/// <summary>Commands of calls between processes. A call is known by its sender and its number.</summary>
internal static class CallCommands
{
    /// <summary>Answered with any number of <see cref="CallEvents.Answered"/>, and then one other event.</summary>
    public sealed record Begin(string EntityId, long Call, IInternalMessage Request, string? Traceparent) : ICallCommand;

    /// <summary>Nobody waits for the call any more.</summary>
    public sealed record Cancel(string EntityId, long Call) : ICallCommand;

    /// <summary>Answered with <see cref="CallEvents.Failed"/> when the call is not served where its entity is now.</summary>
    public sealed record Check(string EntityId, long Call) : ICallCommand;
}

/// <summary>What the process that serves a call tells its caller.</summary>
internal interface ICallEvent : IInternalMessage
{
    /// <summary>The caller's number of the call.</summary>
    long Call { get; }
}

/// <summary>A part of an answer that may be large. Its handler goes on when it has arrived, so that what it counts for it bounds what is on its way.</summary>
internal interface ILargePart : IInternalMessage
{
    /// <summary>Whether this one is.</summary>
    bool IsLarge { get; }
}

/// <summary>Events of calls between processes.</summary>
internal static class CallEvents
{
    /// <summary>A part of the answer.</summary>
    public sealed record Answered(long Call, object Part) : ICallEvent;

    /// <summary>The caller's answer to an <see cref="ILargePart"/>.</summary>
    public sealed record Received : IInternalMessage;

    /// <summary>All parts were sent.</summary>
    public sealed record Ended(long Call) : ICallEvent;

    /// <summary>Nothing was done, since the process leaves: the entity is about to move.</summary>
    public sealed record Declined(long Call) : ICallEvent;

    /// <summary>It failed with an <see cref="RpcStatus"/>.</summary>
    public sealed record Failed(long Call, int Status, string Message) : ICallEvent
    {
        /// <summary>The process that served it has ended, or has given its entity up.</summary>
        public static Failed Lost(long call) =>
            new(call, (int)RpcStatus.Unavailable, "The process of the peer that served the call has ended; ask again with the same request id.");
    }
}

using Google.Protobuf;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Cluster.Transport;
using Hyperspace.Actors.Tools.Sales;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Tools.Followers;

/// <summary>Forwards a repeated <c>tool.invoke</c> request to the follower that was paid for it, which returns <see cref="InvocationFrame"/>s.</summary>
internal sealed record JoinInvocation(string Caller, byte[] Payload, DateTimeOffset Deadline) : IInternalMessage;

/// <summary>Forwards <c>tool.stop</c> to the follower that was paid for the call. The response is empty.</summary>
internal sealed record StopInvocation(string Caller, string RequestId, bool KeepsChargedRun) : IInternalMessage;

/// <summary>A response frame of <c>tool.invoke</c>.</summary>
internal sealed record InvocationFrame(byte[] Payload, bool IsLast) : IResponsePart
{
    public bool IsLarge => Payload.Length >= UnsentResponseLimiter.LargeThresholdBytes;

    /// <summary>Wraps a serialized frame. Only the frame's first tag is parsed, because a result can be large.</summary>
    public static InvocationFrame From(byte[] payload) =>
        new(
            payload,
            WireFormat.GetTagFieldNumber(payload[0]) is not (ToolInvocationFrame.PaymentAcceptedFieldNumber or ToolInvocationFrame.ProgressFieldNumber)
        );
}

/// <summary>
/// Asks a follower to run an MCP tool for a validated call. The follower returns progress and a <see cref="ToolRan"/>, or nothing to decline.
/// </summary>
internal sealed record RunTool(string Caller, string RequestId, string Tool, string Configuration, string Parameters, TermsVersion Version) : IInternalMessage;

/// <summary>The result of <see cref="RunTool"/>.</summary>
internal sealed record ToolRan(ToolOutcome Outcome) : IInternalMessage;

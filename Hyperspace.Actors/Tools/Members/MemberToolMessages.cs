using Google.Protobuf;
using Hyperspace.Actors.Cluster.Sharding;
using Hyperspace.Actors.Cluster.Transport;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Runners;
using Hyperspace.Actors.Tools.Sales;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Tools.Members;

/// <summary>The details that a member needs to accept or decline a call.</summary>
/// <param name="Caller">The caller's id, which the leader has authenticated.</param>
/// <param name="RequestId">The id that the caller chose for the call.</param>
/// <param name="Tool">The tool's name.</param>
/// <param name="ToolsVersion">The leader's version of <see cref="PeerCluster.Tools"/>.</param>
/// <param name="CirclesVersion">The leader's version of <see cref="PeerCluster.Circles"/>.</param>
internal sealed record WorkHeader(string Caller, string RequestId, string Tool, long ToolsVersion, long CirclesVersion) : IInternalMessage
{
    public static WorkHeader Create(PeerCluster leader, CallKey call, string tool) =>
        new(call.Caller, call.RequestId, tool, leader.Tools.Version, leader.Circles.Version);

    public CallKey GetKey() => new(Caller, RequestId);
}

/// <summary>Asks a member to serve a serialized <c>tool.invoke</c> request. The member returns <see cref="InvocationFrame"/>s, or nothing to decline.</summary>
internal sealed record ServeInvocation(WorkHeader Header, byte[] Payload, DateTimeOffset Deadline) : IInternalMessage;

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

/// <summary>Asks a member to run an MCP tool for a validated call. The member returns progress and a <see cref="ToolRan"/>, or nothing to decline.</summary>
internal sealed record RunTool(WorkHeader Header, string Configuration, string Parameters) : IInternalMessage;

/// <summary>The result of <see cref="RunTool"/>.</summary>
internal sealed record ToolRan(ToolOutcome Outcome) : IInternalMessage;

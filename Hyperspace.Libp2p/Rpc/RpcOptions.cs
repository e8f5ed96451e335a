using Hyperspace.Libp2p.Traffic;

namespace Hyperspace.Libp2p.Rpc;

/// <summary>Options for <see cref="RpcService"/>.</summary>
public sealed record RpcOptions
{
    /// <inheritdoc cref="RpcLimits.MaxRequestBytes"/>
    public int MaxRequestBytes { get; init; } = RpcLimits.MaxRequestBytes;

    /// <inheritdoc cref="RpcLimits.MaxFrameBytes"/>
    public int MaxFrameBytes { get; init; } = RpcLimits.MaxFrameBytes;

    /// <inheritdoc cref="RpcLimits.MaxCallsPerPeer"/>
    public int MaxCallsPerPeer { get; init; } = RpcLimits.MaxCallsPerPeer;

    /// <inheritdoc cref="RpcLimits.MaxCalls"/>
    public int MaxCalls { get; init; } = RpcLimits.MaxCalls;

    /// <inheritdoc cref="RpcLimits.MaxDeadline"/>
    public TimeSpan MaxDeadline { get; init; } = RpcLimits.MaxDeadline;

    /// <summary>
    /// The RPC methods for which a new trace is started if the caller sends no trace context. Other methods are traced only as part of the caller's trace.
    /// </summary>
    public IReadOnlySet<string> RootTraceMethods { get; init; } = new HashSet<string>();

    /// <summary>The methods whose calls may last up to <see cref="RpcLimits.MaxLongRunningDeadline"/> instead of <see cref="MaxDeadline"/>.</summary>
    public IReadOnlySet<string> LongRunningMethods { get; init; } = new HashSet<string>();

    /// <summary>The methods that transfer bulk data in the background. They are never called over a limited circuit.</summary>
    public IReadOnlySet<string> BulkMethods { get; init; } = new HashSet<string>();

    /// <summary>The methods whose response frames are valid only until the caller requests the next, so that a long response leaves no garbage.</summary>
    public IReadOnlySet<string> BufferReusingMethods { get; init; } = new HashSet<string>();

    /// <summary>The methods that the <see cref="RelayCap"/> neither counts nor refuses.</summary>
    public IReadOnlySet<string> UncappedMethods { get; init; } = new HashSet<string>();

    /// <summary>
    /// A function that receives the peer and the error message when a call's stream cannot be opened, and returns the message to report instead. Applications
    /// use it to name the cause and the remedy.
    /// </summary>
    public Func<PeerId, string, string>? ExplainOpenFailure { get; init; }

    /// <summary>
    /// A task that completes when the application has registered all its handlers. Until then, a call to an unknown method waits for up to
    /// <see cref="RequestTimeout"/>, because the caller would take <see cref="RpcStatus.Unimplemented"/> as final.
    /// </summary>
    public Task HandlersRegistered { get; init; } = Task.CompletedTask;

    /// <summary>
    /// A function that receives the remote peer, the method and whether the call is inbound, and returns the kind of the call's traffic. A call of the kind
    /// <see cref="TrafficKind.Served"/> is rejected while the budget is spent. By default, every call is exempt.
    /// </summary>
    public Func<PeerId, string, bool, TrafficKind> GetTrafficKind { get; init; } = static (_, _, _) => TrafficKind.Exempt;

    /// <summary>
    /// A function that receives the caller, the method and the request's size in bytes, before the payload is read. It throws <see cref="RpcException"/> to
    /// reject the call. By default, every call is allowed.
    /// </summary>
    public Func<PeerId, string, int, CancellationToken, ValueTask> AuthorizeAsync { get; init; } = static (_, _, _, _) => default;

    /// <summary>The methods that this peer calls only at its user's request. Their responses do not count toward the strangers' pool.</summary>
    public IReadOnlySet<string> UserMethods { get; init; } = new HashSet<string>();

    /// <inheritdoc cref="RpcLimits.RequestTimeout"/>
    public TimeSpan RequestTimeout { get; init; } = RpcLimits.RequestTimeout;

    internal RelayUse GetRelayUse(string method)
    {
        if (UserMethods.Contains(method))
        {
            return RelayUse.Call;
        }

        return UncappedMethods.Contains(method) ? RelayUse.Control : RelayUse.Data;
    }

    internal TimeSpan GetMaxDeadline(string method) => LongRunningMethods.Contains(method) ? RpcLimits.MaxLongRunningDeadline : MaxDeadline;
}

namespace Hyperspace.Libp2p.Rpc;

/// <summary>Resource limits for RPCs between peers.</summary>
public static class RpcLimits
{
    /// <summary>The maximum size of a request payload that is sent or accepted, in bytes. The payload is buffered in full.</summary>
    public const int MaxRequestBytes = 4 * 1024 * 1024;

    /// <summary>The maximum payload size of a response frame, in bytes. Each frame is buffered in full. Larger responses use several frames.</summary>
    public const int MaxFrameBytes = 4 * 1024 * 1024;

    /// <summary>
    /// The maximum number of concurrent inbound calls from one peer. This is a quarter of <see cref="MaxCalls"/>, so that one peer cannot use all capacity.
    /// Further calls fail with RESOURCE_EXHAUSTED.
    /// </summary>
    public const int MaxCallsPerPeer = 256;

    /// <summary>The maximum number of concurrent inbound calls from all trusted peers. Further calls fail with RESOURCE_EXHAUSTED.</summary>
    public const int MaxCalls = 1024;

    /// <summary>The maximum length of a method name, in UTF-16 code units.</summary>
    public const int MaxMethodLength = 128;

    /// <summary>
    /// The maximum time allowed for a call. Both the caller and the callee reduce a longer deadline to this value. A caller that needs more time must repeat
    /// the call.
    /// </summary>
    public static readonly TimeSpan MaxDeadline = TimeSpan.FromMinutes(10);

    /// <summary>The maximum time allowed for a call of a method in <see cref="RpcOptions.LongRunningMethods"/>.</summary>
    public static readonly TimeSpan MaxLongRunningDeadline = TimeSpan.FromHours(1);

    /// <summary>The number of transferred bytes that restart an idle timeout. With a timeout of 30 s, the minimum rate is about 2 kB per second.</summary>
    public const int ProgressBytes = MessageFraming.ProgressBytes;

    /// <summary>The timeout for receiving a request, or its next <see cref="ProgressBytes"/> bytes.</summary>
    public static readonly TimeSpan RequestTimeout = TimeSpan.FromSeconds(30);

    /// <summary>The maximum number of call ids that a callee remembers in order to serve a repeated request only once.</summary>
    public const int MaxRememberedCalls = 16_384;

    /// <summary>The time for which a callee remembers a call id.</summary>
    public static readonly TimeSpan CallIdRetention = TimeSpan.FromMinutes(2);

    /// <summary>
    /// The maximum number of inbound calls per minute that are traced for one calling peer. Without this limit, the caller alone would decide how many calls
    /// are traced.
    /// </summary>
    public const int TracesPerMinutePerPeer = 60;

    /// <summary>The maximum total number of traced inbound calls per minute.</summary>
    public const int TracesPerMinute = 600;
}

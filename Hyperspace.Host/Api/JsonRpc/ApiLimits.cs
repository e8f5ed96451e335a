using Hyperspace.Client.Remoting;

namespace Hyperspace.Host.Api.JsonRpc;

/// <summary>Per-client limits of the local API.</summary>
internal static class ApiLimits
{
    /// <summary>The maximum size of an HTTP or WebSocket request, in bytes. A request is fully buffered before it is parsed.</summary>
    public const int MaxRequestBytes = 4 * 1024 * 1024;

    /// <summary>The maximum number of calls in a batch. The calls run concurrently.</summary>
    public const int MaxBatchCalls = 256;

    /// <summary>The maximum number of topics that one client can subscribe to.</summary>
    public const int MaxSubscriptions = 256;

    /// <summary>
    /// The maximum number of concurrent calls per WebSocket. A call counts until its response has been sent. At the limit, no further requests are read until a
    /// call finishes.
    /// </summary>
    public const int MaxConcurrentCalls = 64;

    /// <summary>
    /// The maximum number of outgoing messages queued for a slow client. When the queue is full, notifications are dropped, while responses wait for space in
    /// the queue.
    /// </summary>
    public const int MaxQueuedMessages = 1024;

    /// <summary>The maximum number of interrupted calls that are retained for retries, across all clients. The oldest call is evicted first.</summary>
    public const int MaxInterruptedCalls = 128;

    /// <summary>How long the result of an interrupted call is retained so that a retry can return it.</summary>
    public static readonly TimeSpan InterruptedCallRetention = TimeSpan.FromMinutes(10);

    /// <summary>The time for which every MCP client is expected to wait for a response. A repeated call returns an ID after this time.</summary>
    public static readonly TimeSpan ShortestMcpWait = TimeSpan.FromSeconds(4);

    /// <summary>How long after the end of a slower MCP call its first repeat returns the same result.</summary>
    public static readonly TimeSpan McpRepeatWindow = TimeSpan.FromSeconds(30);

    /// <summary>The maximum number of slow or interrupted MCP calls whose results are retained for repeats. The oldest is evicted first.</summary>
    public const int MaxRetainedMcpResults = 1024;

    /// <summary>The maximum number of tools that an MCP client pins.</summary>
    public const int MaxPinnedTools = 256;

    /// <summary>The maximum size of a remote actor system's request, and of each response and notification, in bytes.</summary>
    public const int MaxRemoteMessageBytes = FrameTransport.MaxBodyBytes;

    /// <summary>The maximum number of calls and streams in flight for one key of a remote actor system.</summary>
    public const int MaxRemoteCalls = FrameTransport.MaxCalls;

    /// <summary>The number of a key's calls in flight from which its tool calls and tasks wait, so that results can still arrive.</summary>
    public const int MaxLongRemoteCalls = 3072;

    /// <summary>The maximum number of notifications that await a remote stream's demand. Then tokens wait, and progress reports are dropped.</summary>
    public const int MaxRemoteNotifications = 4;

    /// <summary>How long a tool keeps running after a remote client has disconnected. Such a client may first have to notice a frozen process.</summary>
    public static readonly TimeSpan RemoteRetryWindow = TimeSpan.FromSeconds(90);
}

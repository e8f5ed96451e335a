using Hyperspace.Actors.Runtime.Common;

namespace Hyperspace.Actors.Tools.Common;

/// <summary>Limits on the resources that tools and their callers can use on this peer.</summary>
internal static class ToolLimits
{
    /// <summary>
    /// The maximum number of paid tool runs that this peer executes concurrently for other peers. A limit on RPC calls would not be enough, because a tool can
    /// keep running after its call has ended.
    /// </summary>
    public const int MaxPaidRuns = 1024;

    /// <summary>The time for which a stopping peer lets its tasks finish, and a replaced MCP server its calls.</summary>
    public static readonly TimeSpan ShutdownGracePeriod = TimeSpan.FromSeconds(10);

    /// <summary>The maximum duration of a tool run for a direct call, or for a stranger's free step. Any other step of a task has its own timeout.</summary>
    public static readonly TimeSpan MaxRunDuration = TimeSpan.FromMinutes(10);

    /// <summary>The time after which a tool is stopped if another peer has not repeated its step's call. A waiting step repeats it every ten minutes.</summary>
    public static readonly TimeSpan RenewalTimeout = TimeSpan.FromMinutes(15);

    /// <summary>The maximum time that a worker, an A2A agent or a step's tool may run, which is the longest deadline of a task. The caller polls.</summary>
    public static readonly TimeSpan MaxAgentRunDuration = TimeSpan.FromDays(7);

    /// <summary>The maximum number of models that one peer sells. Their descriptors must fit in its capability record.</summary>
    public const int MaxModels = 64;

    /// <summary>
    /// The maximum number of tokens that a streaming tool has produced but that have not been sent to the caller yet. These tokens are wasted if the caller
    /// disconnects.
    /// </summary>
    public const int MaxBufferedTokens = 256;

    /// <summary>The maximum size of a result, in bytes. A result is sent in one frame of at most 4 MiB, which also carries some overhead.</summary>
    public const int MaxResultBytes = (4 * 1024 * 1024) - (64 * 1024);

    /// <summary>The maximum nesting depth of the JSON that a worker receives or a tool returns. A deeper result arrives only as text.</summary>
    public const int MaxJsonDepth = UntrustedJson.MaxDepth;

    /// <summary>The maximum length of a call's parameters, in characters. Parameters are validated before any payment.</summary>
    public const int MaxParametersLength = 1024 * 1024;

    /// <summary>
    /// The maximum number of tools that this peer offers. Circle members receive all of them whole. Advertised skills and agents have a separate limit of the
    /// same size.
    /// </summary>
    public const int MaxTools = 512;

    /// <summary>
    /// The maximum size of an A2A agent card, in bytes. The size is limited because peers cache many cards. Cards are normally included in the record that
    /// advertises this peer's tools. A card that does not fit there is fetched separately.
    /// </summary>
    public const int MaxCardBytes = 64 * 1024;

    /// <summary>The maximum number of concurrent calls by this peer's agents. Each call uses an actor and an open stream to a provider.</summary>
    public const int MaxCalls = 2048;

    /// <summary>
    /// The maximum number of free tool runs that this peer executes concurrently for other peers. The limit is lower than for paid runs, because a free run
    /// costs the caller nothing and continues even if the caller disconnects.
    /// </summary>
    public const int MaxFreeRuns = 256;

    /// <summary>The number of slots of one MCP or HTTP server, which its callers share. Further calls wait.</summary>
    public const int SharedRunsPerServer = 64;

    /// <summary>The number of calls that a caller can run even on a full server. A stranger can do so only while no trusted caller uses the server.</summary>
    public const int MinRunsPerCaller = 16;

    /// <summary>The number of consecutive calls that must find a tool's backend down before the tool can be marked as unavailable.</summary>
    public const int FailuresBeforeOutage = 3;

    /// <summary>The number of consecutive calls that must get status 500 before the tool can be marked as unavailable.</summary>
    public const int ServerErrorsBeforeOutage = 10;

    /// <summary>The duration from which a canceled or timed-out run causes a probe of its backend.</summary>
    public static readonly TimeSpan SuspiciousSilence = TimeSpan.FromSeconds(20);

    /// <summary>The interval at which an unavailable tool is probed, and at which it receives a trial call.</summary>
    public static readonly TimeSpan OutageCheckInterval = TimeSpan.FromSeconds(10);

    /// <summary>The time that a tool stays unavailable if its backend responds to probes.</summary>
    public static readonly TimeSpan UnprobedOutageDuration = TimeSpan.FromMinutes(1);

    /// <summary>The maximum number of concurrent MCP server registrations. Each registration may download a package and start a process.</summary>
    public const int MaxMcpRegistrations = 8;

    /// <summary>
    /// How long an MCP server keeps running after a client has listed the server's tools without registering any. The server is kept running because the client
    /// usually registers some of those tools next.
    /// </summary>
    public static readonly TimeSpan UnregisteredMcpServerLifetime = TimeSpan.FromMinutes(5);

    /// <summary>The maximum number of MCP server instances (processes or HTTP sessions) that run for circle members and trusted peers.</summary>
    public const int MaxTrustedMcpInstances = 64;

    /// <summary>The maximum number of MCP server instances that run for strangers. They never count against the limit for trusted buyers.</summary>
    public const int MaxStrangerMcpInstances = 16;

    /// <summary>The maximum number of MCP server instances that run for one stranger.</summary>
    public const int MaxMcpInstancesPerStranger = 4;

    /// <summary>The idle timeout of a buyer's MCP server instance.</summary>
    public static readonly TimeSpan McpInstanceIdleTimeout = TimeSpan.FromMinutes(10);

    /// <summary>The idle time after which a stranger's MCP server instance can be stopped to make room for another stranger.</summary>
    public static readonly TimeSpan StrangerMcpEvictionDelay = TimeSpan.FromMinutes(1);

    /// <summary>The maximum size of a stranger's in-memory home directory in the sandbox, in bytes.</summary>
    public const int MaxStrangerHomeBytes = 512 * 1024 * 1024;

    /// <summary>The maximum size of each other in-memory folder in a stranger's sandbox, such as /tmp, in bytes.</summary>
    public const int MaxStrangerTempBytes = 128 * 1024 * 1024;

    /// <summary>The maximum number of stored OAuth logins for remote MCP servers.</summary>
    public const int MaxMcpLogins = 256;

    /// <summary>The maximum number of scopes that an OAuth login for a remote MCP server carries over to the next login.</summary>
    public const int MaxMcpScopes = 256;

    /// <summary>The minimum time between two progress reports of a call. A newer report replaces one that is still waiting.</summary>
    public static readonly TimeSpan ProgressInterval = TimeSpan.FromMilliseconds(100);

    /// <summary>The maximum length of a progress report's message, in characters.</summary>
    public const int MaxProgressMessageLength = 200;

    /// <summary>The number of incoming calls that the call history retains for all strangers together, and again for trusted callers.</summary>
    public const int MaxLoggedCalls = 5_000;

    /// <summary>The maximum size of a call's arguments in the call history, in bytes. Longer arguments are truncated.</summary>
    public const int MaxLoggedArgumentBytes = 8 * 1024;

    /// <summary>The length in characters above which the call history keeps a task's text only if the task failed.</summary>
    public const int MaxLoggedTaskLength = 2048;

    /// <summary>The maximum length of an error in the call history, in characters, including the backend's reason.</summary>
    public const int MaxLoggedErrorLength = 1_000;
}

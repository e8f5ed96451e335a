namespace Hyperspace.Actors.Tools.Common;

/// <summary>Limits on the resources that tools and their callers can use on this peer.</summary>
internal static class ToolLimits
{
    /// <summary>The maximum number of concurrent paid runs for other peers. A run can outlive its call, so the call limits do not bound runs.</summary>
    public const int MaxPaidRuns = 1024;

    /// <summary>The maximum duration of a tool run, regardless of the caller's deadline.</summary>
    public static readonly TimeSpan MaxRunDuration = TimeSpan.FromMinutes(10);

    /// <summary>The maximum run duration of a tool that is backed by an agent. The caller polls for the result.</summary>
    public static readonly TimeSpan MaxAgentRunDuration = TimeSpan.FromDays(1);

    /// <summary>The maximum number of streams that this peer serves concurrently. Each stream holds a running tool and a queue.</summary>
    public const int MaxStreams = 256;

    /// <summary>The maximum number of tokens that a tool can produce ahead of delivery. These tokens are wasted if the reader disconnects.</summary>
    public const int MaxBufferedTokens = 256;

    /// <summary>The time that a stream waits for its next voucher. The tool is paused during the wait.</summary>
    public static readonly TimeSpan VoucherTimeout = TimeSpan.FromSeconds(30);

    /// <summary>The maximum size of a result, in bytes. A result is sent in one frame of at most 4 MiB, which also carries some overhead.</summary>
    public const int MaxResultBytes = (4 * 1024 * 1024) - (64 * 1024);

    /// <summary>The maximum length of a call's parameters, in characters. Parameters are validated before any payment.</summary>
    public const int MaxParametersLength = 1024 * 1024;

    /// <summary>
    /// The maximum number of tools that this peer offers, which is the capacity of one capability record. The same limit applies separately to described skills
    /// and agents.
    /// </summary>
    public const int MaxTools = 512;

    /// <summary>
    /// The maximum size of an A2A agent card, in bytes. Other peers cache many cards and fetch those that do not fit in this peer's capability record.
    /// </summary>
    public const int MaxCardBytes = 64 * 1024;

    /// <summary>The maximum number of concurrent calls by this peer's agents. Each call uses an actor and an open stream to a provider.</summary>
    public const int MaxCalls = 2048;

    /// <summary>
    /// The maximum number of concurrent free runs for other peers. The limit is lower than for paid runs, because free runs cost the caller nothing and
    /// continue after it disconnects.
    /// </summary>
    public const int MaxFreeRuns = 256;

    /// <summary>The maximum number of concurrent MCP server registrations. Each registration may download a package and start a process.</summary>
    public const int MaxMcpRegistrations = 8;

    /// <summary>The time that an MCP server keeps running after its tools were listed but not registered. The next call usually registers the server.</summary>
    public static readonly TimeSpan UnregisteredMcpServerLifetime = TimeSpan.FromMinutes(5);

    /// <summary>The maximum number of follower processes that run tools for the leader.</summary>
    public const int StandbyProcesses = 32;

    /// <summary>The maximum number of concurrent calls on one follower. Additional calls run on the leader.</summary>
    public const int StandbyCalls = 64;

    /// <summary>
    /// The maximum size of a message between leader and follower, in bytes. A message is either a result or a call with its server's environment. Larger calls
    /// run on the leader.
    /// </summary>
    public const int StandbyFrameBytes = 8 * 1024 * 1024;

    /// <summary>The heartbeat timeout of a connection between leader and follower. Each side sends a heartbeat every 2 seconds.</summary>
    public static readonly TimeSpan StandbySilence = TimeSpan.FromSeconds(10);

    /// <summary>The idle timeout of an MCP server on a follower.</summary>
    public static readonly TimeSpan StandbyServerIdle = TimeSpan.FromMinutes(10);
}

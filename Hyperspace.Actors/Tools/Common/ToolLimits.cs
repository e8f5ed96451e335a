namespace Hyperspace.Actors.Tools.Common;

/// <summary>How much of this peer tools and their callers may use at a time.</summary>
internal static class ToolLimits
{
    /// <summary>Paid calls of other peers that run at once. A run may outlive its call, so the limits of calls don't bound them.</summary>
    public const int PaidRuns = 1024;

    /// <summary>The longest run of a tool, whatever its callers' deadlines.</summary>
    public static readonly TimeSpan RunTime = TimeSpan.FromMinutes(10);

    /// <summary>The longest run of a tool that is an agent. Who waits for it asks for its answer again and again.</summary>
    public static readonly TimeSpan WorkTime = TimeSpan.FromDays(1);

    /// <summary>Streams of this peer's tools that others read at once; each holds a tool and a queue.</summary>
    public const int Streams = 256;

    /// <summary>Tokens that a tool may be ahead of what was delivered: what it has made in vain when the reader goes away.</summary>
    public const int StreamTokensAhead = 256;

    /// <summary>How long a stream waits for its next voucher; its tool is held meanwhile.</summary>
    public static readonly TimeSpan VoucherTimeout = TimeSpan.FromSeconds(30);

    /// <summary>Most bytes of a result: it crosses the wire in one frame of at most 4 MiB, which holds a little more than it.</summary>
    public const int ResultBytes = (4 * 1024 * 1024) - (64 * 1024);

    /// <summary>Largest parameters of a call: they are validated before anything is paid.</summary>
    public const int ParameterCharacters = 1024 * 1024;

    /// <summary>Tools that this peer offers, and as many skills and agents: what one capability record has room for.</summary>
    public const int Tools = 512;

    /// <summary>Largest A2A card of an agent: others keep cards of many, and ask this peer for those that its capability record has no room for.</summary>
    public const int CardBytes = 64 * 1024;

    /// <summary>Calls of this peer's agents at once. Each is an actor and an open stream to a provider.</summary>
    public const int Calls = 2048;

    /// <summary>
    /// Free calls of other peers at once. They cost their callers nothing and go on when those are gone, so they have less room than
    /// paid ones.
    /// </summary>
    public const int FreeRuns = 256;

    /// <summary>MCP servers that are being registered at once: each may be a package download and a new process.</summary>
    public const int McpRegistrations = 8;

    /// <summary>How long a server runs on that was asked for its tools and not registered: as a rule the next call registers it.</summary>
    public static readonly TimeSpan UnregisteredMcpServerLifetime = TimeSpan.FromMinutes(5);

    /// <summary>Processes of this peer that stand by and run tools for the one that runs it.</summary>
    public const int StandbyProcesses = 32;

    /// <summary>Calls that one such process runs at once; what is more runs at the one that runs the peer.</summary>
    public const int StandbyCalls = 64;

    /// <summary>Largest message between them: a call with the environment of its server, or a result. A call that is larger stays where it is.</summary>
    public const int StandbyFrameBytes = 8 * 1024 * 1024;

    /// <summary>How long such a connection may be silent: each side shows itself every other second.</summary>
    public static readonly TimeSpan StandbySilence = TimeSpan.FromSeconds(10);

    /// <summary>How long an MCP server runs on at a process that stands by without a call.</summary>
    public static readonly TimeSpan StandbyServerIdle = TimeSpan.FromMinutes(10);
}

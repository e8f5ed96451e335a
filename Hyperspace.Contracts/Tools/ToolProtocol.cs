using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Contracts.Tools;

/// <summary>A tool's description, in the form in which peers exchange it.</summary>
/// <param name="Name">The tool name, unique at its provider: 1 to 128 characters from <c>A–Z a–z 0–9 _ . -</c>.</param>
/// <param name="Description">A description of the tool, written for agents.</param>
/// <param name="Capabilities">The lowercase tags of the tool.</param>
/// <param name="InputSchema">The JSON Schema of the tool's parameters, as JSON text.</param>
/// <param name="Price">The price per call, or per <paramref name="PerTokens"/> tokens. Zero for a free tool.</param>
/// <param name="PerTokens">
/// The number of streamed tokens that <paramref name="Price"/> covers, or 0 if the tool returns a single result. A token is one chunk sent by the provider.
/// </param>
public sealed record ToolDefinition(string Name, string Description, IReadOnlyList<string> Capabilities, string InputSchema, Amount Price, int PerTokens = 0)
{
    /// <summary>The maximum value of <see cref="PerTokens"/>. Models are often priced per million tokens.</summary>
    public const int MaxPerTokens = 1_000_000;

    /// <summary>The A2A agent card, or null if the tool is not an agent.</summary>
    public AnnouncedCard? Card { get; init; }

    /// <summary>The annotations of an MCP tool, or null if the tool has none.</summary>
    public ToolHints? Hints { get; init; }

    /// <summary>The peers that can discover and call the tool. The registry sets it from <see cref="ToolCommands.Register.Audience"/>.</summary>
    public Audience Audience { get; init; } = Audience.Public;

    /// <summary>Whether the tool's backend is down. The registry sets it, and does not persist it.</summary>
    public bool IsUnavailable { get; init; }

    /// <summary>Whether the provider charges for failed calls. The registry sets it, and does not persist it.</summary>
    public bool HasNoRefunds { get; init; }

    /// <summary>Whether a provider token offers the tool. The registry sets it, and does not persist it.</summary>
    public bool IsFromToken { get; init; }

    /// <summary>Whether the provider's public record omits the schema or part of the description. It is not persisted.</summary>
    public bool IsAbridged { get; init; }

    /// <summary>The lessons that the provider approved, on one line. The registry sets them, and persists them apart from the tool.</summary>
    public string Lessons { get; init; } = "";

    /// <summary>Whether the tool streams tokens.</summary>
    public bool Streams => PerTokens > 0;

    /// <summary>
    /// Returns the total cost of the first <paramref name="tokens"/> tokens of a stream. Only the total is rounded up to a whole micro-unit, so the cost does
    /// not depend on how the tokens are split into batches. The cost of one batch is the amount by which that batch increases the total.
    /// </summary>
    /// <exception cref="OverflowException">The cost exceeds the maximum amount.</exception>
    public Amount GetCost(long tokens)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(tokens);
        var (whole, rest) = UInt128.DivRem((UInt128)tokens * Price.MicroUnits, (UInt128)(uint)Math.Max(1, PerTokens));
        return new Amount(checked((ulong)(rest == 0 ? whole : whole + 1)), Price.Currency);
    }
}

/// <summary>The backend that executes a registered tool.</summary>
/// <param name="Type">The backend type: "builtin", "http", "mcp", "a2a", <see cref="AgentType"/> or <see cref="ConnectionType"/>.</param>
/// <param name="Configuration">The JSON configuration for the runner of this backend type.</param>
public sealed record ToolProvider(string Type, string Configuration)
{
    /// <summary>The type of a worker, whose agent receives tasks over its connection to the peer.</summary>
    public const string AgentType = "agent";

    /// <summary>The type of a tool whose program receives calls over its connection to the peer.</summary>
    public const string ConnectionType = "connection";

    /// <summary>The ID of the provider token that offers the tool, or null if the peer's owner does.</summary>
    public string? TokenId { get; init; }
}

/// <summary>Restricts a command to some of this peer's tools. The default value includes all tools.</summary>
/// <param name="TokenId">Includes only the offers of this provider token.</param>
/// <param name="IsConnected">Includes only the tools and workers that are served over a connection.</param>
public readonly record struct ProviderFilter(string? TokenId = null, bool IsConnected = false)
{
    /// <summary>Returns whether the filter includes the tools of a provider.</summary>
    public bool Includes(ToolProvider provider) =>
        (TokenId is null || TokenId == provider.TokenId) && (!IsConnected || provider.Type is ToolProvider.AgentType or ToolProvider.ConnectionType);
}

/// <summary>A tool returned by discovery, with its provider and ranking.</summary>
/// <param name="Id">The tool ID, in the form <c>{peerId}/{name}</c>.</param>
/// <param name="Definition">The definition of the tool.</param>
/// <param name="PeerId">The provider's peer ID.</param>
/// <param name="Reputation">The provider's reputation, from 0 to 1. An unknown provider has a reputation of 0.5.</param>
/// <param name="Score">
/// The relevance, from 0 to 1. The score measures how much of the query the tool matches, or how well the tool has served similar queries.
/// </param>
/// <param name="Tier">The discovery tier that found the tool: "registry", "circle", "gossip" (cached) or "dht" (fetched by this search).</param>
public sealed record DiscoveredTool(ToolId Id, ToolDefinition Definition, string PeerId, double Reputation, double Score, string Tier)
{
    /// <summary>The provider's relation to this peer at the time of the search.</summary>
    public PeerRelation Relation { get; init; }

    /// <summary>Whether the provider is this peer, a circle member or a trusted peer.</summary>
    public bool IsTrusted => Relation is PeerRelation.Self or PeerRelation.Member or PeerRelation.Trusted;
}

/// <summary>The status of the servers that run this peer's tools.</summary>
/// <param name="Servers">The status of each MCP server.</param>
/// <param name="FailingTools">The other tools whose backends are failing.</param>
public sealed record BackendList(IReadOnlyList<McpServerStatus> Servers, IReadOnlyList<FailingTool> FailingTools);

/// <summary>A tool whose recent calls all found its backend down.</summary>
/// <param name="Name">The tool name.</param>
/// <param name="Error">The last error.</param>
/// <param name="IsUnavailable">Whether calls are refused. If false, one caller's arguments may be the cause.</param>
public sealed record FailingTool(string Name, string Error, bool IsUnavailable);

/// <summary>The status of a registered MCP server.</summary>
/// <param name="Name">The server name, which is the prefix of its tools' names.</param>
/// <param name="Problem">The reason that the server is unavailable, without secrets, or null if the server is available.</param>
/// <param name="NeedsCredentials">Whether the server rejected the configured credentials.</param>
/// <param name="StartingFor">The time since the server began starting, or null if it is not starting.</param>
public sealed record McpServerStatus(string Name, string? Problem = null, bool NeedsCredentials = false, TimeSpan? StartingFor = null)
{
    /// <summary>The reason why a stdio server runs without a sandbox, or null if it has a sandbox or the user disabled the sandbox.</summary>
    public string? MissingSandboxReason { get; init; }

    /// <summary>The command that renews the server's OAuth login, or null if the server has no login.</summary>
    public string? LoginCommand { get; init; }
}

/// <summary>Commands for the tool registry.</summary>
public static class ToolCommands
{
    /// <summary>The deadline of a call whose caller sets none, through every interface.</summary>
    public static readonly TimeSpan DefaultTimeout = TimeSpan.FromMinutes(10);

    /// <summary>How long a tool keeps running after its client has disconnected. The call is canceled unless the client repeats it within this time.</summary>
    public static readonly TimeSpan RetryWindow = TimeSpan.FromSeconds(20);

    /// <summary>The prefix of an idempotency key that a client library generated for its own retries.</summary>
    public const string GeneratedKeyPrefix = "sdk-auto-";

    /// <summary>Returns whether the caller chose a key, and can therefore fetch a lost result later. Any other lost result is refunded.</summary>
    public static bool IsCallersKey(string? key) => key?.StartsWith(GeneratedKeyPrefix, StringComparison.Ordinal) == false;

    /// <summary>
    /// Registers and persists a tool on this peer, replacing any tool with the same name. Replies with <see cref="ToolRegistered"/> or a <see cref="Refusal"/>.
    /// </summary>
    public sealed record Register(ToolDefinition Definition, ToolProvider Provider)
    {
        /// <summary>
        /// Whether the caller omitted the price. If true, the command cannot replace a paid tool. This prevents the tool from becoming free by accident.
        /// </summary>
        public bool IsPriceOmitted { get; init; }

        /// <summary>The audience. It replaces the audience of the definition.</summary>
        public OfferAudience Audience { get; init; }
    }

    /// <summary>
    /// Connects to an MCP server and registers its tools. The registration persists across restarts. Replies with <see cref="McpServerRegistered"/> or a
    /// <see cref="Refusal"/>.
    /// </summary>
    /// <param name="Url">The server address: <c>stdio://COMMAND</c> or <c>http(s)://…</c>.</param>
    /// <param name="Args">The command-line arguments for a stdio server.</param>
    /// <param name="Env">
    /// Environment variables for a stdio server. The server inherits only basic variables such as PATH, and network settings, from this peer's
    /// environment.
    /// </param>
    /// <param name="Tools">
    /// The names of the tools to offer. <see cref="AllTools"/> selects all tools, including tools that the server adds later. If no tools are listed, nothing
    /// is offered, and the reply lists the available tools.
    /// </param>
    /// <param name="Price">The price per call for each tool.</param>
    /// <param name="Capabilities">The tags to apply to each tool.</param>
    public sealed record RegisterMcpServer(
        string Url,
        IReadOnlyList<string> Args,
        IReadOnlyDictionary<string, string> Env,
        IReadOnlyList<string>? Tools,
        Amount Price,
        IReadOnlyList<string> Capabilities
    )
    {
        /// <summary>The wildcard that selects all tools of a server.</summary>
        public const string AllTools = "*";

        /// <summary>HTTP headers to send with every request to an HTTP server. Like <see cref="Env"/>, the headers are treated as secrets.</summary>
        public IReadOnlyDictionary<string, string> Headers { get; init; } = new Dictionary<string, string>();

        /// <summary>The sandbox settings of a stdio server.</summary>
        public SandboxSettings Sandbox { get; init; } = SandboxSettings.Default;

        /// <summary>The name that identifies the server and prefixes its tools, or null to identify the server by its address and arguments.</summary>
        public string? Name { get; init; }

        /// <summary>The absolute path of a stdio server's working directory, or null to use this peer's.</summary>
        public string? WorkingDirectory { get; init; }

        /// <summary>
        /// Whether the server keeps no state between calls. If true, all buyers share an instance, and each process of this peer may run one. Otherwise, each
        /// buyer gets a separate process or HTTP session.
        /// </summary>
        public bool IsStateless { get; init; }

        /// <inheritdoc cref="Register.IsPriceOmitted"/>
        public bool IsPriceOmitted { get; init; }

        /// <summary>The maximum time to wait for the server to start before replying.</summary>
        public TimeSpan StartTimeout { get; init; } = TimeSpan.FromMinutes(5);

        /// <summary>The peers that can discover and call the offer.</summary>
        public OfferAudience Audience { get; init; }
    }

    /// <summary>
    /// Stores the OAuth login for a remote MCP server, and reconnects the registered servers that have this URL. Replies with <see cref="McpLoginStored"/> or a
    /// <see cref="Refusal"/>.
    /// </summary>
    /// <param name="Url">The server's URL.</param>
    /// <param name="Login">The tokens and the client registration, as a JSON object. They are secrets.</param>
    public sealed record StoreMcpLogin(string Url, string Login)
    {
        /// <summary>Returns only the command's name, so that the login is not exposed when Akka logs an undeliverable message.</summary>
        public override string ToString() => nameof(StoreMcpLogin);
    }

    /// <summary>Requests the settings of an MCP server's next login. Replies with <see cref="McpLoginPrepared"/> or a <see cref="Refusal"/>.</summary>
    /// <param name="Url">The server's URL.</param>
    public sealed record PrepareMcpLogin(string Url)
    {
        /// <summary>Returns only the command's name, because a URL can contain a key.</summary>
        public override string ToString() => nameof(PrepareMcpLogin);
    }

    /// <summary>
    /// Registers and persists an A2A agent as a tool of this peer. The agent card is published to other peers unmodified. Replies with
    /// <see cref="AgentAnnounced"/> or a <see cref="Refusal"/>.
    /// </summary>
    /// <param name="Card">The agent card or its URL.</param>
    /// <param name="Price">The price per call.</param>
    /// <param name="Capabilities">Tags to publish in addition to the tags of the card's skills.</param>
    /// <param name="Headers">
    /// HTTP headers to send with every request to the agent. The headers may contain secrets, so they are persisted but never logged or returned.
    /// </param>
    public sealed record AnnounceAgent(string Card, Amount Price, IReadOnlyList<string> Capabilities, IReadOnlyDictionary<string, string> Headers)
    {
        /// <inheritdoc cref="Register.IsPriceOmitted"/>
        public bool IsPriceOmitted { get; init; }

        /// <inheritdoc cref="RegisterMcpServer.Audience"/>
        public OfferAudience Audience { get; init; }
    }

    /// <summary>Gets the card of an agent announced by any peer. Replies with <see cref="AgentCardFound"/> or a <see cref="Refusal"/>.</summary>
    /// <param name="ToolId">The agent's tool ID.</param>
    public sealed record GetAgentCard(ToolId ToolId) : ScopedCommand;

    /// <summary>Unregisters a tool of this peer and persists the change. Replies with <see cref="ToolRegistered"/> or a <see cref="Refusal"/>.</summary>
    public sealed record Unregister(string Name, ProviderFilter Filter = default);

    /// <summary>Changes and persists the price of a tool of this peer. Replies with <see cref="ToolRegistered"/> or a <see cref="Refusal"/>.</summary>
    /// <param name="Name">The tool name.</param>
    /// <param name="MicroUnits">The new price, in micro-units.</param>
    /// <param name="Currency">The currency of the new price, or null to keep the current currency.</param>
    /// <param name="Filter">The tools that the command may change.</param>
    public sealed record SetPrice(string Name, ulong MicroUnits, Currency? Currency, ProviderFilter Filter = default);

    /// <summary>
    /// Persists and publishes a description of one of this peer's skills or agents. Any earlier description with the same type and name is replaced. Replies
    /// with a <see cref="ToolRegistered"/> whose ID is <c>{peerId}/{type}/{name}</c>, or with a <see cref="Refusal"/>.
    /// </summary>
    /// <param name="Type">The capability type: "skill" or "agent".</param>
    /// <param name="Name">The capability name, which follows the same rules as a tool name.</param>
    /// <param name="Description">A description of the capability, written for agents.</param>
    /// <param name="Tags">Lowercase tags for discovery.</param>
    public sealed record RegisterCapability(string Type, string Name, string Description, IReadOnlyList<string> Tags)
    {
        /// <inheritdoc cref="RegisterMcpServer.Audience"/>
        public OfferAudience Audience { get; init; }
    }

    /// <summary>
    /// Withdraws a skill or agent of this peer and persists the change. Replies with <see cref="ToolRegistered"/> or a <see cref="Refusal"/>.
    /// </summary>
    public sealed record UnregisterCapability(string Type, string Name);

    /// <summary>Probes each registered MCP server and lists the failing tools. Replies with <see cref="BackendList"/>.</summary>
    public sealed record CheckBackends;

    /// <summary>Lists the tools that this peer offers. Replies with <see cref="ToolList"/>.</summary>
    public sealed record List(ProviderFilter Filter = default);

    /// <summary>
    /// Searches for tools in this peer's registry, its circles and the cached records. If no tool fits, also searches the index. The query is matched
    /// locally and is never sent. Trusted tools that fit rank first. Replies with <see cref="DiscoveryResult"/> or a <see cref="Refusal"/>.
    /// </summary>
    /// <param name="Query">A natural-language description of the task, or a tool name.</param>
    /// <param name="Capabilities">The tags to match. A tool must have at least one of the tags.</param>
    /// <param name="MinReputation">The minimum reputation of the provider, from 0 to 1. Providers with no negative evidence always pass this filter.</param>
    /// <param name="MaxPrice">The maximum price per call.</param>
    /// <param name="Limit">The maximum number of tools to return.</param>
    /// <param name="Timeout">The maximum time to wait for the network.</param>
    public sealed record Discover(string? Query, IReadOnlyList<string> Capabilities, double? MinReputation, Amount? MaxPrice, int Limit, TimeSpan Timeout)
        : ScopedCommand
    {
        /// <summary>
        /// The default value of <see cref="MinScore"/>. It is roughly the score of a tool that matches only one common word of the query. An unrelated tool
        /// scores 0.
        /// </summary>
        public const double DefaultMinScore = 0.1;

        /// <summary>The minimum relevance score of the returned tools, from 0 to 1.</summary>
        public double MinScore { get; init; } = DefaultMinScore;

        /// <summary>Whether the caller sees the results, so that a later call may pay the listed prices.</summary>
        public bool QuotesPrices { get; init; } = true;
    }

    /// <summary>Loads the records of matching providers into the search index. Replies with <see cref="ProvidersLoaded"/>.</summary>
    /// <param name="Query">A natural-language description of the task.</param>
    /// <param name="Known">The best matches that are already known. If any of them fits the query, the records are loaded in the background.</param>
    public sealed record LoadProviders(string Query, IReadOnlyList<Matrix.Capability> Known);

    /// <summary>
    /// Calls a local or remote tool, paying from the session's budget if required. Replies with <see cref="InvocationResult"/> or a <see cref="Refusal"/>.
    /// </summary>
    public sealed record Invoke(ToolId ToolId, string Params, SessionId SessionId, TimeSpan Timeout) : ScopedCommand
    {
        /// <summary>
        /// The maximum price to pay. If null, the limit is the tool's last known price, from either a <see cref="Discover"/> command or an earlier payment by
        /// this peer.
        /// </summary>
        public ToolPrice? MaxPrice { get; init; }

        /// <summary>
        /// The idempotency key, unique within the session. A retry with the same key returns the same result, and the tool is not run or paid for again. If
        /// null, every command is a new call.
        /// </summary>
        public string? IdempotencyKey { get; init; }

        /// <summary>The ID by which <see cref="Abort"/> finds a call that has no idempotency key. For a fallback, the key that the client sent.</summary>
        public string? CallId { get; init; }

        /// <summary>
        /// Whether to cancel the earlier call with the same idempotency key instead of calling the tool. If the tool has finished, the reply is that call's
        /// result. Otherwise the tool is stopped, and the reply is a failure that includes the refund.
        /// </summary>
        public bool CancelsEarlierCall { get; init; }

        /// <summary>Whether a paid tool keeps running despite <see cref="CancelsEarlierCall"/> if its provider would not refund the call.</summary>
        public bool KeepsChargedRun { get; init; }

        /// <summary>The session of the task's handler that makes the call, or null. Canceling that task stops the call, whichever session pays.</summary>
        public SessionId? HandlerSessionId { get; init; }

        /// <summary>Whether the call runs a step of a task. The task stores the parameters and the result, so the trace copies no long text.</summary>
        public bool IsTaskStep { get; init; }

        /// <summary>The lessons that a task's step carries to an agent, or null. They are not stored with the call.</summary>
        public Tasks.TaskLessons? Lessons { get; init; }

        /// <summary>The caller of a task's step. If null, the scope decides who reads the result.</summary>
        public Circles.WorkCaller? Caller { get; init; }

        /// <summary>Whether a remote provider must fail and refund the call if the result exceeds the size limit, instead of truncating the result.</summary>
        public bool RequiresCompleteResult { get; init; }

        /// <summary>The conditions in which the call waits, unpaid, instead of failing.</summary>
        public CallWaiting Waiting { get; init; }

        /// <summary>The time for which a step waits for a server that returns status 429, over all its calls. If null, the timeout applies.</summary>
        public TimeSpan? MaxWait { get; init; }

        /// <summary>Whether the caller cannot read stored files, so that a seller must refund a result whose files are too large to embed.</summary>
        public bool NeedsInlineFiles { get; init; }

        /// <summary>The folder that local tools may read during this call, or null to use the folders that are configured for the peer.</summary>
        public string? Folder { get; init; }

        /// <summary>The call's W3C Trace Context traceparent, or null if the call is not traced.</summary>
        public string? Traceparent { get; init; }
    }

    /// <summary>Aborts the running calls with the given idempotency key or call ID, as if their deadline had passed. No reply is sent.</summary>
    public sealed record Abort(SessionId SessionId, string Key);

    /// <summary>
    /// Stops the calls and model requests that a canceled session or account pays for, and the calls of its handlers. A task stops its own steps. No reply
    /// is sent.
    /// </summary>
    public sealed record CancelAll(SessionId SessionId);

    /// <summary>
    /// Calls a local or remote streaming tool, paying per token from the session's budget. The actor that sent this command receives the tokens in
    /// <see cref="StreamedTokens"/> batches. That actor must reply to each batch with <see cref="TokensAcknowledged"/> before the next batch is sent. The final
    /// message is an <see cref="InvocationResult"/> with the start of the output, or a <see cref="Refusal"/>.
    /// </summary>
    /// <param name="ToolId">The tool ID.</param>
    /// <param name="Params">The tool's parameters, as the text of a JSON object.</param>
    /// <param name="SessionId">The session to charge.</param>
    /// <param name="MaxCost">The maximum total cost of the stream. The amount is reserved in the session until the stream ends.</param>
    /// <param name="TokensAhead">The number of tokens to pay for in advance. The payer risks this prepayment so that tokens never wait for a voucher.</param>
    /// <param name="TokensPerVoucher">The number of tokens that each voucher pays for.</param>
    /// <param name="Timeout">The timeout for the whole stream.</param>
    public sealed record Stream(ToolId ToolId, string Params, SessionId SessionId, Amount MaxCost, int TokensAhead, int TokensPerVoucher, TimeSpan Timeout)
        : ScopedCommand
    {
        /// <summary>The ID by which <see cref="Abort"/> finds the stream.</summary>
        public string? CallId { get; init; }

        /// <inheritdoc cref="Invoke.HandlerSessionId"/>
        public SessionId? HandlerSessionId { get; init; }

        /// <inheritdoc cref="Invoke.MaxPrice"/>
        public ToolPrice? MaxPrice { get; init; }

        /// <inheritdoc cref="Invoke.Traceparent"/>
        public string? Traceparent { get; init; }
    }
}

/// <summary>A batch of tokens from a streaming tool call.</summary>
/// <param name="Texts">The tokens, in order.</param>
/// <param name="Total">The number of tokens received so far, including this batch.</param>
/// <param name="Cost">The total cost of the tokens received so far.</param>
public sealed record StreamedTokens(IReadOnlyList<string> Texts, long Total, Amount Cost);

/// <summary>Acknowledges a batch of streamed tokens and requests the next batch.</summary>
public sealed record TokensAcknowledged
{
    /// <summary>The singleton instance.</summary>
    public static TokensAcknowledged Instance { get; } = new();
}

/// <summary>Confirms that a tool was registered, changed or unregistered. The tool ID has the form <c>{peerId}/{name}</c>.</summary>
public sealed record ToolRegistered(string ToolId, Audience Audience);

/// <summary>Confirms that an A2A agent was announced as a tool.</summary>
/// <param name="ToolId">The agent's tool ID, in the form <c>{peerId}/{name}</c>.</param>
/// <param name="Note">A warning for the agent's owner, such as why the agent cannot be called, or null if there is no warning.</param>
/// <param name="Audience">The peers that can call the agent.</param>
public sealed record AgentAnnounced(string ToolId, string? Note, Audience Audience);

/// <summary>The card of an announced A2A agent.</summary>
/// <param name="ToolId">The agent's tool ID.</param>
/// <param name="PeerId">The ID of the peer that announced the agent and signed the card's hash.</param>
/// <param name="Card">The card, including its JSON text.</param>
public sealed record AgentCardFound(ToolId ToolId, string PeerId, AnnouncedCard Card);

/// <summary>The result of registering an MCP server.</summary>
/// <param name="ToolIds">The IDs of the registered tools.</param>
/// <param name="Skipped">The reason for each tool that could not be registered, such as an invalid schema.</param>
public sealed record McpServerRegistered(IReadOnlyList<string> ToolIds, IReadOnlyList<string> Skipped)
{
    /// <summary>The peers that can call the tools.</summary>
    public Audience Audience { get; init; } = Audience.Private;

    /// <summary>The IDs of previously offered tools that were withdrawn because this registration did not list them.</summary>
    public IReadOnlyList<string> Withdrawn { get; init; } = [];

    /// <summary>The names of all tools that the server provides. Set only if the registration did not select any tools, and null otherwise.</summary>
    public IReadOnlyList<string>? Available { get; init; }

    /// <summary>The reason why the server runs in the peer's working directory instead of the requested one, or null.</summary>
    public string? WorkingDirectoryProblem { get; init; }

    /// <summary>A warning that the server's tool list may be incomplete, or null.</summary>
    public string? ToolListWarning { get; init; }

    /// <summary>A warning that the server runs without a sandbox, or null.</summary>
    public string? SandboxWarning { get; init; }
}

/// <summary>The settings of the next OAuth login for a remote MCP server.</summary>
/// <param name="Scopes">The scopes of the current login, and those that the server has demanded since.</param>
/// <param name="ResourceMetadata">The URL of the resource metadata that the server named, or null.</param>
public sealed record McpLoginPrepared(IReadOnlyList<string> Scopes, string? ResourceMetadata);

/// <summary>Confirms that an OAuth login was stored.</summary>
/// <param name="Servers">The names of the registered servers that use the login.</param>
public sealed record McpLoginStored(IReadOnlyList<string> Servers);

/// <summary>The tools that this peer offers.</summary>
public sealed record ToolList(IReadOnlyList<DiscoveredTool> Tools);

/// <summary>The reply to <see cref="ToolCommands.LoadProviders"/>.</summary>
/// <param name="HasChanged">Whether a record arrived.</param>
public sealed record ProvidersLoaded(bool HasChanged);

/// <summary>The result of a tool search.</summary>
/// <param name="Tools">The matching tools, best first.</param>
/// <param name="Tiers">The statistics for each tier that was searched.</param>
/// <param name="Reason">The reason that no tools matched and a suggestion for changing the search, or null if tools were found.</param>
public sealed record DiscoveryResult(IReadOnlyList<DiscoveredTool> Tools, IReadOnlyList<DiscoveryTier> Tiers, string? Reason);

/// <summary>The statistics for one stage of a tool search: the registry, the circles, the cache or the index.</summary>
/// <param name="Name">The tier name: "registry", "circle", "gossip" (cached) or "dht" (fetched by this search).</param>
/// <param name="Found">The number of tools that this tier found and earlier tiers did not, before filtering.</param>
/// <param name="Duration">The time spent searching the tier.</param>
public sealed record DiscoveryTier(string Name, int Found, TimeSpan Duration);

/// <summary>The result of a tool call.</summary>
/// <param name="Ok">Whether the tool succeeded.</param>
/// <param name="Content">The result as text for a model or a person.</param>
/// <param name="Structured">The result as JSON text, or null if the tool returned no structured output.</param>
/// <param name="Error">The error message, if the tool failed.</param>
/// <param name="Duration">The time from receiving the command to receiving the result.</param>
/// <param name="Cost">The amount charged to the session.</param>
/// <param name="Receipt">The payee's receipt, or null if nothing was paid.</param>
public sealed record InvocationResult(bool Ok, string Content, string? Structured, string? Error, TimeSpan Duration, Amount Cost, PaymentReceipt? Receipt)
{
    /// <summary>The tool's error, escaped like a <see cref="Refusal.Message"/>, or null if the call succeeded.</summary>
    public string? Error
    {
        get;
        init => field = value is null ? null : TerminalText.Escape(value);
    } = Error is null ? null : TerminalText.Escape(Error);

    /// <summary>The result as MCP content blocks. Empty if <see cref="Content"/> holds the entire result.</summary>
    public IReadOnlyList<ContentBlock> Blocks { get; init; } = [];

    /// <summary>The result's files, from its blocks and its structured value. Empty for a task's step.</summary>
    public IReadOnlyList<Tasks.FileRef> Files { get; init; } = [];

    /// <summary>A sentence that describes the omitted part of the result, or null if the result is complete.</summary>
    public string? TruncationNote { get; init; }

    /// <summary>Whether the call was paid but its result never arrived. A retry with the same idempotency key may still retrieve the result.</summary>
    public bool IsLost { get; init; }

    /// <summary>Whether the tool rejected its input, so that repeating the call would fail again.</summary>
    public bool IsRejected { get; init; }

    /// <summary>The ID of the run in which a worker's middleware answered, or null. Only a caller that shares its playbook's audience receives it.</summary>
    public string? RunId { get; init; }

    /// <summary>Whether a stranger answered a subtask of the worker. Only a caller that the worker's peer trusts learns it.</summary>
    public bool RelaysStranger { get; init; }

    /// <summary>The amount refunded because the tool failed. This amount is excluded from <see cref="Cost"/>.</summary>
    public Amount Refunded { get; init; }

    /// <summary>The session after the call, including the trace step that the call added. Null if the call was a retry of an earlier call.</summary>
    public SessionView? Session { get; init; }
}

/// <summary>A payee's confirmation that it accepted a voucher.</summary>
/// <param name="ChannelId">The channel ID: <c>0x</c> followed by 64 hex digits.</param>
/// <param name="RequestId">The ID of the paid request.</param>
/// <param name="Accepted">The highest accepted cumulative amount.</param>
/// <param name="Spent">The part of the accepted amount that has been spent.</param>
public sealed record PaymentReceipt(ChannelId ChannelId, string RequestId, Amount Accepted, Amount Spent);

/// <summary>Specifies when a tool call waits for its provider.</summary>
public enum CallWaiting
{
    /// <summary>The call waits for a busy provider until its deadline, and for an absent one as long as a restart takes.</summary>
    WhileBusyOrAbsent = 0,

    /// <summary>The call does not wait for an absent provider, because its sender has an alternative.</summary>
    WhileBusy = 1,

    /// <summary>The call is sent immediately, because its sender has already waited.</summary>
    Never = 2,
}

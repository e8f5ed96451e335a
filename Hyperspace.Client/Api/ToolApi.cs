using System.ComponentModel.DataAnnotations;
using System.Text.Json;
using System.Text.Json.Serialization;

namespace Hyperspace.Client.Api;

/// <summary>Registers a tool on this peer and offers it to its audience. Replaces any tool with the same name.</summary>
/// <param name="Name">The tool name: 1 to 128 ASCII letters, digits, underscores, dots or hyphens.</param>
/// <param name="Description">A description of the tool, written for agents.</param>
/// <param name="InputSchema">The JSON Schema of the tool's parameters.</param>
/// <param name="Provider">The backend that executes the tool.</param>
/// <param name="Capabilities">Lowercase tags for discovery.</param>
/// <param name="Price">
/// The price per call, or per perTokens tokens for a streaming tool. Use 0 for a free tool. If omitted, a new tool is free, and a request to replace a paid
/// tool is rejected.
/// </param>
/// <param name="Currency">The currency of the price.</param>
/// <param name="PerTokens">
/// The number of tokens that the price covers. A positive value registers a streaming tool, and 0 registers a tool that returns a single result.
/// </param>
/// <param name="Audience">
/// The peers that can find and call the tool: "public", "private" or a circle's name. Defaults to your circle, or to private without one.
/// A replacement keeps its audience, but stays public only if you pass "public" again.
/// </param>
[Method("tool.register", Allow.Owner, ResultText.Trusted), Repeatable]
public sealed record ToolRegister(
    [MaxLength(128)] string Name,
    [MaxLength(8192)] string Description,
    [JsonObject, MaxLength(1024 * 1024)] JsonElement InputSchema,
    ToolProvider Provider,
    [MaxLength(32), MaxItemLength(128)] IReadOnlyList<string>? Capabilities = null,
    decimal? Price = null,
    [CurrencyCode] string Currency = "USDC",
    [Range(0, 1_000_000)] int PerTokens = 0,
    [MaxLength(64)] string? Audience = null
) : IRequest<ToolOffer>;

/// <summary>The backend that executes a tool: an HTTP service or a built-in tool.</summary>
/// <param name="Type">The backend type: "http" (requires url) or "builtin" (requires tool).</param>
/// <param name="Url">The URL to which the tool's parameters are posted. Applies to the "http" type.</param>
/// <param name="Headers">HTTP headers to send with every request. Applies to the "http" type.</param>
/// <param name="Tool">
/// The built-in tool to run: "docs-search", "docs-read", "fetch-page", "web-research", "code-review" or "memory-storage".
/// </param>
/// <param name="Folder">
/// The folder whose files callers may read through docs-search or docs-read. For code-review, set a folder to let callers refer to files.
/// </param>
/// <param name="AllowPrivate">Whether the tool may also fetch pages from private networks. Applies to fetch-page and code-review.</param>
/// <param name="Megabytes">The storage that one call of memory-storage grants (default: 100).</param>
/// <param name="Days">The number of days for which memory-storage grants the storage (default: 30).</param>
public sealed record ToolProvider(
    [MaxLength(32)] string Type,
    [MaxLength(4096)] string? Url = null,
    [MaxLength(128), MaxItemLength(8192)] IReadOnlyDictionary<string, string>? Headers = null,
    [MaxLength(128)] string? Tool = null,
    [MaxLength(4096)] string? Folder = null,
    bool? AllowPrivate = null,
    [Range(1, 1_000_000)] int? Megabytes = null,
    [Range(1, 3650)] int? Days = null
);

/// <summary>
/// Offers a tool that the caller serves while this connection is open. Each call arrives as a tool.request notification. Answer it with tool.respond.
/// Connections that serve the same name share its calls. If a connection drops and is not resumed within five seconds, its calls fail and are refunded.
/// The offer ends a minute after its last connection.
/// </summary>
/// <param name="Name">The tool name: 1 to 128 ASCII letters, digits, underscores, dots or hyphens. The prefix "task." is reserved for workers.</param>
/// <param name="Description">A description of the tool, written for agents.</param>
/// <param name="InputSchema">The JSON Schema of the tool's parameters.</param>
/// <param name="Price">The price per call. If omitted, a new tool is free, and a request to replace a paid tool is rejected.</param>
/// <param name="Currency">The currency of the price.</param>
/// <param name="AtOnce">The maximum number of concurrent calls on this connection. Further calls wait, unpaid.</param>
/// <param name="Audience">
/// The peers that can find and call the tool: "public", "private" or a circle's name. Defaults to your circle, or to private without one.
/// A replacement keeps its audience, but stays public only if you pass "public" again.
/// </param>
/// <param name="Capabilities">Lowercase tags for discovery.</param>
/// <param name="Resumes">The connectionId of your lost connection, whose calls move to this one. The SDKs set it.</param>
/// <param name="Running">The IDs of the unanswered calls that you received. The lost connection's other calls are delivered again.</param>
/// <param name="ShareLessons">
/// Whether work for any caller receives your circle's lessons, or your private ones if you have no circle. A result can repeat them to a stranger.
/// By default, work receives only the lessons that its caller may read. A model cannot set this.
/// </param>
[Method("tool.serve", Allow.Provider, ResultText.HasOrigin), Repeatable]
public sealed record ToolServe(
    [MaxLength(128)] string Name,
    [MaxLength(8192)] string Description,
    [JsonObject, MaxLength(1024 * 1024)] JsonElement InputSchema,
    decimal? Price = null,
    [CurrencyCode] string Currency = "USDC",
    [Range(1, 100)] int AtOnce = 100,
    [MaxLength(64)] string? Audience = null,
    [MaxLength(32), MaxItemLength(128)] IReadOnlyList<string>? Capabilities = null,
    [MaxLength(64)] string? Resumes = null,
    [MaxLength(1024), MaxItemLength(64)] IReadOnlyList<string>? Running = null,
    bool ShareLessons = false
) : IRequest<ToolOffer>;

/// <summary>
/// Stops sending work to one connection of tool.serve or recursive.serve, and returns when its running work has ended. Keep that connection open until then.
/// The offer is withdrawn unless another connection serves it.
/// </summary>
/// <param name="ConnectionId">The connection ID that tool.serve or recursive.serve returned.</param>
/// <param name="TimeoutMs">The time that running work may take, in milliseconds. After it, calls are refunded, and tasks go to another worker.</param>
[Method("tool.drain", Allow.Provider, ResultText.Trusted), Repeatable]
public sealed record ToolDrain([MaxLength(64)] string ConnectionId, [Range(0, ToolDrain.MaxTimeoutMs)] int TimeoutMs = ToolDrain.DefaultTimeoutMs)
    : IRequest<DrainedConnection>
{
    internal const int DefaultTimeoutMs = 25_000;
    internal const int MaxTimeoutMs = 600_000;

    internal static ToolDrain Create(string connectionId, TimeSpan timeout) => new(connectionId, (int)Math.Clamp(timeout.TotalMilliseconds, 0, MaxTimeoutMs));
}

/// <summary>Confirms that a connection no longer serves.</summary>
/// <param name="Unfinished">The number of calls or tasks that did not end in time.</param>
public sealed record DrainedConnection(int Unfinished);

/// <summary>Answers a tool.request notification. An error, or a result of more than about 4 MB, fails the call and refunds it.</summary>
/// <param name="CallId">The call ID from the notification.</param>
/// <param name="Output">The result, as a string or structured data. Defaults to null.</param>
/// <param name="Error">The reason for a failure, which the caller receives. Omit it if the call succeeded.</param>
/// <param name="Blocks">Files and links that accompany the output, as MCP content blocks.</param>
/// <param name="Rejected">Whether the error is the fault of the request, such as an unknown order number, and no failure of the tool.</param>
/// <param name="Exception">The unexpected exception that ended the function, if any.</param>
[Method("tool.respond", Allow.Provider, ResultText.Trusted), Repeatable]
public sealed record ToolRespond(
    [MaxLength(64)] string CallId,
    [MaxLength(4_194_304)] JsonElement? Output = null,
    [MaxLength(2_048)] string? Error = null,
    [MaxLength(256), MaxItemLength(4_194_304)] IReadOnlyList<JsonElement>? Blocks = null,
    bool Rejected = false,
    HandlerFault? Exception = null
) : IRequest<AnsweredCall>;

/// <summary>Confirms the receipt of a call's result.</summary>
/// <param name="CallId">The call ID.</param>
public sealed record AnsweredCall(string CallId);

/// <summary>A call of a tool that you serve.</summary>
/// <param name="CallId">The call ID. Pass it to tool.respond.</param>
/// <param name="Tool">The tool name.</param>
/// <param name="Params">The parameters, which match the tool's schema.</param>
/// <param name="Caller">The caller's peer ID, or the payer ID of an HTTP buyer.</param>
/// <param name="Traceparent">The call's W3C Trace Context traceparent, if any.</param>
/// <param name="OnBehalfOf">An opaque value for the caller. Pass it with the handler's requests, so that they receive only that caller's lessons.</param>
[Notification("tool.request")]
public sealed record AssignedCall(string CallId, string Tool, JsonElement Params, string Caller, string? Traceparent, string? OnBehalfOf = null);

/// <summary>Notifies a tool's program that a call was canceled or has timed out.</summary>
/// <param name="CallId">The call ID from the tool.request notification.</param>
[Notification("tool.cancelled")]
public sealed record CancelledCall(string CallId);

/// <summary>Unregisters a tool of this peer and withdraws it from the network.</summary>
/// <param name="Name">The tool's name or ID.</param>
[Method("tool.unregister", Allow.Provider | Allow.Dashboard, ResultText.Trusted), Repeatable]
public sealed record ToolUnregister([MaxLength(256)] string Name) : IRequest<ToolName>;

/// <summary>
/// Changes the price of one of this peer's tools, leaving the rest of the tool's definition unchanged. If a caller agreed only to an earlier, lower price, its
/// call fails with PRICE_CHANGED and costs nothing.
/// </summary>
/// <param name="Name">The tool's name or ID.</param>
/// <param name="Price">The price per call, or per perTokens tokens for a streaming tool. Use 0 for a free tool.</param>
/// <param name="Currency">The currency of the price. Defaults to the tool's current currency.</param>
[Method("tool.price", Allow.Provider | Allow.Dashboard, ResultText.Trusted), Repeatable]
public sealed record ToolPrice([MaxLength(256)] string Name, decimal Price, [CurrencyCode] string? Currency = null) : IRequest<ToolOffer>;

/// <summary>Lists the tools that this peer offers. Unlike tool.discover, this method sends nothing and approves no price.</summary>
/// <param name="IncludeCircles">Whether to also list the tools of circle members, and this peer's local tools.</param>
[Method("tool.list", Allow.Provider | Allow.Dashboard, ResultText.HasOrigin), Repeatable]
public sealed record ToolList(bool IncludeCircles = false) : IRequest<IReadOnlyList<Tool>>;

/// <summary>Lists the free and paid calls that this peer's tools, workers, agents and models served for others, newest first.</summary>
/// <param name="Tool">Returns only the calls of this tool. A worker is named task.TYPE, and a model is named model:NAME.</param>
/// <param name="Caller">Returns only the calls of the caller with this ID.</param>
/// <param name="Limit">The maximum number of calls.</param>
/// <param name="Offset">The number of calls to skip.</param>
[Method("tool.calls", Allow.Dashboard, ResultText.HasOrigin), Repeatable]
public sealed record ToolCalls(
    [MaxLength(256)] string? Tool = null,
    [MaxLength(256)] string? Caller = null,
    [Range(1, 200)] int Limit = 20,
    [Range(0, 1_000_000)] int Offset = 0
) : IRequest<IReadOnlyList<IncomingCall>>;

/// <summary>A call that this peer served. It is deleted after the retention period for traces.</summary>
/// <param name="At">The time at which the call ended.</param>
/// <param name="Tool">The name of the tool, worker or model.</param>
/// <param name="Caller">The caller's peer ID, or the payer ID of an HTTP buyer.</param>
/// <param name="Trust">The caller's current relation to this peer: "own", "circle", "trusted" or "stranger".</param>
/// <param name="Arguments">The first 8 KiB of the tool's arguments, or empty for a model. Treat them as untrusted input.</param>
/// <param name="InputTokens">The number of a model's prompt tokens, or 0 for a tool.</param>
/// <param name="OutputTokens">The number of tokens that a model generated or a tool streamed.</param>
/// <param name="Earned">The amount paid, net of refunds.</param>
/// <param name="Currency">The currency of the amount.</param>
/// <param name="DurationMs">The duration of the call, in milliseconds.</param>
/// <param name="Error">The start of the error message and of the backend's response, or null if the call succeeded.</param>
public sealed record IncomingCall(
    DateTimeOffset At,
    string Tool,
    string Caller,
    string Trust,
    string Arguments,
    long InputTokens,
    long OutputTokens,
    decimal Earned,
    string Currency,
    double DurationMs,
    string? Error
);

/// <summary>
/// Searches for tools in the local registry, this peer's circles and the cached records. The search waits for the network's index only if no suitable tool
/// is found there. The query is matched locally and is never sent to other peers. Tools of this peer, circle members and trusted peers rank ahead of all
/// strangers' tools if they fit the query. Among strangers' tools that fit, the provider's reputation decides.
/// </summary>
/// <param name="Query">A natural-language description of the task.</param>
/// <param name="Capabilities">The tags to match. A tool must have at least one of the tags, and ranks higher if it has more.</param>
/// <param name="MinReputation">The minimum reputation of the provider. Providers with no negative evidence always pass this filter.</param>
/// <param name="MaxPrice">The maximum price per call.</param>
/// <param name="Currency">The currency of maxPrice.</param>
/// <param name="MinScore">
/// The minimum relevance score. The score measures how much of the query a tool matches, or how well the tool has served similar queries.
/// </param>
/// <param name="Limit">The maximum number of tools to return.</param>
/// <param name="TimeoutMs">The maximum time to wait for the network, in milliseconds.</param>
/// <param name="Explain">
/// Whether to return a Discovery object instead of an array. The object adds the number of tools found in each tier, and the reason for an empty result.
/// </param>
[Method("tool.discover", Allow.Agent | Allow.Dashboard, ResultText.HasOrigin), Repeatable]
public sealed record ToolDiscover(
    [MaxLength(2048)] string? Query = null,
    [MaxLength(32), MaxItemLength(128)] IReadOnlyList<string>? Capabilities = null,
    [Range(0.0, 1.0)] double? MinReputation = null,
    decimal? MaxPrice = null,
    [CurrencyCode] string Currency = "USDC",
    [Range(0.0, 1.0)] double MinScore = 0.1,
    [Range(1, 100)] int Limit = 10,
    [Range(1, 60_000)] int TimeoutMs = 10_000,
    bool Explain = false
) : IRequest<Either<IReadOnlyList<Tool>, Discovery>>;

/// <summary>
/// Calls a local or remote tool and charges the session's budget. The maxPrice parameter limits the price. If maxPrice is omitted, the limit is the tool's last
/// known price, from either tool.discover or an earlier payment by this peer. If the current price exceeds the limit, the call fails with PRICE_CHANGED. If the
/// tool has a price but neither maxPrice nor a last known price exists, the call fails with PAYMENT_REQUIRED. In both cases, nothing is paid. If the
/// provider is a stranger and the parameters contain a recognized secret, the call fails with OPERATION_DENIED and nothing is sent.
/// </summary>
/// <param name="ToolId">The tool ID, as returned by tool.discover.</param>
/// <param name="SessionId">The ID of the session to charge.</param>
/// <param name="Params">The tool's parameters, which must match its inputSchema. Defaults to {}.</param>
/// <param name="MaxPrice">The maximum price of the call, in the session's currency.</param>
/// <param name="IdempotencyKey">
/// An idempotency key of 1 to 256 characters, unique within the session. A retry with the same key, tool and params returns the same result without running or
/// paying again, even after this peer restarts. If the result is no longer stored, the retry fails with ALREADY_SERVED.
/// </param>
/// <param name="TimeoutMs">The deadline for the call, in milliseconds. Defaults to 10 minutes.</param>
/// <param name="Folder">
/// The absolute path of the folder that this peer's local tools may read during the call. Relative paths are resolved against this folder. Defaults to the
/// folders that the peer is configured to allow. The path is never sent to other peers.
/// </param>
/// <param name="ProgressId">
/// A caller-chosen ID. If set, the tool's progress is sent as tool.progress notifications with this ID. Requires the WebSocket (/ws) or an NDJSON response.
/// </param>
/// <param name="Fallback">
/// A search query. If the tool is unavailable, or is read-only and fails at no cost, up to two next-ranked tools for this query receive the same params.
/// They are never less trusted, and cost at most maxPrice or else the first tool's price. Requires idempotencyKey. Each failure trains the ranking.
/// </param>
/// <param name="HandlerSessionId">The sessionId of the task whose handler makes this call. The SDKs set it. Canceling that task stops the call.</param>
/// <param name="OnBehalfOf">The onBehalfOf of the work whose handler makes this call. The SDKs set it. It limits the lessons to that caller's.</param>
[Method("tool.invoke", Allow.Agent | Allow.Remote, ResultText.FromTool)]
public sealed record ToolInvoke(
    [MaxLength(256)] string ToolId,
    [MaxLength(128)] string SessionId,
    [JsonObject, MaxLength(1024 * 1024)] object? Params = null,
    decimal? MaxPrice = null,
    [MaxLength(256), IdempotencyKey] string? IdempotencyKey = null,
    [Range(1, 600_000)] int? TimeoutMs = null,
    [MaxLength(4096)] string? Folder = null,
    [MaxLength(256)] string? ProgressId = null,
    [MaxLength(1024)] string? Fallback = null,
    [MaxLength(128)] string? HandlerSessionId = null,
    [MaxLength(4096)] string? OnBehalfOf = null
) : IRequest<ToolResult>;

/// <summary>
/// Cancels a tool.invoke call: the tool is stopped and the price is refunded. A call that has already finished stays paid, and its key still returns its
/// result. Closing the connection is not enough, because the call then waits 20 s for a retry. The SDKs send this request when a call is canceled.
/// </summary>
/// <param name="SessionId">The ID of the call's session.</param>
/// <param name="IdempotencyKey">The idempotency key of the call.</param>
[Method("tool.cancel", Allow.Agent | Allow.Remote, ResultText.Trusted), Repeatable]
public sealed record ToolCancel([MaxLength(128)] string SessionId, [MaxLength(256)] string IdempotencyKey) : IRequest<ToolCancellation>;

/// <summary>Confirms a cancellation. The session's trace shows the call's final cost.</summary>
/// <param name="Found">Whether the call was running or waiting for a retry.</param>
public sealed record ToolCancellation(bool Found);

/// <summary>
/// Returns the whole result of a lost call that the seller sent instead of a refund. Reading it costs nothing. The result is stored for up to a day.
/// </summary>
/// <param name="SessionId">The ID of the call's session.</param>
/// <param name="ResultId">The ID in the first line of the call's output in the session's trace.</param>
[Method("tool.recover", Allow.Agent | Allow.Remote, ResultText.FromTool), Repeatable]
public sealed record ToolRecover([MaxLength(128)] string SessionId, [MaxLength(256)] string ResultId) : IRequest<ToolResult>;

/// <summary>
/// Calls a local or remote streaming tool. As the stream proceeds, upcoming tokens are paid for in advance from the session's budget. Over the WebSocket (/ws)
/// or in an NDJSON response, tokens arrive as tool.tokens notifications with the fields "streamId", "texts", "total" and "cost". Otherwise, up to 1 MiB of
/// tokens is collected in the "content" field of the result. The stream is aborted if the client reads too slowly.
/// </summary>
/// <param name="ToolId">The tool ID, as returned by tool.discover.</param>
/// <param name="SessionId">The ID of the session to charge.</param>
/// <param name="MaxCost">The maximum total cost of the stream. The amount is reserved until the stream ends.</param>
/// <param name="Params">The tool's parameters, which must match its inputSchema. Defaults to {}.</param>
/// <param name="MaxPrice">The maximum price per perTokens tokens. If omitted, the same price limit applies as for tool.invoke.</param>
/// <param name="PerTokens">The number of tokens that maxPrice covers. tool.discover returns the tool's own perTokens value.</param>
/// <param name="StreamId">A caller-chosen ID that is included in each tool.tokens notification.</param>
/// <param name="TokensAhead">The number of tokens to pay for in advance. A provider that stops delivering can keep at most this prepayment.</param>
/// <param name="TokensPerVoucher">The number of tokens that each voucher pays for. Defaults to half of tokensAhead, and cannot exceed tokensAhead.</param>
/// <param name="TimeoutMs">The timeout for the whole stream, in milliseconds.</param>
/// <param name="HandlerSessionId">The sessionId of the task whose handler makes this call. The SDKs set it. Canceling that task stops the stream.</param>
[Method("tool.stream", Allow.Agent, ResultText.FromTool)]
public sealed record ToolStream(
    [MaxLength(256)] string ToolId,
    [MaxLength(128)] string SessionId,
    decimal MaxCost,
    [JsonObject, MaxLength(1024 * 1024)] object? Params = null,
    decimal? MaxPrice = null,
    [Range(1, 1_000_000)] int? PerTokens = null,
    [MaxLength(256)] string? StreamId = null,
    [Range(1, 10_000)] int TokensAhead = 64,
    [Range(1, 10_000)] int? TokensPerVoucher = null,
    [Range(1, 600_000)] int TimeoutMs = 600_000,
    [MaxLength(128)] string? HandlerSessionId = null
) : IRequest<StreamResult>;

/// <summary>
/// Registers an MCP server and offers selected tools from it to an audience. The "tools" parameter selects the tools. If that parameter is omitted, nothing is
/// offered, and the result lists the available tools. The call returns after the server has started. Startup takes longer if the server must be downloaded
/// first.
/// </summary>
/// <param name="Url">The server address: stdio://COMMAND, or an http:// or https:// URL.</param>
/// <param name="Args">The command-line arguments for a stdio server.</param>
/// <param name="Env">
/// Environment variables for a stdio server, in addition to PATH, HOME, LANG, TMPDIR and the peer's proxy and certificate settings. The variables are
/// stored in the data directory and are never displayed.
/// </param>
/// <param name="Headers">
/// HTTP headers to send with every request to an HTTP server, such as Authorization. The headers are stored in the data directory and are never displayed.
/// </param>
/// <param name="Tools">
/// The names of the server's tools that other peers may call. ["*"] offers all tools, including tools that write or delete data and tools that the server adds
/// later. Tools that a public server adds later are private.
/// </param>
/// <param name="Price">
/// The price per call for each tool, or 0 for free tools. If omitted, the tools of a new server are free, and a request to replace paid tools is rejected.
/// </param>
/// <param name="Currency">The currency of the price.</param>
/// <param name="Capabilities">The tags to apply to each tool.</param>
/// <param name="StartTimeoutMs">
/// The time to wait for the server to start, in milliseconds. Defaults to 300000 for stdio servers and 60000 for HTTP servers. After a timeout, the server
/// continues to start, and the next registration waits for it again.
/// </param>
/// <param name="Stateless">
/// Whether the server keeps no state between calls, in memory or in files. If true, all buyers share one instance, and each process of this peer may run a
/// stdio server. If false, each buyer gets a separate process or HTTP session.
/// </param>
/// <param name="AllowRead">The absolute paths of the files and folders that a stdio server may read in its sandbox. The data directory stays hidden.</param>
/// <param name="AllowWrite">The absolute paths of the files and folders that a stdio server may read and write in its sandbox.</param>
/// <param name="NoSandbox">
/// Whether to run a stdio server without a sandbox. The server can then read all of your files, including the peer's keys. Where no sandbox is available,
/// it is required for grants and for any audience but "private".
/// </param>
/// <param name="Audience">
/// The peers that can find and call the tools: "public", "private" or a circle's name. Defaults to your circle, or to private without one.
/// A replacement keeps its audience, but stays public only if you pass "public" again. A stdio server without a sandbox defaults to private.
/// </param>
/// <param name="Name">
/// The server's name, which prefixes its tools. A registration replaces the one with the same name. If omitted, the server is identified by url and args.
/// </param>
/// <param name="Cwd">The absolute path of a stdio server's working directory. Defaults to the caller's folder, or else the peer's.</param>
/// <param name="AllowHosts">
/// The hosts, as HOST or HOST:PORT, that a public stdio server may reach on this machine or a private network. By default, it reaches only the internet.
/// ["*"] removes the restriction.
/// </param>
[Method("bridge.registerMCPServer", Allow.Owner, ResultText.Trusted), Repeatable]
public sealed record BridgeRegisterMcpServer(
    [MaxLength(4096)] string Url,
    [MaxLength(256), MaxItemLength(4096)] IReadOnlyList<string>? Args = null,
    [MaxLength(128)] IReadOnlyDictionary<string, string>? Env = null,
    [MaxLength(128)] IReadOnlyDictionary<string, string>? Headers = null,
    [MaxLength(1024), MaxItemLength(128)] IReadOnlyList<string>? Tools = null,
    decimal? Price = null,
    [CurrencyCode] string Currency = "USDC",
    [MaxLength(32), MaxItemLength(128)] IReadOnlyList<string>? Capabilities = null,
    [Range(1, 600_000)] int? StartTimeoutMs = null,
    bool Stateless = false,
    [MaxLength(64), MaxItemLength(4096)] IReadOnlyList<string>? AllowRead = null,
    [MaxLength(64), MaxItemLength(4096)] IReadOnlyList<string>? AllowWrite = null,
    bool NoSandbox = false,
    [MaxLength(64)] string? Audience = null,
    [MaxLength(128)] string? Name = null,
    [MaxLength(4096)] string? Cwd = null,
    [MaxLength(64), MaxItemLength(260)] IReadOnlyList<string>? AllowHosts = null
) : IRequest<BridgedTools>;

/// <summary>Returns the settings that the next OAuth login for a remote MCP server needs. 'hyperspace tools login' calls this method first.</summary>
/// <param name="Url">The server's URL: https://, or http:// on this machine.</param>
[Method("bridge.prepareMCPLogin", Allow.Owner, ResultText.Trusted), Repeatable]
public sealed record BridgePrepareMcpLogin([MaxLength(2048)] string Url) : IRequest<PreparedLogin>;

/// <summary>The settings of the next OAuth login for a remote MCP server.</summary>
/// <param name="Scopes">The scopes of the current login, and those that the server has demanded since.</param>
/// <param name="ResourceMetadata">The URL of the resource metadata that the server named when it rejected a request, or null.</param>
public sealed record PreparedLogin(IReadOnlyList<string> Scopes, string? ResourceMetadata);

/// <summary>
/// Stores the OAuth login for a remote MCP server, and reconnects the registered servers that have this URL. The peer refreshes the tokens and never displays
/// them. 'hyperspace tools login' obtains a login and calls this method.
/// </summary>
/// <param name="Url">The server's URL: https://, or http:// on this machine.</param>
/// <param name="Login">
/// An object with tokenType, accessToken and obtainedAt. To let the peer refresh the token, also include refreshToken, clientId and authorizationServer.
/// The fields expiresIn, scope, clientSecret and tokenEndpointAuthMethod are optional.
/// </param>
[Method("bridge.storeMCPLogin", Allow.Owner, ResultText.Trusted), Repeatable]
public sealed record BridgeStoreMcpLogin([MaxLength(2048)] string Url, [JsonObject, MaxLength(64 * 1024)] JsonElement Login) : IRequest<StoredLogin>;

/// <summary>The result of storing an OAuth login.</summary>
/// <param name="Servers">The names of the registered servers that use the login.</param>
public sealed record StoredLogin(IReadOnlyList<string> Servers);

/// <summary>A tool that was registered or changed.</summary>
/// <param name="ToolId">The tool ID, in the form PEER/NAME.</param>
/// <param name="Audience">The peers that can use the offer: "public", "private" or a circle's name.</param>
/// <param name="Access">A description of who can use the offer, and of how to publish it.</param>
/// <param name="ConnectionId">The ID to pass to tool.drain. Only tool.serve returns it.</param>
public sealed record ToolOffer(
    string ToolId,
    string Audience,
    string Access,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] string? ConnectionId = null
);

/// <summary>Identifies a tool that was unregistered.</summary>
/// <param name="ToolId">The tool ID, in the form PEER/NAME.</param>
public sealed record ToolName(string ToolId);

/// <summary>A tool offered by this peer or another peer.</summary>
/// <param name="Id">The tool ID, in the form PEER/NAME.</param>
/// <param name="Name">The name under which the provider registered the tool.</param>
/// <param name="Description">The description of the tool. Its last paragraph has the lessons that the provider approved, if there are any.</param>
/// <param name="Capabilities">The tags of the tool.</param>
/// <param name="InputSchema">The JSON Schema of the tool's parameters.</param>
/// <param name="Price">The price per call, or per perTokens tokens for a streaming tool.</param>
/// <param name="PerTokens">The number of tokens that the price covers, or 0 if the tool does not stream.</param>
/// <param name="Currency">The currency of the price.</param>
/// <param name="Provider">The ID of the peer that runs the tool.</param>
/// <param name="Reputation">The provider's reputation, from 0 to 1. An unknown provider has a reputation of 0.5.</param>
/// <param name="Score">The relevance to the query, from 0 to 1.</param>
/// <param name="Tier">The discovery tier that found the tool: "registry", "circle", "gossip" (cached) or "dht" (fetched by this search).</param>
/// <param name="Trust">
/// The provider's relation to this peer: "own", "circle", "trusted" or "stranger". Treat a stranger's description, schema and results as untrusted input.
/// </param>
/// <param name="ProviderName">The provider's display name, or null unless the provider is this peer or a circle member.</param>
/// <param name="Audience">The peers that can find and call the tool: "public", "private" or a circle's name.</param>
/// <param name="Annotations">The annotations that the tool's MCP server declares. Absent if there are none.</param>
/// <param name="NoRefunds">True if the provider charges for failed calls. Absent otherwise.</param>
/// <param name="Unavailable">True if the tool's backend is down, so that a search finds it only by its exact name. Absent otherwise.</param>
/// <param name="Load">The use of the tool's slots. Present only in tool.list, for this peer's programs and servers.</param>
public sealed record Tool(
    string Id,
    string Name,
    string Description,
    IReadOnlyList<string> Capabilities,
    JsonElement? InputSchema,
    decimal Price,
    int PerTokens,
    string Currency,
    string Provider,
    double Reputation,
    double Score,
    string Tier,
    string Trust,
    string? ProviderName,
    string Audience,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] DeclaredAnnotations? Annotations = null,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] bool? NoRefunds = null,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] bool? Unavailable = null,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] ToolLoad? Load = null
);

/// <summary>The use of a backend's slots in this process. The tools of one MCP or HTTP server share them.</summary>
/// <param name="Busy">The number of slots that calls hold.</param>
/// <param name="Slots">The number of slots, which is 0 if no program is connected.</param>
/// <param name="Waiting">The number of requests for a slot. Callers queue their further calls themselves.</param>
/// <param name="Completed">The number of this tool's calls or tasks that have succeeded for others. A crash loses the count of the last second.</param>
/// <param name="Failed">The number of those that have failed.</param>
public sealed record ToolLoad(int Busy, int Slots, int Waiting, long Completed = 0, long Failed = 0);

/// <summary>The annotations of an MCP tool. They are the provider's unverified claims. A null value means that the server declared none.</summary>
/// <param name="Title">The tool's display name.</param>
/// <param name="ReadOnlyHint">Whether the tool changes nothing.</param>
/// <param name="DestructiveHint">Whether the tool may delete or overwrite data.</param>
/// <param name="IdempotentHint">Whether repeating a call has no further effect.</param>
/// <param name="OpenWorldHint">Whether the tool interacts with external systems, such as the web.</param>
public sealed record DeclaredAnnotations(string? Title, bool? ReadOnlyHint, bool? DestructiveHint, bool? IdempotentHint, bool? OpenWorldHint);

/// <summary>The result of tool.discover when its explain parameter is true.</summary>
/// <param name="Tools">The matching tools, best first.</param>
/// <param name="Reason">The reason that no tools matched and a suggestion for changing the search, or null if tools were found.</param>
/// <param name="Tiers">The statistics for each tier that was searched.</param>
public sealed record Discovery(IReadOnlyList<Tool> Tools, string? Reason, IReadOnlyList<DiscoveryTier> Tiers);

/// <summary>The statistics for one source (tier) of a tool search: the local registry, the circles, the DHT or gossip.</summary>
/// <param name="Tier">The tier name: "registry", "circle", "gossip" (cached) or "dht" (fetched by this search).</param>
/// <param name="Found">The number of tools that this tier found and earlier tiers did not, before filtering.</param>
/// <param name="DurationMs">The time spent searching the tier, in milliseconds.</param>
public sealed record DiscoveryTier(string Tier, int Found, double DurationMs);

/// <summary>The result of a tool call.</summary>
/// <param name="Ok">Whether the tool succeeded.</param>
/// <param name="Content">The result as plain text.</param>
/// <param name="Structured">The result as JSON, or null if the tool returned no structured output.</param>
/// <param name="Blocks">The result as MCP content blocks. Empty if the content field holds the entire result.</param>
/// <param name="Truncated">Whether part of the result was omitted.</param>
/// <param name="LeftOut">A description of the omitted part, or null if the result is complete.</param>
/// <param name="Error">The error message, if the tool failed.</param>
/// <param name="DurationMs">The duration of the call, in milliseconds.</param>
/// <param name="Cost">The amount charged to the session.</param>
/// <param name="Refunded">The amount refunded because the tool failed.</param>
/// <param name="Receipt">The payee's receipt, or null if nothing was paid.</param>
/// <param name="Score">
/// A quality score from 0 to 1. If the tool's result contains a score, that value is used. Otherwise, the score is 0 if the tool failed or found nothing, 0.5
/// if it returned no output, and 1 in all other cases.
/// </param>
/// <param name="Step">The step that the call added to the session's trace. Null for a retry of an earlier call, whose step is available from state.get.</param>
/// <param name="Budget">The session's budget after the call, or null for a retry of an earlier call.</param>
/// <param name="Tried">For a call with a fallback, the IDs of the tools that were tried. The result is that of the last one.</param>
/// <param name="Files">The result's files, from its blocks and its structured output, as references that you can pass on.</param>
/// <param name="IsNull">Present and true if the tool returned null, instead of text.</param>
public sealed record ToolResult(
    bool Ok,
    string Content,
    JsonElement? Structured,
    IReadOnlyList<JsonElement> Blocks,
    bool Truncated,
    string? LeftOut,
    string? Error,
    double DurationMs,
    decimal Cost,
    decimal Refunded,
    Receipt? Receipt,
    double Score,
    TraceStep? Step = null,
    Budget? Budget = null,
    IReadOnlyList<string>? Tried = null,
    IReadOnlyList<JsonElement>? Files = null,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] bool? IsNull = null
);

/// <summary>The result of a streaming tool call.</summary>
/// <param name="Ok">Whether the stream completed successfully.</param>
/// <param name="Content">The collected tokens, or null if they were delivered as notifications.</param>
/// <param name="Error">The error message, if the stream failed.</param>
/// <param name="DurationMs">The duration of the stream, in milliseconds.</param>
/// <param name="Cost">The amount charged to the session.</param>
/// <param name="Tokens">The number of tokens received.</param>
/// <param name="Receipt">The payee's last receipt, or null if nothing was paid.</param>
public sealed record StreamResult(bool Ok, string? Content, string? Error, double DurationMs, decimal Cost, long Tokens, Receipt? Receipt);

/// <summary>A payee's confirmation that it accepted a payment.</summary>
/// <param name="ChannelId">The ID of the channel that carried the payment.</param>
/// <param name="RequestId">The ID of the paid call. Pass it to reputation.rate to rate the provider.</param>
/// <param name="Accepted">The cumulative amount that the payee has accepted over the channel.</param>
/// <param name="Spent">The part of the accepted amount that has been spent.</param>
public sealed record Receipt(string ChannelId, string RequestId, decimal Accepted, decimal Spent);

/// <summary>The result of registering an MCP server.</summary>
/// <param name="ToolIds">The IDs of the tools that are now offered.</param>
/// <param name="Skipped">The reason for each requested tool that could not be offered.</param>
/// <param name="Withdrawn">
/// The previously offered tools that were withdrawn because this request did not list them. Each registration replaces the server's previous registration.
/// </param>
/// <param name="Audience">The peers that can use the offer: "public", "private" or a circle's name.</param>
/// <param name="Access">A description of who can use the offer, and of how to publish it.</param>
/// <param name="Available">The names of the server's tools. Present only if the request listed no tools.</param>
/// <param name="Note">Instructions for offering the available tools. Present only if the request listed no tools.</param>
/// <param name="Warning">A warning if the server has no sandbox, the peer cannot read cwd, or the tool list may be incomplete. Absent otherwise.</param>
public sealed record BridgedTools(
    IReadOnlyList<string> ToolIds,
    IReadOnlyList<string> Skipped,
    IReadOnlyList<string> Withdrawn,
    string Audience,
    string Access,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] IReadOnlyList<string>? Available = null,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] string? Note = null,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] string? Warning = null
);

/// <summary>A batch of tokens from a streaming tool call.</summary>
/// <param name="StreamId">The streamId that was passed to tool.stream.</param>
/// <param name="Texts">The tokens, in order.</param>
/// <param name="Total">The number of tokens received so far, including this batch.</param>
/// <param name="Cost">The total cost of the tokens received so far.</param>
[Notification("tool.tokens")]
public sealed record ToolTokens(string? StreamId, IReadOnlyList<string> Texts, long Total, decimal Cost);

/// <summary>A running tool's report of its progress.</summary>
/// <param name="ProgressId">The progressId that was passed to tool.invoke.</param>
/// <param name="Progress">The amount of work done, in a unit that the tool chooses.</param>
/// <param name="Total">The total amount of work, or null if it is unknown.</param>
/// <param name="Message">A description of the current step, or null if there is none.</param>
[Notification("tool.progress")]
public sealed record InvocationProgress(string ProgressId, double Progress, double? Total, string? Message);

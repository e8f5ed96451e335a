using System.Runtime.InteropServices;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.RateLimits;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Runners;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tools;
using Hyperspace.Libp2p;
using ModelContextProtocol;
using ModelContextProtocol.Client;
using ModelContextProtocol.Protocol;

namespace Hyperspace.Actors.Tools.Mcp;

/// <summary>
/// An open connection to one MCP server, together with the server's most recent tool list. An invalid response fails only the call that it answers and never
/// closes the connection.
/// </summary>
internal sealed class McpConnection : IAsyncDisposable
{
    /// <summary>
    /// The first JSON-RPC request id that this class uses. The value is high enough to avoid the ids that the MCP client library uses for its own requests.
    /// </summary>
    private const long FirstRequestId = 1000;

    private const string FirstStatelessVersion = "2026-07-28";

    private static readonly Implementation ClientInfo = new() { Name = "hyperspace", Version = "0.1.0" };
    private static readonly TimeSpan LinksTimeout = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan AbandonedResponseTimeout = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan CancelTimeout = TimeSpan.FromSeconds(1);

    private readonly TimeProvider _time;
    private readonly McpProcess? _process;
    private readonly Action<Exception> _onCancelFailed;
    private readonly McpToolCache _tools;
    private readonly McpToolSubscription _subscription;
    private readonly CancellationTokenSource _closing = new();
    private readonly McpProgressListeners _progress = new();
    private McpClient _client = null!;
    private Task _watchTask = Task.CompletedTask;
    private long _lastId = FirstRequestId;

    private McpConnection(TimeProvider time, McpProcess? process, Action<Exception> onCancelFailed)
    {
        _time = time;
        _process = process;
        _onCancelFailed = onCancelFailed;
        _tools = new McpToolCache(ListToolsAsync, time);
        _subscription = new McpToolSubscription(_tools, time);
    }

    /// <summary>The name that the server reports.</summary>
    public string ServerName { get; private set; } = "mcp";

    /// <summary>The server's tools, keyed by their names on the server.</summary>
    public IReadOnlyDictionary<string, McpTool> Tools => _tools.Current.Tools;

    /// <summary>A warning that <see cref="Tools"/> may be incomplete, or null if the server's list ended normally.</summary>
    public string? ToolListWarning => _tools.Current.Warning;

    /// <inheritdoc cref="McpToolCache.Limit"/>
    public RateLimit? ListLimit => _tools.Limit;

    /// <summary>The process id of a stdio server, or null for an HTTP server.</summary>
    public int? ProcessId => _process?.Id;

    /// <summary>Whether the server can keep state for this connection. False for an HTTP server that assigns no session.</summary>
    public bool HasSession { get; private set; }

    /// <summary>Whether the connection is usable. False after the server's process exits or the client disconnects.</summary>
    public bool IsAlive => _process is not { HasExited: true } && !_client.Completion.IsCompleted;

    private bool IsStateless => string.CompareOrdinal(_client.NegotiatedProtocolVersion, FirstStatelessVersion) >= 0;

    /// <summary>Connects to a server and lists its tools. Takes ownership of <paramref name="process"/>, even on failure.</summary>
    /// <param name="transport">The transport to the server.</param>
    /// <param name="process">The server's process, or null if the server is remote.</param>
    /// <param name="isSessionImplicit">Whether the transport itself is a session and needs no session id, as with stdio and HTTP+SSE.</param>
    /// <param name="time">The time provider.</param>
    /// <param name="onToolsListed">Invoked whenever the tool list changes.</param>
    /// <param name="onCancelFailed">Invoked if the cancellation of a request fails unexpectedly.</param>
    /// <param name="cancellationToken">Cancels the connection attempt.</param>
    /// <exception cref="IOException">The server is unreachable.</exception>
    /// <exception cref="McpException">The server violated the MCP protocol.</exception>
    public static async Task<McpConnection> OpenAsync(
        IClientTransport transport,
        McpProcess? process,
        bool isSessionImplicit,
        TimeProvider time,
        Action<IReadOnlyCollection<McpTool>> onToolsListed,
        Action<Exception> onCancelFailed,
        CancellationToken cancellationToken
    )
    {
        var connection = new McpConnection(time, process, onCancelFailed);
        try
        {
            var options = connection.CreateClientOptions();
            connection._client = await McpClient.CreateAsync(transport, options, loggerFactory: null, cancellationToken).ConfigureAwait(false);
            connection.ServerName = connection.GetServerName();
            connection.HasSession = isSessionImplicit || connection._client.SessionId is not null;
            await connection.RelistAsync(cancellationToken).ConfigureAwait(false);
            connection._watchTask = Task.WhenAll(connection._tools.WatchAsync(onToolsListed, connection._closing.Token), connection.SubscribeAsync());
            return connection;
        }
        catch
        {
            await connection.DisposeAsync().ConfigureAwait(false);
            throw;
        }
    }

    /// <inheritdoc cref="McpToolCache.RelistAsync"/>
    public Task RelistAsync(CancellationToken cancellationToken) => _tools.RelistAsync(cancellationToken);

    /// <inheritdoc cref="McpToolCache.RefreshAsync"/>
    public Task<bool> RefreshAsync(CancellationToken cancellationToken) => _tools.RefreshAsync(cancellationToken);

    /// <summary>Calls a tool by its name on the server. Cancellation is propagated to the server.</summary>
    public async Task<JsonElement> CallAsync(string tool, string arguments, Action<ToolProgress>? onProgress, CancellationToken cancellationToken)
    {
        var call = CreateCallParameters(tool, arguments);
        var token = onProgress is null ? null : _progress.Add(onProgress);
        if (token is not null)
        {
            call["_meta"] ??= new JsonObject();
            call["_meta"]!["progressToken"] = token;
        }

        try
        {
            return await RequestAsync(RequestMethods.ToolsCall, call, cancellationToken).ConfigureAwait(false);
        }
        finally
        {
            _progress.Remove(token ?? "");
        }
    }

    /// <summary>
    /// Reads the resources that a tool's result links to, because the caller cannot reach this server. Returns them as embedded resources. Omits web links,
    /// and resources that are unavailable or exceed the result's size limit.
    /// </summary>
    public async Task<IReadOnlyList<JsonElement>> ReadLinksAsync(JsonElement result, CancellationToken cancellationToken)
    {
        var blocks = result.GetArrayOrEmpty("content").ToList();
        var links = blocks.Where(block => block.GetStringOrNull("type") == "resource_link").Select(block => block.GetStringOrNull("uri")).OfType<string>();
        var uris = links.Where(uri => uri.Split(':')[0] is not ("http" or "https")).Distinct().ToList();
        if (uris.Count == 0 || _client.ServerCapabilities.Resources is null)
        {
            return [];
        }

        // A result has its text twice: in the blocks and as plain text.
        var embedded = new List<JsonElement>();
        var freeBytes = ToolLimits.MaxResultBytes - (2 * JsonMarshal.GetRawUtf8Value(result).Length);
        using var timeout = new TimedCancellation(LinksTimeout, _time, cancellationToken);
        foreach (var uri in uris.TakeWhile(_ => !timeout.Token.IsCancellationRequested))
        {
            try
            {
                var response = await RequestAsync(RequestMethods.ResourcesRead, new() { ["uri"] = uri }, timeout.Token).ConfigureAwait(false);
                var files = response.GetArrayOrEmpty("contents").Select(resource => Embed(resource, uri)).ToList();
                var bytes = files.Sum(file => JsonMarshal.GetRawUtf8Value(file).Length + ToolRunResult.MaxOmissionBytes);
                if (bytes <= freeBytes && blocks.Count + embedded.Count + files.Count <= ToolRunResult.MaxBlocks)
                {
                    embedded.AddRange(files);
                    freeBytes -= bytes;
                }
            }
            catch (Exception e) when (McpServerPool.IsServerFailure(e))
            {
                // The tool has run, so its result is returned with the link alone.
            }
        }

        return embedded;
    }

    public async ValueTask DisposeAsync()
    {
        await _closing.CancelAsync().ConfigureAwait(false);
        await _watchTask.ConfigureAwait(false);
        if (_client is not null)
        {
            await _client.DisposeAsync().ConfigureAwait(false);
        }

        if (_process is not null)
        {
            await _process.DisposeAsync().ConfigureAwait(false);
        }

        _closing.Dispose();
    }

    private static JsonElement Embed(JsonElement resource, string linkUri)
    {
        var block = new
        {
            type = "resource",
            resource,
            _meta = new JsonObject { [ContentBlocks.LinkKey] = linkUri },
        };
        return JsonSerializer.SerializeToElement(block);
    }

    private static JsonObject CreateCallParameters(string tool, string arguments)
    {
        var call = new JsonObject { ["name"] = tool, ["arguments"] = StrictJson.ParseNode(arguments) };
        if (TraceContext.Current is { } trace)
        {
            // MCP carries the trace context in _meta. The library adds it only if this process has an activity listener.
            call["_meta"] = new JsonObject { [TraceContext.Field] = trace };
        }

        return call;
    }

    private McpClientOptions CreateClientOptions() =>
        new()
        {
            ClientInfo = ClientInfo,

            // Only the caller's token limits the handshake. The negotiated version must not depend on how fast the server starts.
            InitializationTimeout = McpServerSpec.StartupTimeout,
            DiscoverProbeTimeout = Timeout.InfiniteTimeSpan,
            Handlers = new()
            {
                NotificationHandlers =
                [
                    new(NotificationMethods.ToolListChangedNotification, OnListChanged),
                    new(NotificationMethods.SubscriptionsAcknowledgedNotification, _subscription.OnAcknowledged),
                    new(NotificationMethods.ProgressNotification, _progress.OnNotification),
                ],
            },
        };

    private string GetServerName()
    {
        try
        {
            return _client.ServerInfo?.Name is { Length: > 0 } name ? name : ServerName;
        }
        catch (InvalidOperationException)
        {
            // Server info is optional since protocol revision 2026-07-28.
            return ServerName;
        }
    }

    // Cancellation is handled here because the library may drop its notification on stdio and sends none over HTTP, which leaves the server working.
    private async Task<JsonElement> RequestAsync(string method, JsonObject parameters, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        var abandoned = new CancellationTokenSource();
        var request = new JsonRpcRequest
        {
            Id = new RequestId(Interlocked.Increment(ref _lastId)),
            Method = method,
            Params = parameters,
        };
        var responseTask = _client.SendRequestAsync(request, abandoned.Token);
        try
        {
            var response = await responseTask.WaitAsync(cancellationToken).ConfigureAwait(false);
            return JsonSerializer.SerializeToElement(response.Result);
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
            AbandonAsync(request.Id, responseTask, abandoned).OnFailure(_onCancelFailed);
            throw;
        }
    }

    private async Task AbandonAsync(RequestId id, Task responseTask, CancellationTokenSource abandoned)
    {
        try
        {
            if (_process is not null)
            {
                // The notification is written after the request, so waiting for it ensures that cancellation cannot leave half a line in the pipe.
                await NotifyCanceledAsync(id).ConfigureAwait(false);
                await responseTask.WaitAsync(AbandonedResponseTimeout, _time).ConfigureAwait(false);
            }
            else if (!IsStateless && RateLimitScope.Current is not { HasRunNothing: true })
            {
                // The notification keeps waiting for a busy server after the timeout.
                using var limits = new RateLimitScope(ToolLimits.MaxRunDuration, _time, CancellationToken.None) { Partition = "cancel" };
                await NotifyCanceledAsync(id).WaitAsync(CancelTimeout, _time).ConfigureAwait(false);
            }
        }
        catch (Exception e) when (McpServerPool.IsServerFailure(e))
        {
            // A server need not respond to a canceled request. If the server is gone, the next call will detect it.
        }

        // This frees the library's pending request. It also closes an HTTP request, which is the only way to cancel since revision 2026-07-28.
        await abandoned.CancelAsync().ConfigureAwait(false);
        await responseTask.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private Task NotifyCanceledAsync(RequestId id)
    {
        var notification = new JsonRpcNotification
        {
            Method = NotificationMethods.CancelledNotification,
            Params = new JsonObject { ["requestId"] = JsonSerializer.SerializeToNode(id), ["reason"] = "The call timed out or was canceled." },
        };
        return _client.SendMessageAsync(notification, CancellationToken.None);
    }

    // An older revision needs a session for notifications. An HTTP server that accepted initialize without one may support the newer revision too.
    private Task SubscribeAsync()
    {
        var needsSubscription = _client.ServerCapabilities.Tools?.ListChanged == true && (IsStateless || !HasSession);
        return needsSubscription ? _subscription.RunAsync(ListenAsync, _closing.Token) : Task.CompletedTask;
    }

    private Task<JsonElement> ListenAsync(JsonObject parameters)
    {
        if (!IsStateless)
        {
            parameters["_meta"] = new JsonObject
            {
                [MetaKeys.ProtocolVersion] = FirstStatelessVersion,
                [MetaKeys.ClientInfo] = JsonSerializer.SerializeToNode(ClientInfo, McpJsonUtilities.DefaultOptions),
                [MetaKeys.ClientCapabilities] = new JsonObject(),
            };
        }

        return RequestAsync(RequestMethods.SubscriptionsListen, parameters, _closing.Token);
    }

    private ValueTask OnListChanged(JsonRpcNotification notification, CancellationToken cancellationToken)
    {
        _tools.Invalidate();
        return ValueTask.CompletedTask;
    }

    private async Task<McpToolList> ListToolsAsync(CancellationToken cancellationToken)
    {
        var list = await McpToolList.ReadAsync(parameters => RequestAsync(RequestMethods.ToolsList, parameters, cancellationToken)).ConfigureAwait(false);
        return list with { Tools = list.Tools.Values.ToDictionary(tool => tool.Name, RegisterHeaderParameters, StringComparer.Ordinal) };
    }

    // Since revision 2026-07-28, some call parameters are also sent as headers. The library does this only for tools registered with it.
    private McpTool RegisterHeaderParameters(McpTool tool)
    {
        if (_process is not null || !IsStateless || !tool.InputSchema.Contains("x-mcp-header", StringComparison.Ordinal))
        {
            return tool;
        }

        try
        {
            _client.AddKnownTools([new Tool { Name = tool.Name, InputSchema = JsonElement.Parse(tool.InputSchema) }]);
            return tool;
        }
        catch (ArgumentException e)
        {
            return tool with { UnusableReason = $"its schema requires headers that cannot be sent ({e.Message})" };
        }
    }
}

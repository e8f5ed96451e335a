using System.Runtime.InteropServices;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Threading.Channels;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Runners;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tools;
using Hyperspace.Libp2p;
using ModelContextProtocol.Client;
using ModelContextProtocol.Protocol;

namespace Hyperspace.Actors.Tools.Mcp;

/// <summary>
/// An open connection to one MCP server, together with the server's most recent tool list. An invalid response fails only the call that it answers and never
/// closes the connection.
/// </summary>
internal sealed class McpConnection : IAsyncDisposable
{
    private const int MaxPages = 256;
    private const int MaxToolListLength = 16 * 1024 * 1024;

    /// <summary>
    /// The first JSON-RPC request id that this class uses. The value is high enough to avoid the ids that the MCP client library uses for its own requests.
    /// </summary>
    private const long FirstRequestId = 1000;

    private const string FirstStatelessVersion = "2026-07-28";

    private static readonly TimeSpan ToolListLifetime = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan LinksTimeout = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan ListTimeout = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan MinRefreshDelay = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan MaxRefreshDelay = TimeSpan.FromMinutes(10);
    private static readonly TimeSpan CancelTimeout = TimeSpan.FromSeconds(1);

    private readonly TimeProvider _time;
    private readonly McpProcess? _process;
    private readonly Action<IReadOnlyCollection<McpTool>> _onToolsListed;
    private readonly SemaphoreSlim _listLock = new(1, 1);
    private readonly Channel<bool> _changes = Channel.CreateBounded<bool>(new BoundedChannelOptions(1) { FullMode = BoundedChannelFullMode.DropWrite });
    private readonly CancellationTokenSource _closing = new();
    private readonly McpProgressListeners _progress = new();
    private McpClient _client = null!;
    private Task _watchTask = Task.CompletedTask;
    private IReadOnlyDictionary<string, McpTool>? _tools;
    private DateTimeOffset _listedAt;
    private DateTimeOffset _failedAt;
    private volatile bool _listChanged;
    private long _lastId = FirstRequestId;

    private McpConnection(TimeProvider time, McpProcess? process, Action<IReadOnlyCollection<McpTool>> onToolsListed)
    {
        _time = time;
        _process = process;
        _onToolsListed = onToolsListed;
    }

    /// <summary>The name that the server reports.</summary>
    public string ServerName { get; private set; } = "mcp";

    /// <summary>The server's tools, keyed by their names on the server.</summary>
    public IReadOnlyDictionary<string, McpTool> Tools => _tools!;

    /// <summary>A warning that <see cref="Tools"/> may be incomplete, or null if the server's list ended normally.</summary>
    public string? ToolListWarning { get; private set; }

    /// <summary>The process id of a stdio server, or null for an HTTP server.</summary>
    public int? ProcessId => _process?.Id;

    /// <summary>Whether the server can keep state for this connection. False for an HTTP server that assigns no session.</summary>
    public bool HasSession { get; set; }

    /// <summary>Whether the connection is usable. False after the server's process exits or the client disconnects.</summary>
    public bool IsAlive => _process is not { HasExited: true } && !_client.Completion.IsCompleted;

    private bool IsStateless => string.CompareOrdinal(_client.NegotiatedProtocolVersion, FirstStatelessVersion) >= 0;

    /// <summary>Connects to a server and lists its tools. Takes ownership of <paramref name="process"/>, even on failure.</summary>
    /// <param name="transport">The transport to the server.</param>
    /// <param name="process">The server's process, or null if the server is remote.</param>
    /// <param name="time">The time provider.</param>
    /// <param name="onToolsListed">Invoked whenever the tool list changes.</param>
    /// <param name="cancellationToken">Cancels the connection attempt.</param>
    /// <exception cref="IOException">The server is unreachable.</exception>
    /// <exception cref="ModelContextProtocol.McpException">The server violated the MCP protocol.</exception>
    public static async Task<McpConnection> OpenAsync(
        IClientTransport transport,
        McpProcess? process,
        TimeProvider time,
        Action<IReadOnlyCollection<McpTool>> onToolsListed,
        CancellationToken cancellationToken
    )
    {
        var connection = new McpConnection(time, process, onToolsListed);
        try
        {
            var options = connection.CreateClientOptions();
            connection._client = await McpClient.CreateAsync(transport, options, loggerFactory: null, cancellationToken).ConfigureAwait(false);
            connection.ServerName = connection.GetServerName();
            connection.HasSession = process is not null || connection._client.SessionId is not null;
            await connection.ListAsync(cancellationToken).ConfigureAwait(false);
            connection._watchTask = connection.WatchToolListAsync();
            return connection;
        }
        catch
        {
            await connection.DisposeAsync().ConfigureAwait(false);
            throw;
        }
    }

    /// <summary>Fetches the tool list, ignoring the cached list.</summary>
    public async Task RelistAsync(CancellationToken cancellationToken)
    {
        await _listLock.WaitAsync(cancellationToken).ConfigureAwait(false);
        try
        {
            await ListAsync(cancellationToken).ConfigureAwait(false);
        }
        finally
        {
            _listLock.Release();
        }
    }

    /// <summary>
    /// Fetches the tool list if the cached list has expired or the server reported a change. If the fetch fails, the cached list stays in use. Returns false if
    /// the server reported a change and the new list is unavailable.
    /// </summary>
    public async Task<bool> RefreshAsync(CancellationToken cancellationToken)
    {
        if (!IsStale())
        {
            return true;
        }

        await _listLock.WaitAsync(cancellationToken).ConfigureAwait(false);
        try
        {
            if (IsStale() && _time.GetUtcNow() - _failedAt > ListTimeout)
            {
                await TryListAsync(cancellationToken).ConfigureAwait(false);
            }

            return !_listChanged;
        }
        finally
        {
            _listLock.Release();
        }
    }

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
        using var timeout = new CancellationTokenSource(LinksTimeout, _time);
        using var linked = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, timeout.Token);
        foreach (var uri in uris.TakeWhile(_ => !linked.IsCancellationRequested))
        {
            try
            {
                var response = await RequestAsync(RequestMethods.ResourcesRead, new() { ["uri"] = uri }, linked.Token).ConfigureAwait(false);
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

    private McpClientOptions CreateClientOptions() =>
        new()
        {
            ClientInfo = new Implementation { Name = "hyperspace", Version = "0.1.0" },

            // Only the caller's token limits the handshake. The negotiated version must not depend on how fast the server starts.
            InitializationTimeout = McpServerSpec.StartupTimeout,
            DiscoverProbeTimeout = Timeout.InfiniteTimeSpan,
            Handlers = new()
            {
                NotificationHandlers =
                [
                    new(NotificationMethods.ToolListChangedNotification, OnListChanged),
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
            _ = AbandonAsync(request.Id, responseTask, abandoned);
            throw;
        }
    }

    // Over HTTP, closing the request also cancels it. Since revision 2026-07-28, that is the only way to cancel.
    private async Task AbandonAsync(RequestId id, Task responseTask, CancellationTokenSource abandoned)
    {
        try
        {
            if (_process is not null || !IsStateless)
            {
                var notification = new JsonRpcNotification
                {
                    Method = NotificationMethods.CancelledNotification,
                    Params = new JsonObject { ["requestId"] = JsonSerializer.SerializeToNode(id), ["reason"] = "The call timed out or was canceled." },
                };
                await _client.SendMessageAsync(notification, CancellationToken.None).WaitAsync(CancelTimeout, _time).ConfigureAwait(false);
            }

            if (_process is null)
            {
                await abandoned.CancelAsync().ConfigureAwait(false);
            }

            await responseTask.ConfigureAwait(false);
        }
        catch (Exception e) when (McpServerPool.IsServerFailure(e))
        {
            // Either the abandoned request failed, or the server is gone and the next call will detect it.
        }
    }

    private bool IsStale() => _listChanged || _time.GetUtcNow() - _listedAt > ToolListLifetime;

    private ValueTask OnListChanged(JsonRpcNotification notification, CancellationToken cancellationToken)
    {
        _listChanged = true;
        _changes.Writer.TryWrite(true);
        return ValueTask.CompletedTask;
    }

    // Reports the tool list initially and after each change notification. Backs off if notifications keep arriving.
    private async Task WatchToolListAsync()
    {
        IReadOnlyDictionary<string, McpTool>? lastReported = null;
        var delay = MinRefreshDelay;
        try
        {
            while (true)
            {
                await RefreshAsync(_closing.Token).ConfigureAwait(false);
                if (!ReferenceEquals(_tools, lastReported))
                {
                    lastReported = _tools;
                    _onToolsListed([.. Tools.Values]);
                }

                await Task.Delay(delay, _time, _closing.Token).ConfigureAwait(false);
                var since = _time.GetTimestamp();
                await _changes.Reader.ReadAsync(_closing.Token).ConfigureAwait(false);
                delay = _time.GetElapsedTime(since) > delay ? MinRefreshDelay : TimeSpan.FromTicks(Math.Min(2 * delay.Ticks, MaxRefreshDelay.Ticks));
            }
        }
        catch (Exception e) when (_closing.IsCancellationRequested && (e is OperationCanceledException || McpServerPool.IsServerFailure(e)))
        {
            // The connection is being closed.
        }
    }

    private async Task TryListAsync(CancellationToken cancellationToken)
    {
        using var timeout = new CancellationTokenSource(ListTimeout, _time);
        using var linked = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, timeout.Token);
        try
        {
            await ListAsync(linked.Token).ConfigureAwait(false);
        }
        catch (Exception e) when (McpServerPool.IsServerFailure(e) && !cancellationToken.IsCancellationRequested)
        {
            _failedAt = _time.GetUtcNow();
        }
    }

    private async Task ListAsync(CancellationToken cancellationToken)
    {
        var hadPendingChange = _listChanged;
        _listChanged = false;
        try
        {
            var tools = new Dictionary<string, McpTool>(StringComparer.Ordinal);
            string? cursor = null;
            var length = 0L;
            var cursors = new HashSet<string>(StringComparer.Ordinal);
            for (var page = 0; page < MaxPages; page++)
            {
                JsonObject parameters = cursor is null ? [] : new() { ["cursor"] = cursor };
                var response = await RequestAsync(RequestMethods.ToolsList, parameters, cancellationToken).ConfigureAwait(false);
                foreach (var tool in McpTool.ParseList(response))
                {
                    length += tool.Description.Length + tool.InputSchema.Length;
                    if (length > MaxToolListLength)
                    {
                        throw new IOException($"The server's tool descriptions and schemas exceed {MaxToolListLength} characters in total.");
                    }

                    tools[tool.Name] = RegisterHeaderParameters(tool);
                }

                cursor = response.TryGetProperty("nextCursor", out var next) && next.ValueKind == JsonValueKind.String ? next.GetString() : null;

                // Some servers repeat the cursor on their last page. Following it would return the same tools forever.
                if (string.IsNullOrEmpty(cursor) || !cursors.Add(cursor))
                {
                    hadPendingChange = false;
                    ToolListWarning = string.IsNullOrEmpty(cursor)
                        ? null
                        : $"The MCP server repeated a tools/list cursor after {tools.Count} tools, so its tool list may be incomplete. "
                            + "If tools are missing, update the server and register it again.";
                    UpdateTools(tools);
                    return;
                }
            }

            throw new IOException($"The server's tool list exceeds {MaxPages} pages.");
        }
        finally
        {
            _listChanged |= hadPendingChange;
        }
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

    private void UpdateTools(Dictionary<string, McpTool> tools)
    {
        _listedAt = _time.GetUtcNow();
        if (_tools is not { } old || tools.Count != old.Count || !tools.Values.All(t => old.GetValueOrDefault(t.Name) == t))
        {
            _tools = tools;
            _changes.Writer.TryWrite(true);
        }
    }
}

using System.Collections.Concurrent;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Contracts;
using Hyperspace.Host.Endpoints.Mcp;
using ModelContextProtocol;

namespace Hyperspace.Host.Cli.Mcp;

/// <summary>
/// Responds to the list requests that MCP clients send at startup. Clients drop a server that responds slowly, so a provisional list is returned if the
/// peer is not ready. The client is notified if the peer's actual list turns out to differ.
/// </summary>
/// <param name="peer">The forwarder that sends requests to the peer.</param>
/// <param name="notify">Sends a notification, given its method and parameters, to the client.</param>
/// <param name="time">The clock for timeouts and polling.</param>
internal sealed class McpListResponder(McpForwarder peer, Func<string, JsonObject, Task> notify, TimeProvider time) : IAsyncDisposable
{
    private const string ToolsList = "tools/list";
    private const string TemplatesList = "resources/templates/list";
    private const string SubscriptionMember = "io.modelcontextprotocol/subscriptionId";
    private const int MaxSubscriptions = 16;
    private const double PollBackoffFactor = 1.2;

    /// <summary>The maximum wait for the peer's list. Clients typically allow 30 seconds for a server's whole startup.</summary>
    public static readonly TimeSpan PeerTimeout = TimeSpan.FromSeconds(10);

    private static readonly TimeSpan InitialPollInterval = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan MaxPollInterval = TimeSpan.FromSeconds(30);

    /// <summary>Maps each list method to the name of the result property that holds its items.</summary>
    private static readonly Dictionary<string, string> Lists = new(StringComparer.Ordinal)
    {
        [ToolsList] = "tools",
        ["prompts/list"] = "prompts",
        ["resources/list"] = "resources",
        [TemplatesList] = "resourceTemplates",
    };

    private static readonly string[] SubscriptionFilters = ["toolsListChanged", "promptsListChanged", "resourcesListChanged"];

    private readonly ConcurrentDictionary<string, Subscription> _subscriptions = new(StringComparer.Ordinal);
    private readonly Dictionary<string, Watcher> _watchers = new(StringComparer.Ordinal);
    private readonly SemaphoreSlim _watchersLock = new(1);

    /// <summary>Returns whether a method is a list request.</summary>
    public static bool Handles(string method) => Lists.ContainsKey(method);

    /// <summary>Answers a list request.</summary>
    /// <param name="request">The request.</param>
    /// <param name="method">The request's method.</param>
    /// <param name="revision">The protocol revision of the <c>initialize</c> handshake, or null if the client uses a revision without one.</param>
    /// <param name="respond">Sends the response to the client.</param>
    /// <param name="cancellationToken">A token that cancels the request.</param>
    public async Task RespondAsync(JsonObject request, string method, string? revision, Func<JsonObject, Task> respond, CancellationToken cancellationToken)
    {
        // A client that receives no notifications, such as Codex, would never see its pinned tools unless this request waits for them.
        var mustWait = method == ToolsList && peer.PinCount > 0 && revision is null && _subscriptions.IsEmpty;
        JsonObject? fromPeer = null;
        if (mustWait || peer.HasFoundPeer || await peer.IsReadyAsync(cancellationToken))
        {
            fromPeer = await AskPeerAsync(request, method, revision, cancellationToken);
        }

        var response = fromPeer
            ?? new JsonObject
            {
                ["jsonrpc"] = "2.0",
                ["id"] = request["id"]?.DeepClone(),
                ["result"] = CreateResult(request, method),
            };
        await respond(response);
        var items = GetItems(response, method);
        var isFinal = method == TemplatesList || items is null || (fromPeer is not null && IsComplete(method, items));
        await ReplaceWatcherAsync(method, isFinal ? null : ct => WatchAsync(request, method, revision, items!, ct));
    }

    /// <summary>Handles <c>subscriptions/listen</c>. A client of revision 2026-07-28 must send this request to receive notifications.</summary>
    /// <returns>False if the client has too many subscriptions.</returns>
    public async Task<bool> SubscribeAsync(JsonNode id, JsonObject? requested)
    {
        if (_subscriptions.Count >= MaxSubscriptions)
        {
            return false;
        }

        var accepted = SubscriptionFilters.Where(name => requested?[name]?.GetValueKind() == JsonValueKind.True);
        var filter = new JsonObject(accepted.Select(name => KeyValuePair.Create(name, (JsonNode?)true)));
        await notify("notifications/subscriptions/acknowledged", new JsonObject { ["notifications"] = filter.DeepClone(), ["_meta"] = CreateMeta(id) });
        _subscriptions[id.ToJsonString()] = new Subscription(id, filter);
        return true;
    }

    /// <summary>Ends the subscription that has the given request ID, if there is one.</summary>
    public void Unsubscribe(JsonNode id) => _subscriptions.TryRemove(id.ToJsonString(), out _);

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        foreach (var method in Lists.Keys)
        {
            await ReplaceWatcherAsync(method, null);
        }
    }

    private static JsonObject CreateMeta(JsonNode subscription) => new() { [SubscriptionMember] = subscription.DeepClone() };

    /// <summary>Creates a provisional list result. It omits pinned tools, prompts and the run's resources, which only the peer knows.</summary>
    private static JsonObject CreateResult(JsonObject request, string method)
    {
        var result = new JsonObject
        {
            [Lists[method]] = method switch
            {
                ToolsList => JsonSerializer.SerializeToNode(BuiltInTools.All.Select(tool => tool.Definition).ToList(), McpJsonUtilities.DefaultOptions),
                TemplatesList => JsonSerializer.SerializeToNode(SessionTraceResources.ListTemplates().ResourceTemplates, McpJsonUtilities.DefaultOptions),
                _ => new JsonArray(),
            },
        };
        if (McpForwarder.GetRequestRevision(request) is not null)
        {
            result["ttlMs"] = 0;
            result["cacheScope"] = "private";
            result["resultType"] = "complete";
        }

        return result;
    }

    /// <summary>Returns the items of a response in a fixed order, or null if the response is an error.</summary>
    private static JsonArray? GetItems(JsonObject? response, string method)
    {
        if (response?["result"]?[Lists[method]] is not JsonArray items)
        {
            return null;
        }

        var ordered = items.OrderBy(item => item?["name"]?.ToString(), StringComparer.Ordinal);
        return new JsonArray([.. ordered.Select(item => item?.DeepClone())]);
    }

    private bool IsComplete(string method, JsonArray items) => method != ToolsList || items.Count >= BuiltInTools.All.Count + peer.PinCount;

    /// <summary>Returns the peer's response, or null if the peer is unreachable or too slow.</summary>
    private async Task<JsonObject?> AskPeerAsync(JsonObject request, string method, string? revision, CancellationToken cancellationToken)
    {
        using var deadline = new CancellationTokenSource(PeerTimeout, time);
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, deadline.Token);
        try
        {
            string? last = null;
            await peer.SendAsync(
                request,
                method,
                revision,
                line =>
                {
                    last = line;
                    return Task.CompletedTask;
                },
                timeout.Token
            );
            return last is null ? null : StrictJson.ParseNode(last) as JsonObject;
        }
        catch (Exception e)
            when (e is PeerUnreachableException or JsonException || (e is OperationCanceledException && !cancellationToken.IsCancellationRequested))
        {
            // The next tool call reports why the peer is unreachable.
            return null;
        }
    }

    private async Task ReplaceWatcherAsync(string method, Func<CancellationToken, Task>? watch)
    {
        await _watchersLock.WaitAsync();
        try
        {
            if (_watchers.Remove(method, out var old))
            {
                using var cancel = old.Cancel;
                await cancel.CancelAsync();
                await old.Task;
            }

            if (watch is not null)
            {
                var cancel = new CancellationTokenSource();
                _watchers[method] = new Watcher(cancel, watch(cancel.Token));
            }
        }
        finally
        {
            _watchersLock.Release();
        }
    }

    /// <summary>Polls the peer for changes to a list that the client has received, until the list is final. Never starts a stopped peer.</summary>
    private async Task WatchAsync(JsonObject request, string method, string? revision, JsonArray sent, CancellationToken cancellationToken)
    {
        try
        {
            var interval = InitialPollInterval;
            while (true)
            {
                await Task.Delay(interval, time, cancellationToken);
                var longer = interval * PollBackoffFactor;
                interval = longer < MaxPollInterval ? longer : MaxPollInterval;
                if (!await peer.IsReadyAsync(cancellationToken))
                {
                    continue;
                }

                var response = await AskPeerAsync(request, method, revision, cancellationToken);
                if (GetItems(response, method) is not { } items)
                {
                    continue;
                }

                if (!JsonNode.DeepEquals(items, sent))
                {
                    await NotifyChangedAsync(Lists[method], revision);
                    return;
                }

                if (IsComplete(method, items))
                {
                    return;
                }
            }
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
            // The client has requested the list again, or has disconnected.
        }
    }

    private async Task NotifyChangedAsync(string list, string? revision)
    {
        var method = $"notifications/{list}/list_changed";
        if (revision is not null)
        {
            await notify(method, []);
        }

        foreach (var (id, _) in _subscriptions.Values.Where(subscription => subscription.Filter.ContainsKey($"{list}ListChanged")))
        {
            await notify(method, new JsonObject { ["_meta"] = CreateMeta(id) });
        }
    }

    private sealed record Subscription(JsonNode Id, JsonObject Filter);

    private sealed record Watcher(CancellationTokenSource Cancel, Task Task);
}

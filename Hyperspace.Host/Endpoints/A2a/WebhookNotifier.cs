using System.Net.Http.Headers;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Persistence;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Common;
using Hyperspace.Libp2p;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Host.Endpoints.A2a;

/// <summary>
/// Posts task updates to registered webhooks until the task ends, and resumes after the peer restarts. A failed delivery is retried a few times. Webhooks at
/// private network addresses are rejected. Loopback addresses are allowed because the API's clients run on this machine.
/// </summary>
internal sealed partial class WebhookNotifier : IDisposable
{
    private const string FileName = "webhooks.json";
    private const int MaxAttempts = 4;
    private const int BackoffFactor = 4;
    private const int MaxWebhooks = 1000;
    private const int MaxWebhooksPerTask = 10;
    private static readonly TimeSpan PostTimeout = TimeSpan.FromSeconds(15);
    private static readonly TimeSpan InitialBackoff = TimeSpan.FromSeconds(1);

    private readonly Lock _gate = new();
    private readonly SmallFiles _files;
    private readonly TaskStateWatcher _watch;
    private readonly ILogger<WebhookNotifier> _log;
    private readonly CancellationToken _stopping;
    private readonly HttpClient _http = new(
        new SocketsHttpHandler
        {
            ConnectCallback = PublicAddresses.ConnectOrLoopbackAsync,
            UseProxy = false,
            AllowAutoRedirect = false,
            UseCookies = false,
        }
    )
    {
        Timeout = PostTimeout,
    };
    private readonly Dictionary<(string TaskId, string Id), (Webhook Hook, CancellationTokenSource Stop)> _hooks = [];

    /// <summary>Loads and resumes the stored webhooks.</summary>
    public WebhookNotifier(PeerOptions options, TaskStateWatcher watch, IHostApplicationLifetime lifetime, ILogger<WebhookNotifier> log)
    {
        _files = new SmallFiles(options.DataDirectory, options.Database);
        _watch = watch;
        _log = log;
        _stopping = lifetime.ApplicationStopping;
        lock (_gate)
        {
            foreach (var hook in Load(_files, log))
            {
                Start(hook);
            }
        }
    }

    /// <summary>Declares the file that this component stores in the data directory, which holds the registered webhooks.</summary>
    public static StoreManifest Manifest => new(new DataFile(FileName, DataFileUses.Backup | DataFileUses.Failover));

    /// <summary>Registers a webhook for a task, replacing any webhook with the same id.</summary>
    /// <exception cref="A2aException">The webhook is invalid, or the limit on webhooks is reached.</exception>
    public JsonObject Add(TaskId task, JsonElement given)
    {
        var hook = Webhook.Parse(task.Value, given);
        lock (_gate)
        {
            var isNew = !_hooks.ContainsKey((hook.TaskId, hook.Id));
            if (isNew && IsAtLimit(hook.TaskId))
            {
                throw new A2aException(
                    A2aError.InvalidParams,
                    $"Too many webhooks: the maximum is {MaxWebhooksPerTask} per task and {MaxWebhooks} in total. Delete a webhook first."
                );
            }

            Stop(hook.TaskId, hook.Id);
            Start(hook);
            Save();
        }

        return hook.ToJson();
    }

    /// <summary>Returns the webhooks registered for a task.</summary>
    public IReadOnlyList<Webhook> ListForTask(string taskId)
    {
        lock (_gate)
        {
            return [.. _hooks.Values.Select(h => h.Hook).Where(h => h.TaskId == taskId).OrderBy(h => h.Id, StringComparer.Ordinal)];
        }
    }

    /// <summary>Removes a webhook and stops its notifications.</summary>
    public void Remove(string taskId, string id)
    {
        lock (_gate)
        {
            Stop(taskId, id);
            Save();
        }
    }

    /// <summary>Reads the stored webhooks. A damaged file is logged and yields no webhooks, so that it cannot disable the A2A endpoint.</summary>
    public static IReadOnlyList<Webhook> Load(SmallFiles files, ILogger log)
    {
        try
        {
            var hooks = files.Read(FileName) is { } json ? JsonSerializer.Deserialize<List<Webhook?>>(json) ?? [] : [];
            if (!hooks.TrueForAll(h => h is { TaskId: not null, Id: not null } && Uri.TryCreate(h.Url, UriKind.Absolute, out _)))
            {
                throw new JsonException("A webhook has no task, id or URL.");
            }

            return [.. hooks.OfType<Webhook>()];
        }
        catch (Exception e) when (e is JsonException or IOException or UnauthorizedAccessException)
        {
            // The exception's message can quote the file, which contains credentials.
            LogUnreadable(log, files.Describe(FileName), e.GetType().Name);
            return [];
        }
    }

    public void Dispose() => _http.Dispose();

    private bool IsAtLimit(string taskId) => _hooks.Count >= MaxWebhooks || _hooks.Keys.Count(key => key.TaskId == taskId) >= MaxWebhooksPerTask;

    private void Start(Webhook hook)
    {
        var stop = CancellationTokenSource.CreateLinkedTokenSource(_stopping);
        _hooks[(hook.TaskId, hook.Id)] = (hook, stop);

        // The source may be disposed before the task starts.
        var token = stop.Token;
        Task.Run(() => DeliverUpdatesAsync(hook, token), CancellationToken.None).LogFailure(_log, "deliver task updates to a webhook");
    }

    private void Stop(string taskId, string id)
    {
        if (_hooks.Remove((taskId, id), out var known))
        {
            known.Stop.Cancel();
            known.Stop.Dispose();
        }
    }

    private void Save() => _files.Write(FileName, JsonSerializer.SerializeToUtf8Bytes(_hooks.Values.Select(h => h.Hook)));

    private async Task DeliverUpdatesAsync(Webhook hook, CancellationToken stopping)
    {
        // A webhook that is resumed after a restart has no request. Its access to the task was checked when it was added.
        if (RequestScope.Caller.IsUnknown)
        {
            RequestScope.Begin(ApiCaller.Anonymous);
        }

        try
        {
            TaskView? before = null;
            await foreach (var view in _watch.WatchAsync(new TaskId(hook.TaskId), stopping))
            {
                foreach (var notification in CreateNotifications(hook, before, view))
                {
                    await PostAsync(hook, notification.ToJsonString(JsonText.Plain), stopping);
                }

                before = view;
            }
        }
        catch (OperationCanceledException) when (stopping.IsCancellationRequested)
        {
            // The webhook was removed, or the peer is stopping and resumes it after the restart.
            return;
        }
        catch (A2aException e)
        {
            LogDeliveryFailed(new Uri(hook.Url).Authority, hook.TaskId, e.Message);
        }

        lock (_gate)
        {
            // A replacement with the same ID has its own delivery.
            if (_hooks.TryGetValue((hook.TaskId, hook.Id), out var current) && ReferenceEquals(current.Hook, hook))
            {
                Remove(hook.TaskId, hook.Id);
            }
        }
    }

    /// <summary>Creates the notifications for a task change. An A2A 0.3 receiver gets the whole task each time.</summary>
    private static IEnumerable<JsonNode> CreateNotifications(Webhook hook, TaskView? before, TaskView view)
    {
        var task = new JsonObject { ["task"] = A2aTaskMapper.ToJson(view) };
        if (before is null)
        {
            return [hook.IsOlder ? A2aV03Adapter.ConvertResponse(task)! : task];
        }

        if (!hook.IsOlder)
        {
            return A2aTaskMapper.GetUpdates(before, view);
        }

        if (A2aTaskMapper.GetUpdates(before, view).Any())
        {
            return [A2aV03Adapter.ConvertResponse(task)!];
        }

        return [];
    }

    private static HttpRequestMessage CreateRequest(Webhook hook, string notification)
    {
        var request = new HttpRequestMessage(HttpMethod.Post, hook.Url)
        {
            Content = new StringContent(notification, new MediaTypeHeaderValue(hook.IsOlder ? "application/json" : "application/a2a+json", "utf-8")),
        };
        if (hook.Token is not null)
        {
            request.Headers.TryAddWithoutValidation("X-A2A-Notification-Token", hook.Token);
        }

        if (hook.Scheme is not null)
        {
            request.Headers.TryAddWithoutValidation("Authorization", $"{hook.Scheme} {hook.Credentials}");
        }

        return request;
    }

    private async Task PostAsync(Webhook hook, string notification, CancellationToken stopping)
    {
        var backoff = InitialBackoff;
        for (var attempt = 1; ; attempt++)
        {
            string reason;
            try
            {
                using var request = CreateRequest(hook, notification);
                using var response = await _http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead, stopping);
                if (response.IsSuccessStatusCode)
                {
                    return;
                }

                reason = $"the receiver returned HTTP {(int)response.StatusCode}";
            }
            catch (Exception e) when ((e is HttpRequestException or TaskCanceledException) && !stopping.IsCancellationRequested)
            {
                reason = e.Message;
            }

            if (attempt == MaxAttempts)
            {
                LogDeliveryFailed(new Uri(hook.Url).Authority, hook.TaskId, reason);
                return;
            }

            await Task.Delay(backoff, RealTime.Clock, stopping);
            backoff *= BackoffFactor;
        }
    }

    [LoggerMessage(LogLevel.Warning, "Cannot read {File} ({Reason}). Its webhooks receive no notifications until clients register them again.")]
    private static partial void LogUnreadable(ILogger logger, string file, string reason);

    [LoggerMessage(LogLevel.Warning, "Webhook delivery to {Host} failed for task {TaskId}: {Reason}")]
    private partial void LogDeliveryFailed(string host, string taskId, string reason);
}

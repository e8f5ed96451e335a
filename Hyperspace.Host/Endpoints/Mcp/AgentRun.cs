using System.Collections.Concurrent;
using System.Security.Cryptography;
using System.Text;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.Methods;

namespace Hyperspace.Host.Endpoints.Mcp;

/// <summary>The caller that a run belongs to. The default is the peer's owner in the first scope.</summary>
/// <param name="Partition">The <see cref="Contracts.Circles.ProjectScope.Partition"/> of the caller's scope.</param>
/// <param name="TokenId">The ID of the caller's scoped token, or null.</param>
/// <param name="SharedBy">The client whose runs all share the budget, or null if the run has it alone.</param>
internal readonly record struct RunOwner(string? Partition, string? TokenId, string? SharedBy);

/// <summary>
/// The state of a run, which is the work that one agent does over MCP with one budget. Each task in the run gets its own session, so that the session's trace
/// contains only that task's calls. The sessions are numbered so that the last one can be found after the peer restarts. The run then continues with its
/// remaining budget. This type is thread-safe.
/// </summary>
/// <param name="id">The run ID.</param>
/// <param name="budget">The total budget of all the run's sessions, in USDC.</param>
/// <param name="api">The peer's API.</param>
/// <param name="time">The clock.</param>
internal sealed class AgentRun(string id, decimal budget, IHyperspaceApi api, TimeProvider time)
{
    /// <summary>The maximum number of entries in each of a run's caches. A full cache is cleared.</summary>
    private const int MaxCachedEntries = 256;

    // Retention deletes an idle session while searches keep its run in the cache.
    private static readonly TimeSpan SessionCheckInterval = TimeSpan.FromHours(1);

    private readonly SemaphoreSlim _gate = new(1);
    private readonly ConcurrentDictionary<string, Tool> _discoveredTools = new(StringComparer.Ordinal);
    private readonly ConcurrentDictionary<string, string> _idempotencyKeys = new(StringComparer.Ordinal);
    private readonly ConcurrentDictionary<string, ToolDiscover> _searches = new(StringComparer.Ordinal);
    private readonly ConcurrentDictionary<string, long> _checkedVersions = new(StringComparer.Ordinal);
    private readonly ConcurrentDictionary<string, bool> _shownIds = new(StringComparer.Ordinal);
    private readonly ConcurrentDictionary<string, bool> _ratedIds = new(StringComparer.Ordinal);
    private readonly ConcurrentDictionary<string, string> _savedLessonIds = new(StringComparer.Ordinal);
    private readonly ConcurrentDictionary<string, bool> _privateTexts = new(StringComparer.Ordinal);
    private bool _hasTaskBegun;
    private bool _isTaskKnown;
    private string? _sessionId;
    private string? _sharedBudgetId;
    private int _sessionNumber;
    private long _sessionCheckedAt;

    /// <summary>The caller that the run belongs to.</summary>
    public RunOwner Owner { get; init; }

    /// <summary>The run ID.</summary>
    public string Id => id;

    /// <summary>The name of the run in caches. Clients choose run IDs, so two tokens or projects can use the same one.</summary>
    public string Key => $"{Owner.Partition}\n{Owner.TokenId}\n{id}";

    /// <summary>The peer's API.</summary>
    public IHyperspaceApi Api => api;

    /// <summary>The peer's clock.</summary>
    public TimeProvider Time => time;

    /// <summary>A random ID of the current task, under which its errors and lessons are counted.</summary>
    public Guid TaskId { get; private set; } = Guid.NewGuid();

    /// <summary>The agent's description of its current task, or null if there is none.</summary>
    public string? Task { get; private set; }

    /// <summary>The query of the latest search for tools, or null if there is none.</summary>
    public string? LastQuery { get; private set; }

    /// <summary>The tool calls of the last reported task. Its session has ended, but the agent may still declare a lesson's tool.</summary>
    public IReadOnlyList<CalledTool> ReportedCalls { get; set; } = [];

    /// <summary>Records the agent's explicit choice to share a lesson's text, or to keep it private.</summary>
    public void OnSharingChosen(string text, bool isShared) => Put(_privateTexts, text, !isShared);

    /// <summary>Returns whether the agent last chose to keep a lesson's text private.</summary>
    public bool IsKeptPrivate(string text) => _privateTexts.GetValueOrDefault(text);

    /// <summary>Records the ID of a lesson that the agent saved.</summary>
    public void OnLessonSaved(string text, string lessonId)
    {
        Put(_savedLessonIds, text, lessonId);
        MarkShown([lessonId]);
    }

    /// <summary>Returns the ID of the lesson that the agent saved with a text, or null if there is none.</summary>
    public string? GetSavedLessonId(string text) => _savedLessonIds.GetValueOrDefault(text);

    /// <summary>
    /// Records a <c>recall</c> query. The first query becomes the task description. A query that follows a tool call does not, because it is probably an
    /// error message.
    /// </summary>
    public void OnRecall(string query)
    {
        BeginTask();
        if (!_isTaskKnown)
        {
            Task = query;
            _isTaskKnown = true;
        }
    }

    /// <summary>Records a tool search and its results. The query becomes the task description if there is none yet.</summary>
    public void OnSearch(ToolDiscover search, IEnumerable<Tool> tools)
    {
        BeginTask();
        Task ??= search.Query;
        LastQuery = search.Query;
        foreach (var tool in tools)
        {
            AddDiscoveredTool(tool);
            Put(_searches, tool.Id, search);
        }
    }

    /// <summary>Records that a network tool is called.</summary>
    public void OnCall()
    {
        BeginTask();
        _isTaskKnown = true;
    }

    /// <summary>Returns the latest search that listed a tool, or null if there is none.</summary>
    public ToolDiscover? GetSearch(string toolId) => _searches.GetValueOrDefault(toolId);

    /// <summary>Records that lessons were shown to the agent.</summary>
    public void MarkShown(IEnumerable<string> lessonIds)
    {
        foreach (var lessonId in lessonIds)
        {
            Put(_shownIds, lessonId, true);
        }
    }

    /// <summary>Returns whether a lesson was shown to the agent.</summary>
    public bool WasShown(string lessonId) => _shownIds.ContainsKey(lessonId);

    /// <summary>Returns the lesson catalog's version at the time the agent last saw all warnings about a tool, or null if no version is recorded.</summary>
    public long? GetCheckedVersion(string toolId) => _checkedVersions.TryGetValue(toolId, out var version) ? version : null;

    /// <summary>Records that the agent has seen all warnings about a tool.</summary>
    public void SetCheckedVersion(string toolId, long version) => Put(_checkedVersions, toolId, version);

    /// <summary>Sends a rating of a lesson or skill. Returns false if it is already rated for this task. A failed rating can be retried.</summary>
    public async Task<bool> TryRateAsync<TResult>(string ratedId, IRequest<TResult> rating, CancellationToken cancellationToken)
    {
        if (_ratedIds.Count >= MaxCachedEntries || !_ratedIds.TryAdd(ratedId, true))
        {
            return false;
        }

        try
        {
            await api.CallAsync(rating, cancellationToken);
            return true;
        }
        catch (HyperspaceException)
        {
            _ratedIds.TryRemove(ratedId, out _);
            throw;
        }
    }

    /// <summary>Returns the session ID of the current task, beginning a session if necessary.</summary>
    public async Task<string> GetSessionIdAsync(CancellationToken cancellationToken)
    {
        await _gate.WaitAsync(cancellationToken);
        try
        {
            if (_sessionId is null || time.GetElapsedTime(_sessionCheckedAt) > SessionCheckInterval)
            {
                _sessionId = await FindOrBeginSessionAsync(cancellationToken);
                _sessionCheckedAt = time.GetTimestamp();
            }

            return _sessionId;
        }
        finally
        {
            _gate.Release();
        }
    }

    /// <summary>Returns the amount that the run can still spend, in USDC.</summary>
    public async Task<decimal> GetRemainingAsync(CancellationToken cancellationToken)
    {
        var sessionId = await GetSessionIdAsync(cancellationToken);
        var remaining = budget;
        foreach (var limit in new[] { sessionId, _sharedBudgetId }.OfType<string>())
        {
            var session = await api.CallAsync(new StateGet(limit, From: -1, TaskText: false), cancellationToken);
            remaining = Math.Min(remaining, session.Budget.Remaining);
        }

        return remaining;
    }

    /// <summary>Ends the current task. The next call begins a new session with the remaining budget.</summary>
    public async Task EndTaskAsync(CancellationToken cancellationToken)
    {
        await _gate.WaitAsync(cancellationToken);
        try
        {
            if (_sessionId is { } ended)
            {
                await api.CallAsync(new StateEnd(ended), cancellationToken);
                _sessionId = null;
                Task = null;
                _isTaskKnown = false;
                _hasTaskBegun = false;
            }
        }
        finally
        {
            _gate.Release();
        }
    }

    /// <summary>Ends the session of an agent that has exited, unless a call or a delegated task still holds part of its budget.</summary>
    public async Task CloseAsync()
    {
        await _gate.WaitAsync();
        try
        {
            if (await FindLastSessionAsync(CancellationToken.None) is { Status: "active", Budget.Reserved: 0 } session)
            {
                await api.CallAsync(new StateEnd(session.Id), CancellationToken.None);
                _sessionId = null;
            }
        }
        finally
        {
            _gate.Release();
        }
    }

    /// <summary>Caches a tool that was returned to the agent, so that the agent can later refer to the tool by name instead of by its full ID.</summary>
    public void AddDiscoveredTool(Tool tool) => Put(_discoveredTools, tool.Id, tool);

    /// <summary>Returns the cached tools with the specified name or ID.</summary>
    public IReadOnlyList<Tool> FindDiscoveredTools(string nameOrId) => [.. _discoveredTools.Values.Where(t => t.Id == nameOrId || t.Name == nameOrId)];

    /// <summary>
    /// Returns the stored idempotency key of a call, or null if there is none. A key is stored only while the agent is expected to repeat the call. The agent
    /// may do so to get the result of a canceled call, or to read the remaining parts of a long result.
    /// </summary>
    public string? GetIdempotencyKey(string call) => _idempotencyKeys.GetValueOrDefault(call);

    /// <summary>Stores the idempotency key of a call, for reuse when the call is repeated.</summary>
    public void StoreIdempotencyKey(string call, string key) => Put(_idempotencyKeys, call, key);

    /// <summary>Removes the idempotency key of a call, so that the next identical call is executed as a new call.</summary>
    public void RemoveIdempotencyKey(string call) => _idempotencyKeys.TryRemove(call, out _);

    private static void Put<TValue>(ConcurrentDictionary<string, TValue> cache, string key, TValue value)
    {
        if (cache.Count >= MaxCachedEntries)
        {
            cache.Clear();
        }

        cache[key] = value;
    }

    // Ratings are retained until the next task begins, so that a repeated report does not count them again.
    private void BeginTask()
    {
        if (!_hasTaskBegun)
        {
            _hasTaskBegun = true;
            _ratedIds.Clear();
            TaskId = Guid.NewGuid();
        }
    }

    private async Task<string> FindOrBeginSessionAsync(CancellationToken cancellationToken)
    {
        if (Owner.SharedBy is { } client)
        {
            _sharedBudgetId = await FindOrBeginSharedBudgetAsync(client, cancellationToken);
            RequestScope.Begin(RequestScope.Caller with { SharedBudget = new(_sharedBudgetId) });
        }

        var last = await FindLastSessionAsync(cancellationToken);
        if (last is { Status: "active" })
        {
            return last.Id;
        }

        var terms = new BudgetTerms(last?.Budget.Remaining ?? budget);
        _sessionNumber++;
        var session = await api.CallAsync(new StateBegin(terms, "mcp", IdempotencyKey: GetSessionKey(_sessionNumber)), cancellationToken);
        return session.Id;
    }

    // A repeated state.begin would return the budget's whole list of payments.
    private async Task<string> FindOrBeginSharedBudgetAsync(string client, CancellationToken cancellationToken)
    {
        var key = $"mcp-budget/{Hash(client)}";
        if (await FindSessionAsync(key, cancellationToken) is { } found)
        {
            return found.Id;
        }

        var begun = await api.CallAsync(new StateBegin(budget, "mcp-budget", IdempotencyKey: key), cancellationToken);
        return begun.Id;
    }

    /// <summary>Finds the run's newest session. Uses exponential search, because a run may have many sessions.</summary>
    private async Task<Session?> FindLastSessionAsync(CancellationToken cancellationToken)
    {
        Session? last = null;
        var step = 1;
        while (step > 0)
        {
            if (await FindSessionAsync(GetSessionKey(_sessionNumber + step), cancellationToken) is { } found)
            {
                last = found;
                _sessionNumber += step;
                step *= 2;
            }
            else
            {
                step /= 2;
            }
        }

        if (last is null && _sessionNumber != 0)
        {
            return await FindSessionAsync(GetSessionKey(_sessionNumber), cancellationToken);
        }

        return last;
    }

    private async Task<Session?> FindSessionAsync(string key, CancellationToken cancellationToken)
    {
        try
        {
            return await api.CallAsync(new StateGet(StateMethods.DeriveSessionId(Owner.Partition + key), From: -1, TaskText: false), cancellationToken);
        }
        catch (HyperspaceException e) when (e.Code == ErrorCodes.SessionNotFound)
        {
            return null;
        }
    }

    /// <summary>Returns a hash of 32 hex digits.</summary>
    public static string Hash(string text) => Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(text)).AsSpan(0, 16));

    private string GetSessionKey(int number)
    {
        var prefix = (Owner.SharedBy ?? Owner.TokenId) is { } owner ? $"mcp-{Hash(owner)}" : "mcp";
        return FormattableString.Invariant($"{prefix}/{id}/{budget}/{number}");
    }
}

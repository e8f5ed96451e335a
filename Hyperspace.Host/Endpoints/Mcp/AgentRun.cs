using System.Collections.Concurrent;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Host.Api.Methods;

namespace Hyperspace.Host.Endpoints.Mcp;

/// <summary>
/// What one agent does over MCP: one budget, and a session for each of its tasks, so that a task's trace has only what was done for it. The
/// sessions are numbered, so that a run goes on with what is left of its budget after a restart of this peer. Safe for concurrent use.
/// </summary>
/// <param name="id">Names it.</param>
/// <param name="budget">What all of its sessions may spend together, in USDC.</param>
/// <param name="api">The peer.</param>
internal sealed class AgentRun(string id, decimal budget, IHyperspaceApi api)
{
    /// <summary>Most answers and tools of a run that are remembered.</summary>
    private const int MaxRemembered = 256;

    private readonly SemaphoreSlim _gate = new(1);
    private readonly ConcurrentDictionary<string, Tool> _shown = new(StringComparer.Ordinal);
    private readonly ConcurrentDictionary<string, string> _keys = new(StringComparer.Ordinal);
    private string? _sessionId;
    private int _number;

    /// <summary>Names it.</summary>
    public string Id => id;

    /// <summary>The peer.</summary>
    public IHyperspaceApi Api => api;

    /// <summary>What the agent said last that it is doing, if anything.</summary>
    public string? Task { get; set; }

    /// <summary>What learning.context handed out for the task, and for which task type.</summary>
    public (string TaskType, string ContextId)? Context { get; set; }

    /// <summary>The session of the task that is under way.</summary>
    public async Task<string> SessionAsync(CancellationToken cancellationToken)
    {
        await _gate.WaitAsync(cancellationToken);
        try
        {
            return _sessionId ??= await FindOrBeginAsync(cancellationToken);
        }
        finally
        {
            _gate.Release();
        }
    }

    /// <summary>Ends the task: the next call begins another session, with what is left of the budget.</summary>
    public async Task EndTaskAsync(CancellationToken cancellationToken)
    {
        await _gate.WaitAsync(cancellationToken);
        try
        {
            if (_sessionId is { } ended)
            {
                await api.CallAsync(new StateEnd(ended), cancellationToken);
                (_sessionId, Context, Task) = (null, null, null);
            }
        }
        finally
        {
            _gate.Release();
        }
    }

    /// <summary>Remembers what the agent was shown, so that it may name a tool without its provider.</summary>
    public void Show(Tool tool)
    {
        if (_shown.Count >= MaxRemembered)
        {
            _shown.Clear();
        }

        _shown[tool.Id] = tool;
    }

    /// <summary>The tools that the agent was shown under a name or an id.</summary>
    public IReadOnlyList<Tool> Shown(string nameOrId) => [.. _shown.Values.Where(t => t.Id == nameOrId || t.Name == nameOrId)];

    /// <summary>The idempotency key of a call that is to be answered again: one that the client gave up, or whose answer has more parts.</summary>
    public string? KeyOf(string call) => _keys.GetValueOrDefault(call);

    /// <summary>Keeps the idempotency key of a call for when it is repeated.</summary>
    public void KeepKey(string call, string key)
    {
        if (_keys.Count >= MaxRemembered)
        {
            _keys.Clear();
        }

        _keys[call] = key;
    }

    /// <summary>The next call like that is another one.</summary>
    public void ForgetKey(string call) => _keys.TryRemove(call, out _);

    private async Task<string> FindOrBeginAsync(CancellationToken cancellationToken)
    {
        var last = await FindLastAsync(cancellationToken);
        if (last is { Status: "active" })
        {
            return last.Id;
        }

        var terms = new BudgetTerms(last?.Budget.Remaining ?? budget);
        return (await api.CallAsync(new StateBegin(terms, "mcp", IdempotencyKey: KeyOf(++_number)), cancellationToken)).Id;
    }

    /// <summary>The newest session, found in steps that double: a run may have had very many.</summary>
    private async Task<Session?> FindLastAsync(CancellationToken cancellationToken)
    {
        Session? last = null;
        for (var step = 1; step > 0; )
        {
            if (await FindAsync(_number + step, cancellationToken) is { } found)
            {
                (last, _number, step) = (found, _number + step, step * 2);
            }
            else
            {
                step /= 2;
            }
        }

        return last ?? (_number == 0 ? null : await FindAsync(_number, cancellationToken));
    }

    private async Task<Session?> FindAsync(int number, CancellationToken cancellationToken)
    {
        try
        {
            return await api.CallAsync(new StateGet(StateMethods.SessionIdOf(KeyOf(number))), cancellationToken);
        }
        catch (HyperspaceException e) when (e.Code == ErrorCodes.SessionNotFound)
        {
            return null;
        }
    }

    private string KeyOf(int number) => FormattableString.Invariant($"mcp/{id}/{budget}/{number}");
}

using Hyperspace.Client.Api;
using Microsoft.Extensions.AI;

namespace Hyperspace.Client.Agents;

/// <summary>
/// Middleware for Microsoft.Extensions.AI and Microsoft Agent Framework that records an agent's runs, adds the lessons about its tools to its instructions,
/// and enforces a budget. The only error that it adds to a model call is a <see cref="HyperspaceException"/> with the code BUDGET_EXCEEDED. One instance
/// serves any number of concurrent runs.
/// </summary>
public sealed class HyperspaceMiddleware : IAsyncDisposable
{
    private readonly MiddlewareOptions _options;
    private readonly IHyperspaceApi _api;
    private readonly PeerReporter _peer;
    private readonly RunTracker _runs;

    /// <summary>Creates the middleware. It does not look for the peer until the first model call.</summary>
    /// <exception cref="ArgumentException">A limit or price is out of range, or the options have both a session and limits.</exception>
    public HyperspaceMiddleware(MiddlewareOptions? options = null)
    {
        _options = options switch
        {
            { Budget: < 0 } or { MaxTokens: < 1 } or { Price: (< 0, _) or (_, < 0) } => throw new ArgumentException(
                "Budget and Price must be 0 or more, and MaxTokens must be positive.",
                nameof(options)
            ),
            { SessionId: not null } and not { Budget: null, MaxTokens: null } => throw new ArgumentException(
                "A session has its own limits. Set SessionId, or Budget and MaxTokens.",
                nameof(options)
            ),
            _ => options ?? new(),
        };
        _api = _options.Client ?? new HyperspaceClient();
        _peer = new(_api, _options);
        _runs = new(_peer, _options);
    }

    /// <summary>Returns the ID of the run that produced a response, or null if the response did not pass through the middleware.</summary>
    public static string? GetRunId(ChatResponse response) =>
        response
            .Messages.Select(message => message.AdditionalProperties)
            .Append(response.AdditionalProperties)
            .Select(properties => properties?.GetValueOrDefault(LearningChatClient.RunIdKey)?.ToString())
            .LastOrDefault(id => id is not null);

    /// <summary>Returns a model's client with this middleware. Add function invocation on top, so that the budget is checked before every model call.</summary>
    public IChatClient Wrap(IChatClient model) => new LearningChatClient(model, _runs, _peer);

    /// <summary>Returns the circle's tools. Paid tools are included only with a budget.</summary>
    /// <param name="include">The IDs (PEER/NAME) of further tools, such as a stranger's.</param>
    /// <exception cref="HyperspaceException">The peer is unreachable, or an included tool was not found or needs a budget.</exception>
    public async Task<IList<AITool>> GetToolsAsync(params IReadOnlyList<string> include)
    {
        var tools = await _peer.CallAsync(new AgentTools(include, _options.Budget > 0 || _options.SessionId is not null)).ConfigureAwait(false);
        foreach (var tool in tools)
        {
            _runs.AddTool(tool);
        }

        return [.. tools.Select(tool => new NetworkFunction(tool, _api, _peer))];
    }

    /// <summary>Rates the run that produced a response, from 0 (failed) to 1 (succeeded).</summary>
    public void Reward(ChatResponse response, double reward) => Reward(GetRunId(response) ?? "", reward);

    /// <summary>Rates one of the last 1,000 runs, from 0 (failed) to 1 (succeeded). An unknown run causes a warning.</summary>
    /// <exception cref="ArgumentOutOfRangeException">The reward is not from 0 to 1.</exception>
    public void Reward(string runId, double reward)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(reward, 0);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(reward, 1);
        _runs.Reward(runId, reward);
    }

    /// <summary>Waits until the ended runs are recorded and reflected on.</summary>
    public Task FlushAsync() => _peer.FlushAsync();

    /// <summary>Records unfinished runs as aborted, and flushes. Dispose the middleware before the models that it wraps.</summary>
    public async ValueTask DisposeAsync()
    {
        _runs.EndSuspended((_, _) => true);
        await FlushAsync().ConfigureAwait(false);
        if (_options.Client is null && _api is IDisposable owned)
        {
            owned.Dispose();
        }
    }
}

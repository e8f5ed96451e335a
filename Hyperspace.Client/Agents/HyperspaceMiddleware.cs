using Hyperspace.Client.Api;
using Microsoft.Extensions.AI;

namespace Hyperspace.Client.Agents;

/// <summary>
/// Middleware for Microsoft.Extensions.AI and Microsoft Agent Framework that records an agent's runs, adds its lessons to its instructions,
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
    /// <exception cref="ArgumentException">A limit or price is out of range, a budget has no price, or the options have both a session and limits.</exception>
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
            { Budget: not null, Price: null } => throw new ArgumentException(
                "A budget needs the model's price. Set Price, which is (0, 0) for a free model.",
                nameof(options)
            ),
            _ => options ?? new(),
        };
        _api = _options.Client ?? new HyperspaceClient();
        _peer = new(_api, _options);
        _runs = new(_peer, _options);
    }

    /// <summary>Returns the ID and the lessons of a response's run. After a handoff, that is the run of this middleware's task type.</summary>
    /// <exception cref="ArgumentException">The response did not pass through such a middleware.</exception>
    public RunInfo GetRun(ChatResponse response) =>
        LearningChatClient.ReadRun(response, _options.TaskType)
        ?? throw new ArgumentException(
            $"The response names no run of the task type '{_options.TaskType}'. Pass the response of an agent that has this middleware, or its run ID.",
            nameof(response)
        );

    /// <summary>Returns a model's client with this middleware. Add function invocation on top, so that the budget is checked before every model call.</summary>
    public IChatClient Wrap(IChatClient model) => new LearningChatClient(model, _runs, _peer);

    /// <summary>Returns the same tools, whose results the middleware observes. A model does not receive the results that end a run.</summary>
    public IList<AITool> WrapTools(params IEnumerable<AITool> tools) => [.. tools.Select(_runs.Log.Wrap)];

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

        return [.. tools.Select(tool => new NetworkFunction(tool, _api, _peer, _runs.Keys))];
    }

    /// <summary>Rates the run that produced a response.</summary>
    /// <inheritdoc cref="FeedbackAsync(string, RunRating)" path="/exception"/>
    public Task<FeedbackReceipt> FeedbackAsync(ChatResponse response, RunRating rating) => FeedbackAsync(GetRun(response).RunId, rating);

    /// <summary>Rates a run, also from another process or at another peer of the circle.</summary>
    /// <exception cref="ArgumentOutOfRangeException">The reward is not from 0 to 1.</exception>
    /// <exception cref="HyperspaceException">The feedback was neither stored nor queued during an outage.</exception>
    public Task<FeedbackReceipt> FeedbackAsync(string runId, RunRating rating) =>
        rating.Reward is >= 0 and <= 1
            ? _runs.SendFeedbackAsync(runId, rating)
            : throw new ArgumentOutOfRangeException(nameof(rating), $"The reward must be true, false or a number from 0 to 1, but is {rating.Reward}.");

    /// <summary>Waits until the ended runs are recorded, and the model has answered the peer's reflection prompts.</summary>
    public Task FlushAsync() => _runs.FlushAsync();

    /// <summary>Records unfinished runs, and flushes. Dispose the middleware before the models that it wraps.</summary>
    public async ValueTask DisposeAsync()
    {
        _runs.EndSuspended((_, _) => true);
        _runs.Reflection.Stop();
        await FlushAsync().ConfigureAwait(false);
        _peer.Outbox.Discard();
        if (_options.Client is null && _api is IDisposable owned)
        {
            owned.Dispose();
        }
    }
}

using System.Collections.Concurrent;
using Hyperspace.Client.Api;

namespace Hyperspace.Client.Agents;

/// <summary>Answers the peer's reflection prompts with the agent's models, one at a time. This type is thread-safe.</summary>
internal sealed class ReflectionPoller(PeerReporter peer, MiddlewareOptions options)
{
    private readonly Lock _gate = new();
    private readonly ConcurrentDictionary<string, Turn> _latestTurns = new();
    private readonly HashSet<string> _dueModels = [];
    private Task _polling = Task.CompletedTask;

    /// <summary>Sets the turn whose options a model's reflections use.</summary>
    public void Remember(Turn turn) => _latestTurns[turn.Model] = turn;

    /// <summary>Polls in the background for one model, or for all. The peer lends a model only the runs that it served.</summary>
    public void Poll(string? model = null)
    {
        lock (_gate)
        {
            _dueModels.UnionWith(model is null ? _latestTurns.Keys : [model]);
            if (options.Reflect && _polling.IsCompleted)
            {
                _polling = peer.Start(PollAsync);
            }
        }
    }

    private async Task PollAsync()
    {
        while (TakeDueModel() is { } model)
        {
            await ReflectAsync(_latestTurns[model]).ConfigureAwait(false);
        }
    }

    private string? TakeDueModel()
    {
        lock (_gate)
        {
            if (_dueModels.FirstOrDefault() is { } model && _dueModels.Remove(model))
            {
                return model;
            }

            _polling = Task.CompletedTask;
            return null;
        }
    }

    // The peer hands out each prompt once, and caps the tokens per day.
    private async Task ReflectAsync(Turn turn)
    {
        while (peer.Meter.CanAfford(1, 1))
        {
            var request = await peer.CallAsync(new LearningBeginReflection(options.TaskType, turn.Model)).ConfigureAwait(false);
            if (request.Notice is { } notice)
            {
                peer.Warn(notice);
            }

            if (request is not { Id: { } id, Prompt: { } prompt })
            {
                return;
            }

            var end = new LearningEndReflection(id);
            try
            {
                var (answer, tokens) = await turn.Complete(prompt, request.MaxTokens).ConfigureAwait(false);
                end = new(id, answer, int.CreateSaturating(tokens));
            }
            finally
            {
                await peer.CallAsync(end).ConfigureAwait(false);
            }

            if (peer.Meter.HasLimit)
            {
                await peer.StepAsync(new()).ConfigureAwait(false);
            }
        }
    }
}

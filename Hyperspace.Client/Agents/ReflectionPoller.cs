using System.Collections.Concurrent;
using Hyperspace.Client.Api;

namespace Hyperspace.Client.Agents;

/// <summary>Answers the peer's reflection prompts with the agent's models, one at a time. This type is thread-safe.</summary>
internal sealed class ReflectionPoller(PeerReporter peer, MiddlewareOptions options)
{
    public const int MaxModels = 32;
    public const int MaxErrorLength = 900;
    private static readonly TimeSpan PollInterval = TimeSpan.FromSeconds(20);
    private static readonly TimeSpan MaxWait = TimeSpan.FromMinutes(2);

    private readonly Lock _gate = new();
    private readonly ConcurrentDictionary<string, Func<ReflectionRequest, Task<LearningEndReflection>>> _models = new();

    // The models whose background round has not started yet.
    private readonly ConcurrentDictionary<string, bool> _queued = new();
    private Task _rounds = Task.CompletedTask;
    private volatile Task _request = Task.CompletedTask;
    private volatile bool _sharesContext;
    private volatile bool _isStopped;
    private ITimer? _timer;

    /// <summary>Sets the function that sends a model's reflections. Polls from now on, because its runs can be rated elsewhere.</summary>
    public void Remember(string model, Func<ReflectionRequest, Task<LearningEndReflection>> complete)
    {
        if (!options.Reflect || _isStopped || (_models.Count >= MaxModels && !_models.ContainsKey(model)))
        {
            return;
        }

        _models[model] = complete;
        lock (_gate)
        {
            // The timer must keep neither an abandoned middleware nor the first call's context alive.
            using var flow = ExecutionContext.SuppressFlow();
            _timer ??= options.Time.CreateTimer(OnTimer, new WeakReference(this), PollInterval, PollInterval);
        }
    }

    public bool Remembers(string model) => _models.ContainsKey(model);

    /// <summary>Polls in the background for one model, or for all. The peer lends a model only the runs that it served.</summary>
    public void Poll(string? model = null)
    {
        foreach (var due in _models.Keys.Where(known => known == (model ?? known) && _queued.TryAdd(known, true)))
        {
            _ = EnqueueAsync(due, isBackground: true);
        }
    }

    /// <summary>Waits for a round that starts after this call, and for which the peer holds nothing back.</summary>
    public Task FlushAsync() => Task.WhenAll(_models.Keys.Select(model => EnqueueAsync(model, isBackground: false)));

    public void Stop()
    {
        _isStopped = true;
        _timer?.Dispose();
    }

    /// <summary>Sends a call of the agent. If a reflection made it fail by filling the server's context, it is repeated, and both then take turns.</summary>
    public async Task<T> ProtectAsync<T>(Func<Task<T>> send, CancellationToken cancellationToken)
    {
        await WaitForTurnAsync(cancellationToken).ConfigureAwait(false);
        var ended = _request is { IsCompleted: true } request ? request : null;
        try
        {
            return await send().ConfigureAwait(false);
        }
        catch (Exception e) when (_request != ended && IsSharedContextFull(e.Message))
        {
            _sharesContext = true;
            await WaitForTurnAsync(cancellationToken).ConfigureAwait(false);
            return await send().ConfigureAwait(false);
        }
    }

    private static void OnTimer(object? poller) => (((WeakReference)poller!).Target as ReflectionPoller)?.Poll();

    // llama-server's slots share one context, and all of their requests fail with this error when it is full.
    private static bool IsSharedContextFull(string error) => error.Contains("context size has been exceeded", StringComparison.OrdinalIgnoreCase);

    private async Task WaitForTurnAsync(CancellationToken cancellationToken)
    {
        if (_sharesContext)
        {
            await _request.WaitAsync(MaxWait, options.Time, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private Task EnqueueAsync(string model, bool isBackground)
    {
        lock (_gate)
        {
            var earlier = _rounds;
            _rounds = peer.RunAsync(() => ReflectAsync(earlier, model, isBackground));
            return _rounds;
        }
    }

    // The peer hands out each prompt once, caps the tokens per day, and decides what follows a failed request.
    private async Task ReflectAsync(Task earlier, string model, bool isBackground)
    {
        await earlier.ConfigureAwait(false);
        _queued.TryRemove(model, out _);
        while (peer.Meter.CanAfford(1, 1))
        {
            var request = await peer.CallAsync(new LearningBeginReflection(options.TaskType, model, isBackground)).ConfigureAwait(false);
            if (request.Notice is { } notice)
            {
                // The peer limits the repetition of its notices.
                options.OnWarning($"Hyperspace: {notice}");
            }

            if (request is not { Id: { } id, Prompt: not null })
            {
                return;
            }

            if (_sharesContext)
            {
                await peer.Meter.WaitUntilIdleAsync().ConfigureAwait(false);
            }

            var end = new LearningEndReflection(id);
            var inFlight = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            _request = inFlight.Task;
            try
            {
                end = await _models[model](request).ConfigureAwait(false);
            }
            catch (Exception e) when (e is not HyperspaceException)
            {
                end = new(id, Error: ChatTranscript.Shorten(e.Message, MaxErrorLength));
            }
            finally
            {
                if (end.Error is { } error)
                {
                    _sharesContext |= IsSharedContextFull(error);
                    var status = end.Status is null ? "" : $" with status {end.Status}";
                    peer.Warn($"A reflection's request failed{status}. {error}", topic: "reflection");
                }

                inFlight.SetResult();
                await peer.CallAsync(end).ConfigureAwait(false);
            }

            if (peer.Meter.HasLimit)
            {
                await peer.StepAsync(new()).ConfigureAwait(false);
            }
        }
    }
}

using System.Collections.Concurrent;
using Hyperspace.Client.Api;

namespace Hyperspace.Client.Agents;

/// <summary>Calls the peer for a middleware, and owns its background work. A failure causes only a warning. This type is thread-safe.</summary>
internal sealed class PeerReporter(IHyperspaceApi api, MiddlewareOptions options)
{
    private const int MaxPending = 1000;
    private const int MaxWarningTopics = 1000;
    private const string PeerTopic = "peer";
    private const string BackgroundTopic = "background";
    private static readonly TimeSpan RequestTimeout = TimeSpan.FromSeconds(10);

    private readonly ConcurrentDictionary<string, bool> _warned = new();
    private readonly Lock _gate = new();
    private readonly List<Task> _background = [];
    private volatile Task _overdue = Task.CompletedTask;

    public UsageMeter Meter { get; } = new(options);

    /// <summary>Whether the last step failed.</summary>
    public bool IsPeerDown { get; private set; }

    /// <summary>Calls a method with a short timeout. Unlike the other methods, it throws if the call fails.</summary>
    public async Task<TResult> CallAsync<TResult>(IRequest<TResult> request)
    {
        using var timeout = new CancellationTokenSource(RequestTimeout, options.Time);
        try
        {
            return await api.CallAsync(request, timeout.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException e)
        {
            throw new HyperspaceException($"The peer did not respond within {RequestTimeout.TotalSeconds} s. Run 'hyperspace status'.", "TIMEOUT", e);
        }
    }

    /// <summary>Sends a step with the current usage. Returns null if the call fails.</summary>
    public async Task<AgentGuidance?> StepAsync(AgentStep step)
    {
        try
        {
            var guidance = await CallAsync(step with { Usage = Meter.GetUsage() }).ConfigureAwait(false);
            IsPeerDown = false;
            Meter.Update(guidance);
            foreach (var warning in guidance.Warnings)
            {
                Warn(warning);
            }

            return guidance;
        }
        catch (Exception e)
        {
            IsPeerDown = true;
            Warn($"The agent continues without the peer. {e.Message}", PeerTopic);
            return null;
        }
    }

    /// <summary>Sends a step for which a model call waits. While a request is overdue, no other model call waits for the peer.</summary>
    public async Task<AgentGuidance?> StepBrieflyAsync(AgentStep step)
    {
        if (!_overdue.IsCompleted)
        {
            return null;
        }

        var request = StepAsync(step);
        try
        {
            return await request.WaitAsync(options.MaxWait, options.Time).ConfigureAwait(false);
        }
        catch (TimeoutException)
        {
            _overdue = request;
            Warn("The agent continues without the peer, which did not respond in time. Run 'hyperspace status'.", PeerTopic);
            return null;
        }
    }

    /// <summary>Starts background work. The returned task never fails.</summary>
    public Task Start(Func<Task> work)
    {
        lock (_gate)
        {
            _background.RemoveAll(task => task.IsCompleted);
            if (_background.Count < MaxPending)
            {
                var running = RunAsync(work);
                _background.Add(running);
                return running;
            }
        }

        Warn("Too many runs are waiting for the peer, so some are not recorded.");
        return Task.CompletedTask;
    }

    public Task FlushAsync()
    {
        lock (_gate)
        {
            return Task.WhenAll(_background.Append(_overdue));
        }
    }

    public void Warn(string message) => Warn(message, topic: message);

    public void Warn(string message, string topic)
    {
        if (_warned.Count < MaxWarningTopics && _warned.TryAdd(topic, true))
        {
            options.OnWarning($"Hyperspace: {message}");
        }
    }

    /// <summary>Runs work that <see cref="FlushAsync"/> does not wait for. The returned task never fails.</summary>
    public async Task RunAsync(Func<Task> work)
    {
        try
        {
            await Task.Run(work).ConfigureAwait(false);
        }
        catch (HyperspaceException e) when (e.Code is null or "TIMEOUT")
        {
            // One outage gives one warning, whichever request meets it first.
            Warn($"The agent continues without the peer. {e.Message}", PeerTopic);
        }
        catch (Exception e)
        {
            Warn($"Learning from a run failed. {e.Message}", BackgroundTopic);
        }
    }
}

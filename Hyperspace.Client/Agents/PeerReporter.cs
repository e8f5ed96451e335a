using System.Collections.Concurrent;
using System.Net;
using System.Text.Json;
using Hyperspace.Client.Api;

namespace Hyperspace.Client.Agents;

/// <summary>Calls the peer for a middleware, and owns its background work. A failure causes only a warning. This type is thread-safe.</summary>
internal sealed class PeerReporter(IHyperspaceApi api, MiddlewareOptions options)
{
    private const int MaxWarningTopics = 1000;
    private const string TaskLessonsLabel = "Lessons that came with this task. They have only the task's authority.";
    private const string OutageTopic = "outage";
    private const string BackgroundTopic = "background";
    private static readonly TimeSpan RequestTimeout = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan RecoveryTime = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan MaxSilence = TimeSpan.FromSeconds(15);

    private readonly ConcurrentDictionary<string, bool> _warned = new();
    private readonly ConcurrentDictionary<string, bool> _warnedInOutage = new();
    private readonly LessonCache _lessons = new(options.Time);
    private volatile Task _overdue = Task.CompletedTask;
    private volatile bool _hasAnswered;
    private Outbox? _outbox;
    private volatile bool _isSilent;
    private DateTime _silentSince;
    private DateTime _lastDelay;

    public UsageMeter Meter { get; } = new(options);

    /// <summary>Whether the last request failed or is overdue.</summary>
    public bool IsPeerDown { get; private set; }

    public Outbox Outbox => LazyInitializer.EnsureInitialized(ref _outbox, () => new(options.Time, message => WarnInOutage(message, topic: message)));

    /// <summary>Calls a method with a short timeout. Unlike the other methods, it throws if the call fails.</summary>
    public async Task<TResult> CallAsync<TResult>(IRequest<TResult> request)
    {
        using var timeout = new CancellationTokenSource(RequestTimeout, options.Time);
        try
        {
            // The outbox bridges an outage.
            var call = api is HyperspaceClient client ? client.CallBrieflyAsync(request, timeout.Token) : api.CallAsync(request, timeout.Token);
            return await call.ConfigureAwait(false);
        }
        catch (OperationCanceledException e)
        {
            throw new HyperspaceException($"The peer did not respond within {RequestTimeout.TotalSeconds} s. Run 'hyperspace status'.", "TIMEOUT", e);
        }
    }

    /// <summary>Sends a step with the current usage. Returns null if the call fails.</summary>
    public async Task<AgentGuidance?> StepAsync(AgentStep step) => (await TryStepAsync(step).ConfigureAwait(false)).Guidance;

    /// <summary>Sends a step for which a model call waits. If the peer does not answer in time, returns the cached lessons and the task's, or null.</summary>
    public async Task<AgentGuidance?> StepBrieflyAsync(AgentStep step)
    {
        // Without cached lessons, a second request can reach another process of a cluster.
        var attempts = step is { Tools: not null, Lessons: not false } && _lessons.Find(step) is null ? 2 : 1;
        var isHanging = IsPeerDown && !_overdue.IsCompleted;
        List<Task<AgentGuidance?>> pending = [];
        for (var attempt = 0; attempt < attempts && !isHanging; attempt++)
        {
            pending.Add(StepAsync(step));
            Task first = Task.WhenAny(pending).WaitAsync(options.MaxWait / attempts, options.Time);
            await first.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            foreach (var request in pending.FindAll(request => request.IsCompleted))
            {
                pending.Remove(request);
                if (await request.ConfigureAwait(false) is { } guidance)
                {
                    return guidance;
                }
            }
        }

        if (pending.Count > 0)
        {
            _overdue = Task.WhenAll(pending);
            ReportDelay("The peer did not respond in time. Run 'hyperspace status'.");
        }

        return FindFallback(step);
    }

    /// <summary>Records a run in the background.</summary>
    public void Record(AgentStep step, Action onStored)
    {
        var run = step.Run!;
        string?[] texts =
        [
            step.Task,
            step.SystemPrompt,
            run.Answer,
            run.Structured?.Json,
            .. run.Calls.SelectMany(call => new[] { call.Input, call.Output }),
            .. (run.Turns ?? []).Select(turn => turn.Text),
        ];
        _ = Outbox.AddAsync(run.Id!, new(texts.Sum(text => text?.Length ?? 0), IsRating: false, SendAsync));

        async Task<bool> SendAsync()
        {
            var (guidance, error) = await TryStepAsync(step).ConfigureAwait(false);
            if (guidance?.RunId is not null)
            {
                onStored();
            }

            return guidance is { Retry: false } || IsFinal(error);
        }
    }

    /// <summary>Sends a rating after its run.</summary>
    /// <exception cref="HyperspaceException">The peer rejected the rating, or has never answered.</exception>
    public async Task<FeedbackReceipt> RateAsync(LearningFeedback feedback)
    {
        (FeedbackReceipt? Receipt, Exception? Error) reply = default;
        await Outbox.AddAsync(feedback.RunId, new(ChatTranscript.ToText(feedback.Correction).Length, IsRating: true, SendAsync)).ConfigureAwait(false);
        return reply switch
        {
            ({ } receipt, _) => receipt,
            (_, { } error) when IsFinal(error) => throw error,
            _ when _hasAnswered => new("queued", "The peer is unavailable. The feedback is sent when it returns, unless this process ends first."),
            _ => throw new HyperspaceException("The feedback was not stored yet, because the peer has never answered. Run 'hyperspace status'.", "NO_PEER"),
        };

        async Task<bool> SendAsync()
        {
            reply = await TryCallAsync(feedback).ConfigureAwait(false);
            return reply.Error is null || IsFinal(reply.Error);
        }
    }

    public Task FlushAsync() => Task.WhenAll(Outbox.FlushAsync(), _overdue);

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
        catch (HyperspaceException e) when (e.Code is null or "TIMEOUT" or HyperspaceException.NoPeer or HyperspaceException.ConnectionLost)
        {
            // One outage gives one warning, whichever request meets it first.
            ReportDelay(e.Message);
        }
        catch (Exception e)
        {
            Warn($"Learning from a run failed. {e.Message}", BackgroundTopic);
        }
    }

    // A repetition would fail in the same way.
    private static bool IsFinal(Exception? error) =>
        error
            is HyperspaceException { Code: "UNAUTHORIZED" or "OPERATION_DENIED" or "INVALID_PARAMS" or "TOO_LARGE" or "NOT_FOUND" }
                or { InnerException: HttpRequestException { StatusCode: < HttpStatusCode.InternalServerError } }
                or JsonException
                or NotSupportedException
                or ArgumentException
                or ObjectDisposedException;

    private AgentGuidance? FindFallback(AgentStep step)
    {
        var cached = _lessons.Find(step);
        if (step is not { Assignment.Lessons: { } lessons, Messages: { } messages, Lessons: not false })
        {
            return cached;
        }

        var prompt = string.Join('\n', step.SystemPrompt, step.Task, cached?.Instructions);
        var missing = lessons.Where(lesson => !prompt.Contains(lesson, StringComparison.Ordinal)).ToList();
        var match = missing.Count == 0 ? "" : string.Join("\n- ", missing.Prepend(TaskLessonsLabel));
        return (cached ?? new("", Allowed: true, Warnings: [])) with { Matches = [.. messages.Skip(1).Select(_ => ""), match] };
    }

    private async Task<(AgentGuidance? Guidance, Exception? Error)> TryStepAsync(AgentStep step)
    {
        var reply = await TryCallAsync(step with { Usage = Meter.GetUsage() }).ConfigureAwait(false);
        if (reply.Result is { } guidance)
        {
            Meter.Update(guidance);
            _lessons.Add(step, guidance);
            guidance.Warnings.ToList().ForEach(Warn);
        }

        return reply;
    }

    private async Task<(TResult? Result, Exception? Error)> TryCallAsync<TResult>(IRequest<TResult> request)
    {
        var start = options.Time.GetTimestamp();
        try
        {
            var result = await CallAsync(request).ConfigureAwait(false);
            IsPeerDown = false;
            _hasAnswered = true;
            _isSilent = false;

            // A slow peer is one outage.
            if (_overdue.IsCompleted && options.Time.GetElapsedTime(start) <= options.MaxWait)
            {
                _warnedInOutage.Clear();
            }

            return (result, null);
        }
        catch (Exception e)
        {
            ReportFailure(e, options.Time.GetElapsedTime(start));
            return (default, e);
        }
    }

    private void ReportFailure(Exception error, TimeSpan elapsed)
    {
        var code = (error as HyperspaceException)?.Code;
        if (code is "UNAUTHORIZED" or "OPERATION_DENIED")
        {
            IsPeerDown = true;
            _lessons.Clear();
        }

        if (IsFinal(error) || code == "RATE_LIMITED")
        {
            Warn($"The peer rejected a request, and the agent continues. {error.Message}", topic: code ?? "REFUSED");
        }
        else if (elapsed > options.MaxWait)
        {
            ReportDelay(error.Message);
        }
        else
        {
            ReportOutage(error.Message);
        }
    }

    // A hanging process of a cluster delays some requests between successes. A delay is a new outage only after a recovery, or if nothing succeeds.
    private void ReportDelay(string cause)
    {
        var now = options.Time.GetUtcNow().UtcDateTime;
        IsPeerDown = true;
        if (!_isSilent)
        {
            _silentSince = now;
            _isSilent = true;
        }

        if (now - _lastDelay >= RecoveryTime || now - _silentSince >= MaxSilence)
        {
            ReportOutage(cause);
        }

        _lastDelay = now;
    }

    private void ReportOutage(string cause)
    {
        IsPeerDown = true;
        WarnInOutage($"The agent continues without the peer, with any lessons of the last hour. Its runs are sent later. {cause}", OutageTopic);
    }

    private void WarnInOutage(string message, string topic)
    {
        if (_warnedInOutage.TryAdd(topic, true))
        {
            options.OnWarning($"Hyperspace: {message}");
        }
    }
}

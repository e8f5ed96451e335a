using System.Collections.Concurrent;
using Hyperspace.Actors.Access;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Tools.Invocation;

/// <summary>
/// Tracks running tool calls by caller and request id, so that one payment never runs a tool twice. Concurrent calls with the same caller and request id share
/// one run. The run continues if all callers disconnect, unless it is canceled. This type is thread-safe.
/// </summary>
/// <param name="results">The cache that stores the outcomes.</param>
/// <param name="time">The time provider.</param>
/// <param name="onUnhandledException">Invoked when a tool throws, which indicates a bug. The call then returns a normal failure.</param>
/// <param name="capacity">The maximum number of concurrent runs.</param>
/// <param name="arePaid">Whether the runs are paid. If false, the runs are free, and outlive their callers only so that a retry can get the result.</param>
internal sealed class InFlightToolRuns(
    ToolResultCache results,
    TimeProvider time,
    Action<Exception>? onUnhandledException = null,
    int capacity = ToolLimits.MaxPaidRuns,
    bool arePaid = true
)
{
    private readonly ConcurrentDictionary<CallKey, (string Fingerprint, Lazy<Task<ToolOutcome>> Outcome, TaskCompletionSource Canceled)> _running = new();

    /// <summary>Returns whether the slots for a stranger, or for a trusted caller, are in use.</summary>
    public bool IsFull(bool isStranger) => _running.Count >= StrangerLimits.GetSlots(capacity, isStranger);

    /// <summary>Returns whether the tool is still running for a request.</summary>
    public bool IsRunning(CallKey call) => _running.ContainsKey(call);

    /// <summary>Returns whether a request is running and its caller has canceled it.</summary>
    public bool IsCanceled(CallKey call) => _running.TryGetValue(call, out var run) && run.Canceled.Task.IsCompleted;

    /// <summary>Stops the tool that is running for a request, if any. The run then fails, unless the tool finishes first.</summary>
    public void Cancel(CallKey call)
    {
        if (_running.TryGetValue(call, out var run))
        {
            run.Canceled.TrySetResult();
        }
    }

    /// <summary>Creates the outcome of a canceled run.</summary>
    public static ToolOutcome CreateCanceledOutcome() =>
        new()
        {
            Error = ErrorText.Format(
                ErrorCodes.Timeout,
                "The tool was stopped, because the call timed out or was canceled. To wait longer, make a new call with a higher timeoutMs."
            ),
        };

    /// <summary>
    /// Returns the outcome of running the tool for a request. The tool is started only once per request, so repeated calls share the same run. Returns null if
    /// the request id was already used for a different call.
    /// </summary>
    /// <param name="call">The caller and request id.</param>
    /// <param name="fingerprint">The hash of the call's tool and parameters.</param>
    /// <param name="run">Runs the tool.</param>
    /// <param name="onCompleted">Invoked with the outcome before any caller receives it.</param>
    /// <param name="cancellationToken">Cancels the wait, but not the run.</param>
    /// <param name="maxDuration">The maximum duration of the run. The default is <see cref="ToolLimits.MaxRunDuration"/>.</param>
    public Task<ToolOutcome?> JoinAsync(
        CallKey call,
        string fingerprint,
        Func<CancellationToken, Task<ToolOutcome>> run,
        Action<ToolOutcome> onCompleted,
        CancellationToken cancellationToken,
        TimeSpan? maxDuration = null
    ) => JoinAsync(call, fingerprint, run, Task.FromResult, onCompleted, cancellationToken, maxDuration);

    /// <param name="call">The caller and request id.</param>
    /// <param name="fingerprint">The hash of the call's tool and parameters.</param>
    /// <param name="run">Runs the tool.</param>
    /// <param name="finish">Transforms the outcome before it is cached and returned, for example to refund a failed call.</param>
    /// <param name="onCompleted">Invoked with the outcome before any caller receives it.</param>
    /// <param name="cancellationToken">Cancels the wait, but not the run.</param>
    /// <param name="maxDuration">The maximum duration of the run. The default is <see cref="ToolLimits.MaxRunDuration"/>.</param>
    /// <inheritdoc cref="JoinAsync(CallKey, string, Func{CancellationToken, Task{ToolOutcome}}, Action{ToolOutcome}, CancellationToken, TimeSpan?)"/>
    public async Task<ToolOutcome?> JoinAsync(
        CallKey call,
        string fingerprint,
        Func<CancellationToken, Task<ToolOutcome>> run,
        Func<ToolOutcome, Task<ToolOutcome>> finish,
        Action<ToolOutcome> onCompleted,
        CancellationToken cancellationToken,
        TimeSpan? maxDuration = null
    )
    {
        var canceled = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var newRun = new Lazy<Task<ToolOutcome>>(() =>
            RunAsync(call, fingerprint, () => RunUntilCanceledAsync(run, maxDuration ?? ToolLimits.MaxRunDuration, canceled.Task), finish, onCompleted)
        );
        var (existingFingerprint, outcome, _) = _running.GetOrAdd(call, (fingerprint, newRun, canceled));
        return existingFingerprint == fingerprint ? await outcome.Value.WaitAsync(cancellationToken).ConfigureAwait(false) : null;
    }

    private async Task<ToolOutcome> RunAsync(
        CallKey call,
        string fingerprint,
        Func<Task<ToolOutcome>> run,
        Func<ToolOutcome, Task<ToolOutcome>> finish,
        Action<ToolOutcome> onCompleted
    )
    {
        try
        {
            // An earlier run may have finished since the caller checked the cache.
            if (results.Find(call, fingerprint).Outcome is { } cached)
            {
                return cached;
            }

            var outcome = await finish(await run().ConfigureAwait(false)).ConfigureAwait(false);
            results.Add(call, fingerprint, outcome, arePaid);
            onCompleted(outcome);
            return outcome;
        }
        finally
        {
            _running.TryRemove(call, out _);
        }
    }

    private async Task<ToolOutcome> RunUntilCanceledAsync(Func<CancellationToken, Task<ToolOutcome>> run, TimeSpan maxDuration, Task canceled)
    {
        using var limit = new CancellationTokenSource(maxDuration, time);
        try
        {
            var running = run(limit.Token);
            if (await Task.WhenAny(running, canceled).ConfigureAwait(false) != running)
            {
                await limit.CancelAsync().ConfigureAwait(false);
            }

            return await running.ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (canceled.IsCompleted)
        {
            return CreateCanceledOutcome();
        }
        catch (OperationCanceledException) when (limit.IsCancellationRequested)
        {
            return new ToolOutcome
            {
                Ok = false,
                Error = ErrorText.Format(ErrorCodes.Timeout, $"The tool did not finish within {maxDuration.TotalMinutes:0} minutes."),
            };
        }
        catch (Exception e) when (onUnhandledException is not null)
        {
            onUnhandledException(e);
            return new ToolOutcome
            {
                Ok = false,
                Error = ErrorText.Format(ErrorCodes.Internal, "The tool failed because of an internal error on the provider."),
            };
        }
    }
}

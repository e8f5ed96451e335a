using System.Collections.Concurrent;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Tools.Invocation;

/// <summary>
/// Runs that were paid for: one for each caller and request id, however many calls ask for it at once, and to its end even
/// when they all go away, so that one payment never buys two runs. Safe for concurrent use.
/// </summary>
/// <param name="outcomes">Where outcomes are kept.</param>
/// <param name="time">The clock.</param>
/// <param name="defect">Notified of a tool that threw, which none should: its call fails like any other.</param>
/// <param name="capacity">Most runs at once.</param>
/// <param name="arePaid">Whether they were; runs that only go on until somebody asks again are free.</param>
internal sealed class PaidRuns(
    OutcomeCache outcomes,
    TimeProvider time,
    Action<Exception>? defect = null,
    int capacity = ToolLimits.PaidRuns,
    bool arePaid = true
)
{
    private readonly ConcurrentDictionary<CallKey, (string Fingerprint, Lazy<Task<ToolOutcome>> Outcome)> _running = new();

    /// <summary>True when no further run may begin.</summary>
    public bool IsFull => _running.Count >= capacity;

    /// <summary>True while the request's run goes on.</summary>
    public bool IsRunning(CallKey call) => _running.ContainsKey(call);

    /// <summary>
    /// The outcome of the request's run, which is begun unless it runs or has ended; null when the request id is of another
    /// call. Cancelling only ends the wait.
    /// </summary>
    /// <param name="call">Who paid, and for what.</param>
    /// <param name="fingerprint">What identifies the call's content.</param>
    /// <param name="run">Runs the tool.</param>
    /// <param name="ended">Notified when there is an outcome, before anyone gets it.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    /// <param name="longest">When the run is ended; <see cref="ToolLimits.RunTime"/> unless given.</param>
    public Task<ToolOutcome?> JoinAsync(
        CallKey call,
        string fingerprint,
        Func<CancellationToken, Task<ToolOutcome>> run,
        Action<ToolOutcome> ended,
        CancellationToken cancellationToken,
        TimeSpan? longest = null
    ) => JoinAsync(call, fingerprint, run, Task.FromResult, ended, cancellationToken, longest);

    /// <param name="call">As above.</param>
    /// <param name="fingerprint">As above.</param>
    /// <param name="run">As above.</param>
    /// <param name="finish">Makes of the run's outcome what is kept and told, as when a failed one is given back.</param>
    /// <param name="ended">As above.</param>
    /// <param name="cancellationToken">As above.</param>
    /// <param name="longest">As above.</param>
    /// <inheritdoc cref="JoinAsync(CallKey, string, Func{CancellationToken, Task{ToolOutcome}}, Action{ToolOutcome}, CancellationToken, TimeSpan?)"/>
    public async Task<ToolOutcome?> JoinAsync(
        CallKey call,
        string fingerprint,
        Func<CancellationToken, Task<ToolOutcome>> run,
        Func<ToolOutcome, Task<ToolOutcome>> finish,
        Action<ToolOutcome> ended,
        CancellationToken cancellationToken,
        TimeSpan? longest = null
    )
    {
        var own = new Lazy<Task<ToolOutcome>>(() => RunAsync(call, fingerprint, run, finish, ended, longest ?? ToolLimits.RunTime));
        var (asked, outcome) = _running.GetOrAdd(call, (fingerprint, own));
        return asked == fingerprint ? await outcome.Value.WaitAsync(cancellationToken).ConfigureAwait(false) : null;
    }

    private async Task<ToolOutcome> RunAsync(
        CallKey call,
        string fingerprint,
        Func<CancellationToken, Task<ToolOutcome>> run,
        Func<ToolOutcome, Task<ToolOutcome>> finish,
        Action<ToolOutcome> ended,
        TimeSpan longest
    )
    {
        try
        {
            // One that ended between a caller's look and its turn here is in the cache by now.
            if (outcomes.Find(call, fingerprint).Outcome is { } kept)
            {
                return kept;
            }

            using var limit = new CancellationTokenSource(longest, time);
            var outcome = await finish(await RunWithinAsync(run, longest, limit.Token).ConfigureAwait(false)).ConfigureAwait(false);
            outcomes.Keep(call, fingerprint, outcome, arePaid);
            ended(outcome);
            return outcome;
        }
        finally
        {
            _running.TryRemove(call, out _);
        }
    }

    private async Task<ToolOutcome> RunWithinAsync(Func<CancellationToken, Task<ToolOutcome>> run, TimeSpan longest, CancellationToken limit)
    {
        try
        {
            return await run(limit).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (limit.IsCancellationRequested)
        {
            return new ToolOutcome { Ok = false, Error = $"{ErrorCodes.Timeout}: The tool did not end within {longest.TotalMinutes:0} minutes." };
        }
        catch (Exception e) when (defect is not null)
        {
            defect(e);
            return new ToolOutcome { Ok = false, Error = $"{ErrorCodes.Internal}: The tool failed in a way that is a defect of its peer." };
        }
    }
}

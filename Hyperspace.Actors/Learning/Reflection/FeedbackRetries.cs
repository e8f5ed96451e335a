using System.Globalization;
using Hyperspace.Actors.Learning.Journal;
using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Runtime.Models;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Learning.Reflection;

/// <summary>
/// Decides what follows a failed reflection on feedback. No fault marks a run as read. A refused batch is halved until one run is left, which is then set
/// aside and repeated alone. This type does no I/O.
/// </summary>
/// <param name="progress">The playbook's progress, which the methods change.</param>
/// <param name="nowMs">The current time.</param>
/// <param name="startedMs">The time at which this process started, and so applied its settings.</param>
internal sealed class FeedbackRetries(ReflectionProgress progress, long nowMs, long startedMs)
{
    // After this many runs have failed in a row, the model is more likely at fault than they are.
    private const int MaxRefusedInRow = 3;

    // A run that keeps failing must not cost a request for each rating of another.
    private const int MaxEarlyAttempts = 5;

    private static readonly TimeSpan MaxRunDelay = TimeSpan.FromDays(1);

    /// <summary>The maximum size of the next prompt, in tokens.</summary>
    public int MaxPromptTokens => progress.MaxPromptTokens > 0 ? progress.MaxPromptTokens : FeedbackLimits.MaxPromptTokens;

    /// <summary>Returns whether the playbook waits after a fault. A restart or a later rating ends the wait.</summary>
    public bool IsWaiting(long ratedMs) => nowMs < progress.RetryMs && Math.Max(startedMs, ratedMs) <= progress.TimeMs;

    /// <summary>Returns whether a run is set aside. A changed rating returns it to the batches.</summary>
    public bool IsSetAside(LoggedRun run) => Find(run) is not null;

    /// <summary>Returns a run that was set aside and is due for another attempt, or null.</summary>
    public LoggedRun? FindDue(IEnumerable<LoggedRun> unread, long ratedMs) =>
        (
            from run in unread
            let refused = Find(run)
            where refused is not null
            where nowMs >= refused.RetryMs || startedMs > refused.TimeMs || (ratedMs > refused.TimeMs && refused.Attempts < MaxEarlyAttempts)
            orderby refused.TimeMs
            select run
        ).FirstOrDefault();

    /// <summary>Forgets all faults, so that every unread run is due in a prompt of the full size.</summary>
    public void Reset()
    {
        progress.Remedy = "";
        progress.Faults = 0;
        progress.RetryMs = 0;
        progress.MaxRuns = 0;
        progress.MaxPromptTokens = 0;
        progress.MaxAnswerTokens = 0;
        progress.Refused.Clear();
    }

    /// <summary>Records a usable answer, after which the runs are read or await their audit.</summary>
    public void Succeed(IReadOnlyList<LoggedRun> runs, bool isRead)
    {
        // The model has changed if it reads a run that was set aside, or answers after failing on everything. All such runs then return.
        if (progress.Faults > MaxRefusedInRow || (isRead && runs.Any(IsSetAside)))
        {
            var others = progress.Refused.Where(refused => isRead || runs.All(run => run.Number != refused.Number)).ToList();
            others.ForEach(refused => progress.Refused.Remove(refused));
        }

        (progress.Remedy, progress.Faults, progress.RetryMs) = ("", 0, 0);
        progress.MaxRuns = isRead && runs.Count < progress.MaxRuns ? 0 : progress.MaxRuns;
    }

    /// <summary>Records a fault. Returns whether the same runs may be sent together again.</summary>
    public bool Fail(ModelFault fault, ModelRequest request, int dueRuns)
    {
        (progress.Result, progress.Remedy, progress.RetryMs) = (fault.Result, fault.Remedy, 0);
        if (fault.Recovery == Recovery.HigherLimit || TryShrink(fault, request))
        {
            return true;
        }

        if (fault == ModelFault.Unaffordable)
        {
            progress.RetryMs = nowMs + (long)ReflectionLimits.AnswerTimeout.TotalMilliseconds;
            return true;
        }

        // A bad or lost answer can be chance, so its first repetition is immediate.
        if (fault.Error is null && progress.Faults == 0)
        {
            progress.Faults++;
            return true;
        }

        if (fault.Recovery != Recovery.Wait && request.Runs.Count > 1)
        {
            // The runs that are only shown for comparison go first.
            progress.MaxRuns = dueRuns < request.Runs.Count ? dueRuns : dueRuns / 2;
            return false;
        }

        progress.Faults++;
        var retryMs = fault.Recovery == Recovery.Wait ? 0 : SetAside(request.Runs[0], fault);
        if (fault.Recovery == Recovery.Wait || progress.Faults > MaxRefusedInRow)
        {
            var asked = (long)Math.Min((fault.Error?.RetryAfter ?? default).TotalMilliseconds, MaxRunDelay.TotalMilliseconds);
            var isAsked = asked > 0 && fault.Error?.Kind == FaultKind.Busy;
            progress.RetryMs = isAsked ? nowMs + asked : GetRetryMs(progress.Faults, FeedbackLimits.MaxDelay);
        }

        progress.Remedy = DescribeRetry(fault, request.Runs[0], Math.Max(retryMs, progress.RetryMs));
        return fault.Recovery == Recovery.Wait;
    }

    private static string DescribeRetry(ModelFault fault, LoggedRun run, long retryMs) =>
        string.Create(
            CultureInfo.InvariantCulture,
            $"{fault.Remedy} No correction is lost. The next attempt is at {DateTimeOffset.FromUnixTimeMilliseconds(retryMs):yyyy-MM-dd HH:mm} UTC, "
                + $"or after a new rating or a restart. To try now, run 'hyperspace playbook retry {run.Playbook.TaskType}'."
        );

    private RefusedRun? Find(LoggedRun run) => progress.Refused.FirstOrDefault(refused => refused.Number == run.Number && refused.RatedMs == run.RatedMs);

    // Further attempts wait ever longer, so that they cannot spend the day.
    private long GetRetryMs(int attempts, TimeSpan maxDelay) =>
        nowMs + (long)ExponentialBackoff.GetDelay(ReflectionLimits.AnswerTimeout, attempts - 1, maxDelay).TotalMilliseconds;

    private bool TryShrink(ModelFault fault, ModelRequest request)
    {
        var size = Math.Min(TokenCounter.Count(request.Prompt), MaxPromptTokens);

        // Some servers count the limit of output tokens against the context.
        var limitsAnswer = fault.IsTooLarge && request.MaxTokens >= 2 * FeedbackLimits.MinPromptTokens;
        if (!limitsAnswer && (fault.Recovery != Recovery.SmallerPrompt || size <= FeedbackLimits.MinPromptTokens))
        {
            return false;
        }

        progress.MaxAnswerTokens = limitsAnswer ? request.MaxTokens / 2 : progress.MaxAnswerTokens;
        progress.MaxPromptTokens = Math.Max(FeedbackLimits.MinPromptTokens, size / 2);
        return true;
    }

    private long SetAside(LoggedRun run, ModelFault fault)
    {
        var attempts = (Find(run)?.Attempts ?? 0) + 1;
        var retryMs = GetRetryMs(attempts, MaxRunDelay);

        // A run that drops off the list returns to the batches.
        var others = progress.Refused.Where(refused => refused.Number != run.Number).TakeLast(FeedbackLimits.MaxRefusedRuns - 1).ToList();
        progress.MaxRuns = 0;
        progress.Refused.Clear();
        progress.Refused.AddRange(others);
        progress.Refused.Add(
            new RefusedRun
            {
                Number = run.Number,
                RatedMs = run.RatedMs,
                Attempts = attempts,
                TimeMs = nowMs,
                RetryMs = retryMs,
                Reason = $"{fault.Result} {DescribeRetry(fault, run, retryMs)}",
            }
        );
        return retryMs;
    }
}

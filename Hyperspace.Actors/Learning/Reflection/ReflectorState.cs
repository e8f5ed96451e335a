using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Contracts.Circles;

namespace Hyperspace.Actors.Learning.Reflection;

/// <summary>A recent run with a failed call. The model is null if no adapter recorded the run.</summary>
internal sealed record RecentRun(string Id, ReflectionTopic Topic, ProjectScope Scope, string? Model, ReflectedRun Run)
{
    /// <summary>Whether the run has a failure that no model has reflected on often enough.</summary>
    public bool IsNew { get; init; }

    /// <summary>Whether the model's answer about the run was unreadable. Recording the run again then asks again.</summary>
    public bool IsUnanswered { get; init; }
}

/// <summary>A request to a model that awaits its answer.</summary>
/// <param name="Id">The reflection's ID.</param>
/// <param name="Runs">The runs, which have one topic.</param>
/// <param name="Batch">The content of the prompt.</param>
/// <param name="PromptTokens">The estimated size of the prompt.</param>
/// <param name="BegunAt">The time at which the tokens were reserved.</param>
internal sealed record OpenReflection(string Id, IReadOnlyList<RecentRun> Runs, ReflectionBatch Batch, int PromptTokens, DateTimeOffset BegunAt)
{
    /// <summary>Whether the request failed. It then only delays the next attempt.</summary>
    public bool HasFailed { get; init; }

    public int ReservedTokens => PromptTokens + ReflectionLimits.MaxAnswerTokens;
}

/// <summary>The recent runs with failed calls, and the reflections on them. This type does no I/O and is not thread-safe.</summary>
internal sealed class ReflectorState
{
    private readonly List<OpenReflection> _open = [];
    private List<RecentRun> _runs = [];

    /// <summary>Returns whether an eligible run awaits a model.</summary>
    public bool HasNewRuns(Func<RecentRun, bool> isEligible) => _runs.Exists(recent => recent.IsNew && isEligible(recent));

    /// <inheritdoc cref="ReflectionBatch.Checks"/>
    public IReadOnlyList<CallFailure> Checks { get; private set; } = [];

    /// <summary>Adds a run, and returns the facts that it confirms.</summary>
    public List<FailureFact> Add(RecentRun added)
    {
        // An adapter records a run again when its reward arrives.
        var index = _runs.FindIndex(known => IsSame(known, added));
        if (index >= 0)
        {
            _runs[index] = added with { IsNew = _runs[index].IsNew || _runs[index].IsUnanswered };
            return [];
        }

        var earlier = GetRuns(added.Topic);
        var comparable = _runs.FindAll(known => IsComparable(known, added));
        var isNew = added.Run.Failures.Any(failure => !failure.IsTransient && CountRepeats(comparable, failure) < ReflectionLimits.MaxRepeats);
        _runs = [.. _runs.TakeLast(ReflectionLimits.MaxRuns - 1), added with { IsNew = isNew }];
        return [.. FailureFacts.Find(added.Run, earlier)];
    }

    /// <summary>Forgets a retracted run, and cancels the reflection on it.</summary>
    public void Remove(string runId)
    {
        if (_runs.Find(recent => recent.Id == runId) is { } retracted)
        {
            _runs.Remove(retracted);
            _open.RemoveAll(open => open.Runs.Any(recent => IsSame(recent, retracted)));
        }
    }

    /// <summary>Returns the recent runs of a topic, oldest first.</summary>
    public List<ReflectedRun> GetRuns(ReflectionTopic topic) => [.. _runs.Where(recent => recent.Topic == topic).Select(recent => recent.Run)];

    /// <summary>Returns the new runs for one prompt. A topic has one reflection at a time, so that each sees the lessons of the last.</summary>
    public List<RecentRun> SelectBatch(Func<RecentRun, bool> isEligible, DateTimeOffset now)
    {
        _open.RemoveAll(open => now - open.BegunAt >= ReflectionLimits.AnswerTimeout);
        var busyTopics = _open.ConvertAll(open => open.Runs[0].Topic);
        var waiting = _runs.FindAll(recent => recent.IsNew && isEligible(recent) && !busyTopics.Contains(recent.Topic));
        var batch = new List<RecentRun>();
        var length = 0;
        foreach (var recent in waiting.Where(recent => IsComparable(recent, waiting[0])))
        {
            batch.Add(recent);
            length += ReflectionBatch.Format(recent.Run).Length;
            if (length >= ReflectionLimits.MaxBatchLength)
            {
                break;
            }
        }

        return batch;
    }

    /// <summary>Returns whether the answer about the latest eligible run was unreadable.</summary>
    public bool IsUnanswered(Func<RecentRun, bool> isEligible) => _runs.LastOrDefault(isEligible) is { IsUnanswered: true };

    public void Begin(OpenReflection reflection) => _open.Add(reflection);

    /// <summary>Returns a reflection that awaits its answer, or null.</summary>
    public OpenReflection? Find(string id) => _open.Find(open => open.Id == id && !open.HasFailed);

    /// <summary>Ends a reflection whose runs are to be offered again later.</summary>
    public void Fail(OpenReflection reflection) => _open[_open.IndexOf(reflection)] = reflection with { HasFailed = true };

    /// <summary>Ends a reflection that was answered.</summary>
    public void Complete(OpenReflection reflection, CuratedAnswer answer)
    {
        Checks = [.. Checks.Concat(answer.Checks).TakeLast(ReflectionLimits.MaxRuns)];
        _open.Remove(reflection);
        for (var i = 0; i < _runs.Count; i++)
        {
            var recent = _runs[i];
            if (reflection.Runs.Any(done => IsSame(done, recent)))
            {
                _runs[i] = recent with { IsNew = false, IsUnanswered = answer.IsUnreadable };
            }
        }
    }

    // Outside text affects every lesson of its prompt, so such runs get a prompt of their own. A prompt also has one payer.
    private static bool IsComparable(RecentRun first, RecentRun second) =>
        first.Topic == second.Topic
        && first.Model == second.Model
        && first.Run.HasOutsideText == second.Run.HasOutsideText
        && first.Scope.TokenId == second.Scope.TokenId;

    private static bool IsSame(RecentRun first, RecentRun second) =>
        IsComparable(first, second)
        && first.Run.Task == second.Run.Task
        && first.Run.Calls.Select(call => (call.Tool, call.Error)).SequenceEqual(second.Run.Calls.Select(call => (call.Tool, call.Error)));

    private static int CountRepeats(List<RecentRun> runs, CallFailure failure) =>
        runs.Count(recent => recent.Run.Failures.Any(known => IsRepeat(known, failure)));

    // One vague error can have many causes, so a different repair is new.
    private static bool IsRepeat(CallFailure known, CallFailure failure) =>
        FailureFacts.AreAlike(known, failure)
        && known.CalledFirst.SequenceEqual(failure.CalledFirst)
        && known.Changes.Select(change => change.Name).SequenceEqual(failure.Changes.Select(change => change.Name));
}

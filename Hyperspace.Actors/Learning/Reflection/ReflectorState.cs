using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Contracts.Circles;

namespace Hyperspace.Actors.Learning.Reflection;

/// <summary>A recent run with a failed call. The model is null if no adapter recorded the run.</summary>
internal sealed record RecentRun(string Id, ReflectionTopic Topic, ProjectScope Scope, string? Model, ReflectedRun Run)
{
    /// <summary>Whether the run has a failure that no model has reflected on often enough.</summary>
    public bool IsNew { get; init; }

    /// <summary>The signatures of the agent's tools, or null.</summary>
    public IReadOnlyDictionary<string, string>? Signatures { get; init; }

    /// <summary>Returns the command that saves a lesson about one of the run's tools.</summary>
    public PlaybookMessages.Derive Derive(string section, DerivedLesson lesson) =>
        new(Topic, section, lesson with { Signature = Signatures?.GetValueOrDefault(lesson.Tool) ?? "" }, Id, Scope);

    /// <summary>Whether the model's answer about the run was unreadable. Recording the run again then asks again.</summary>
    public bool IsUnanswered { get; init; }
}

/// <summary>The recent runs with failed calls. This type does no I/O and is not thread-safe.</summary>
internal sealed class ReflectorState
{
    private List<RecentRun> _runs = [];

    /// <inheritdoc cref="ReflectionBatch.Checks"/>
    public IReadOnlyList<CallFailure> Checks { get; private set; } = [];

    /// <summary>Adds a run, and returns the facts that it confirms.</summary>
    public List<FailureFact> Add(RecentRun added)
    {
        // A repetition of a task confirms nothing.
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

    /// <summary>Forgets a run.</summary>
    public void Remove(string runId) => _runs.RemoveAll(recent => recent.Id == runId);

    /// <summary>Sets a run's reward.</summary>
    public void Rate(string runId, double reward)
    {
        if (_runs.FindIndex(recent => recent.Id == runId) is >= 0 and var index)
        {
            _runs[index] = _runs[index] with { Run = _runs[index].Run with { Reward = reward } };
        }
    }

    /// <summary>Returns the recent runs of a topic, oldest first.</summary>
    public List<ReflectedRun> GetRuns(ReflectionTopic topic) => [.. _runs.Where(recent => recent.Topic == topic).Select(recent => recent.Run)];

    /// <summary>Returns the new runs for one prompt.</summary>
    public List<RecentRun> SelectBatch(Func<RecentRun, bool> isEligible)
    {
        var waiting = _runs.FindAll(recent => recent.IsNew && isEligible(recent));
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

    /// <summary>Ends a reflection that was answered.</summary>
    public void Complete(List<RecentRun> batch, ValidatedAnswer answer)
    {
        Checks = [.. Checks.Concat(answer.Checks).TakeLast(ReflectionLimits.MaxRuns)];
        for (var i = 0; i < _runs.Count; i++)
        {
            var recent = _runs[i];
            if (batch.Exists(done => IsSame(done, recent)))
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

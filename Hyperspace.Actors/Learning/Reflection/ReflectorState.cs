using Hyperspace.Actors.Learning.Journal;
using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Contracts.Circles;

namespace Hyperspace.Actors.Learning.Reflection;

/// <summary>A recent run with a failed call.</summary>
/// <param name="Stored">The run in the store.</param>
/// <param name="Citation">The name by which lessons cite the run.</param>
/// <param name="Topic">The runs with which it may be compared.</param>
/// <param name="Evidence">The stored calls, and the result of a reflection on them.</param>
/// <param name="Run">The calls as a model reads them.</param>
internal sealed record RecentRun(LoggedRun Stored, string Citation, ReflectionTopic Topic, FailureEvidence Evidence, ReflectedRun Run)
{
    /// <summary>Whether the run has a failure that no model has reflected on often enough.</summary>
    public bool IsNew { get; init; }

    /// <summary>Whether another user met one of the run's failures.</summary>
    public bool IsConfirmed { get; init; }

    /// <summary>The scope in which the run's lessons are read and written.</summary>
    public ProjectScope Scope => new(Topic.Audience) { Project = Topic.Project, IsConfined = Evidence.IsConfined };

    /// <summary>Returns whether the run confirms a failure of another run.</summary>
    public bool Confirms(RecentRun other, CallFailure failure) => Topic == other.Topic && Run.GetConfirmations(other.Run, failure).Any();
}

/// <summary>The recent runs with failed calls. This type does no I/O and is not thread-safe.</summary>
internal sealed class ReflectorState
{
    private List<RecentRun> _runs = [];

    /// <inheritdoc cref="ReflectionBatch.Checks"/>
    public IReadOnlyList<CallFailure> Checks { get; private set; } = [];

    /// <summary>Adds a run. Returns false if it repeats another run's task, and so confirms nothing.</summary>
    public bool Add(RecentRun added)
    {
        AddChecks(added);
        foreach (var (place, witness) in _runs.Index().Where(known => added.Run.Failures.Any(failure => known.Item.Confirms(added, failure))).ToList())
        {
            _runs[place] = witness with { IsConfirmed = true };
            added = added with { IsConfirmed = true };
        }

        if (_runs.FindIndex(known => IsSame(known, added)) is >= 0 and var index)
        {
            // Recording a run again repeats a request whose answer was unreadable.
            var known = _runs[index];
            _runs[index] = added with { IsNew = !added.Evidence.IsAnswered && (known.IsNew || known.Evidence.IsUnreadable) };
            return known.Stored.Number == added.Stored.Number;
        }

        var comparable = _runs.FindAll(known => IsComparable(known, added));
        var isNew = !added.Evidence.IsAnswered && added.Run.Failures.Any(failure => !failure.IsTransient && !IsFrequent(comparable, failure));
        _runs = [.. _runs.TakeLast(ReflectionLimits.MaxRuns - 1), added with { IsNew = isNew }];
        return true;
    }

    /// <summary>Forgets runs.</summary>
    public void Remove(Func<LoggedRun, bool> isGone) => _runs.RemoveAll(recent => isGone(recent.Stored));

    /// <summary>Updates a run's reward.</summary>
    public void Rate(LoggedRun run)
    {
        if (_runs.FindIndex(recent => recent.Stored.Number == run.Number) is >= 0 and var index)
        {
            _runs[index] = _runs[index] with { Run = _runs[index].Run with { Reward = run.Reward } };
        }
    }

    /// <summary>Returns the recent runs of a topic, oldest first.</summary>
    public List<ReflectedRun> GetRuns(ReflectionTopic topic) => [.. _runs.Where(recent => recent.Topic == topic).Select(recent => recent.Run)];

    /// <summary>Returns the command that saves a lesson about one of a run's tools. It cites one run of each user who met the error.</summary>
    public PlaybookMessages.Derive Derive(RecentRun source, string section, DerivedLesson lesson)
    {
        var failures = source.Run.Failures.Where(failure => lesson.Causes.Count == 0 || lesson.Causes.Contains(failure.Cause)).ToList();
        var witnesses = _runs.Where(recent => failures.Exists(failure => recent.Confirms(source, failure))).DistinctBy(recent => recent.Run.Source);
        var signed = lesson with { Signature = source.Evidence.Signatures.GetValueOrDefault(lesson.Tool, "") };
        return new(source.Topic, section, signed, source.Citation, source.Scope) { Witnesses = [.. witnesses.Select(recent => recent.Citation)] };
    }

    /// <summary>Returns the new runs for one prompt.</summary>
    public List<RecentRun> SelectBatch(Func<RecentRun, bool> isEligible)
    {
        var waiting = _runs.FindAll(recent => recent is { IsNew: true, IsConfirmed: true } && isEligible(recent));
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

    private void AddChecks(RecentRun run) =>
        Checks = [.. Checks.Concat(run.Evidence.Checks.Select(index => run.Run.Failures[index])).TakeLast(ReflectionLimits.MaxRuns)];

    // Outside text affects every lesson of its prompt, so such runs get a prompt of their own. A prompt also has one payer.
    private static bool IsComparable(RecentRun first, RecentRun second) =>
        first.Topic == second.Topic
        && first.Stored.Model == second.Stored.Model
        && first.Run.HasOutsideText == second.Run.HasOutsideText
        && first.Stored.TokenId == second.Stored.TokenId;

    private static bool IsSame(RecentRun first, RecentRun second) =>
        IsComparable(first, second)
        && first.Run.Source == second.Run.Source
        && first.Run.Task == second.Run.Task
        && first.Run.Calls.Select(call => (call.Tool, call.Error)).SequenceEqual(second.Run.Calls.Select(call => (call.Tool, call.Error)));

    private static bool IsFrequent(List<RecentRun> runs, CallFailure failure) =>
        runs.Where(recent => recent.Run.Failures.Any(known => IsRepeat(known, failure))).Skip(ReflectionLimits.MaxRepeats - 1).Any();

    // One vague error can have many causes, so a different repair is new.
    private static bool IsRepeat(CallFailure known, CallFailure failure) =>
        FailureFacts.AreAlike(known, failure)
        && known.CalledFirst.SequenceEqual(failure.CalledFirst)
        && known.Changes.Select(change => change.Name).SequenceEqual(failure.Changes.Select(change => change.Name));
}

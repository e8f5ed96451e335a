using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Evidence;

/// <summary>This peer's checks of one playbook's lessons, while they are edited. This type is not thread-safe.</summary>
internal sealed class OwnChecks(LessonChecks? signed)
{
    private static readonly LessonCheck None = new();

    private readonly Dictionary<string, LessonCheck> _checks = (signed?.Checks ?? []).ToDictionary(check => check.LessonId, check => check.Clone());

    /// <summary>Loads the checks that this peer has signed.</summary>
    public static OwnChecks Load(RecordExchange records, PlaybookKey key) =>
        new(records.FindOwn(EnvelopeTypes.LessonChecks, key)?.TryParse(LessonChecks.Parser));

    /// <summary>Returns whether the reflection that proposed a lesson may have seen a run.</summary>
    public static bool WasSeen(LessonCheck check, LoggedRun run) => run.Number <= check.ReflectedThrough && run.Fold == check.ReflectedFold;

    /// <summary>Returns the check of a lesson, which is empty if there is none. Do not modify it.</summary>
    public LessonCheck Get(string lessonId) => _checks.GetValueOrDefault(lessonId, None);

    /// <summary>Returns the numbers of all runs that a lesson would change.</summary>
    public IEnumerable<long> GetChangedRuns(string lessonId) => Get(lessonId).Failed.Concat(Get(lessonId).Accepted).Concat(Get(lessonId).Seen);

    /// <summary>Records that a reflection on some runs of one fold proposed a lesson.</summary>
    public void AddProposal(string lessonId, IReadOnlyList<LoggedRun> batch)
    {
        // A lesson that is proposed again keeps its checks, which preceded this reflection.
        _checks.TryAdd(
            lessonId,
            new LessonCheck
            {
                LessonId = lessonId,
                ReflectedFold = batch[0].Fold,
                ReflectedThrough = batch.Max(run => run.Number),
            }
        );
    }

    /// <summary>Records whether a lesson would have changed a rated run. Add runs in the order of their ratings.</summary>
    /// <param name="lessonId">The lesson's ID.</param>
    /// <param name="run">The run. It is ignored if the lesson was already checked on it.</param>
    /// <param name="isChanged">Whether the lesson would have changed the run.</param>
    /// <param name="hadLesson">Whether the agent had the lesson in that run.</param>
    public void Add(string lessonId, LoggedRun run, bool isChanged, bool hadLesson)
    {
        _checks.TryAdd(lessonId, new LessonCheck { LessonId = lessonId });
        var check = _checks[lessonId];
        if (run.RatedMs <= check.Through || run.Verdict is not { IsAccepted: var isAccepted })
        {
            return;
        }

        check.Through = run.RatedMs;
        var isEvidence = !hadLesson && !WasSeen(check, run);
        check.AcceptedChecked += isEvidence && isAccepted ? 1U : 0;
        check.FailedChecked += isEvidence && !isAccepted ? 1U : 0;
        Unmark(check, run.Number);
        if (isChanged)
        {
            var evidence = isAccepted ? check.Accepted : check.Failed;
            (isEvidence ? evidence : check.Seen).Add(run.Number);
            Trim(check);
        }
    }

    /// <summary>Moves a run whose verdict has changed to the other side, or removes it. Returns whether any check listed the run.</summary>
    public bool Revise(RunRated change)
    {
        var (run, before, _) = change;
        var listing = _checks.Values.Where(check => check.Failed.Contains(run.Number) || check.Accepted.Contains(run.Number)).ToList();
        foreach (var check in listing)
        {
            Unmark(check, run.Number);

            // If another kind of rater now decides, the run is checked again.
            if (run.Verdict is { } verdict && verdict.IsReviewed == before?.IsReviewed)
            {
                (verdict.IsAccepted ? check.Accepted : check.Failed).Add(run.Number);
            }
        }

        return listing.Count > 0;
    }

    /// <summary>Returns the record to sign. If there are too many checks, those of other lessons than the current ones are dropped first.</summary>
    public LessonChecks ToRecord(string taskType, IReadOnlySet<string> current)
    {
        var kept = _checks.Values.OrderByDescending(check => current.Contains(check.LessonId)).ThenByDescending(check => check.Through);
        return new LessonChecks
        {
            TaskType = taskType,
            Checks = { kept.Take(Math.Min(CheckLimits.MaxCheckedLessons, current.Count + CheckLimits.MaxInactiveLessons)) },
        };
    }

    private static void Unmark(LessonCheck check, long number)
    {
        check.Failed.Remove(number);
        check.Accepted.Remove(number);
        check.Seen.Remove(number);
    }

    // Failed and accepted runs are dropped alike, so that their ratio holds.
    private static void Trim(LessonCheck check)
    {
        if (check.Failed.Count + check.Accepted.Count > CheckLimits.MaxChangedRuns)
        {
            Unmark(check, check.Failed.Concat(check.Accepted).Min());
        }

        if (check.Seen.Count > CheckLimits.MaxChangedRuns)
        {
            check.Seen.RemoveAt(0);
        }
    }
}

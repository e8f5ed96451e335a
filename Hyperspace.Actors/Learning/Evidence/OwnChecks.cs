using Google.Protobuf.Collections;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;
using Side = Hyperspace.Contracts.Wire.CountedRun.Types.Side;

namespace Hyperspace.Actors.Learning.Evidence;

/// <summary>This peer's counts of one playbook's lessons, while they are edited. This type is not thread-safe.</summary>
internal sealed class OwnChecks(LessonChecks? signed)
{
    private readonly Dictionary<string, LessonCheck> _checks = (signed?.Checks ?? []).ToDictionary(check => check.LessonId, check => check.Clone());

    /// <summary>Loads the counts that this peer has signed.</summary>
    public static OwnChecks Load(RecordExchange records, PlaybookKey key) =>
        new(records.FindOwn(EnvelopeTypes.LessonChecks, key)?.TryParse(LessonChecks.Parser));

    /// <summary>Returns the numbers of the runs that count for or against a lesson.</summary>
    public IEnumerable<long> GetRuns(string lessonId) =>
        _checks.TryGetValue(lessonId, out var check) ? check.Failed.Union(check.Runs.Select(run => run.Number)) : [];

    /// <summary>Counts a run for or against a lesson, in place of its earlier count.</summary>
    public void Count(string lessonId, LoggedRun run, Side side)
    {
        var check = Edit(lessonId);
        var counted = new CountedRun
        {
            Number = run.Number,
            RecordedMs = run.RecordedAt.ToUnixTimeMilliseconds(),
            Side = side,
            IsUnrated = run.RatedMs == 0,
        };
        SetRuns(check, [.. check.Runs.Where(known => known.Number != run.Number), counted]);
        if (side == Side.For && run.IsFaulted)
        {
            Set(check.Failed, check.Failed.Union([run.Number]));
            check.IsErased = false;
        }
    }

    /// <summary>Records that a reflection stated a lesson, in place of others.</summary>
    public void State(string lessonId, long timeMs, IEnumerable<string> replaced)
    {
        var check = Edit(lessonId);
        check.StatedMs = timeMs;
        Set(check.Replaces, check.Replaces.Union(replaced));
    }

    /// <summary>Founds a lesson that has no correction of its own on those of the lessons that it rewords.</summary>
    public void Inherit(string lessonId, IEnumerable<string> replaced)
    {
        if (Edit(lessonId).Failed is [] failed)
        {
            Set(failed, replaced.SelectMany(id => (_checks.GetValueOrDefault(id)?.Failed ?? []).DefaultIfEmpty()).Distinct());
        }
    }

    /// <summary>Removes a run from all counts. Returns whether any had it.</summary>
    public bool Withdraw(long number, bool isErased)
    {
        var listing = _checks.Values.Where(check => GetRuns(check.LessonId).Contains(number)).ToList();
        foreach (var check in listing)
        {
            SetRuns(check, [.. check.Runs.Where(run => run.Number != number)]);
            check.IsErased |= check.Failed.Remove(number) && isErased && check.Failed.Count == 0;
        }

        return listing.Count > 0;
    }

    /// <summary>Returns the record to sign, with the counts of the lessons that still exist.</summary>
    public LessonChecks ToRecord(string taskType, Func<string, bool> exists)
    {
        var bytes = 0;
        var latest = _checks.Values.Where(check => exists(check.LessonId)).OrderByDescending(check => check.Runs.FirstOrDefault()?.RecordedMs);
        return new() { TaskType = taskType, Checks = { latest.TakeWhile(check => (bytes += check.CalculateSize()) <= CheckLimits.MaxRecordBytes) } };
    }

    private static void Set<T>(RepeatedField<T> list, IEnumerable<T> items)
    {
        var kept = items.TakeLast(CheckLimits.RecentRuns).ToList();
        list.Clear();
        list.AddRange(kept);
    }

    private static void SetRuns(LessonCheck check, List<CountedRun> runs)
    {
        check.Runs.Clear();
        check.Runs.AddRange(CheckEvidence.TakeRecent(runs).Union(CheckEvidence.TakeRecent(runs.Where(run => !run.IsUnrated))));
    }

    private LessonCheck Edit(string lessonId) => _checks[lessonId] = _checks.GetValueOrDefault(lessonId) ?? new() { LessonId = lessonId };
}

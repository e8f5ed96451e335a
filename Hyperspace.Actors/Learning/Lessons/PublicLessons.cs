using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Lessons;

/// <summary>
/// A bounded cache of public lessons and votes. It is separate from the <see cref="LessonState"/>, so that strangers cannot displace, correct or demote a
/// trusted lesson. This type is thread-safe.
/// </summary>
/// <param name="maxPerTaskType">The maximum number of records of one task type.</param>
/// <param name="maxBytes">The maximum size of all records.</param>
internal sealed class PublicLessons(int maxPerTaskType = CatalogLimits.MaxPublicRecords, long maxBytes = CatalogLimits.MaxPublicBytes)
{
    private readonly Lock _gate = new();
    private readonly Dictionary<string, Dictionary<(string Author, string Slot), (SignedLesson Record, SignedEnvelope Envelope)>> _pools = [];
    private long _bytes;

    /// <summary>Adds a record. Returns false if it is invalid, known or superseded. At a limit, the largest author's oldest record is evicted.</summary>
    public bool Add(SignedEnvelope envelope)
    {
        if (SignedLesson.Read(envelope) is not { Audience.IsPublic: true } record)
        {
            return false;
        }

        lock (_gate)
        {
            var pool = _pools.GetValueOrDefault(record.TaskType) ?? [];
            _pools[record.TaskType] = pool;
            if (pool.TryGetValue((record.Author, envelope.Slot), out var old) && old.Envelope.Time.CompareTo(envelope.Time) >= 0)
            {
                return false;
            }

            pool[(record.Author, envelope.Slot)] = (record, envelope);
            _bytes += envelope.Bytes.Length - (old.Envelope?.Bytes.Length ?? 0);
            while (pool.Count > maxPerTaskType || _bytes > maxBytes)
            {
                EvictOne();
            }

            return true;
        }
    }

    /// <summary>Returns all records.</summary>
    public List<SignedEnvelope> GetEnvelopes()
    {
        lock (_gate)
        {
            return [.. _pools.Values.SelectMany(pool => pool.Values).Select(item => item.Envelope)];
        }
    }

    /// <summary>
    /// Returns the lessons of a task type, scored by the reputation of their authors and voters. Identities are free, so their number is ignored.
    /// </summary>
    /// <param name="taskType">The task type.</param>
    /// <param name="isIncluded">Selects the records that count.</param>
    /// <param name="getWeight">Returns a peer's weight, from 0 to 1.</param>
    public IEnumerable<LessonInfo> GetLessons(string taskType, Func<SignedEnvelope, bool> isIncluded, Func<string, double> getWeight)
    {
        List<SignedLesson> records;
        lock (_gate)
        {
            records = [.. (_pools.GetValueOrDefault(taskType) ?? []).Values.Where(item => isIncluded(item.Envelope)).Select(item => item.Record)];
        }

        return records.GroupBy(record => record.LessonId).Select(lesson => Describe(lesson, getWeight)).OfType<LessonInfo>();
    }

    /// <summary>Returns a lesson as its most reputable author reported it, or null if only votes are known.</summary>
    private static LessonInfo? Describe(IGrouping<string, SignedLesson> records, Func<string, double> getWeight)
    {
        var report = records
            .Where(record => record.Lesson is not null)
            .OrderByDescending(record => getWeight(record.Author))
            .ThenBy(record => record.CreatedMs)
            .FirstOrDefault();
        if (report?.Lesson is not { } lesson)
        {
            return null;
        }

        var support = Sum(records.Where(record => record.Lesson is not null || record.Vote?.Verdict == LessonVerdict.Helpful));
        var doubt = Sum(records.Where(record => record.Vote?.Verdict == LessonVerdict.Wrong));
        var score = PlaybookRules.GetScore(support, doubt);
        return new LessonInfo(records.Key, lesson.Section, lesson.Text, Helpful: 0, Harmful: 0, score, Sources: [], Authors: 0)
        {
            Author = report.Author,
            Audience = Audience.Public,
            LearntAt = SignedLesson.ToDate(report.CreatedMs),
        };

        double Sum(IEnumerable<SignedLesson> signed) => signed.Select(record => record.Author).Distinct().Sum(getWeight);
    }

    private void EvictOne()
    {
        var largest = _pools.Values.MaxBy(pool => pool.Count)!;
        var counts = largest.Keys.CountBy(key => key.Author).ToDictionary();
        var evicted = largest.OrderByDescending(pair => counts[pair.Key.Author]).ThenBy(pair => pair.Value.Envelope.Time).First();
        largest.Remove(evicted.Key);
        _bytes -= evicted.Value.Envelope.Bytes.Length;
    }
}

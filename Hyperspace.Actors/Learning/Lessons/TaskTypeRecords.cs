using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Learning.Sharing;
using Hyperspace.Actors.Network.Indexing;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Network.Replication;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Lessons;

/// <summary>The rules for the public runs and lessons of task types.</summary>
internal static class TaskTypeRecords
{
    // The bonuses are in days: a run with reward 1 ranks like a run with reward 0 that is a week newer.
    private const double RewardBonus = 7;
    private const double OutlineBonus = -7;
    private const double LessonBonus = 7;
    private const double RetractionBonus = 14;

    /// <summary>The rules for all these records. A subject is a task type.</summary>
    public static RecordKind Kind { get; } =
        new(
            CreateType(EnvelopeTypes.Trajectory, TrajectoryRules.MaxSharedEnvelopeBytes, PlaceRun),
            CreateType(EnvelopeTypes.RunVerdict, SignedVerdict.MaxBytes, PlaceVerdict),
            CreateType(EnvelopeTypes.Lesson, PlaybookRules.MaxEnvelopeBytes, PlaceLesson),
            CreateType(EnvelopeTypes.LessonVote, PlaybookRules.MaxEnvelopeBytes, PlaceLesson)
        )
        {
            TopicPrefix = Topics.TrajectoriesPrefix,
            Reads = new(taskType => [GetRunsKey(taskType), GetLessonsKey(taskType)], RunExchangeLimits.MaxPullBytes, RunExchangeLimits.PullBytesPerDay)
            {
                MaxKnownIds = RunExchangeLimits.MaxKnownIds,
                LimitsRequests = true,
            },
            Follows = new(
                Topics.Trajectories,
                ExchangeLimits.MaxSubjects,
                RunExchangeLimits.TopicIdleTimeout,
                RunExchangeLimits.TopicBytesPerDay,
                RunExchangeLimits.AllTopicsBytesPerDay
            ),
        };

    /// <summary>Returns the key of a task type's runs, outlines, verdicts and run retractions.</summary>
    public static IndexKey GetRunsKey(string taskType) => IndexKey.For("runs", taskType);

    /// <summary>Returns the key of a task type's lessons. It is adjacent to the key of the runs, so the same index peers store both.</summary>
    public static IndexKey GetLessonsKey(string taskType) => new(GetRunsKey(taskType).Value ^ 1);

    // A retraction has the slot of its run, so index peers stop serving the run.
    private static IndexPlacement? PlaceRun(SignedEnvelope record)
    {
        if (record.TryParse(Trajectory.Parser)?.TaskType is not { } taskType)
        {
            return null;
        }

        if (StoredTrajectory.ReadRemote(record, taskType, out _) is not { } run)
        {
            return null;
        }

        if (run.Retracts is { } id)
        {
            return Place(record, taskType, GetRunsKey(taskType), id, RetractionBonus, Urgency.Immediate);
        }

        var bonus = (run.Reward * RewardBonus) + (run.IsOutline ? OutlineBonus : 0);
        return Place(record, taskType, GetRunsKey(taskType), run.Id, bonus, Urgency.Optional);
    }

    private static IndexPlacement? PlaceVerdict(SignedEnvelope record) =>
        SignedVerdict.Read(record) is { Content.TaskType: var taskType }
            ? Place(record, taskType, GetRunsKey(taskType), record.Slot, RetractionBonus, Urgency.Immediate)
            : null;

    private static IndexPlacement? PlaceLesson(SignedEnvelope record)
    {
        if (SignedLesson.Read(record) is not { } lesson)
        {
            return null;
        }

        var (bonus, urgency) = lesson switch
        {
            { IsRetraction: true } => (RetractionBonus, Urgency.Immediate),
            { Vote: null } => (LessonBonus, Urgency.Normal),
            _ => (0, Urgency.Optional),
        };
        return Place(record, lesson.TaskType, GetLessonsKey(lesson.TaskType), record.Slot, bonus, urgency);
    }

    private static IndexPlacement Place(SignedEnvelope record, string taskType, IndexKey key, string slot, double bonus, Urgency urgency) =>
        new(key, slot)
        {
            Subject = taskType,
            Topic = Topics.Trajectories(taskType),
            Priority = ((double)record.Time.WallMs / TimeSpan.MillisecondsPerDay) + bonus,
            Urgency = urgency,
        };

    private static IndexKind CreateType(string envelopeType, int maxRecordBytes, Func<SignedEnvelope, IndexPlacement?> place) =>
        new(envelopeType, (record, _) => place(record))
        {
            MaxAge = ExchangeLimits.MaxRecordAge,
            MaxRecordBytes = maxRecordBytes,
            MaxRecordsPerKey = RunExchangeLimits.MaxRecordsPerKey,
        };
}

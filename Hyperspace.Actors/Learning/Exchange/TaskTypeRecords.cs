using Google.Protobuf;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Indexing;
using Hyperspace.Actors.Learning.Contexts;
using Hyperspace.Actors.Learning.Playbooks;
using Hyperspace.Actors.Learning.Trajectories;
using Hyperspace.Actors.Replication;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Exchange;

/// <summary>A valid public record of a task type, and its place in the index.</summary>
/// <param name="Envelope">The record.</param>
/// <param name="TaskType">The task type.</param>
/// <param name="Placement">The key, slot and priority. The priority is the signing time in days, plus a bonus for the content.</param>
internal sealed record PlacedRecord(SignedEnvelope Envelope, string TaskType, IndexPlacement Placement)
{
    /// <summary>Whether the record retracts a run or a lesson.</summary>
    public bool IsRetraction { get; init; }

    /// <summary>Whether the record proposes a lesson. Such a record is published even if the index has enough records from other authors.</summary>
    public bool IsLesson { get; init; }
}

/// <summary>The rules that index peers use to store the public runs, lessons and exemplar credits of task types.</summary>
internal static class TaskTypeRecords
{
    // The bonuses are in days: a run with reward 1 ranks like a run with reward 0 that is a week newer.
    private const double RewardBonus = 7;
    private const double OutlineBonus = -7;
    private const double LessonBonus = 7;
    private const double RetractionBonus = 14;

    /// <summary>The index kinds, one for each envelope type.</summary>
    public static IReadOnlyList<IndexKind> Kinds { get; } =
    [
        CreateKind(EnvelopeTypes.Trajectory, TrajectoryRules.MaxSharedEnvelopeBytes),
        CreateKind(EnvelopeTypes.PlaybookDelta, PlaybookRules.MaxEnvelopeBytes),
        CreateKind(EnvelopeTypes.ExemplarCredits, ExemplarCreditRecord.MaxEnvelopeBytes),
    ];

    /// <summary>Returns the key of a task type's runs, outlines and run retractions.</summary>
    public static IndexKey GetRunsKey(string taskType) => IndexKey.For("runs", taskType);

    /// <summary>Returns the key of a task type's lessons and credits. It is adjacent to the key of the runs, so the same index peers store both.</summary>
    public static IndexKey GetLessonsKey(string taskType) => new(GetRunsKey(taskType).Value ^ 1);

    /// <summary>Returns the task type that a record names, or null if the record is malformed. The rest of the record is not validated.</summary>
    public static string? FindTaskType(SignedEnvelope record)
    {
        try
        {
            var taskType = record.Type switch
            {
                EnvelopeTypes.Trajectory => Trajectory.Parser.ParseFrom(record.Payload.Span).TaskType,
                EnvelopeTypes.PlaybookDelta => PlaybookDelta.Parser.ParseFrom(record.Payload.Span).TaskType,
                _ => ExemplarCredits.Parser.ParseFrom(record.Payload.Span).TaskType,
            };
            return TrajectoryRules.IsTaskType(taskType) ? taskType : null;
        }
        catch (InvalidProtocolBufferException)
        {
            return null;
        }
    }

    /// <summary>Returns the place of a signed record in the index, or null if its content is invalid or not public.</summary>
    public static PlacedRecord? Place(SignedEnvelope record)
    {
        if (!record.Audience.IsPublic || FindTaskType(record) is not { } taskType)
        {
            return null;
        }

        if (record.Type == EnvelopeTypes.Trajectory)
        {
            // A retraction has the slot of its run, so index peers stop serving the run.
            return StoredTrajectory.ReadRemote(record, taskType, out _) switch
            {
                null => null,
                { Retracts: { } id } => Create(GetRunsKey(taskType), id, RetractionBonus) with { IsRetraction = true },
                var run => Create(GetRunsKey(taskType), run.Id, (run.Reward * RewardBonus) + (run.IsOutline ? OutlineBonus : 0)),
            };
        }

        var key = GetLessonsKey(taskType);
        if (record.Type == EnvelopeTypes.ExemplarCredits)
        {
            return ExemplarCreditRecord.Read(record, taskType, out _) is [var credit, ..] ? Create(key, credit.TrajectoryId, 0) : null;
        }

        if (PlaybookRecords.Read(record, taskType, out _) is null)
        {
            return null;
        }

        var delta = PlaybookDelta.Parser.ParseFrom(record.Payload.Span);
        return delta.Bullets.FirstOrDefault() switch
        {
            null => Create(key, "pruned/" + delta.Tombstones[0].BulletId, 0),
            { RetractedId.Length: > 0 } bullet => Create(key, bullet.RetractedId, RetractionBonus) with { IsRetraction = true },
            var bullet => Create(key, PlaybookRules.GetBulletId(taskType, bullet), bullet.IsVote ? 0 : LessonBonus) with { IsLesson = !bullet.IsVote },
        };

        PlacedRecord Create(IndexKey at, string slot, double bonus) =>
            new(record, taskType, new IndexPlacement(at, slot) { Priority = ((double)record.Time.WallMs / TimeSpan.MillisecondsPerDay) + bonus });
    }

    private static IndexKind CreateKind(string envelopeType, int maxRecordBytes) =>
        new(envelopeType, (record, _) => Place(record)?.Placement)
        {
            MaxAge = ExchangeLimits.MaxRecordAge,
            MaxRecordBytes = maxRecordBytes,
            MaxRecordsPerKey = RunExchangeLimits.MaxRecordsPerKey,
        };
}

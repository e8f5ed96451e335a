using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Lessons;

/// <summary>A valid record about a lesson: a report of its text, a vote or a public retraction. Do not modify its messages.</summary>
/// <param name="Id">The envelope's ID.</param>
/// <param name="LessonId">The lesson's ID.</param>
/// <param name="TaskType">The lesson's task type. Empty for a vote that is not public.</param>
/// <param name="Author">The signer's peer ID.</param>
/// <param name="Audience">The record's audience.</param>
/// <param name="CreatedMs">The date to display, in Unix milliseconds.</param>
internal sealed record SignedLesson(string Id, string LessonId, string TaskType, string Author, Audience Audience, ulong CreatedMs)
{
    private static readonly ulong MaxDateMs = (ulong)DateTimeOffset.MaxValue.ToUnixTimeMilliseconds();

    /// <summary>The lesson, if the record reports one.</summary>
    public LessonRecord? Lesson { get; init; }

    /// <summary>The vote, if the record is one.</summary>
    public LessonVote? Vote { get; init; }

    /// <inheritdoc cref="Contracts.SelfImproving.LessonInfo.HeldFor"/>
    public Audience? HeldFor => Audience.IsPrivate && Lesson is { HasHeldFor: true } ? new(Lesson.HeldFor) : null;

    /// <summary>The reason that the curator holds the lesson, or null.</summary>
    public string? HeldReason => Lesson is { HeldReason.Length: > 0 } ? Lesson.HeldReason : null;

    /// <summary>Whether the record retracts its author's public lesson.</summary>
    public bool IsRetraction => Lesson is null && Vote is null;

    /// <summary>Returns the slot of a vote. It differs from the lesson's slot, because a peer can sign both.</summary>
    public static string GetVoteSlot(string lessonId) => "vote/" + lessonId;

    /// <summary>Converts an author's timestamp, which may be out of range, to a date.</summary>
    public static DateTimeOffset ToDate(ulong unixMs) => DateTimeOffset.FromUnixTimeMilliseconds((long)Math.Min(unixMs, MaxDateMs));

    /// <summary>Reads a verified envelope. Returns null if it has another type, is invalid, or has a slot that does not fit its content.</summary>
    public static SignedLesson? Read(SignedEnvelope envelope)
    {
        if (envelope.Bytes.Length > PlaybookRules.MaxEnvelopeBytes)
        {
            return null;
        }

        return envelope.Type switch
        {
            EnvelopeTypes.LessonVote => ReadVote(envelope),
            EnvelopeTypes.Lesson => ReadReport(envelope),
            _ => null,
        };
    }

    private static SignedLesson? ReadVote(SignedEnvelope envelope)
    {
        var vote = envelope.TryParse(LessonVote.Parser);
        if (vote is null || envelope.Slot != GetVoteSlot(vote.LessonId) || !PlaybookRules.IsBulletId(vote.LessonId))
        {
            return null;
        }

        if (envelope.Audience.IsPublic && !TrajectoryRules.IsTaskType(vote.TaskType))
        {
            return null;
        }

        return Create(envelope, vote.LessonId, vote.TaskType, envelope.Time.WallMs) with
        {
            Vote = vote,
        };
    }

    private static SignedLesson? ReadReport(SignedEnvelope envelope)
    {
        var lesson = envelope.TryParse(LessonRecord.Parser);
        if (lesson is null || !TrajectoryRules.IsTaskType(lesson.TaskType))
        {
            return null;
        }

        var createdMs = lesson.CreatedMs > 0 ? lesson.CreatedMs : envelope.Time.WallMs;
        var record = Create(envelope, envelope.Slot, lesson.TaskType, createdMs);
        if (lesson.Text.Length == 0 && PlaybookRules.IsBulletId(envelope.Slot))
        {
            return record;
        }

        if (PlaybookRules.IsValid(lesson) && envelope.Slot == PlaybookRules.GetBulletId(lesson))
        {
            return record with { Lesson = lesson };
        }

        return null;
    }

    private static SignedLesson Create(SignedEnvelope envelope, string lessonId, string taskType, ulong createdMs) =>
        new(envelope.Id, lessonId, taskType, AuthorIdCache.GetString(envelope.Author), envelope.Audience, createdMs);
}

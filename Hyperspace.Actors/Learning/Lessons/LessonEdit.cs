using Google.Protobuf;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Lessons;

/// <summary>A lesson or vote to sign.</summary>
internal sealed record LessonWrite(string Type, string Slot, IMessage Payload, Audience Audience);

/// <summary>The effects of a command.</summary>
/// <param name="Ids">The IDs of the lessons to return.</param>
/// <param name="Audiences">The audiences to which the lessons go, or from which they are retracted.</param>
/// <param name="Written">The lessons and votes to sign.</param>
/// <param name="Redacted">The redaction report, or null if the text is unchanged.</param>
internal sealed record LessonEdit(IReadOnlyList<string> Ids, IReadOnlyList<Audience> Audiences, IReadOnlyList<LessonWrite> Written, string? Redacted = null)
{
    /// <summary>This peer's reports to retract.</summary>
    public IReadOnlyList<SignedLesson> Retracted { get; init; } = [];

    /// <summary>The lessons of a preview, or null if the command is not a preview.</summary>
    public IReadOnlyList<LessonInfo>? Preview { get; init; }

    /// <summary>Signs the records and publishes them in one transaction.</summary>
    public async Task<Reply<Publication>> PublishAsync(RecordExchange records)
    {
        var signed = Written.Select(write => records.Sign(write.Type, write.Payload.ToByteArray(), write.Audience, write.Slot)).ToList();
        foreach (var report in Retracted)
        {
            if (records.Find(report.Id) is not { } stored)
            {
                continue;
            }

            if (report.Audience.IsPublic)
            {
                // The public index needs the task type to find the lesson.
                var retraction = new LessonRecord { TaskType = report.TaskType };
                signed.Add(records.Sign(EnvelopeTypes.Lesson, retraction.ToByteArray(), Audience.Public, report.LessonId));
            }
            else
            {
                signed.Add(records.SignDeletion(stored));
            }
        }

        // An edit that signs nothing may repeat one that has not reached the database, so it waits for the store too.
        return await records.PublishAsync(signed).ConfigureAwait(false);
    }
}

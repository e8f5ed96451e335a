using Google.Protobuf;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Learning.Playbooks;
using Hyperspace.Actors.Memory;
using Hyperspace.Actors.Memory.Records;
using Hyperspace.Actors.Upgrade.Wire;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p.Keys;

namespace Hyperspace.Actors.Upgrade;

/// <summary>
/// Converts the user's own lessons and notes of commit 0b5bf91a. A circle's record becomes private and keeps the circle as its owner, as after leaving the
/// circle, so that it does not reach the agents of another circle's projects.
/// </summary>
internal static class OldRecords
{
    private const string PlaybookType = "hyperspace.playbook-delta";

    /// <summary>Signs the lessons that the user has neither retracted nor corrected.</summary>
    public static IEnumerable<SignedEnvelope> ConvertLessons(IEnumerable<OldPlaybookEvent> stored, KeyPair keys)
    {
        // Counters only grew, so they order the versions of a lesson. Without MarksVotes, a bullet with sources may be a vote for another author's text.
        var latest =
            from entry in stored
            let envelope = OpenOwn(entry.Envelope.Memory, keys)
            where envelope?.Type == PlaybookType
            let delta = OldDelta.Parser.ParseFrom(envelope.Payload.Span)
            let audience = entry.IsShared || !envelope.Audience.IsPublic ? envelope.Audience : Audience.Private
            from bullet in delta.Bullets
            where bullet.Mark == 0 && (delta.MarksVotes || bullet.Sources.Count == 0)
            let id = bullet.RetractedId.Length > 0
                ? bullet.RetractedId
                : PlaybookRules.ComputeBulletId(delta.TaskType, bullet.Section, bullet.Text.ToLowerInvariant(), bullet.Replaces)
            group new OldLesson(id, audience, delta.TaskType, bullet, envelope.Time) by (id, audience) into versions
            select versions.MaxBy(version => (version.Bullet.Helpful + version.Bullet.Harmful + version.Bullet.Neutral, version.Time));
        var lessons = latest.Where(lesson => lesson.Bullet is { IsVote: false, RetractedId: "" }).ToList();
        var corrected = lessons.SelectMany(lesson => lesson.Bullet.Replaces).ToHashSet();
        foreach (var (_, audience, taskType, bullet, time) in lessons.Where(lesson => !corrected.Contains(lesson.Id)))
        {
            var lesson = new LessonRecord
            {
                TaskType = taskType,
                Section = bullet.Section,
                Text = bullet.Text,
                Replaces = { bullet.Replaces },
                Project = bullet.Project,
                Tools = { bullet.Tools.Select(BulletTool.Parser.ParseFrom) },
                CreatedMs = bullet.CreatedMs > 0 ? bullet.CreatedMs : time.WallMs,
            };
            var kept = audience.IsPublic ? audience : Audience.PrivateTo(audience.Owner);
            yield return SignedEnvelope.Seal(keys, EnvelopeTypes.Lesson, lesson.ToByteArray(), time, audience: kept, slot: PlaybookRules.GetBulletId(lesson));
        }
    }

    /// <summary>Returns private and public notes and their deletions unchanged, and encrypts the circle notes that the user has not corrected.</summary>
    public static IEnumerable<SignedEnvelope> ConvertNotes(IEnumerable<byte[]> stored, KeyPair keys, NoteEncryption encryption)
    {
        var own = stored.Select(bytes => OpenOwn(bytes, keys)).OfType<SignedEnvelope>().ToList();
        var corrected = own.Where(envelope => envelope.Type == EnvelopeTypes.MemoryReplace)
            .Select(envelope => Convert.ToHexStringLower(MemoryReplace.Parser.ParseFrom(envelope.Payload.Span).Id.Span))
            .ToHashSet();
        foreach (var envelope in own)
        {
            if (envelope.Audience.IsPublic && MemoryRecord.Read(envelope, out _) is { } record)
            {
                yield return record.ToStored();
            }
            else if (envelope.Type == EnvelopeTypes.Memory && !corrected.Contains(envelope.Id) && envelope.TryParse(MemoryItem.Parser) is { Open: { } } item)
            {
                var audience = Audience.PrivateTo(envelope.Audience.Owner);
                yield return NoteWriter.SignNote(keys, encryption, item.Open, audience, item.Seq, item.ExpiresMs, envelope.Time).ToStored();
            }
        }
    }

    private static SignedEnvelope? OpenOwn(ReadOnlyMemory<byte> bytes, KeyPair keys) =>
        SignedEnvelope.OpenAnyAudience(bytes, null, out _) is { } envelope && envelope.Author == keys.PeerId ? envelope : null;

    private sealed record OldLesson(string Id, Audience Audience, string TaskType, OldBullet Bullet, HybridTime Time);
}

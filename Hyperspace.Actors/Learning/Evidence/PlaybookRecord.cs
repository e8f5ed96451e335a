using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Evidence;

/// <summary>A member's valid checks, holdout counts or decision about a playbook. The key is that of <see cref="PlaybookKey.ToOwner"/>.</summary>
internal sealed record PlaybookRecord(PlaybookKey Key, string Author, bool IsShared, object Payload)
{
    /// <summary>The envelope types of the records.</summary>
    public static readonly string[] Types = [EnvelopeTypes.LessonChecks, EnvelopeTypes.Holdout, EnvelopeTypes.PlaybookControl, EnvelopeTypes.PlaybookDecisions];

    // For each day: two groups, two kinds of raters and a few shares.
    private const int MaxHoldoutCounts = 32 * RunLogLimits.HistoryDays;

    /// <summary>Reads a verified envelope. Returns null if it has another type, or is invalid.</summary>
    public static PlaybookRecord? Read(SignedEnvelope record) =>
        Parse(record) is { } payload
        && !record.Audience.IsPublic
        && record.Slot.Split('/', 2) is [var type, var name]
        && type == record.Type
        && TaskTypes.IsTaskType(name)
            ? new(new PlaybookKey(name, record.Audience).ToOwner(), record.Author.ToString(), !record.Audience.IsPrivate, payload)
            : null;

    private static object? Parse(SignedEnvelope record) =>
        record.Type switch
        {
            EnvelopeTypes.LessonChecks when record.TryParse(LessonChecks.Parser) is { } checks && IsValid(checks) => checks,
            EnvelopeTypes.Holdout when record.TryParse(HoldoutCounts.Parser) is { } holdout && IsValid(holdout) => holdout,
            EnvelopeTypes.PlaybookControl when record.TryParse(PlaybookControl.Parser) is { } control && IsValid(control) => control,
            EnvelopeTypes.PlaybookDecisions when record.Audience.IsPrivate => record.TryParse(PlaybookDecisions.Parser),
            _ => null,
        };

    private static bool IsValid(LessonChecks record) =>
        record.Checks.DistinctBy(check => check.LessonId).Count() == record.Checks.Count
        && record.Checks.All(check => check is { Runs.Count: <= 2 * CheckLimits.RecentRuns, Replaces.Count: <= CheckLimits.RecentRuns });

    private static bool IsValid(HoldoutCounts record) =>
        record.Counts.Count + record.Finished.Count <= MaxHoldoutCounts
        && record
            .Counts.Concat(record.Finished)
            .All(count =>
                count is { Share: > 0 and < 1, Day: >= 0, Fraction: >= 0 and < 1 }
                && count.Day <= DateOnly.MaxValue.DayNumber
                && count.Accepted + count.Fraction <= count.Rated
            );

    private static bool IsValid(PlaybookControl record) =>
        record.FrozenMs >= 0 && record.FrozenMs <= DateTimeOffset.MaxValue.ToUnixTimeMilliseconds() && record.Revision < uint.MaxValue;
}

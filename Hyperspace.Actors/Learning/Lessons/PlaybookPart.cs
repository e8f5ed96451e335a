using Hyperspace.Actors.Learning.Evidence;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Lessons;

/// <summary>The records from which a <see cref="PlaybookPart"/> is selected.</summary>
internal sealed record PlaybookSource(PlaybookKey Key, bool IsCircle, IReadOnlyList<PlaybookRecord> Records, IReadOnlyList<Contender> Lessons)
{
    /// <inheritdoc cref="PlaybookPart.Rejected"/>
    public IReadOnlyList<string> Rejected { get; init; } = [];
}

/// <summary>The selection and the controls of one circle or private scope. Do not modify its messages.</summary>
/// <param name="Key">The task type and the owner, as <see cref="PlaybookKey.ToOwner"/> returns them.</param>
/// <param name="HasRecords">Whether the owner has any record about the playbook.</param>
/// <param name="IsCircle">Whether the owner is one of this peer's present circles.</param>
internal sealed record PlaybookPart(PlaybookKey Key, bool HasRecords = false, bool IsCircle = false)
{
    /// <summary>A person's latest freeze or resumption.</summary>
    public PlaybookControl Control { get; private init; } = new();

    /// <summary>This peer's private copy of the decisions.</summary>
    public PlaybookDecisions Copy { get; private init; } = new();

    /// <summary>The comparison of runs with and without the lessons from feedback.</summary>
    public HoldoutResult Holdout { get; private init; } = HoldoutResult.Empty;

    /// <summary>The stage that the checks give each lesson from feedback, by its ID.</summary>
    public IReadOnlyDictionary<string, Selection> Selections { get; private init; } = new Dictionary<string, Selection>();

    /// <summary>The IDs of the owner's lessons that were rejected or taken down.</summary>
    public IReadOnlyList<string> Rejected { get; private init; } = [];

    /// <summary>The IDs of the lessons from feedback that the freeze keeps.</summary>
    public IReadOnlySet<string> Kept { get; private init; } = new HashSet<string>();

    /// <summary>The IDs of the kept lessons that were reworded during the freeze.</summary>
    public IReadOnlySet<string> Reworded { get; private init; } = new HashSet<string>();

    /// <inheritdoc cref="Audience.Owner"/>
    public string Owner { get; } = Key.Audience.Owner;

    /// <summary>Whether the records are from before the first circle, or from a circle that this peer has left.</summary>
    public bool IsOrphaned => !IsCircle && !Owner.StartsWith(ProjectScope.ProjectPrefix, StringComparison.Ordinal);

    /// <summary>The time whose lessons agents receive, or null without a freeze.</summary>
    public DateTimeOffset? FrozenAt => Control.FrozenMs > 0 ? DateTimeOffset.FromUnixTimeMilliseconds(Control.FrozenMs) : null;

    /// <summary>Whether the holdout found harm.</summary>
    public bool IsSuspended => Holdout.Verdict == HoldoutVerdict.Harm;

    /// <summary>Whether feedback changes nothing until a person resumes the playbook.</summary>
    public bool IsPaused => Control.FrozenMs > 0 || IsSuspended;

    /// <summary>Evaluates a source. All members of a circle get the same selection from the same records.</summary>
    public static PlaybookPart Select(PlaybookSource source, IPeerDirectory directory, DateTimeOffset now)
    {
        // Sorted, so that ties do not depend on the order of arrival.
        var records = source.Records.OrderBy(record => record.Author, StringComparer.Ordinal).ToList();
        var copy = Get<PlaybookDecisions>(records).LastOrDefault(new PlaybookDecisions());

        // Leaving a circle erases the other members' records, so the copy then stands in for them.
        var inherited = source.IsCircle ? new PlaybookDecisions() : copy;
        var controls = Get<PlaybookControl>(records.Where(record => record.IsShared || !source.IsCircle)).Append(inherited.Control ?? new());
        var control = controls.OrderBy(known => known.Revision).Last();
        var people = records.ToLookup(record => directory.GetPerson(record.Author, Audience.ForCircle(source.Key.Audience.Owner)));
        var counts = people.Select(own => Get<HoldoutCounts>(own).Where(known => known.ResumedMs == control.ResumedMs)).ToList();
        var holdout = HoldoutResult
            .Evaluate(counts.Select(own => own.SelectMany(known => known.Counts)), now)
            .WithCrashes([.. counts.SelectMany(own => own).SelectMany(known => known.Finished)]);
        var checks = (
            from person in people
            from record in person
            from check in (record.Payload as LessonChecks)?.Checks ?? []
            select new PeerCheck(record.Author, person.Key, check)
        ).ToLookup(peer => peer.Check.LessonId);
        var lessons = source.Lessons.Select(lesson =>
            lesson with
            {
                Evidence = new(lesson.EarlierWordings.Prepend(lesson.Id).SelectMany(id => checks[id]), now),
                StatedMs = Math.Min(
                    now.AddDays(1).ToUnixTimeMilliseconds(),
                    checks[lesson.Id].Select(peer => peer.Check.StatedMs).Append(lesson.StatedMs).Max()
                ),
                IsApproved = lesson.IsApproved || inherited.Approved.Contains(lesson.Id),
            }
        );

        // Only a person ends a suspension, by starting a new comparison.
        var wasSuspended =
            (copy.IsSuspended && copy.Control?.ResumedMs == control.ResumedMs)
            || Get<HoldoutCounts>(records).Any(known => known.FoundHarm && known.ResumedMs == control.ResumedMs);
        var part = new PlaybookPart(source.Key, records.Count + source.Lessons.Count > 0, source.IsCircle)
        {
            Control = control,
            Copy = copy,
            Holdout = wasSuspended && holdout.Verdict != HoldoutVerdict.Harm ? new(HoldoutVerdict.Harm, Test: null, holdout.Counts) : holdout,
            Selections = PlaybookSelection.Select(lessons),
            Rejected = source.Rejected,
            Kept = control.Lessons.Concat(control.Equals(copy.Control) ? copy.Kept : []).ToHashSet(),
        };
        return part.KeepRewordings(source.Lessons);

        static IEnumerable<T> Get<T>(IEnumerable<PlaybookRecord> records) => records.Select(record => record.Payload).OfType<T>();
    }

    /// <summary>Returns whether the controls apply in a scope. They follow an agent into a circle that this peer enters later.</summary>
    public bool Binds(ProjectScope scope) => scope.Includes(Key.Audience) || (IsOrphaned && IsPaused && !Copy.Circles.Contains(scope.Audience.Owner));

    /// <summary>Returns whether the freeze undoes a lesson's <see cref="LessonInfo.Revision"/>.</summary>
    public bool UndoesRevision(LessonInfo lesson) =>
        PlaybookSections.IsFromFeedback(lesson) ? Kept.Contains(lesson.Id) && !Reworded.Contains(lesson.Id) : FrozenAt < lesson.Revision?.At;

    /// <summary>Returns whether a lesson came after the freeze. So did all lessons of a circle that this peer entered after it.</summary>
    public bool FreezesOut(LessonInfo lesson) =>
        Control.FrozenMs > 0
        && (
            PlaybookSections.IsFromFeedback(lesson)
                ? !Kept.Contains(lesson.Id)
                : (lesson.FirstLearntAt ?? lesson.LearntAt) > FrozenAt || (IsOrphaned && lesson.GetAudiences().TrueForAll(IsLaterCircle))
        );

    // A rollback undoes the rewordings before it. Its own time is that of the new comparison.
    private PlaybookPart KeepRewordings(IEnumerable<Contender> lessons)
    {
        var decidedMs = Math.Max(Control.FrozenMs, Control.ResumedMs);
        var rewordings = lessons.Where(lesson => lesson.StatedMs >= decidedMs).ToLookup(lesson => lesson.Rewords, lesson => lesson.Id);
        var kept = Kept.ToList();
        for (var i = 0; i < kept.Count; i++)
        {
            kept.AddRange(rewordings[kept[i]].Where(id => !Kept.Contains(id)));
        }

        return this with
        {
            Kept = kept.ToHashSet(),
            Reworded = kept.Where(rewordings.Contains).ToHashSet(),
        };
    }

    private bool IsLaterCircle(Audience audience) => audience.CircleId is { } id && !Copy.Circles.Contains(id);
}

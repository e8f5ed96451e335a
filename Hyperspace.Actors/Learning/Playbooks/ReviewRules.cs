using Hyperspace.Actors.Access;
using Hyperspace.Actors.Learning.Trajectories;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Playbooks;

/// <summary>The outcome of a lesson's review. The default value means that the lesson was approved or needs no review.</summary>
/// <param name="PendingIn">The circle whose admins have yet to review the lesson, or null if there is none.</param>
/// <param name="IsRejected">Whether an admin rejected the lesson.</param>
internal readonly record struct ReviewOutcome(CircleInfo? PendingIn, bool IsRejected)
{
    /// <summary>Whether the lesson may be delivered to agents.</summary>
    public bool IsAccepted => PendingIn is null && !IsRejected;
}

/// <summary>Decides which lessons need an admin's approval. Every receiver applies these rules to the records that it stores.</summary>
/// <param name="self">This peer's id.</param>
/// <param name="circles">The circles of which this peer is a member.</param>
internal sealed class ReviewRules(string self, IReadOnlyList<CircleInfo> circles)
{
    /// <summary>Returns the circle that reviews an author's record, or null if the record needs no review.</summary>
    /// <param name="author">The author's peer id.</param>
    /// <param name="audience">The record's audience.</param>
    /// <param name="createdMs">The time at which the record was created, in Unix milliseconds. If omitted, the current review settings apply.</param>
    public CircleInfo? FindCircle(string author, Audience audience, ulong createdMs = ulong.MaxValue) =>
        circles.FirstOrDefault(circle => circle.ReviewSinceMs <= createdMs && Governs(circle, author, audience));

    /// <summary>Returns the circle that reviews the lessons derived from a run, or null if they need no review.</summary>
    public CircleInfo? FindCircle(StoredTrajectory run) => FindCircle(run.Author, run.Audience, run.Time.WallMs);

    /// <summary>Returns the outcome for one author's report, given all records of the lesson.</summary>
    public ReviewOutcome Evaluate(InsightRecord proposal, IReadOnlyList<InsightRecord> records) =>
        Evaluate(
            circle => Governs(circle, proposal.Author, proposal.Envelope.Audience),
            FindCircle(proposal.Author, proposal.Envelope.Audience, proposal.CreatedAt.WallMs),
            records
        );

    /// <summary>Returns the outcome for a generated lesson.</summary>
    /// <param name="runs">The runs that the lesson was derived from.</param>
    /// <param name="isExempt">Whether the lesson is exempt from review, because it can be derived from runs that need no review.</param>
    /// <param name="records">All records of the lesson.</param>
    public ReviewOutcome Evaluate(IReadOnlyList<StoredTrajectory> runs, bool isExempt, IReadOnlyList<InsightRecord> records) =>
        Evaluate(
            circle => runs.Any(run => Governs(circle, run.Author, run.Audience)),
            isExempt ? null : runs.Select(FindCircle).FirstOrDefault(circle => circle is not null),
            records
        );

    // A rejection wins over another admin's approval, and stays in effect after review is turned off.
    private ReviewOutcome Evaluate(Func<CircleInfo, bool> governs, CircleInfo? reviewing, IReadOnlyList<InsightRecord> records) =>
        circles.Any(circle => HasMark(circle, BulletMark.Rejected, records) && governs(circle))
            ? new ReviewOutcome(null, IsRejected: true)
            : new ReviewOutcome(reviewing is null || HasMark(reviewing, BulletMark.Approved, records) ? null : reviewing, IsRejected: false);

    // The public records of members are trusted too, so publishing a lesson must not bypass the review.
    private bool Governs(CircleInfo circle, string author, Audience audience) =>
        (audience.CircleId == circle.Id || (audience.IsPublic && author != self && circle.Members.Contains(author))) && !circle.Reviewers.Contains(author);

    private static bool HasMark(CircleInfo circle, BulletMark mark, IReadOnlyList<InsightRecord> records) =>
        records.Any(record => record.Count.Mark == mark && record.Envelope.Audience.CircleId == circle.Id && circle.Reviewers.Contains(record.Author));
}

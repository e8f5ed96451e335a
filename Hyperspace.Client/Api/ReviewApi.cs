using System.ComponentModel.DataAnnotations;

namespace Hyperspace.Client.Api;

/// <summary>Lists the records that await an admin's approval, then the lessons and notes that agents wrote after reading outside text.</summary>
/// <param name="Limit">The maximum number of records to return.</param>
[Method("lessons.pending", Allow.Dashboard, ResultText.HasOrigin), Repeatable]
public sealed record LessonsPending([Range(1, 1000)] int Limit = 50) : IRequest<PendingPage>;

/// <summary>Approves, takes down or restores lessons, notes or runs for a whole circle. Requires an admin, or any person for outside text.</summary>
/// <param name="Ids">The records' IDs, or unique prefixes of at least 6 characters.</param>
/// <param name="Decision">
/// "approve" lets agents receive a pending record. "takedown" erases a record at every member, and makes its author's copy private. "restore" undoes a
/// takedown, and exempts a lesson from votes. "confirm" needs no admin: it resolves a lesson's conflicts with earlier ones, and keeps it for this user's agents
/// despite its failures. An agent's token may only confirm.
/// </param>
/// <param name="ForBuyers">Whether to decide about lessons for your tools' buyers instead. Requires the owner's token.</param>
[Method("lessons.review", Allow.Agent | Allow.Dashboard, ResultText.Trusted), Repeatable]
public sealed record LessonsReview(
    [MinLength(1), MaxLength(1000), MaxItemLength(67)] IReadOnlyList<string> Ids,
    [AllowedValues("approve", "takedown", "restore", "confirm")] string Decision,
    bool ForBuyers = false
) : IRequest<ReviewResult>
{
    Allow? IRequest.Restriction =>
        this switch
        {
            { ForBuyers: true } => Allow.Owner,
            { Decision: "confirm" } => null,
            _ => Allow.Dashboard,
        };
}

/// <summary>The result of a review.</summary>
/// <param name="Circles">The names of the circles to which the decision applies.</param>
/// <param name="Waiting">Whether no other member has received the decision yet. Members receive it when they connect.</param>
/// <param name="Warnings">The copies of a taken-down lesson in other task types, and the approved lessons that agents still do not receive.</param>
public sealed record ReviewResult(IReadOnlyList<string> Circles, bool Waiting, IReadOnlyList<string>? Warnings = null);

/// <summary>A page of the records that await review.</summary>
/// <param name="Records">The records.</param>
/// <param name="Total">The number of records that await review.</param>
public sealed record PendingPage(IReadOnlyList<PendingRecord> Records, int Total);

/// <summary>A record that awaits review.</summary>
/// <param name="Id">The ID of this version of the record.</param>
/// <param name="Kind">"lesson", "note", "run" or "tools".</param>
/// <param name="Text">The text that agents would receive.</param>
/// <param name="Author">The author's peer ID.</param>
/// <param name="AuthorName">The author's display name, or null if it is unknown.</param>
/// <param name="Audience">The circle's name.</param>
/// <param name="Origin">"person" (written or approved), "agent", or the outside text that the agent had read: "web" or "stranger".</param>
public sealed record PendingRecord(string Id, string Kind, string Text, string Author, string? AuthorName, string Audience, string Origin = "agent");

/// <summary>Returns one of this peer's latest runs or completed tasks that no reviewer has rated, and the results of the caller's corrections.</summary>
/// <param name="TaskType">The task type. The default is all of the caller's.</param>
/// <param name="RunId">The ID of a run to return instead, rated or not.</param>
/// <param name="Skipped">The IDs of runs to leave out.</param>
/// <param name="Rater">The rater that the caller passes to learning.feedback. A reviewer's link is its own rater.</param>
[Method("review.next", Allow.Dashboard | Allow.Review, ResultText.HasOrigin), Repeatable]
public sealed record ReviewNext(
    string? TaskType = null,
    [RunId] string? RunId = null,
    [MaxLength(1000), MaxItemLength(64)] IReadOnlyList<string>? Skipped = null,
    [MaxLength(256)] string? Rater = null
) : IRequest<ReviewQueue>;

/// <summary>Approves, rewords or rejects a lesson from feedback. A rewording counts as approved. Requires a person.</summary>
/// <param name="Id">The lesson's whole ID.</param>
/// <param name="Text">The new text, or the same text to approve the lesson.</param>
/// <param name="Reject">Whether to reject the lesson instead. That binds the circle if this peer is an admin, and otherwise this peer.</param>
[Method("review.decide", Allow.Dashboard | Allow.Review, ResultText.Trusted)]
public sealed record ReviewDecide([MaxLength(64)] string Id, [MaxLength(2048)] string? Text = null, bool Reject = false) : IRequest<ReviewedLesson>;

/// <summary>A reviewer's work.</summary>
/// <param name="Reviewer">The name of the caller's link, or null.</param>
/// <param name="Run">The run to rate, without its lessons and its feedback. Null if none is waiting.</param>
/// <param name="Earlier">The calls of the conversation's earlier runs, if this peer can identify them.</param>
/// <param name="Corrections">The latest 20 runs that the caller corrected or failed, newest first.</param>
/// <param name="Waiting">The number of runs that await a rating and were not skipped, up to 1,000.</param>
/// <param name="Notice">The remedy if runs are waiting outside the link's audience, or null.</param>
public sealed record ReviewQueue(
    string? Reviewer,
    Run? Run,
    IReadOnlyList<TurnCalls> Earlier,
    IReadOnlyList<ReviewedCorrection> Corrections,
    int Waiting,
    string? Notice = null
);

/// <summary>The calls that followed a user's message.</summary>
/// <param name="Turn">The message's index in the run's turns.</param>
/// <param name="Steps">The calls.</param>
public sealed record TurnCalls(int Turn, IReadOnlyList<KnownStep> Steps);

/// <summary>A correction and its result.</summary>
/// <param name="RunId">The run's ID.</param>
/// <param name="Task">The start of the run's task.</param>
/// <param name="Text">The correction, which is empty for a bare rating.</param>
/// <param name="Lessons">The current versions of the lessons that it made or supports.</param>
/// <param name="Explanation">The reason that it has no lesson, or null.</param>
public sealed record ReviewedCorrection(string RunId, string Task, string Text, IReadOnlyList<ReviewedLesson> Lessons, string? Explanation);

/// <summary>A lesson as a reviewer sees it.</summary>
/// <param name="Id">The lesson's ID.</param>
/// <param name="Text">The advice.</param>
/// <param name="Status">The stage: "active", "candidate", "held" or "retired".</param>
/// <param name="Explanation">A clause that completes "because …", or null.</param>
public sealed record ReviewedLesson(string Id, string Text, string Status, string? Explanation);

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
/// takedown, and exempts a lesson from votes. A lesson without a circle is taken down and restored on this peer, and any person restores a lesson that is
/// hidden or rejected only here. "confirm" needs no admin: it resolves a lesson's conflicts with earlier ones, and keeps it for this user's agents despite
/// its failures. An agent's token may only confirm.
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
/// <param name="Warnings">The copies of a taken-down lesson in other task types, and the approved or restored lessons that agents do not receive yet.</param>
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
/// <param name="Actions">The decisions that this peer can make: "approve" and "takedown".</param>
public sealed record PendingRecord(
    string Id,
    string Kind,
    string Text,
    string Author,
    string? AuthorName,
    string Audience,
    string Origin = "agent",
    IReadOnlyList<LessonAction>? Actions = null
);

/// <summary>Approves, rewords or rejects a lesson from feedback. A rewording counts as approved. Requires a person.</summary>
/// <param name="Id">The lesson's whole ID.</param>
/// <param name="Text">The new text, or the same text to approve the lesson.</param>
/// <param name="Reject">Whether to reject the lesson instead. That is a takedown if this peer is an admin, and otherwise binds this peer.</param>
[Method("review.decide", Allow.Dashboard | Allow.Review, ResultText.Trusted)]
public sealed record ReviewDecide([MaxLength(64)] string Id, [MaxLength(2048)] string? Text = null, bool Reject = false) : IRequest<ReviewedLesson>;

/// <summary>A lesson as a reviewer sees it.</summary>
/// <param name="Id">The lesson's ID.</param>
/// <param name="Text">The advice.</param>
/// <param name="Status">The stage: "active", "candidate", "held" or "retired".</param>
/// <param name="Explanation">A clause that completes "because …", or null.</param>
/// <param name="Effects">The effects of the reviewer's decisions, or null if the reviewer cannot change the lesson.</param>
public sealed record ReviewedLesson(string Id, string Text, string Status, string? Explanation, DecisionEffects? Effects = null);

/// <summary>The sentences to show before a decision: who is affected, and whether it can be undone.</summary>
/// <param name="Reword">The effect of passing a text, which also approves the lesson.</param>
/// <param name="Reject">The effect of rejecting the lesson.</param>
public sealed record DecisionEffects(string Reword, string Reject);

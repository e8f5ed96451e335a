using System.ComponentModel.DataAnnotations;

namespace Hyperspace.Client.Api;

/// <summary>Returns one of this peer's latest runs, tasks or plans' steps that no reviewer has rated, and the results of the caller's corrections.</summary>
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

/// <summary>A reviewer's work.</summary>
/// <param name="Reviewer">The name of the caller's link, or null.</param>
/// <param name="Run">The run to rate, without its lessons and its feedback. Its reward and verdict are the caller's own. Null if none is waiting.</param>
/// <param name="Earlier">The calls of the conversation's earlier runs, if this peer can identify them.</param>
/// <param name="Corrections">The latest 20 runs that the caller corrected or failed, newest first.</param>
/// <param name="Waiting">The number of runs that await a rating and were not skipped, up to 1,000.</param>
/// <param name="Notice">The remedy if runs are waiting outside the link's audience, or null.</param>
/// <param name="Rating">The caller's saved rating of the run, or null. A rating of a member's run is stored at that member, and is not returned.</param>
/// <param name="InputText">The run's input as it is stored. Unlike parsed JSON, it keeps the digits of numbers and the order of fields.</param>
/// <param name="OutputText">The run's answer as it is stored.</param>
/// <param name="Accepted">The latest 20 runs that the caller accepted, newest first.</param>
public sealed record ReviewQueue(
    string? Reviewer,
    Run? Run,
    IReadOnlyList<TurnCalls> Earlier,
    IReadOnlyList<ReviewedCorrection> Corrections,
    int Waiting,
    string? Notice = null,
    ReviewerRating? Rating = null,
    string? InputText = null,
    string? OutputText = null,
    IReadOnlyList<AcceptedRun>? Accepted = null
);

/// <summary>A run that the caller accepted.</summary>
/// <param name="RunId">The run's ID.</param>
/// <param name="Task">The start of the run's task.</param>
public sealed record AcceptedRun(string RunId, string Task);

/// <summary>A reviewer's own rating of a run.</summary>
/// <param name="Reward">The reward, from 0 to 1.</param>
/// <param name="Correction">The right answer, or null.</param>
/// <param name="Remark">The remark, or null.</param>
public sealed record ReviewerRating(double Reward, string? Correction, string? Remark);

/// <summary>The calls that followed a user's message.</summary>
/// <param name="Turn">The message's index in the run's turns.</param>
/// <param name="Steps">The calls.</param>
public sealed record TurnCalls(int Turn, IReadOnlyList<KnownStep> Steps);

/// <summary>A correction and its result.</summary>
/// <param name="RunId">The run's ID.</param>
/// <param name="Task">The start of the run's task.</param>
/// <param name="Text">The correction without its remark, or an empty string.</param>
/// <param name="Lessons">The current versions of the lessons that it made or supports.</param>
/// <param name="Explanation">The reason that it has no lesson, or null.</param>
/// <param name="Remark">The remark, or null.</param>
/// <param name="Redaction">The notice that models and other peers receive it without a credential, or null.</param>
public sealed record ReviewedCorrection(
    string RunId,
    string Task,
    string Text,
    IReadOnlyList<ReviewedLesson> Lessons,
    string? Explanation,
    string? Remark = null,
    string? Redaction = null
);

using System.ComponentModel.DataAnnotations;
using System.Text.Json.Serialization;

namespace Hyperspace.Client.Api;

/// <summary>
/// Rates a run, so that its task type's agents learn from it. Any peer of the circle accepts the feedback, and only peers that have the run can read it. It
/// waits for the run's peer for 14 days.
/// </summary>
/// <param name="RunId">The run's ID, or the ID of a task that this peer delegated.</param>
/// <param name="Reward">True or false, or a number from 0 (failed) to 1 (accepted).</param>
/// <param name="Correction">A remark, or the right answer itself, as text or any JSON value. More than 16,384 characters are refused.</param>
/// <param name="By">
/// "reviewer" for the application's staff and checks, or "user" for an end user. A lesson from end users' feedback waits for a person's approval.
/// </param>
/// <param name="Rater">The rater's ID in the application. A rater's later feedback replaces their earlier one. Only its hash is stored.</param>
/// <param name="RatedAt">The time of the rating. If its rater has been erased since, the feedback is rejected.</param>
/// <param name="Remark">A remark with or without a right answer. It follows the correction after "Remark: ", and is never an expected answer.</param>
/// <param name="Withdraw">
/// Whether to withdraw the rater's earlier feedback instead, whatever the reward and the texts are. From a reviewer without a rater or a link, it also takes
/// the run out of the review queue.
/// </param>
[Method("learning.feedback", Allow.Agent | Allow.Remote | Allow.Dashboard | Allow.Review, ResultText.Trusted), Repeatable]
public sealed record LearningFeedback(
    [MaxLength(256)] string RunId,
    object Reward,
    [MaxLength(200_000)] object? Correction = null,
    [AllowedValues("user", "reviewer")] string By = "user",
    [MaxLength(256)] string? Rater = null,
    DateTimeOffset? RatedAt = null,
    [MaxLength(200_000)] string? Remark = null,
    bool Withdraw = false
) : IRequest<FeedbackReceipt>;

/// <summary>
/// Lists the runs of the last 30 days, newest first: this peer's, and those that its circle and trusted peers shared. An agent's token receives no run of the
/// middleware, because those hold end users' words.
/// </summary>
/// <param name="TaskType">Selects the runs of this task type.</param>
/// <param name="Id">Selects the run with this ID, or the run of the task with this ID, whatever the other conditions are.</param>
/// <param name="Lesson">Selects the runs that received this lesson, or that count for or against it. An ID or a unique prefix.</param>
/// <param name="Verdict">Selects the runs with this verdict.</param>
/// <param name="Limit">The maximum number of runs to return.</param>
/// <param name="Offset">The number of runs to skip.</param>
/// <param name="Input">Orders the task type's best recorded runs by their similarity to this input, and masks them as examples.</param>
/// <param name="IncludePublic">Whether strangers' runs and outlines follow. They are marked as untrusted.</param>
[Method("runs.list", Allow.Agent | Allow.Dashboard, ResultText.HasOrigin), Repeatable]
public sealed record RunsList(
    string? TaskType = null,
    [MaxLength(256)] string? Id = null,
    [MaxLength(64)] string? Lesson = null,
    [AllowedValues("accepted", "failed", "disputed", "unrated", null)] string? Verdict = null,
    [Range(1, 200)] int Limit = 50,
    [Range(0, 1_000_000)] int Offset = 0,
    object? Input = null,
    bool IncludePublic = false
) : IRequest<IReadOnlyList<Run>>;

/// <summary>Returns a page of all runs that runs.list has, and of the tasks and steps that nobody has rated. Repeat it until a page has no cursor.</summary>
/// <param name="TaskType">Selects the runs of this task type.</param>
/// <param name="Cursor">The cursor of the previous page.</param>
/// <param name="Reviewed">Selects this peer's runs that a reviewer rated on the Review page or with a rater's ID, and adds those ratings.</param>
[Method("runs.export", Allow.Owner, ResultText.HasOrigin), Repeatable]
public sealed record RunsExport(string? TaskType = null, [MaxLength(256)] string? Cursor = null, bool Reviewed = false) : IRequest<RunCasePage>;

/// <summary>A page of exported runs.</summary>
/// <param name="Runs">The runs. A page before the last can be empty.</param>
/// <param name="Next">The cursor of the next page, or null after the last.</param>
public sealed record RunCasePage(IReadOnlyList<RunCase> Runs, string? Next);

/// <summary>An exported run, which is a case for practice if it has an expected answer.</summary>
/// <param name="Input">The input.</param>
/// <param name="Answer">The answer that was given.</param>
/// <param name="Expected">The answer if a reviewer accepted it, or their correction if they failed it. Otherwise null.</param>
/// <param name="Rating">The reward from 0 to 1, or null without feedback.</param>
/// <param name="By">The raters who decide: "reviewer" or "user". Null without feedback.</param>
/// <param name="Correction">Their latest correction, which is the right answer or a remark. Null for another peer's run.</param>
/// <param name="TaskType">The task type.</param>
/// <param name="TaskId">The task's ID, or null if this peer did not delegate the run as a task.</param>
/// <param name="RunId">The run's ID, or null for a task that nobody has rated.</param>
/// <param name="RecordedAt">The time at which the run was recorded, or else its task ended.</param>
/// <param name="WorkerRunId">The ID of the worker's run with the same answer and feedback, which can follow in the export. Absent for other runs.</param>
/// <param name="StepId">The step of a plan. Absent for other runs.</param>
/// <param name="Reviews">Each reviewer's rating, which is 0.5 if it was withdrawn. Absent unless the request selects reviewed runs.</param>
public sealed record RunCase(
    string Input,
    string Answer,
    string? Expected,
    double? Rating,
    string? By,
    string? Correction,
    string TaskType,
    string? TaskId,
    string? RunId,
    DateTimeOffset RecordedAt,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] string? WorkerRunId = null,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] string? StepId = null,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] IReadOnlyList<RunFeedback>? Reviews = null
);

/// <summary>Deletes one run, or an end user's runs and feedback, at every member of the circle. A member that is offline does so when it returns.</summary>
/// <param name="User">The ID with which the runs named their user, or the feedback its rater.</param>
/// <param name="Id">The ID of one run that this peer recorded, or of a task that has ended, instead of a user.</param>
/// <param name="TaskType">The only task type in which to erase. Required if several tenants know the user's ID. The default is all of the caller's.</param>
[Method("runs.erase", Allow.Agent | Allow.Remote, ResultText.Trusted), Repeatable]
public sealed record RunsErase([MinLength(1), MaxLength(256)] string? User = null, [MaxLength(256)] string? Id = null, string? TaskType = null)
    : IRequest<ErasedRuns>;

/// <summary>Returns the state of the playbooks. By default, only their stages and measured effect. An agent's token may request only the task types.</summary>
/// <param name="TaskType">The task type. The default is all.</param>
/// <param name="Playbooks">Whether to return the playbooks that have feedback, and compare the rated conversations with and without their lessons.</param>
/// <param name="TaskTypes">Also lists the task types that this peer, its circles or its connected peers use.</param>
/// <param name="Subscriptions">Whether to also list the subscriptions to publishers. Requires the owner's token.</param>
/// <param name="Days">Also returns the statistics of all task types for this number of UTC days, including today.</param>
[Method("playbook.status", Allow.Agent | Allow.Dashboard, ResultText.Trusted), Repeatable]
public sealed record PlaybookList(
    string? TaskType = null,
    bool Playbooks = true,
    TaskTypeSearch? TaskTypes = null,
    bool Subscriptions = false,
    [Range(1, 90)] int? Days = null
) : IRequest<PlaybookOverview>
{
    Allow? IRequest.Restriction =>
        this switch
        {
            { Subscriptions: true } => Allow.Owner,
            { Playbooks: true } or { Days: not null } => Allow.Dashboard,
            _ => null,
        };
}

/// <summary>Selects task types.</summary>
/// <param name="Query">A natural-language description of the task. If omitted, all task types match.</param>
/// <param name="Limit">The maximum number of task types to return.</param>
/// <param name="TrustedOnly">Whether to omit the task types that only strangers use, whose names are untrusted text.</param>
public sealed record TaskTypeSearch([MaxLength(2048)] string? Query = null, [Range(1, 1000)] int Limit = 100, bool TrustedOnly = false);

/// <summary>The state of the playbooks. A list that was not requested is empty.</summary>
/// <param name="Playbooks">The stages and measured effect of each task type's lessons from feedback.</param>
/// <param name="TaskTypes">The task types, best match first.</param>
/// <param name="Subscriptions">The subscriptions to publishers.</param>
/// <param name="Statistics">The observations of the requested days, or null.</param>
public sealed record PlaybookOverview(
    IReadOnlyList<PlaybookStatus> Playbooks,
    IReadOnlyList<KnownTaskType> TaskTypes,
    IReadOnlyList<LessonSubscription> Subscriptions,
    LessonStatistics? Statistics
);

/// <summary>Returns the text that an agent receives, unless it is held out. Records no delivery.</summary>
/// <param name="TaskType">The task type.</param>
/// <param name="Tools">The names of the agent's tools. The default is the task type's lessons about any tool, as in learning.context.</param>
/// <param name="Task">A task, which chooses among the lessons if not all of them fit.</param>
/// <param name="OnBehalfOf">The onBehalfOf of the work whose handler makes this call. The SDKs set it. It limits the lessons to that caller's.</param>
[Method("playbook.show", Allow.Agent, ResultText.HasOrigin), Repeatable]
public sealed record PlaybookShow(
    string TaskType,
    [MaxLength(1024), MaxItemLength(256)] IReadOnlyList<string>? Tools = null,
    [MaxLength(LessonBounds.MaxSearchTextLength)] string? Task = null,
    [MaxLength(4096)] string? OnBehalfOf = null
) : IRequest<PlaybookText>;

/// <summary>An agent's lessons.</summary>
/// <param name="Instructions">The text that agent.step returns, which is empty without lessons.</param>
/// <param name="Lessons">The IDs of the lessons.</param>
/// <param name="Subscribed">Whether the text has lessons of an outside publisher.</param>
public sealed record PlaybookText(string Instructions, IReadOnlyList<string> Lessons, bool Subscribed);

/// <summary>Copies the active lessons of one task type to another, where they count as approved. Requires a person.</summary>
/// <param name="From">The task type to copy from.</param>
/// <param name="To">The task type to copy to.</param>
[Method("playbook.copy", Allow.Owner, ResultText.Trusted), Repeatable]
public sealed record PlaybookCopy([MaxLength(256)] string From, [MaxLength(256)] string To) : IRequest<CopiedPlaybook>;

/// <summary>Keeps a task type's playbook unchanged at every member, until playbook.resume. Later lessons wait.</summary>
/// <param name="TaskType">The task type.</param>
/// <param name="At">An earlier time to which the playbook returns, within 90 days. The default is now.</param>
[Method("playbook.freeze", Allow.Dashboard, ResultText.Trusted), Repeatable]
public sealed record PlaybookFreeze(string TaskType, DateTimeOffset? At = null) : IRequest<PlaybookStatus>;

/// <summary>Ends a playbook's freeze or suspension at every member, and starts a new comparison. Requires a person.</summary>
/// <param name="TaskType">The task type.</param>
[Method("playbook.resume", Allow.Dashboard, ResultText.Trusted), Repeatable]
public sealed record PlaybookResume(string TaskType) : IRequest<PlaybookStatus>;

/// <summary>Ends the wait after failed reflections, and withdraws the prompts that lent models have not answered. Requires a person.</summary>
/// <param name="TaskType">The task type.</param>
[Method("playbook.retry", Allow.Owner, ResultText.Trusted), Repeatable]
public sealed record PlaybookRetry(string TaskType) : IRequest<PlaybookStatus>;

/// <summary>Confirms that feedback is stored.</summary>
/// <param name="Status">"recorded", or "waiting" if the run is not on this peer. A middleware returns "queued" in an outage.</param>
/// <param name="Hint">The reason that the feedback waits, that a correction cannot teach yet, or that an accepted run is no example. Otherwise null.</param>
public sealed record FeedbackReceipt(string Status, string? Hint = null);

/// <summary>One rater's feedback on a run.</summary>
/// <param name="By">"reviewer" or "user".</param>
/// <param name="Reward">The reward, from 0 to 1.</param>
/// <param name="Correction">The correction, or null.</param>
/// <param name="At">The time at which the feedback was given.</param>
/// <param name="Link">The name of the reviewer's link, or null.</param>
public sealed record RunFeedback(string By, double Reward, string? Correction, DateTimeOffset At, string? Link = null);

/// <summary>The result of erasing a run or an end user.</summary>
/// <param name="Runs">The number of runs that this peer deleted.</param>
/// <param name="Circles">The names of the circles whose members delete theirs.</param>
/// <param name="Waiting">Whether no other member has received the request yet. Members receive it when they connect.</param>
/// <param name="Withheld">The IDs of the lessons from this peer's erased runs that await a person, who can delete or approve them.</param>
/// <param name="Left">The data that the erasure did not reach, each with its reason.</param>
public sealed record ErasedRuns(int Runs, IReadOnlyList<string> Circles, bool Waiting, IReadOnlyList<string> Withheld, IReadOnlyList<string> Left);

/// <summary>The result of copying a playbook.</summary>
/// <param name="Lessons">The number of lessons that were copied.</param>
public sealed record CopiedPlaybook(int Lessons);

/// <summary>The state of a task type's lessons from feedback, and their measured effect.</summary>
/// <param name="TaskType">The task type.</param>
/// <param name="Summary">The comparison as a sentence.</param>
/// <param name="Verdict">"unknown", "gain", or "harm", which suspends the lessons. The test stays valid when it is repeated.</param>
/// <param name="With">The conversations that received the lessons.</param>
/// <param name="Without">The conversations that were held out.</param>
/// <param name="Low">The lower end of the 95 % interval of the difference between the mean rewards, from -1 to 1. Null without a figure.</param>
/// <param name="High">The upper end of that interval.</param>
/// <param name="Share">The share of conversations that this peer holds out now.</param>
/// <param name="Active">The number of lessons that an agent receives, as in playbook.show.</param>
/// <param name="Candidates">The number of lessons that their latest runs do not support.</param>
/// <param name="Held">The number of lessons that await a person.</param>
/// <param name="FrozenAt">The time whose lessons agents receive, or null if the playbook is not frozen.</param>
/// <param name="Days">The counts of each UTC day that has any, oldest first.</param>
/// <param name="Changes">The changes of the active lessons that this peer saw, oldest first.</param>
/// <param name="Progress">This peer's progress with the feedback.</param>
/// <param name="PromptTokens">The estimated number of tokens that the active lessons add to each prompt.</param>
public sealed record PlaybookStatus(
    string TaskType,
    string Summary,
    string Verdict,
    RatedRuns With,
    RatedRuns Without,
    double? Low,
    double? High,
    double Share,
    int Active,
    int Candidates,
    int Held,
    DateTimeOffset? FrozenAt,
    IReadOnlyList<DailyComparison> Days,
    IReadOnlyList<PlaybookChange> Changes,
    PlaybookProgress Progress,
    int PromptTokens = 0
);

/// <summary>One peer's progress with the feedback on a playbook.</summary>
/// <param name="Summary">Three lines: the counts, the last reflection's result with its reasons, and the next step.</param>
/// <param name="Rated">The number of stored runs with a rating.</param>
/// <param name="Unread">The number of corrected or failed runs that await a reflection.</param>
/// <param name="Skipped">The number of corrections that expired unread.</param>
/// <param name="Tokens">The tokens that reflection has spent on this UTC day.</param>
/// <param name="IsDue">Whether the peer's reflection model is about to read the unread runs.</param>
public sealed record PlaybookProgress(string Summary, long Rated, long Unread, long Skipped, long Tokens, bool IsDue = false);

/// <summary>A number of rated conversations. Each counts with its first rated run.</summary>
/// <param name="Rated">The number of all.</param>
/// <param name="Accepted">The sum of their rewards. With ratings of true or false, that is the number of accepted ones.</param>
public sealed record RatedRuns(long Rated, double Accepted);

/// <summary>The rated conversations of one day.</summary>
/// <param name="Day">The UTC day, as YYYY-MM-DD.</param>
/// <param name="With">Those that received the lessons.</param>
/// <param name="Without">Those that were held out.</param>
public sealed record DailyComparison(string Day, RatedRuns With, RatedRuns Without);

/// <summary>A change of a playbook's active lessons from feedback.</summary>
/// <param name="At">The time.</param>
/// <param name="Added">The IDs of the lessons that became active.</param>
/// <param name="Removed">The IDs of the lessons that ceased to be active.</param>
public sealed record PlaybookChange(DateTimeOffset At, IReadOnlyList<string> Added, IReadOnlyList<string> Removed);

/// <summary>The circle's latest runs to which a lesson from feedback applies. They decide whether it is active.</summary>
/// <param name="For">The number of runs in which following the lesson gives the right result.</param>
/// <param name="Against">The number of the other runs.</param>
/// <param name="Peers">The number of members that counted runs.</param>
public sealed record LessonCheck(int For, int Against, int Peers);

/// <summary>Requires a parameter to be a run's ID, which must be too long to guess.</summary>
[AttributeUsage(AttributeTargets.Parameter)]
public sealed class RunIdAttribute() : RegularExpressionAttribute("^[A-Za-z0-9_-]{32,64}$")
{
    /// <inheritdoc/>
    public override bool IsValid(object? value) => value is not "" && base.IsValid(value);

    /// <inheritdoc/>
    public override string FormatErrorMessage(string name) => "a run's ID of 32 to 64 letters, digits, hyphens or underscores, such as a UUID";
}

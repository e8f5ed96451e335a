using System.ComponentModel.DataAnnotations;
using System.Text.Json.Serialization;

namespace Hyperspace.Client.Api;

/// <summary>
/// Searches the text of the lessons, runs and notes of this peer, its circles and its trusted peers, across all task types. The search is local. Items are
/// ranked by relevance, then by evidence and recency. The result is empty if nothing is relevant.
/// </summary>
/// <param name="Query">A task description or an error message.</param>
/// <param name="TaskType">A task type whose items are preferred. It does not restrict the search.</param>
/// <param name="Folder">The absolute path of the agent's working directory. Items from another repository rank lower and are marked.</param>
/// <param name="TokenBudget">The maximum size of the returned text, in tokens.</param>
/// <param name="Kinds">The kinds of items to return: "lesson", "run" or "note". The default is all kinds.</param>
/// <param name="Tools">Tool IDs. Lessons about these tools are returned even if they do not match the query.</param>
/// <param name="Mode">
/// "recall" returns up to 5 lessons, 5 notes and 3 runs. "prompt" and "failure" are for hooks: they return up to 3 lessons that clearly apply to a user's
/// prompt or to a failed call's output, and usually nothing.
/// </param>
/// <param name="Command">The failed command or tool, for the mode "failure".</param>
/// <param name="OnBehalfOf">The onBehalfOf of the work whose handler makes this call. The SDKs set it. It limits the lessons to that caller's.</param>
[Method("learning.recall", Allow.Agent, ResultText.HasOrigin), Repeatable]
public sealed record LearningRecall(
    [MaxLength(LessonBounds.MaxSearchTextLength)] string Query,
    string? TaskType = null,
    [MaxLength(LessonBounds.MaxFolderLength)] string? Folder = null,
    [Range(1, LessonBounds.MaxTokenBudget)] int TokenBudget = 4000,
    [MaxLength(LessonBounds.MaxKinds), MaxItemLength(LessonBounds.MaxKindLength)] IReadOnlyList<string>? Kinds = null,
    [MaxLength(LessonBounds.MaxTools), MaxItemLength(LessonBounds.MaxToolIdLength)] IReadOnlyList<string>? Tools = null,
    [AllowedValues(RecallModes.Recall, RecallModes.Prompt, RecallModes.Failure)] string Mode = RecallModes.Recall,
    [MaxLength(LessonBounds.MaxSearchTextLength)] string? Command = null,
    [MaxLength(4096)] string? OnBehalfOf = null
) : IRequest<IReadOnlyList<RecalledItem>>;

/// <summary>The values of <see cref="LearningRecall.Mode"/>.</summary>
public static class RecallModes
{
    /// <summary>An explicit search.</summary>
    public const string Recall = "recall";

    /// <summary>A search for a user's prompt.</summary>
    public const string Prompt = "prompt";

    /// <summary>A search for a failed call's output.</summary>
    public const string Failure = "failure";
}

/// <summary>Lists the lessons of this peer, its circles and its trusted peers.</summary>
/// <param name="TaskType">Selects the lessons of this task type.</param>
/// <param name="Project">Selects the lessons from this repository.</param>
/// <param name="Status">Selects the lessons in this stage, or those that are hidden on this peer. The default is all stages.</param>
/// <param name="Limit">The maximum number of lessons to return.</param>
/// <param name="Offset">The number of lessons to skip.</param>
/// <param name="Audience">Selects the lessons with this audience: "private", "public" or a circle's name.</param>
/// <param name="Author">Selects the lessons of the author with this name or peer ID.</param>
/// <param name="Evidence">Selects the lessons with mostly good or mostly bad evidence, with no delivery in 90 days, or with unresolved conflicts.</param>
/// <param name="Sort">The order: best or worst evidence first, most deliveries first, or by name. The default is newest first.</param>
/// <param name="Reason">Selects the lessons whose stage has this reason.</param>
/// <param name="Tool">Selects the lessons about the tool with this ID. For your buyers' lessons, its name suffices.</param>
/// <param name="IncludePublic">Whether to also return strangers' lessons of the task type, or of "general". A dashboard session may not.</param>
/// <param name="ForBuyers">Whether to list the lessons for your tools' buyers instead. Requires the owner's token.</param>
/// <param name="OnBehalfOf">The onBehalfOf of the work whose handler makes this call. The SDKs set it. It limits the lessons to that caller's.</param>
/// <param name="Query">Selects the lessons that have all of these words or are relevant to them, in any stage. The default order is then by relevance.</param>
[Method("lessons.list", Allow.Agent | Allow.Dashboard, ResultText.HasOrigin), Repeatable]
public sealed record LessonsList(
    string? TaskType = null,
    [MaxLength(LessonBounds.MaxProjectLength)] string? Project = null,
    [AllowedValues("active", "candidate", "held", "retired", "hidden")] string? Status = null,
    [Range(1, LessonBounds.MaxPageSize)] int Limit = 50,
    [Range(0, int.MaxValue)] int Offset = 0,
    [MaxLength(LessonBounds.MaxAudienceLength)] string? Audience = null,
    [MaxLength(LessonBounds.MaxAuthorLength)] string? Author = null,
    [AllowedValues("helpful", "failing", "unused", "conflicting")] string? Evidence = null,
    [AllowedValues("useful", "failing", "shown", "author", "audience")] string? Sort = null,
    [AllowedValues(
        "awaits-check",
        "awaits-person",
        "awaits-review",
        "disputed",
        "failed-check",
        "frozen",
        "missing-file",
        "outvoted",
        "rejected",
        "replaced",
        "suspended"
    )]
        string? Reason = null,
    [MaxLength(LessonBounds.MaxToolIdLength)] string? Tool = null,
    bool IncludePublic = false,
    bool ForBuyers = false,
    [MaxLength(4096)] string? OnBehalfOf = null,
    [MaxLength(LessonBounds.MaxSearchTextLength)] string? Query = null
) : IRequest<LessonPage>
{
    Allow? IRequest.Restriction =>
        this switch
        {
            { ForBuyers: true } => Allow.Owner,
            { IncludePublic: true } => Allow.Agent,
            _ => null,
        };
}

/// <summary>Returns a lesson.</summary>
/// <param name="Id">The lesson's ID, or a unique prefix of at least 6 characters.</param>
/// <param name="OnBehalfOf">The onBehalfOf of the work whose handler makes this call. The SDKs set it. It limits the lessons to that caller's.</param>
[Method("lessons.get", Allow.Agent | Allow.Dashboard, ResultText.HasOrigin), Repeatable]
public sealed record LessonsGet([MaxLength(LessonBounds.MaxIdLength)] string Id, [MaxLength(4096)] string? OnBehalfOf = null) : IRequest<Lesson>;

/// <summary>Returns up to 100 new lessons, oldest first, and can wait for the next lesson. Only active lessons are returned.</summary>
/// <param name="Since">The earliest creation time, by the author's clock. Defaults to no limit.</param>
/// <param name="Known">The IDs of the lessons that the caller already has. Lessons can arrive out of order, so a later time alone would skip some.</param>
/// <param name="TaskType">The task type. Defaults to all task types.</param>
/// <param name="WaitMs">How long to wait if there is no new lesson, in milliseconds.</param>
/// <param name="OnBehalfOf">The onBehalfOf of the work whose handler makes this call. The SDKs set it. It limits the lessons to that caller's.</param>
[Method("lessons.poll", Allow.Agent, ResultText.HasOrigin), Repeatable]
public sealed record LessonsPoll(
    DateTimeOffset? Since = null,
    [MaxLength(LessonsPoll.MaxKnown), MaxItemLength(LessonBounds.MaxIdLength)] IReadOnlyList<string>? Known = null,
    [MaxLength(LessonBounds.MaxTaskTypeLength)] string? TaskType = null,
    [Range(0, LessonBounds.MaxWaitMs)] int WaitMs = 0,
    [MaxLength(4096)] string? OnBehalfOf = null
) : IRequest<IReadOnlyList<Lesson>>
{
    /// <summary>The maximum number of known IDs.</summary>
    public const int MaxKnown = 4096;
}

/// <summary>Records a lesson and sends it to its audience.</summary>
/// <param name="Text">The lesson, in one or two sentences.</param>
/// <param name="TaskType">The task type. The default is "general". A correction always has the task type of the replaced lesson.</param>
/// <param name="Replaces">
/// The ID, or a unique prefix, of the lesson to correct. The new lesson inherits that lesson's kind, task type and audience, and a generated lesson's counts.
/// A person's correction approves a held lesson. A correction of a public lesson needs the audience parameter: "public" publishes it. A lesson that was
/// replaced or taken down cannot be corrected.
/// </param>
/// <param name="Tools">The IDs of the network tools that the lesson is about.</param>
/// <param name="Audience">The peers that receive the lesson: "private", "public" or a circle's name. The default is the default circle, or private.</param>
/// <param name="Folder">The absolute path of the agent's working directory, which selects the default circle and names the project.</param>
/// <param name="TrajectoryId">
/// The ID of the run in which the lesson was learned. A search that finds the run also returns the lesson. A new lesson from a private or circle run stays
/// within that run's audience.
/// </param>
/// <param name="AppliesWhen">
/// Short phrases that name the task or symptom as someone who does not know the cause would, such as "streaming responses through nginx". They are shared
/// with the lesson and searched, but not shown to agents. Each is truncated to 256 bytes.
/// </param>
/// <param name="Source">The file from which a new lesson is imported. The public never receives it.</param>
/// <param name="Before">
/// The actions before which the lesson applies. A coding agent's hook stops such an action once per context. If there are no triggers, a sentence of the
/// form "Never run `X`" or "Never run `X` without `Y`" in the text acts as a trigger. By default, a correction keeps the triggers of the replaced lesson.
/// </param>
/// <param name="ForBuyers">
/// Whether to append the lesson to your own tool's description instead, for every buyer. A tool carries up to four lessons of 240 characters. Requires the
/// owner's token.
/// </param>
/// <param name="Convention">
/// Whether to add an approved lesson from feedback, which reaches only its task type and takes part in the holdout. Requires a person with the owner's token.
/// </param>
/// <param name="OnBehalfOf">The onBehalfOf of the work whose handler makes this call. The SDKs set it. It limits the lessons to that caller's.</param>
[Method("lessons.add", Allow.Agent | Allow.Dashboard, ResultText.Trusted), Repeatable]
public sealed record LessonsAdd(
    [MaxLength(LessonBounds.MaxTextLength)] string Text,
    string? TaskType = null,
    [MaxLength(LessonBounds.MaxIdLength)] string? Replaces = null,
    [MaxLength(LessonBounds.MaxTools), MaxItemLength(LessonBounds.MaxToolIdLength)] IReadOnlyList<string>? Tools = null,
    [MaxLength(LessonBounds.MaxAudienceLength)] string? Audience = null,
    [MaxLength(LessonBounds.MaxFolderLength)] string? Folder = null,
    [MaxLength(LessonBounds.MaxIdLength), RegularExpression("^[0-9a-f]{64}$", ErrorMessage = "64 lowercase hex digits")] string? TrajectoryId = null,
    [MaxLength(LessonBounds.MaxPhrases), MaxItemLength(LessonBounds.MaxSearchTextLength)] IReadOnlyList<string>? AppliesWhen = null,
    [MaxLength(LessonBounds.MaxSourceLength)] string? Source = null,
    [MaxLength(LessonBounds.MaxTriggers)] IReadOnlyList<LessonTrigger>? Before = null,
    bool ForBuyers = false,
    bool Convention = false,
    [MaxLength(4096)] string? OnBehalfOf = null
) : IRequest<Lesson>
{
    Allow? IRequest.Restriction => ForBuyers || Convention ? Allow.Owner : null;
}

/// <summary>
/// An action before which a lesson applies. Set one of command, edit and tool. In every field, * is a wildcard. The limit is 512 bytes in all.
/// </summary>
/// <param name="Command">The words that one shell command contains, starting with the program, such as "helm upgrade".</param>
/// <param name="Edit">A glob of the edited file's path, such as "gen/**".</param>
/// <param name="Tool">The name of the called tool, such as "close_ticket".</param>
/// <param name="Contains">Text that the edit adds, or that the arguments contain. A tool's arguments read as name=value, such as "notify=false".</param>
/// <param name="Unless">Exceptions, such as "--atomic". An action that matches any exception is not stopped.</param>
public sealed record LessonTrigger(
    [MaxLength(LessonBounds.MaxTriggerLength)] [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] string? Command = null,
    [MaxLength(LessonBounds.MaxTriggerLength)] [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] string? Edit = null,
    [MaxLength(LessonBounds.MaxTriggerLength)] [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] string? Tool = null,
    [MaxLength(LessonBounds.MaxTriggerLength)] [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] string? Contains = null,
    [MaxLength(LessonBounds.MaxTriggerExceptions), MaxItemLength(LessonBounds.MaxTriggerLength)]
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
        IReadOnlyList<string>? Unless = null
);

/// <summary>Reports that a lesson helped or was wrong. The lesson's audience counts one rating per person, and none from its author.</summary>
/// <param name="Id">The lesson's ID, or a unique prefix.</param>
/// <param name="Rating">The rating.</param>
[Method("lessons.rate", Allow.Agent, ResultText.HasOrigin)]
public sealed record LessonsRate([MaxLength(LessonBounds.MaxIdLength)] string Id, [AllowedValues("helpful", "wrong")] string Rating) : IRequest<Lesson>;

/// <summary>
/// Deletes a lesson. A lesson that this peer wrote or generated is erased at its whole audience, which cannot be undone. Any other lesson is hidden on this
/// peer only, until lessons.review restores it.
/// </summary>
/// <param name="Id">The lesson's ID, or a unique prefix.</param>
/// <param name="Hide">Whether to only hide the lesson on this peer, even if this peer wrote it.</param>
[Method("lessons.delete", Allow.Agent | Allow.Dashboard, ResultText.Trusted)]
public sealed record LessonsDelete([MaxLength(LessonBounds.MaxIdLength)] string Id, bool Hide = false) : IRequest<Retraction>;

/// <summary>Shares one of this peer's lessons with an additional audience.</summary>
/// <param name="Id">The lesson's ID, or a unique prefix.</param>
/// <param name="Audience">"public" or a circle's name.</param>
[Method("lessons.publish", Allow.Dashboard, ResultText.HasOrigin), Repeatable]
public sealed record LessonsPublish([MaxLength(LessonBounds.MaxIdLength)] string Id, [MaxLength(LessonBounds.MaxAudienceLength)] string Audience)
    : IRequest<Lesson>;

/// <summary>A page of lessons.</summary>
/// <param name="Lessons">The lessons.</param>
/// <param name="Total">The number of lessons that match the filter.</param>
/// <param name="PublicLessons">The strangers' lessons, best first and unfiltered. Absent without includePublic.</param>
/// <param name="TakenDown">
/// The lessons that a takedown erased here, and that this peer can restore as an admin. Present only in a person's list of retired lessons.
/// </param>
public sealed record LessonPage(
    IReadOnlyList<Lesson> Lessons,
    int Total,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] IReadOnlyList<PublicBullet>? PublicLessons = null,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] IReadOnlyList<ErasedLesson>? TakenDown = null
);

/// <summary>A lesson that was taken down. Only its author still has the text.</summary>
/// <param name="Id">The lesson's ID.</param>
/// <param name="Audience">The circle's name.</param>
/// <param name="Restore">The action that brings the lesson back.</param>
public sealed record ErasedLesson(string Id, string Audience, LessonAction Restore);

/// <summary>A change that a person can make to a lesson.</summary>
/// <param name="Name">"approve", "takedown" or "restore" (lessons.review), "edit" (lessons.add), "publish", "delete" or "hide" (lessons.delete).</param>
/// <param name="Effect">The sentences to show before the change: who is affected, and whether it can be undone.</param>
public sealed record LessonAction(string Name, string Effect);

/// <summary>A lesson: advice that an agent or a person recorded, or that was derived from runs.</summary>
/// <param name="Id">The lesson's ID, which is the same on every peer.</param>
/// <param name="Text">The advice.</param>
/// <param name="TaskType">The lesson's task type.</param>
/// <param name="Author">The author's peer ID.</param>
/// <param name="AuthorName">The author's display name, or null if it is unknown.</param>
/// <param name="CreatedAt">The time at which the lesson was recorded, by the author's clock.</param>
/// <param name="Project">The repository in which the lesson was learned, or null if it is unknown.</param>
/// <param name="Audience">The lesson's audience: "private", "public" or a circle's name.</param>
/// <param name="Status">
/// The stage: "active" (agents receive it), "candidate" (awaits runs in its favor), "held" (awaits a person) or "retired". Or "hidden", on this peer only.
/// </param>
/// <param name="ReplacedBy">The ID of the lesson that replaces this lesson, or null if there is none.</param>
/// <param name="Generated">Whether the lesson was derived from runs.</param>
/// <param name="Tools">The IDs of the network tools that the lesson is about.</param>
/// <param name="ToolChanged">Whether the definition of one of those tools has changed since the lesson was recorded.</param>
/// <param name="Ratings">The latest rating of each person who used the lesson, except its authors.</param>
/// <param name="Redacted">A message for the author that lists the redactions that this call made. Absent if there are none.</param>
/// <param name="Disputed">Whether the lesson ranks last because it was rated as wrong.</param>
/// <param name="Delivery">
/// "delivered" if another member has confirmed receipt, otherwise "waiting". Waiting lessons are sent when a member comes online. Present only in the result of
/// a call that sends lessons to a circle.
/// </param>
/// <param name="AppliesWhen">The lesson's search phrases. Absent if it has none.</param>
/// <param name="Evidence">The observations of about the last 90 days, on this peer and in the lesson's circle.</param>
/// <param name="Sources">The IDs of the runs in which the lesson was learned, or else of its reports. Present only in the result of lessons.get.</param>
/// <param name="Reason">
/// The stage's reason, as in lessons.list, or null if nothing restricts the lesson. An active lesson that "awaits-review" reaches only its author's agents.
/// </param>
/// <param name="Explanation">A clause that completes "because …", or null if the reason suffices.</param>
/// <param name="Conflicts">The unresolved conflicts. Replace the earlier lesson, or confirm or delete this one. Null in search results.</param>
/// <param name="Origin">"person" (written or approved), "agent", or the outside text that the agent had read: "web" or "stranger".</param>
/// <param name="HeldFor">The audience whose agents receive this lesson once a person approves it, or null if it is not held.</param>
/// <param name="Location">The folder in which the lesson was learned, relative to the repository's root.</param>
/// <param name="Source">The file from which the lesson was imported. Absent for other lessons.</param>
/// <param name="Before">The lesson's triggers. Absent if it has none.</param>
/// <param name="Stops">A sentence that says which actions the lesson stops, or why it stops nothing.</param>
/// <param name="Check">The latest runs for and against the lesson. Absent if the lesson does not come from feedback.</param>
/// <param name="Subscribed">True if the lesson arrived through a subscription to its author. Absent otherwise.</param>
/// <param name="Buyers">
/// In a lesson for a tool's buyers, the number of buyers whose repaired calls taught it, or 0 if you wrote it. Absent otherwise. Such a lesson has the audience
/// "buyers", and the Unix epoch as its time.
/// </param>
/// <param name="Reviewer">The name of the review link through which the lesson was written. Otherwise absent.</param>
/// <param name="Actions">The changes that the caller can make. Present only for a person, in the results of lessons.list and lessons.get.</param>
/// <param name="Rewords">The ID of the generated lesson that was edited to make this lesson. Otherwise absent.</param>
public sealed record Lesson(
    string Id,
    string Text,
    string TaskType,
    string Author,
    string? AuthorName,
    DateTimeOffset CreatedAt,
    string? Project,
    string Audience,
    string Status,
    string? ReplacedBy,
    bool Generated,
    IReadOnlyList<string> Tools,
    bool ToolChanged,
    IReadOnlyList<PeerRating> Ratings,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] string? Redacted = null,
    bool Disputed = false,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] string? Delivery = null,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] IReadOnlyList<string>? AppliesWhen = null,
    EvidenceCounts? Evidence = null,
    IReadOnlyList<string>? Sources = null,
    string? Reason = null,
    string? Explanation = null,
    IReadOnlyList<LessonConflict>? Conflicts = null,
    string Origin = "agent",
    string? HeldFor = null,
    string Location = "",
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] string? Source = null,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] IReadOnlyList<LessonTrigger>? Before = null,
    string Stops = "",
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] LessonCheck? Check = null,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] bool? Subscribed = null,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] int? Buyers = null,
    string? Reviewer = null,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] IReadOnlyList<LessonAction>? Actions = null,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] string? Rewords = null
);

/// <summary>One person's latest rating of a lesson.</summary>
/// <param name="PeerId">The peer's ID.</param>
/// <param name="Name">The peer's display name, or null if it is unknown.</param>
/// <param name="Helpful">1 if the lesson helped, otherwise 0.</param>
/// <param name="Wrong">1 if the lesson was wrong, otherwise 0.</param>
public sealed record PeerRating(string PeerId, string? Name, ulong Helpful, ulong Wrong);

/// <summary>A lesson, run or note that matches a query.</summary>
/// <param name="Kind">"lesson", "run" or "note".</param>
/// <param name="Id">The ID of the lesson, run or note.</param>
/// <param name="ShortId">An 8-character ID to show to people and models.</param>
/// <param name="Text">A lesson's text, a run's input, or the matching passage of a note.</param>
/// <param name="Relevance">
/// How well the item matches the query, from 0 to 1. The value is 0 for a lesson that is returned only because it is about a requested tool.
/// </param>
/// <param name="Author">The author's peer ID.</param>
/// <param name="AuthorName">The author's display name, or null if it is unknown.</param>
/// <param name="CreatedAt">The time at which the item was recorded, by the author's clock.</param>
/// <param name="Project">The repository that the item comes from, or null if it is unknown.</param>
/// <param name="OtherProject">Whether the item comes from a different repository than the request's folder.</param>
/// <param name="Confirmations">The number of other reports of this item: the same lesson from other peers, and merged near-duplicates.</param>
/// <param name="Lesson">The details of a lesson, or null for other kinds.</param>
/// <param name="Run">The run, with shortened values, or null for other kinds.</param>
/// <param name="Origin">"person" (written or approved), "agent", or the outside text that the agent had read: "web" or "stranger".</param>
public sealed record RecalledItem(
    string Kind,
    string Id,
    string ShortId,
    string Text,
    double Relevance,
    string Author,
    string? AuthorName,
    DateTimeOffset CreatedAt,
    string? Project,
    bool OtherProject,
    int Confirmations,
    Lesson? Lesson,
    Run? Run,
    string Origin = "agent"
);

/// <summary>The upper bounds of the lesson methods' parameters. Lengths are in characters.</summary>
internal static class LessonBounds
{
    public const int MaxAudienceLength = 64;
    public const int MaxAuthorLength = 128;
    public const int MaxFolderLength = 4096;
    public const int MaxIdLength = 64;
    public const int MaxKindLength = 16;
    public const int MaxProjectLength = 64;
    public const int MaxSearchTextLength = 16_384;
    public const int MaxSourceLength = 256;
    public const int MaxTaskTypeLength = 256;
    public const int MaxTextLength = 2048;
    public const int MaxToolIdLength = 256;
    public const int MaxTriggerLength = 512;

    public const int MaxKinds = 3;
    public const int MaxPageSize = 1000;
    public const int MaxPhrases = 8;
    public const int MaxTokenBudget = 100_000;
    public const int MaxTools = 32;
    public const int MaxTriggerExceptions = 32;
    public const int MaxTriggers = 8;
    public const int MaxWaitMs = 60_000;
}

/// <summary>A subscription to a publisher's public lessons.</summary>
/// <param name="Publisher">The publisher's peer ID.</param>
/// <param name="TaskType">The task type.</param>
/// <param name="Lessons">The number of lessons that have arrived.</param>
public sealed record LessonSubscription(string Publisher, string TaskType, int Lessons);

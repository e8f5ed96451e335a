using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Money;

namespace Hyperspace.Contracts.SelfImproving;

/// <summary>A message for the entity that holds this peer's learning data for one task type. The task type is the entity ID.</summary>
public interface ITaskTypeMessage
{
    /// <summary>The task type: 1 to 64 characters from <c>a–z 0–9 . _ -</c>, starting with a letter or digit.</summary>
    string TaskType { get; }
}

/// <summary>A step of a run, in the form that is shared with other peers.</summary>
public sealed record TrajectoryStepView(
    string Kind,
    string Name,
    string? Thought,
    string? Input,
    string? Output,
    Amount Cost,
    TimeSpan Duration,
    bool Ok,
    string? Error
);

/// <summary>A run that a peer recorded.</summary>
/// <param name="TrajectoryId">The run's ID. A shared run's ID is the hash of its signed copy.</param>
/// <param name="PeerId">The author's peer ID.</param>
/// <param name="TaskType">The task type of the run.</param>
/// <param name="Input">The input of the run.</param>
/// <param name="Steps">The steps of the run.</param>
/// <param name="Output">The output of the run.</param>
/// <param name="Reward">The reward of the run, from 0 to 1.</param>
/// <param name="RecordedAt">The time at which the run was recorded, by the author's clock.</param>
public sealed record TrajectoryView(
    string TrajectoryId,
    string PeerId,
    string TaskType,
    string? Input,
    IReadOnlyList<TrajectoryStepView> Steps,
    string? Output,
    double Reward,
    DateTimeOffset RecordedAt
)
{
    /// <summary>The ID of the failed run that this run tries to correct, or null if this run does not correct another run.</summary>
    public string? Repairs { get; init; }

    /// <summary>The number of times that the run's author had attempted the same input, including this run, or 0 if attempts were not counted.</summary>
    public int Tries { get; init; }

    /// <summary>The number of times that the run's author had succeeded with the same input.</summary>
    public int Successes { get; init; }

    /// <summary>The size of the complete run in bytes if its author published a truncated version, or 0 if the run was published in full.</summary>
    public long BodyBytes { get; init; }

    /// <summary>The peers that may receive the run.</summary>
    public Audience Audience { get; init; } = Audience.Private;

    /// <summary>Whether the record is only the outline of a run, without any text.</summary>
    public bool IsOutline { get; init; }

    /// <summary>The reason that an accepted run is no example, here or at its audience. Null if it is one, or if it is not accepted.</summary>
    public string? Exclusion { get; init; }
}

/// <summary>Commands for recorded runs (trajectories) and playbooks.</summary>
public static class TrajectoryCommands
{
    /// <summary>
    /// Stores a run, sends a copy to its audience and publishes its outline. If the task type is public, also subscribes this peer to it. Replies with
    /// <see cref="TrajectoryRecorded"/> or a <see cref="Refusal"/>.
    /// </summary>
    public sealed record Record(string TaskType, string? Input, IReadOnlyList<TrajectoryStepView> Steps, string? Output, double Reward, string? SessionId)
        : ScopedCommand,
            ITaskTypeMessage
    {
        /// <summary>
        /// The agent, if a framework adapter recorded the run. Such a run holds an end user's conversation, so it stays on this peer and is never an
        /// example. Only its lessons go to the audience. Its reward is ignored.
        /// </summary>
        public AdapterRun? Adapter { get; init; }

        /// <summary>The end user's ID in the application, or null. Erasing that user deletes the run.</summary>
        public string? User { get; init; }

        /// <summary>Whether the reward comes from the application's staff or checks. A model's reward counts like an end user's.</summary>
        public bool IsReviewed { get; init; }

        /// <summary>
        /// Whether a circle may read the thoughts, arguments and answer although they can repeat facts from tool results. It has no effect on a run with a
        /// <see cref="User"/>.
        /// </summary>
        public bool SharesActions { get; init; }

        /// <summary>Whether steps were dropped to shorten the run. A copy of their results cannot be recognized.</summary>
        public bool HasDroppedSteps { get; init; }

        /// <summary>The serialized hashes of the steps before the run was shortened, or null. An erasure finds the run's trace steps by them.</summary>
        public byte[]? Listing { get; init; }

        /// <summary>The delegated task that the run records, or null.</summary>
        public Tasks.RecordedTask? Task { get; init; }

        /// <summary>The lessons that the run received, or null if they are unknown. The peer supplies those of a context or a session.</summary>
        public LessonExposure? Exposure { get; init; }

        /// <summary>Whether the peer must draw no lessons from the run. Coding agents write their own.</summary>
        public bool SkipsReflection { get; init; }

        /// <summary>Whether the reply waits briefly for a member of the circle to confirm the run.</summary>
        public bool AwaitsMembers { get; init; }

        /// <summary>
        /// The ID of a failed run that this run tries to correct. Both runs must have the same input. A correction is tracked separately and never counts as an
        /// independent success.
        /// </summary>
        public string? Repairs { get; init; }

        /// <summary>
        /// The ID of the learning context (playbook entries and example runs) that the agent was given for this run. Each item in that context receives one
        /// positive or negative vote, depending on the run's outcome.
        /// </summary>
        public string? ContextId { get; init; }

        /// <summary>
        /// The audience that the user asked for, or null for the scope's. If the value is private, no outline is published either.
        /// </summary>
        public Audience? Audience { get; init; }

        /// <summary>Whether the outline omits even a task type whose name is public already.</summary>
        public bool HidesTaskType { get; init; }
    }

    /// <summary>
    /// Previews the data that recording a run would share, without recording anything. Replies with <see cref="TrajectoryPreview"/> or a <see cref="Refusal"/>.
    /// </summary>
    public sealed record Preview(Record Run) : ITaskTypeMessage
    {
        /// <inheritdoc/>
        public string TaskType => Run.TaskType;
    }

    /// <summary>Gets the task inputs that the agent should practice next. Replies with <see cref="CurriculumView"/>.</summary>
    public sealed record Curriculum(string TaskType, int Limit) : ScopedCommand, ITaskTypeMessage;

    /// <summary>
    /// Subscribes this peer to a task type and requests the existing data for that type from connected peers. The subscription persists across restarts.
    /// Replies with <see cref="TaskTypeFollowed"/> or a <see cref="Refusal"/>.
    /// </summary>
    public sealed record Follow(string TaskType) : ITaskTypeMessage;

    /// <summary>Gets the best runs, ordered by similarity to the input. Replies with <see cref="TrajectoryMatches"/>.</summary>
    public sealed record Query(string TaskType, string? Input, int Limit) : ScopedCommand, ITaskTypeMessage;

    /// <summary>Adds a run's insights to the playbook. Replies with <see cref="BulletsReflected"/> or a <see cref="Refusal"/>.</summary>
    /// <param name="TaskType">The task type of the run.</param>
    /// <param name="Execution">The run, as a trajectory ID or as free-form JSON or text.</param>
    /// <param name="Insights">The lessons learned from the run, one sentence each.</param>
    public sealed record Reflect(string TaskType, string? Execution, IReadOnlyList<string> Insights) : ScopedCommand, ILessonCommand
    {
        /// <summary>
        /// The requested audience. If null, the run's audience is used if it is private or a circle. For any other run, the default audience is used.
        /// </summary>
        public Audience? Audience { get; init; }

        /// <summary>The name of the repository in which the lessons were learned, or null if it is unknown.</summary>
        public string? Project { get; init; }

        /// <summary>Whether to return the lessons and their audience without storing or sending them.</summary>
        public bool IsPreview { get; init; }
    }

    /// <summary>Lists the task types that this peer or its circles use. Replies with <see cref="TrustedTaskTypes"/>.</summary>
    public sealed record ListTaskTypes;

    /// <summary>Gets strangers' lessons of a task type. Replies with <see cref="StrangersLessons"/>.</summary>
    public sealed record GetStrangersLessons(string TaskType) : ScopedCommand, ITaskTypeMessage;

    /// <summary>
    /// Gets the trusted playbook entries and example runs that an agent should see before its next run. Replies with
    /// <see cref="LearningContext"/> or a <see cref="Refusal"/>.
    /// </summary>
    public sealed record GetContext(string TaskType, string? Input, int? Limit) : ScopedCommand, ITaskTypeMessage
    {
        /// <summary>The maximum size of the context's text in tokens (o200k encoding), or null for the default.</summary>
        public int? TokenBudget { get; init; }

        /// <summary>Whether to also return strangers' lessons, in <see cref="LearningContext.PublicBullets"/>.</summary>
        public bool IncludesPublic { get; init; }

        /// <summary>
        /// Whether to subscribe to the task type, which reveals its name to strangers. A peer that shares publicly subscribes regardless of this value.
        /// </summary>
        public bool IsTaskTypePublic { get; init; }

        /// <summary>
        /// The ID of the session in which the agent will do the run. When a run is later recorded with this session ID, its outcome is used to rate the
        /// returned playbook entries and examples. Recording the run with the returned context ID has the same effect.
        /// </summary>
        public string? SessionId { get; init; }
    }
}

/// <summary>Confirms that a run is stored, and that its copy is being published.</summary>
/// <param name="TrajectoryId">The run's ID.</param>
/// <param name="Audience">The peers that receive the whole run.</param>
/// <param name="HasOutline">Whether the public receives the run's outline.</param>
/// <param name="Redacted">The redaction report, or null if the text is unchanged.</param>
public sealed record TrajectoryRecorded(string TrajectoryId, Audience Audience, bool HasOutline, string? Redacted = null)
{
    /// <summary>Whether no other member has confirmed the run yet. Set only if the command waits for the members.</summary>
    public bool IsWaiting { get; init; }

    /// <inheritdoc cref="TrajectoryView.Exclusion"/>
    public string? Exclusion { get; init; }
}

/// <summary>Confirms that a lesson was retracted from the given audiences.</summary>
public sealed record Retracted(IReadOnlyList<Audience> Audiences);

/// <summary>The names of the task types that this peer or its circles use. None of the names comes from a stranger.</summary>
public sealed record TrustedTaskTypes(IReadOnlyList<string> Names);

/// <summary>A redaction that is applied to a run before it leaves this peer.</summary>
/// <param name="Field">The path of the redacted field, such as <c>steps[0].input</c>.</param>
/// <param name="Kind">The kind of secret, such as "email". The kind also appears in the placeholder.</param>
/// <param name="Count">The number of redacted occurrences.</param>
public sealed record Replacement(string Field, string Kind, int Count);

/// <summary>A preview of the data that recording a run would share.</summary>
/// <param name="Run">The run as other peers would see it. The run has no ID because it is not signed.</param>
/// <param name="Replacements">The redactions that were applied.</param>
/// <param name="Bytes">The size of the run in bytes, excluding its envelope.</param>
public sealed record TrajectoryPreview(TrajectoryView Run, IReadOnlyList<Replacement> Replacements, int Bytes)
{
    /// <summary>The outline that the public would receive, or null if none would be published.</summary>
    public TrajectoryView? Outline { get; init; }
}

/// <summary>A task input (goal) that the agent should practice.</summary>
/// <param name="Goal">The hash that identifies the goal. Runs with the same input have the same hash.</param>
/// <param name="Input">The input of one of the goal's runs.</param>
/// <param name="SuccessRate">The success rate among the runs that this peer trusts, from 0.3 to 0.8.</param>
/// <param name="Attempts">The number of attempts by trusted peers.</param>
/// <param name="Value">The value of practicing the goal, from 0 to 1. The value is highest when success and failure are equally likely.</param>
/// <param name="Why">A sentence that explains the recommendation.</param>
public sealed record CurriculumGoal(string Goal, string Input, double SuccessRate, long Attempts, double Value, string Why)
{
    /// <summary>
    /// The ID of the most recent run for this goal that failed and has not been corrected. Null if there is no such run. To record a correction, pass this ID
    /// in <see cref="TrajectoryCommands.Record.Repairs"/>.
    /// </summary>
    public string? FailedTrajectoryId { get; init; }
}

/// <summary>The task inputs (goals) that the agent should practice next, most valuable first.</summary>
public sealed record CurriculumView(string TaskType, IReadOnlyList<CurriculumGoal> Goals);

/// <summary>Confirms that this peer is subscribed to a task type.</summary>
public sealed record TaskTypeFollowed(string TaskType);

/// <summary>The runs that match a query.</summary>
public sealed record TrajectoryMatches(IReadOnlyList<TrajectoryView> Trajectories);

/// <summary>A playbook entry: one sentence of advice, with counts of how often it was helpful or harmful.</summary>
/// <param name="Id">The bullet ID, which is a hash of the task type, section and text. The ID is the same on every peer.</param>
/// <param name="Section">The playbook section, such as "insights", "observations" or "reflections".</param>
/// <param name="Text">The advice, as one sentence.</param>
/// <param name="Helpful">The number of people who rated the bullet as helpful.</param>
/// <param name="Harmful">The number of people who rated the bullet as wrong.</param>
/// <param name="Score">
/// An estimate of how often the bullet helps, from 0 to 1, based on trusted evidence. The score is 0.5 if there is no such evidence.
/// </param>
/// <param name="Sources">The IDs of the runs that the bullet was learned from. A reflection that refers to no run contributes its own ID.</param>
/// <param name="Authors">The number of trusted peers whose runs or reflections produced the bullet, or 0 if only strangers did.</param>
public sealed record LessonInfo(string Id, string Section, string Text, ulong Helpful, ulong Harmful, double Score, IReadOnlyList<string> Sources, int Authors)
{
    /// <summary>The redaction report. Set only in the reply to a command whose text was changed.</summary>
    public string? Redacted { get; init; }

    /// <summary>Whether no other member has confirmed the lesson yet. Set only in the reply to a command that sends the lesson to a circle.</summary>
    public bool? IsWaiting { get; init; }

    /// <summary>
    /// The time at which this playbook entry was first learned. The value is the timestamp of the oldest stored record that supports the entry, according to
    /// the clock of the peer that signed that record.
    /// </summary>
    public DateTimeOffset? LearntAt { get; init; }

    /// <summary>For a written correction, the date of the first version. A correction deletes that version, so it takes its place in a freeze.</summary>
    public DateTimeOffset? FirstLearntAt { get; init; }

    /// <summary>The reflector's first correction of the lesson, which an earlier freeze undoes, or null.</summary>
    public LessonRevision? Revision { get; init; }

    /// <summary>The task type. A derived lesson reaches only the agents of this task type.</summary>
    public string TaskType { get; init; } = "";

    /// <summary>The ID of the peer that wrote the bullet.</summary>
    public string Author { get; init; } = "";

    /// <summary>Whether the lesson is here only because the user subscribed to its author's public playbook.</summary>
    public bool IsSubscribed { get; init; }

    /// <summary>The audience of the bullet.</summary>
    public Audience Audience { get; init; } = Audience.Private;

    /// <summary>The name of the repository in which the lesson was learned, or null if it is unknown.</summary>
    public string? Project { get; init; }

    /// <summary>The folder in which the lesson was learned, relative to the repository's root. Empty for the root.</summary>
    public string Location { get; init; } = "";

    /// <summary>The file from which the lesson was imported, or an empty string.</summary>
    public string Source { get; init; } = "";

    /// <inheritdoc cref="ProjectScope.TenantId"/>
    public string TenantId { get; init; } = "";

    /// <summary>The name of the review link through which the lesson was written at its author's peer, or an empty string.</summary>
    public string Reviewer { get; init; } = "";

    /// <summary>The writer of the lesson.</summary>
    public Wire.TextOrigin Origin { get; init; }

    /// <summary>The audience that receives the lesson once a person approves it, or null if the lesson is not held.</summary>
    public Audience? HeldFor { get; init; }

    /// <summary>Whether only an explicit search returns the lesson, until a person approves it.</summary>
    public bool IsQuarantined => this is { Origin: >= Wire.TextOrigin.Stranger } or { HeldFor: not null, Audience.IsPrivate: true };

    /// <summary>The stage that people see. A quarantined lesson is held, although a search still finds it.</summary>
    public LessonStage ListedStage => IsQuarantined && IsDelivered ? Stage.Because(StageReasons.AwaitsPerson) : Stage;

    /// <summary>The network tools that the lesson is about.</summary>
    public IReadOnlyList<LessonTool> Tools { get; init; } = [];

    /// <summary>The actions before which the lesson applies: the declared triggers, or else those of "Never run `X`" in its text.</summary>
    public IReadOnlyList<LessonTrigger> Before { get; init; } = [];

    /// <summary>Phrases that name the task or symptom to which the lesson applies. They are searched, but not shown to agents.</summary>
    public IReadOnlyList<string> AppliesWhen { get; init; } = [];

    /// <summary>Whether the lesson was derived from runs instead of being reported by an agent or a person.</summary>
    public bool IsGenerated { get; init; }

    /// <summary>The lesson's place in its life cycle, and the reasons for it.</summary>
    public LessonStage Stage { get; init; }

    /// <summary>The votes and observations about the lesson.</summary>
    public BulletEvidence Evidence { get; init; } = BulletEvidence.None;

    /// <summary>Whether agents receive the lesson.</summary>
    public bool IsDelivered => Stage.Kind == StageKind.Active;

    /// <summary>The tracked paths that the lesson names, relative to its project's working tree.</summary>
    public IReadOnlyList<string> Files { get; init; } = [];

    /// <summary>Whether the user has hidden the lesson on this peer. Other peers still have it.</summary>
    public bool IsHidden { get; init; }

    /// <summary>The ID of the derived lesson that was edited to make this lesson, or null. The new wording keeps that lesson's counts.</summary>
    public string? Rewords { get; init; }

    /// <summary>The ID of the lesson that replaces this lesson, or null if there is none.</summary>
    public string? ReplacedBy { get; init; }

    /// <summary>The earliest report of the lesson in each audience, if the same text was reported in several audiences. Otherwise empty.</summary>
    public IReadOnlyList<LessonOrigin> Origins { get; init; } = [];

    /// <inheritdoc cref="LessonStage.Because"/>
    public LessonInfo Because(StageReasons reason, string? explanation = null) => this with { Stage = Stage.Because(reason, explanation) };

    /// <summary>Returns the audiences in which the lesson was reported.</summary>
    public List<Audience> GetAudiences() => [.. Origins.Select(origin => origin.Audience).DefaultIfEmpty(Audience)];

    /// <summary>Returns the lesson as a scope may see it, or null if it was reported only outside the scope.</summary>
    public LessonInfo? In(ProjectScope scope)
    {
        if (Origins.Count == 0)
        {
            return scope.Includes(Audience, Project) ? this : null;
        }

        var visible = Origins.Where(origin => scope.Includes(origin.Audience, origin.Project)).ToList();
        return visible.Count == Origins.Count ? this : visible.Select(RestrictTo).FirstOrDefault();
    }

    private LessonInfo RestrictTo(LessonOrigin origin) =>
        this with
        {
            Audience = origin.Audience,
            Author = origin.Author,
            Project = origin.Project,
            Before = origin.Before,
            Origins = [],
            Location = "",
            Source = "",
            Reviewer = "",
            Tools = [],
            AppliesWhen = [],
            Sources = [],
            Files = origin.Project == Project ? Files : [],
            Evidence = Evidence with { Ratings = [], Confirmations = 0 },
        };
}

/// <summary>The time at which a derived lesson corrected a lesson, and the stage that the lesson has without it.</summary>
public sealed record LessonRevision(DateTimeOffset At, LessonStage StageBefore);

/// <summary>The audience, author's peer ID and repository name of one report of a lesson.</summary>
public sealed record LessonOrigin(Audience Audience, string Author, string? Project)
{
    /// <summary>The triggers that were reported in the audience.</summary>
    public IReadOnlyList<LessonTrigger> Before { get; init; } = [];
}

/// <summary>The votes and observations about a lesson.</summary>
public sealed record BulletEvidence
{
    /// <summary>The evidence of a lesson that nobody has used yet.</summary>
    public static BulletEvidence None { get; } = new();

    /// <summary>The sum of the circle's checks, or null if the lesson does not come from feedback.</summary>
    public CheckCounts? Check { get; init; }

    /// <summary>The ratings of the lesson, one for each person who is not one of its authors.</summary>
    public IReadOnlyList<LessonRating> Ratings { get; init; } = [];

    /// <summary>The observations about the lesson's error and about the actions that it stopped.</summary>
    public LessonEffect Observed { get; init; }

    /// <summary>The number of other peers that reported the same lesson.</summary>
    public int Confirmations { get; init; }

    /// <summary>Whether a person has confirmed that the lesson does not contradict earlier lessons.</summary>
    public bool IsCompatible { get; init; }

    /// <summary>Whether a person in the lesson's audience has confirmed the lesson.</summary>
    public bool IsConfirmedByPerson { get; init; }
}

/// <summary>A network tool that a lesson is about.</summary>
/// <param name="Id">The tool ID.</param>
/// <param name="DefinitionHash">
/// A hash of the tool's description and input schema when the lesson was written, the <see cref="ToolSignature"/> of an agent's own tool, or empty if the tool
/// was unknown.
/// </param>
public sealed record LessonTool(string Id, string DefinitionHash);

/// <summary>One person's latest rating of a lesson. One of the two numbers is 1, and the other is 0.</summary>
public sealed record LessonRating(string PeerId, ulong Helpful, ulong Wrong);

/// <summary>The playbook entries that were added or reinforced after a run was analyzed.</summary>
public sealed record BulletsReflected(IReadOnlyList<LessonInfo> Bullets, Audience Audience, string? Redacted = null)
{
    /// <inheritdoc cref="LessonInfo.IsWaiting"/>
    public bool? IsWaiting { get; init; }
}

/// <summary>The lessons of strangers, best first. Their text is untrusted.</summary>
public sealed record StrangersLessons(IReadOnlyList<LessonInfo> Lessons);

/// <summary>The playbook entries and example runs that an agent should see before its next run.</summary>
public sealed record LearningContext(string TaskType, IReadOnlyList<LessonInfo> Bullets, IReadOnlyList<TrajectoryView> Exemplars)
{
    /// <summary>The context ID to pass when the run is recorded.</summary>
    public string ContextId { get; init; } = "";

    /// <summary>The size of the playbook entries and example runs, in tokens (o200k encoding).</summary>
    public int Tokens { get; init; }

    /// <summary>The number of strangers' lessons that this peer has for the task type.</summary>
    public int PublicCount { get; init; }

    /// <summary>The best lessons of strangers, if they were requested. Their text is untrusted.</summary>
    public IReadOnlyList<LessonInfo> PublicBullets { get; init; } = [];
}

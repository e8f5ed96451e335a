using Hyperspace.Actors.Learning.Journal;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Runs;

/// <summary>A run to add to the <see cref="IRunStore"/>.</summary>
/// <param name="Run">The run. A reward that came with it is its first feedback.</param>
/// <param name="Content">The run's ID and redacted text.</param>
/// <param name="User">The hash of the end user's ID, or null.</param>
/// <param name="Conversation">The conversation's number. The holdout counts one of its runs for each kind of rater.</param>
/// <param name="ResumedMs">The start of the playbook's current comparison, in Unix milliseconds.</param>
internal sealed record NewRun(LoggedRun Run, RunContent Content, byte[]? User, long Conversation, long ResumedMs)
{
    /// <summary>Whether other peers receive a signed copy.</summary>
    public bool HasCopy { get; init; }

    /// <summary>Whether the reflector reads the run once it is rated.</summary>
    public bool Teaches { get; init; } = true;

    /// <summary>Whether the run's tools and examples already have its outcome.</summary>
    public bool IsCredited { get; init; }

    /// <summary>Whether an error ended the run.</summary>
    public bool HasCrashed { get; init; }

    /// <summary>The masked calls of a run with a failed call, or null.</summary>
    public FailureEvidence? Failures { get; init; }

    /// <summary>The calls of <see cref="Failures"/> that have an error.</summary>
    public List<FailureEvidence.Types.Call> FailedCalls => [.. Failures?.Calls.Where(call => call.HasError) ?? []];
}

/// <summary>
/// The one store of this peer's runs and their feedback, however they were recorded. Writes are durable when their task completes. A failure of the disk is
/// thrown. Implementations are thread-safe.
/// </summary>
internal interface IRunStore
{
    /// <summary>The time after which a run is deleted.</summary>
    TimeSpan Lifetime { get; }

    /// <summary>Returns whether a run's locator was erased, or an erasure's ID applied. An erased run cannot be stored again.</summary>
    bool IsErased(string id);

    /// <summary>Records that an erasure was applied.</summary>
    Task MarkErasedAsync(string id);

    /// <summary>Stores a run, and returns it. Returns null if the store already has its ID, unless the run went on since then.</summary>
    Task<LoggedRun?> AddAsync(NewRun added);

    /// <summary>Adds feedback to a run, and returns the change, if any. Returns null if the run is gone or has too many raters.</summary>
    Task<List<RunRated>?> RateAsync(string locator, IReadOnlyList<Feedback> feedback);

    /// <summary>Deletes one run and its feedback, if the store has it.</summary>
    Task<List<RunRated>> EraseAsync(string locator);

    /// <summary>Deletes an end user's runs and feedback, and returns the affected runs. An erasure applies once, so it spares the user's later runs.</summary>
    /// <param name="id">The erasure's ID.</param>
    /// <param name="user">The hash of the user's ID.</param>
    /// <param name="isIncluded">Selects the runs to which the erasure applies.</param>
    Task<List<RunRated>> EraseAsync(string id, byte[] user, Func<LoggedRun, bool> isIncluded);

    /// <summary>Returns the changes of erasures that may not have reached their lessons, sealed feedback and stored results.</summary>
    List<RunRated> ListPendingErasures();

    /// <summary>Records that the changes of erasures are no longer pending.</summary>
    Task MarkCompletedAsync(List<RunRated> changes);

    /// <summary>Returns the runs that an end user caused or rated, by the hash of the user's ID.</summary>
    List<LoggedRun> ListOfUser(byte[] user);

    /// <summary>Deletes expired runs, and then those beyond the <see cref="RunQuota"/> if the store is too large. Returns whether it was too large.</summary>
    Task<bool> ExpireAsync();

    /// <summary>Returns a run, or null.</summary>
    LoggedRun? Find(string locator);

    /// <summary>Returns the ID of a task's or a step's run, or null. An erased or expired run keeps its ID, so that it is not recorded again.</summary>
    string? FindTaskRun(string taskId, string? stepId);

    /// <summary>The index of the runs by lesson, verdict and review.</summary>
    RunTags Tags { get; }

    /// <summary>Returns the run with a number, or null.</summary>
    LoggedRun? Find(long number);

    /// <summary>Returns those of the tasks and steps that have a run. Each is written as <c>TASK_ID</c> or <c>TASK_ID/STEP_ID</c>.</summary>
    List<string> SelectRecordedWork(IEnumerable<string> work);

    /// <summary>Returns a run's ID and text, or null if the run is gone.</summary>
    RunContent? FindContent(long number);

    /// <summary>Returns the latest runs before a number, newest first.</summary>
    List<LoggedRun> ListBefore(long number, string? taskType, int limit);

    /// <summary>Returns the runs of a playbook in one queue that were rated last, newest first. A null model selects all runs.</summary>
    List<LoggedRun> ListRated(PlaybookKey playbook, string? model, Reading reading, int limit);

    /// <summary>Returns the runs of a run's playbook and model that precede it, newest first.</summary>
    List<LoggedRun> ListPreceding(LoggedRun run, int limit);

    /// <summary>Returns the playbooks that have rated runs, of one task type or of all.</summary>
    List<PlaybookKey> ListPlaybooks(string? taskType = null);

    /// <summary>Returns each task type and audience that has runs.</summary>
    List<PlaybookKey> ListTaskTypes(bool includesConversations);

    /// <summary>Records that a model has read runs. A run whose feedback has changed since stays unread.</summary>
    Task MarkReadAsync(IReadOnlyList<LoggedRun> runs);

    /// <summary>Returns the state of a playbook's reflection. Its daily values are today's.</summary>
    ReflectionProgress GetReflection(PlaybookKey playbook);

    /// <summary>Replaces the state of a playbook's reflection.</summary>
    Task SetReflectionAsync(PlaybookKey playbook, ReflectionProgress progress);

    /// <summary>Counts a playbook's rated runs.</summary>
    LearningProgress GetProgress(PlaybookKey playbook);

    /// <summary>Returns a task type's latest runs with failed calls up to a number, newest first.</summary>
    List<(LoggedRun Run, FailureEvidence Evidence)> ListFailures(string taskType, long maxNumber, int limit);

    /// <summary>Replaces the evidence of a run that is still stored.</summary>
    Task UpdateFailuresAsync(long number, FailureEvidence evidence);

    /// <summary>Returns the runs of a task type that <see cref="ExampleSelection"/> selects.</summary>
    List<RankedExample> RankExamples(string taskType, ExampleLimits limits);

    /// <summary>Returns the numbers of all runs with an input, and of the accepted ones. Conversations and repairs do not count.</summary>
    (uint Tries, uint Successes) CountAttempts(string taskType, string input);

    /// <summary>Returns whether a run's signed copy still stands for it.</summary>
    bool HasCopy(long number);

    /// <summary>Returns the IDs of the signed copies that must be retracted, because their runs were deleted.</summary>
    List<string> ListRetractions();

    /// <summary>Records that copies were retracted.</summary>
    Task MarkRetractedAsync(IReadOnlyList<string> ids);

    /// <summary>Returns the runs whose current reward has not reached their tools, tasks, examples and copies.</summary>
    List<LoggedRun> ListUncredited();

    /// <summary>Records that a run's reward has reached everything that depends on it, unless its feedback has changed since.</summary>
    Task MarkCreditedAsync(LoggedRun run);

    /// <summary>Returns the highest conversation number in a range, or null. The run is its latest one in a comparison, or else its latest.</summary>
    (long Number, LoggedRun Run)? FindConversation(long first, long last);

    /// <summary>Returns whether any run of a task type is part of a comparison.</summary>
    bool HasComparedRuns(string taskType);

    /// <summary>Returns this peer's counts of a playbook's current comparison.</summary>
    HoldoutCounts GetHoldoutCounts(PlaybookKey playbook, long resumedMs);

    /// <summary>Returns the lessons from feedback that this peer's agents received, at each change, oldest first.</summary>
    List<(DateTimeOffset At, string[] Lessons)> GetVersions(PlaybookKey playbook);

    /// <summary>Records the lessons from feedback that agents receive now, unless they are the latest version's.</summary>
    Task AddVersionAsync(PlaybookKey playbook, IEnumerable<string> lessons);
}

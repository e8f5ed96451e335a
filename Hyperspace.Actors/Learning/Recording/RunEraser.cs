using Google.Protobuf;
using Hyperspace.Actors.Guard;
using Hyperspace.Actors.Learning.Journal;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Learning.Sharing;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Recording;

/// <summary>The result of erasing a run or an end user.</summary>
/// <param name="Runs">The number of runs that this peer deleted.</param>
/// <param name="Circles">The circles whose members delete theirs.</param>
/// <param name="IsWaiting">Whether a circle has no other member that confirmed the request.</param>
/// <param name="Lessons">The lessons that came from this peer's erased runs, in their new stages.</param>
public sealed record RunsErased(int Runs, IReadOnlyList<Audience> Circles, bool IsWaiting, IReadOnlyList<LessonInfo> Lessons)
{
    /// <summary>Whether a task of these runs stays until its payments are settled.</summary>
    public bool HasUnsettledTask { get; init; }
}

/// <summary>Erases runs and end users, at this peer and at its circles' members. Only the leader has this service. This type is thread-safe.</summary>
public sealed class RunEraser
{
    private const int MaxLocatorsPerRecord = 256;
    private const int ErasureBytes = 512;

    private static readonly Refusal TooManyErasures = new(
        ErrorCodes.RateLimited,
        $"Nothing was erased, because the token has sent {RunLogLimits.MaxSealedBytesPerDay / ErasureBytes} erasures today. "
            + "Retry tomorrow, or ask the operator."
    );

    private static readonly Refusal UserErased = new(ErrorCodes.NotFound, "Nothing was saved, because the user was erased meanwhile. Do not send it again.");

    private static readonly Refusal Unsettled = new(
        ErrorCodes.Conflict,
        "The task was not deleted, because it or the task that resumes it is running or has unsettled payments. "
            + "Cancel that task or wait for it, then erase it again."
    );

    private readonly string _self;
    private readonly IRunStore _store;
    private readonly RunInventory _runs;
    private readonly RunCopies _copies;
    private readonly RunEffects _effects;
    private readonly IRunTraces _traces;
    private readonly RunWorkEraser _work;
    private readonly BegunErasures _begun;
    private readonly TaskRecorder _tasks;
    private readonly FeedbackRecords _sealed;
    private readonly IEnumerable<IErasureParticipant> _participants;
    private readonly RecordExchange _records;
    private readonly IPeerDirectory _directory;

    internal RunEraser(
        IRunStore store,
        RunInventory runs,
        RunCopies copies,
        RunEffects effects,
        IRunTraces traces,
        RunWorkEraser work,
        BegunErasures begun,
        TaskRecorder tasks,
        FeedbackRecords feedback,
        IEnumerable<IErasureParticipant> participants,
        TrajectoryServices services
    )
    {
        _self = services.Self;
        _store = store;
        _runs = runs;
        _copies = copies;
        _effects = effects;
        _traces = traces;
        _work = work;
        _begun = begun;
        _tasks = tasks;
        _sealed = feedback;
        _participants = participants;
        _records = services.Records;
        _directory = services.Access.Directory;
    }

    /// <summary>Deletes an end user's runs and feedback in the scope's task types, and asks the members of the scope's circles to do the same.</summary>
    public Task<Reply<RunsErased>> EraseAsync(string user, ProjectScope scope) =>
        RunFile.GuardAsync<RunsErased>(async () =>
        {
            var hash = RunKeys.HashUser(user);
            var circles = _directory.In(scope).Circles.Select(circle => circle.Audience).ToList();
            if (ValidateErasure(hash, scope) is { } invalid)
            {
                return invalid;
            }

            await PrepareAsync(ErasureTarget.In(scope, hash, runId: null)).ConfigureAwait(false);

            // Without a circle, feedback waits for its run as a private record.
            var erasure = new BegunErasure
            {
                User = ByteString.CopyFrom(hash),
                Locators = { SelectLocators(hash, run => run.IsIn(scope)) },
                Audiences = { circles.Union([_directory.In(scope).DefaultAudience]).Select(audience => audience.Value) },
                TaskTypes = { scope.TaskTypes ?? [""] },
                TimeMs = _sealed.NextTime(),
            };
            var id = Guid.NewGuid().ToString();
            var (published, changes) = await _begun.RunAsync(id, erasure, DeleteAsync).ConfigureAwait(false);
            var erased = await CompleteErasureAsync(changes).ConfigureAwait(false);
            if (published.Select(reply => reply.Refusal).OfType<Refusal>().FirstOrDefault() is { } refusal)
            {
                return refusal with { Message = $"This peer erased its runs, but could not ask the other members. {refusal.Message}" };
            }

            var confirming = published.Take(circles.Count).Select(reply => reply.Value!.WaitAsync(Publication.AllMembers));
            var confirmations = await Task.WhenAll(confirming).ConfigureAwait(false);
            return erased.IsRefused ? erased : erased.Value with { Circles = circles, IsWaiting = confirmations.Contains(0) };

            // The requests come first, because they also erase the runs that arrive later.
            async Task<(Reply<Publication>[], List<RunRated>)> DeleteAsync(BegunErasure begun)
            {
                var requests = begun.Audiences.Select(audience => begun.TaskTypes.Select(taskType => SignRequest(begun, taskType, new(audience))));
                var replies = await Task.WhenAll(requests.Select(signed => _records.PublishAsync([.. signed]))).ConfigureAwait(false);
                return (replies, await _store.EraseAsync(id, hash, run => run.IsIn(scope)).ConfigureAwait(false));
            }
        });

    /// <summary>Deletes one of this peer's runs or tasks and its feedback, and retracts its copy.</summary>
    public Task<Reply<RunsErased>> EraseRunAsync(string runId, ProjectScope scope) =>
        RunFile.GuardAsync<RunsErased>(async () =>
        {
            var task = RunKeys.IsTaskId(runId) ? runId : null;
            runId = _runs.ToRunId(runId);
            await PrepareAsync(ErasureTarget.In(scope, userHash: null, runId)).ConfigureAwait(false);
            if (await _runs.FindOwnAsync(runId, scope).ConfigureAwait(false) is not { } run)
            {
                return task is null
                    ? new Refusal(ErrorCodes.NotFound, $"This peer has recorded no run with the ID {runId}. Only its own peer can erase a run.")
                    : await EraseUnratedTaskAsync(task, scope).ConfigureAwait(false);
            }

            if (await WithdrawFromWorkerAsync(run).ConfigureAwait(false) is { } unsent)
            {
                return unsent;
            }

            Audience[] shared = _copies.Find(runId) is { Audience.IsPrivate: false } copy ? [copy.Audience] : [];
            var erased = await CompleteErasureAsync(await _store.EraseAsync(run.Locator).ConfigureAwait(false)).ConfigureAwait(false);
            if (erased.IsRefused || shared is not [{ CircleId: not null } circle])
            {
                return erased.IsRefused ? erased : erased.Value with { Circles = shared };
            }

            // The erasure has published the copy's tombstone, but only sending it here yields the members' confirmations.
            var tombstones = _records.FindBySlot(runId).Where(record => record.Type == EnvelopeTypes.Tombstone && record.Audience == circle);
            var confirmations = await _records.Send(tombstones).WaitAsync(Publication.AllMembers).ConfigureAwait(false);
            return erased.Value with { Circles = shared, IsWaiting = confirmations == 0 };
        });

    /// <summary>Completes the erasures that a crash or a failure interrupted. A failure is thrown.</summary>
    internal async Task ResumeErasuresAsync()
    {
        foreach (var (id, erasure) in _begun.ListInterrupted())
        {
            if (erasure.TaskId.Length > 0)
            {
                await _begun.RunAsync(id, erasure, DeleteTaskAsync).ConfigureAwait(false);
            }
            else
            {
                await DeleteSelectedAsync(id, erasure).ConfigureAwait(false);
            }
        }

        if (_store.ListPendingErasures() is { Count: > 0 } pending)
        {
            await CompleteErasureAsync(pending).ConfigureAwait(false);
        }
    }

    /// <summary>Returns the check for a run or a rating that was on its way since a time, or null if it names no user or no time.</summary>
    internal static AgentMessages.CheckErasure? CreateCheck(string? user, DateTimeOffset? since, PlaybookKey playbook, string? runId) =>
        user is null || since is null ? null : new(user, since.Value, playbook.TaskType, playbook.Audience, runId);

    /// <inheritdoc cref="AgentMessages.CheckErasure"/>
    internal async Task<Refusal?> CheckAsync(AgentMessages.CheckErasure check)
    {
        var playbook = new PlaybookKey(check.TaskType, check.Audience);
        if (!IsErased(ByteString.CopyFrom(RunKeys.HashUser(check.User)), check.Since.ToUnixTimeMilliseconds(), playbook))
        {
            return null;
        }

        // A participant would wait for the very request that records this run.
        if (check.RunId is { } id && _store.Find(RunKeys.GetLocator(id)) is { } run && run.Playbook == playbook)
        {
            await CompleteErasureAsync(await _store.EraseAsync(run.Locator).ConfigureAwait(false)).ConfigureAwait(false);
        }

        return UserErased;
    }

    // Nobody can read feedback while it waits, so only its run's peer can tell that its rater was erased.
    internal bool IsErased(ByteString user, long sinceMs, PlaybookKey playbook) =>
        !user.IsEmpty
        && _records
            .FindBySlot(GetErasureSlot(user, ""))
            .Concat(_records.FindBySlot(GetErasureSlot(user, playbook.TaskType)))
            .Any(record => record.Audience.Owner == playbook.Audience.Owner && record.TryParse(RunErasure.Parser)?.TimeMs >= sinceMs);

    internal async Task ApplyErasureAsync(SignedEnvelope record, RunErasure erasure)
    {
        // The feed repeats every record after a start.
        if (!erasure.User.IsEmpty && record.Author.ToString() != _self && !_store.IsErased(record.Id))
        {
            await PrepareAsync(ErasureTarget.From(erasure, record.Audience)).ConfigureAwait(false);
            var selected = SelectLocators(erasure.User.ToByteArray(), SelectRuns(erasure, record.Audience));
            var erased = await DeleteSelectedAsync(record.Id, new BegunErasure { User = erasure.User, Locators = { selected } }).ConfigureAwait(false);
            await CompleteErasureAsync(erased).ConfigureAwait(false);
        }

        // Each deletion rebuilds a file, so it is not repeated either.
        if (erasure.ResultTags.Count > 0 && record.Author.ToString() != _self && !_store.IsErased(record.Id))
        {
            await _traces.EraseResultsAsync(erasure.ResultTags.Take(MaxLocatorsPerRecord)).ConfigureAwait(false);
            await _store.MarkErasedAsync(record.Id).ConfigureAwait(false);
        }

        var withdrawals = erasure
            .Locators.Take(MaxLocatorsPerRecord)
            .Where(locator => _sealed.FindOwn(locator, record.Audience) is { Payload.IsEmpty: false })
            .Select(locator => _sealed.Sign(new SealedFeedback(), locator, record.Audience));
        await _sealed.PublishAsync([.. withdrawals]).ConfigureAwait(false);
    }

    // Only its signer can replace a sealed record, and only this peer knows whose run it rates.
    internal Task WithdrawAsync(List<LoggedRun> runs)
    {
        var requests =
            from run in runs
            from record in _records.FindBySlot(FeedbackRecords.SlotPrefix + run.Locator)
            group run.Locator by record.Audience into locators
            from chunk in locators.Distinct().Chunk(MaxLocatorsPerRecord)
            select SignErasure(new RunErasure { Locators = { chunk } }, locators.Key);
        return _sealed.PublishAsync([.. requests]);
    }

    private async Task<Reply<RunsErased>> EraseUnratedTaskAsync(string taskId, ProjectScope scope)
    {
        var read = await _tasks.ReadAsync(taskId, stepId: null, scope, isReview: false).ConfigureAwait(false);
        if (read.Value is not { EndedAt: not null })
        {
            return read.Refusal ?? Unsettled;
        }

        return await _begun.RunAsync(Guid.NewGuid().ToString(), new BegunErasure { TaskId = taskId }, DeleteTaskAsync).ConfigureAwait(false);
    }

    // A repeat must not select again: it would reach the user's later runs, and the deletions can hide that tenants share the user's ID.
    private Task<List<RunRated>> DeleteSelectedAsync(string id, BegunErasure erasure) => _begun.RunAsync(id, erasure, async begun =>
        {
            // A circle that this peer has left refuses its requests, which must not hold back the others.
            await Task.WhenAll(begun.Audiences.Select(audience => _sealed.PublishAsync([.. SignMissingRequests(begun, new(audience))]))).ConfigureAwait(false);
            var selected = begun.Locators.ToHashSet();
            return await _store.EraseAsync(id, begun.User.ToByteArray(), run => selected.Contains(run.Locator)).ConfigureAwait(false);
        });

    private IEnumerable<string> SelectLocators(byte[] user, Func<LoggedRun, bool> isIncluded) =>
        _store.ListOfUser(user).Where(isIncluded).Select(run => run.Locator);

    // Members would apply a second signature as a new request.
    private IEnumerable<SignedEnvelope> SignMissingRequests(BegunErasure begun, Audience audience) =>
        from taskType in begun.TaskTypes
        let sent = _records.FindOwn(GetErasureSlot(begun.User, taskType), audience)?.TryParse(RunErasure.Parser)
        where sent is null || sent.TimeMs < begun.TimeMs
        select SignRequest(begun, taskType, audience);

    private SignedEnvelope SignRequest(BegunErasure begun, string taskType, Audience audience) =>
        SignErasure(
            new RunErasure
            {
                User = begun.User,
                TimeMs = begun.TimeMs,
                TaskType = taskType,
            },
            audience
        );

    private async Task<Reply<RunsErased>> DeleteTaskAsync(BegunErasure erasure)
    {
        if (await _work.EraseTaskAsync(new(erasure.TaskId)).ConfigureAwait(false) is not { } runs)
        {
            return Unsettled;
        }

        var erased = await EraseRunsOfTasksAsync(runs).ConfigureAwait(false);
        return erased.IsRefused ? erased : erased.Value with { Runs = erased.Value.Runs + 1 };
    }

    private async Task<Reply<RunsErased>> EraseRunsOfTasksAsync(List<LoggedRun> runs)
    {
        List<RunRated> changes = [];
        foreach (var run in runs)
        {
            if (await WithdrawFromWorkerAsync(run).ConfigureAwait(false) is { } unsent)
            {
                return unsent;
            }

            changes.AddRange(await _store.EraseAsync(run.Locator).ConfigureAwait(false));
        }

        return changes.Count == 0 ? new RunsErased(0, Circles: [], IsWaiting: false, Lessons: []) : await CompleteErasureAsync(changes).ConfigureAwait(false);
    }

    // A neutral rating without a correction ends the lessons that the worker's peer drew from the task's feedback.
    private async Task<Refusal?> WithdrawFromWorkerAsync(LoggedRun run)
    {
        if (!run.TeachesThroughWorker || _store.FindContent(run.Number) is not { } content)
        {
            return null;
        }

        var rated = run.Feedback.Where(item => item.TimeMs != 0);
        var neutral = rated.Select(item => new Feedback(item)
        {
            Reward = Verdict.NeutralReward,
            Correction = "",
            TimeMs = _sealed.NextTime(),
        });
        return await _sealed.ForwardAsync(run with { Feedback = [.. neutral] }, content.WorkerRunId).ConfigureAwait(false);
    }

    private Task PrepareAsync(ErasureTarget target) => Task.WhenAll(_participants.Select(participant => participant.PrepareErasureAsync(target)));

    private static string GetErasureSlot(ByteString user, string taskType)
    {
        var suffix = taskType.Length == 0 ? "" : $"/{RunKeys.HashToNumber(taskType):x}";
        return user.IsEmpty ? "" : $"erasure/{Convert.ToHexStringLower(user.Span)}{suffix}";
    }

    private Refusal? ValidateErasure(byte[] user, ProjectScope scope)
    {
        if (scope.TaskTypes is null && FindNamesakes(user, run => run.IsIn(scope)) is { Count: > 0 } taskTypes)
        {
            return new(
                ErrorCodes.InvalidParams,
                $"Nothing was erased, because several tenants have a user with this ID. Pass one task type (--task-type): {string.Join(", ", taskTypes)}."
            );
        }

        return scope is { TokenId: not null, Tenant: { } tenant } && !_sealed.TryCount($"erasures/{tenant}", ErasureBytes * scope.TaskTypes!.Count)
            ? TooManyErasures
            : null;
    }

    /// <summary>Returns the task types that know a user's ID, if it may name several people because each tenant chooses its own IDs.</summary>
    private List<string> FindNamesakes(byte[] user, Predicate<LoggedRun> isIncluded)
    {
        var runs = _store.ListOfUser(user).FindAll(isIncluded);
        var taskTypes = runs.Select(run => run.Playbook.TaskType).Distinct().Order(StringComparer.Ordinal).ToList();
        return taskTypes.Count > 1 && runs.DistinctBy(run => run.TokenId).Count() > 1 ? taskTypes : [];
    }

    // A member that is offline for longer has no runs left to erase.
    private SignedEnvelope SignErasure(RunErasure erasure, Audience audience) =>
        _records.Sign(EnvelopeTypes.Erasure, erasure.ToByteArray(), audience, GetErasureSlot(erasure.User, erasure.TaskType), RunLogLimits.RunLifetime);

    // The sender cannot see this peer's tenants. If it named none of several, their runs stay.
    private Func<LoggedRun, bool> SelectRuns(RunErasure erasure, Audience audience)
    {
        if (erasure.TaskType.Length > 0)
        {
            return run => IsInCircle(run) && run.Playbook.TaskType == erasure.TaskType;
        }

        var isAmbiguous = FindNamesakes(erasure.User.ToByteArray(), IsInCircle).Count > 0;
        return run => IsInCircle(run) && (!isAmbiguous || run.TokenId is null);

        bool IsInCircle(LoggedRun run) => run.Playbook.Audience.Owner == audience.Owner;
    }

    private async Task<Reply<RunsErased>> CompleteErasureAsync(List<RunRated> changes)
    {
        var refusal = await _effects.ChangeAsync(changes).ConfigureAwait(false);
        await WithdrawAsync(changes.ConvertAll(change => change.Run)).ConfigureAwait(false);
        var requests =
            from change in changes
            from tag in change.ResultTags
            group tag by change.Run.Playbook.Audience into tags
            from chunk in tags.Distinct().Chunk(MaxLocatorsPerRecord)
            select SignErasure(new RunErasure { ResultTags = { chunk } }, tags.Key);
        await _sealed.PublishAsync([.. requests]).ConfigureAwait(false);
        await _traces.EraseResultsAsync(changes.SelectMany(change => change.ResultTags)).ConfigureAwait(false);
        var lessons = await _traces.WithholdLessonsAsync(changes).ConfigureAwait(false);
        var (unfinished, taskRuns) = await _work.EraseAsync(changes).ConfigureAwait(false);
        var ofTasks = await EraseRunsOfTasksAsync(taskRuns).ConfigureAwait(false);
        if (ofTasks.Value is not { } more)
        {
            return ofTasks;
        }

        await _store.MarkCompletedAsync([.. changes.ExceptBy(unfinished.Select(change => change.PendingId), change => change.PendingId)]).ConfigureAwait(false);
        var erased = more with
        {
            Runs = more.Runs + changes.Count(change => change.IsErased),
            Lessons = [.. more.Lessons.UnionBy(lessons, lesson => lesson.Id)],
            HasUnsettledTask = more.HasUnsettledTask || unfinished.Count > 0,
        };
        return refusal is null ? erased : refusal;
    }
}

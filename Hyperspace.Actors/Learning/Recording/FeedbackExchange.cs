using Google.Protobuf;
using Hyperspace.Actors.Guard;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Learning.Sharing;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Recording;

/// <summary>The result of erasing a run or an end user.</summary>
/// <param name="Runs">The number of runs that this peer deleted.</param>
/// <param name="Circles">The circles whose members delete theirs.</param>
/// <param name="IsWaiting">Whether a circle has no other member that confirmed the request.</param>
/// <param name="Lessons">The lessons that came from this peer's erased runs, in their new stages.</param>
public sealed record RunsErased(int Runs, IReadOnlyList<Audience> Circles, bool IsWaiting, IReadOnlyList<LessonInfo> Lessons);

/// <summary>
/// Brings feedback and erasures to the peer that has the run. Feedback on another member's run is a sealed circle record, which waits for that member
/// (ADR-0096). This type is thread-safe.
/// </summary>
public sealed class FeedbackExchange : IDisposable
{
    private const string SlotPrefix = "feedback/";
    private const int MaxLocatorsPerRecord = 256;
    private const int MaxSealedBytes = SignedEnvelope.MaxBytes / 2;
    private const int ErasureBytes = 512;

    private static readonly Refusal TooManyErasures = new(
        ErrorCodes.RateLimited,
        $"Nothing was erased, because the token has sent {RunLogLimits.MaxSealedBytesPerDay / ErasureBytes} erasures today. "
            + "Retry tomorrow, or ask the operator."
    );

    private static readonly Refusal TooManyRaters = new(
        ErrorCodes.TooLarge,
        $"The feedback was not saved, because the run already has {RunLogLimits.MaxRaters} raters of this kind. "
            + "Pass the 'rater' of earlier feedback to replace it."
    );

    private static readonly Refusal TooMuchSealed = new(
        ErrorCodes.RateLimited,
        $"The feedback was not saved, because the token has sent over {RunLogLimits.MaxSealedBytesPerDay} bytes today for unknown runs. Check the run IDs."
    );

    private static readonly Refusal TooLong = new(
        ErrorCodes.TooLarge,
        $"The feedback was not saved, because the run's corrections exceed {MaxSealedBytes} bytes. Shorten it, or send it to the run's own peer."
    );

    private static readonly Refusal UserErased = new(ErrorCodes.NotFound, "Nothing was saved, because the user was erased meanwhile. Do not send it again.");

    private readonly Lock _sealing = new();
    private readonly Dictionary<string, (long Day, long Bytes)> _sealedByTenant = [];
    private readonly string _self;
    private readonly IRunStore _store;
    private readonly RunCopies _copies;
    private readonly RunEffects _effects;
    private readonly IRunTraces _traces;
    private readonly RecordExchange _records;
    private readonly IPeerDirectory _directory;
    private readonly HybridClock _clock;
    private readonly RecordFeed _feed;
    private long _latestMs;

    internal FeedbackExchange(IRunStore store, RunCopies copies, RunEffects effects, IRunTraces traces, TrajectoryServices services)
    {
        _self = services.Self;
        _store = store;
        _copies = copies;
        _effects = effects;
        _traces = traces;
        _records = services.Records;
        _directory = services.Access.Directory;
        _clock = services.Clock;
        _feed = _records.Subscribe([EnvelopeTypes.Feedback, EnvelopeTypes.Erasure], ApplyAsync);
    }

    /// <summary>Runs before the store deletes runs, also at a member's request. The model API uses it for the text that it holds in memory.</summary>
    public Func<ErasureTarget, Task> BeforeErasure { get; set; } = _ => Task.CompletedTask;

    /// <summary>Saves feedback with its run, or else seals it for the peer that has the run.</summary>
    public async Task<Reply<FeedbackSaved>> SubmitAsync(RunFeedback submitted, ProjectScope scope)
    {
        var feedback = ToWire(submitted, scope, NextTime());
        try
        {
            if (await FindAsync(submitted.RunId, scope).ConfigureAwait(false) is not { } run)
            {
                if (submitted.Link is not null)
                {
                    return new Refusal(ErrorCodes.NotFound, "The rating was not saved, because the link opens no run with this ID. Skip the run.");
                }

                return _store.IsErased(RunKeys.GetLocator(submitted.RunId))
                    ? new Refusal(ErrorCodes.NotFound, "The feedback was not saved, because the run was erased. Do not send it again.")
                    : await SealAsync(submitted.RunId, feedback, scope).ConfigureAwait(false);
            }

            if (IsErasedSince(submitted.Rater, submitted.RatedAt, run.Playbook))
            {
                return UserErased;
            }

            if (!MayRate(feedback, run))
            {
                const string Message = "The feedback was not saved, because the run has no task type. Set the middleware's taskType, such as 'support'.";
                return new Refusal(ErrorCodes.InvalidParams, Message);
            }

            var changes = await _store.RateAsync(run.Locator, [feedback]).ConfigureAwait(false);
            var refusal = changes is null ? TooManyRaters : await _effects.ChangeAsync(changes).ConfigureAwait(false);
            return refusal is null ? new FeedbackSaved(IsWaiting: false, run.Playbook.Audience) : refusal;
        }
        catch (Exception e) when (RecordStore.IsFailure(e))
        {
            return RunFile.ToRefusal(e);
        }
    }

    /// <summary>Deletes an end user's runs and feedback in the scope's task types, and asks the members of the scope's circles to do the same.</summary>
    public async Task<Reply<RunsErased>> EraseAsync(string user, ProjectScope scope)
    {
        var hash = RunKeys.HashUser(user);
        var circles = _directory.In(scope).Circles.Select(circle => circle.Audience).ToList();
        try
        {
            if (ValidateErasure(hash, scope) is { } invalid)
            {
                return invalid;
            }

            await BeforeErasure(ErasureTarget.In(scope, hash, runId: null)).ConfigureAwait(false);

            // Without a circle, feedback waits for its run as a private record.
            var erasure = new RunErasure { User = ByteString.CopyFrom(hash), TimeMs = NextTime() };
            List<SignedEnvelope> requests =
            [
                .. from audience in circles.Union([_directory.In(scope).DefaultAudience])
                from taskType in scope.TaskTypes ?? [""]
                select SignErasure(new RunErasure(erasure) { TaskType = taskType }, audience),
            ];
            var published = await _records.PublishAsync(requests).ConfigureAwait(false);

            // The requests come first, because they also erase the runs that arrive later.
            var changes = await _store.EraseAsync(Guid.NewGuid().ToString(), hash, run => run.IsIn(scope)).ConfigureAwait(false);
            var erased = await CompleteErasureAsync(changes).ConfigureAwait(false);
            if (published.Refusal is { } refusal)
            {
                return refusal with { Message = $"This peer erased its runs, but could not ask the other members. {refusal.Message}" };
            }

            var isWaiting = circles.Count > 0 && await published.Value!.Confirmations.ConfigureAwait(false) == 0;
            return erased.IsRefused ? erased : erased.Value with { Circles = circles, IsWaiting = isWaiting };
        }
        catch (Exception e) when (RecordStore.IsFailure(e))
        {
            return RunFile.ToRefusal(e);
        }
    }

    /// <summary>Deletes one of this peer's runs and its feedback, and retracts its copy.</summary>
    public async Task<Reply<RunsErased>> EraseRunAsync(string runId, ProjectScope scope)
    {
        try
        {
            await BeforeErasure(ErasureTarget.In(scope, userHash: null, runId)).ConfigureAwait(false);
            if (await FindAsync(runId, scope).ConfigureAwait(false) is not { } run)
            {
                return new Refusal(ErrorCodes.NotFound, $"This peer has recorded no run with the ID {runId}. Only its own peer can erase a run.");
            }

            Audience[] shared = _copies.Find(runId) is { Audience.IsPrivate: false } copy ? [copy.Audience] : [];
            var erased = await CompleteErasureAsync(await _store.EraseAsync(run.Locator).ConfigureAwait(false)).ConfigureAwait(false);
            return erased.IsRefused ? erased : erased.Value with { Circles = shared };
        }
        catch (Exception e) when (RecordStore.IsFailure(e))
        {
            return RunFile.ToRefusal(e);
        }
    }

    /// <inheritdoc/>
    public void Dispose() => _feed.Dispose();

    /// <summary>Completes the erasures that a crash or a failure interrupted. A failure is thrown.</summary>
    internal Task ResumeErasuresAsync() => _store.ListPendingErasures() is { Count: > 0 } pending ? CompleteErasureAsync(pending) : Task.CompletedTask;

    /// <summary>
    /// Returns NOT_FOUND if an end user was erased since a time, after erasing the given run. Store that run first, so that a concurrent erasure either finds
    /// it or is found here.
    /// </summary>
    internal async Task<Refusal?> CheckErasureAsync(string? user, DateTimeOffset? since, PlaybookKey playbook, string? runId)
    {
        if (!IsErasedSince(user, since, playbook))
        {
            return null;
        }

        // BeforeErasure would wait for the very request that records this run.
        if (runId is not null && _store.Find(RunKeys.GetLocator(runId)) is { } run && run.Playbook == playbook)
        {
            await CompleteErasureAsync(await _store.EraseAsync(run.Locator).ConfigureAwait(false)).ConfigureAwait(false);
        }

        return UserErased;
    }

    /// <summary>Returns whether an end user was erased while their run or rating was on its way.</summary>
    private bool IsErasedSince(string? user, DateTimeOffset? time, PlaybookKey playbook) =>
        user is not null && time is { } since && IsErased(ByteString.CopyFrom(RunKeys.HashUser(user)), since.ToUnixTimeMilliseconds(), playbook);

    /// <summary>Applies the sealed feedback on a run, if this peer has the run. Call it after recording a run, because feedback can come first.</summary>
    internal async Task CollectAsync(string locator)
    {
        var waiting = _records.FindBySlot(SlotPrefix + locator).Where(record => record.Type == EnvelopeTypes.Feedback).ToList();
        if (waiting.Count == 0 || _store.Find(locator) is not { } run || _store.FindContent(run.Number) is not { } content)
        {
            return;
        }

        var feedback = waiting
            .Where(record => record.Audience.Owner == run.Playbook.Audience.Owner)
            .SelectMany(record => RunKeys.Open(content.Id, record.TryParse(SealedFeedback.Parser)).Items)
            .Where(item => item is { Reward: >= 0 and <= 1, Correction.Length: <= RunFeedback.MaxCorrectionLength } && MayRate(item, run))
            .ToLookup(item => IsErased(item.Rater, item.RatedMs > 0 ? item.RatedMs : item.TimeMs, run.Playbook));
        foreach (var item in feedback[false])
        {
            await _effects.ChangeAsync(await _store.RateAsync(locator, [item]).ConfigureAwait(false) ?? []).ConfigureAwait(false);
        }

        if (feedback[true].Any())
        {
            await WithdrawAsync([run]).ConfigureAwait(false);
        }

        var receipts =
            from record in waiting
            let slot = RecordTable.GetReceiptSlot(record.Id)
            where !record.Payload.IsEmpty && record.Audience.Owner == run.Playbook.Audience.Owner && _records.FindOwn(slot, record.Audience) is null
            select _records.Sign(EnvelopeTypes.Feedback, default, record.Audience, slot, RunLogLimits.FeedbackLifetime + SignedEnvelope.MaxClockSkew);
        await PublishAsync([.. receipts]).ConfigureAwait(false);
    }

    // Feedback on a conversation without a task type would change nothing.
    internal static bool MayRate(Feedback feedback, LoggedRun run) =>
        run is not { IsConversation: true, Playbook.TaskType: TaskTypes.Default }
        && (feedback.TaskTypes.Count == 0 || feedback.TaskTypes.Contains(run.Playbook.TaskType));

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

        lock (_sealing)
        {
            NextTime();
            return scope is { TokenId: not null, Tenant: { } tenant } && !TryCount($"erasures/{tenant}", ErasureBytes * scope.TaskTypes!.Count)
                ? TooManyErasures
                : null;
        }
    }

    /// <summary>Returns the task types that know a user's ID, if it may name several people because each tenant chooses its own IDs.</summary>
    private List<string> FindNamesakes(byte[] user, Predicate<LoggedRun> isIncluded)
    {
        var runs = _store.ListOfUser(user).FindAll(isIncluded);
        var taskTypes = runs.Select(run => run.Playbook.TaskType).Distinct().Order(StringComparer.Ordinal).ToList();
        return taskTypes.Count > 1 && runs.DistinctBy(run => run.TokenId).Count() > 1 ? taskTypes : [];
    }

    private async Task<LoggedRun?> FindAsync(string runId, ProjectScope scope)
    {
        var run = _store.Find(RunKeys.GetLocator(runId));
        if (run is not { IsConversation: true })
        {
            // The run may be being restored from its copy.
            await _copies.WaitAsync().ConfigureAwait(false);
            run = _store.Find(RunKeys.GetLocator(runId));
        }

        return run is not null && run.IsIn(scope) ? run : null;
    }

    // Nobody can read feedback while it waits, so only its run's peer can tell that its rater was erased.
    private bool IsErased(ByteString user, long sinceMs, PlaybookKey playbook) =>
        !user.IsEmpty
        && _records
            .FindBySlot(GetErasureSlot(user, ""))
            .Concat(_records.FindBySlot(GetErasureSlot(user, playbook.TaskType)))
            .Any(record => record.Audience.Owner == playbook.Audience.Owner && record.TryParse(RunErasure.Parser)?.TimeMs >= sinceMs);

    private long NextTime()
    {
        lock (_sealing)
        {
            return _latestMs = Math.Max((long)_clock.Next().WallMs, _latestMs + 1);
        }
    }

    internal static Feedback ToWire(RunFeedback feedback, ProjectScope scope, long timeMs) =>
        new()
        {
            Rater = feedback.Rater is null ? ByteString.Empty : ByteString.CopyFrom(RunKeys.HashUser(feedback.Rater)),
            IsReviewer = feedback.IsReviewer,
            Link = feedback.Link ?? "",
            Reward = feedback.Reward,
            Correction = Truncation.ToLength(Redactor.Apply(feedback.Correction ?? "", Audience.Private), RunFeedback.MaxCorrectionLength),
            TimeMs = timeMs,
            RatedMs = feedback.RatedAt?.ToUnixTimeMilliseconds() ?? 0,
            TaskTypes = { scope.TaskTypes ?? [] },
        };

    private async Task<Reply<FeedbackSaved>> SealAsync(string runId, Feedback feedback, ProjectScope scope)
    {
        var copy = _copies.Find(runId) is { } found && scope.Includes(found.Audience) && scope.Tenant is null ? found : null;
        var author = copy?.Author.ToString();
        if (author is not null && _directory.GetRelation(author) != PeerRelation.Member)
        {
            return new Refusal(
                ErrorCodes.OperationDenied,
                "The feedback was not saved, because the run was recorded outside this circle. Rate it where it was recorded."
            );
        }

        var audience = copy is { Audience.CircleId: not null } ? copy.Audience : _directory.In(scope).DefaultAudience;
        var locator = RunKeys.GetLocator(runId);
        Task<Reply<Publication>> publishing;

        // The record replaces this peer's earlier one, so it repeats the other raters' feedback.
        lock (_sealing)
        {
            var earlier = FindOwn(locator, audience)?.TryParse(SealedFeedback.Parser);

            // Only the run's peer knows whose run it is, so one tenant's feedback must not replace another's.
            var isOwn = RunKeys.Open(runId, earlier).Items.ToLookup(item => item.TaskTypes.ToHashSet().SetEquals(feedback.TaskTypes));
            if (Verdict.Merge(isOwn[true], [feedback]) is not { } merged)
            {
                return TooManyRaters;
            }

            var all = new FeedbackList { Items = { merged, isOwn[false] } };

            // End users must leave room for a reviewer.
            if (all.CalculateSize() > (feedback.IsReviewer ? MaxSealedBytes * 3 / 2 : MaxSealedBytes))
            {
                return TooLong;
            }

            var record = Sign(RunKeys.Seal(runId, all), locator, audience);
            if (scope.Tenant is { } tenant && !TryCount(tenant, record.Bytes.Length))
            {
                return TooMuchSealed;
            }

            publishing = _records.PublishAsync(record);
        }

        var published = await publishing.ConfigureAwait(false);
        if (!published.IsRefused && copy is not null && feedback.IsReviewer)
        {
            await _copies.RateAsync(runId, feedback.Reward).ConfigureAwait(false);
        }

        return published.Refusal is { } refusal ? refusal : new FeedbackSaved(IsWaiting: true, audience, author);
    }

    // Every member stores sealed feedback, and a flood of it would evict other tenants' feedback.
    private bool TryCount(string tenant, int bytes)
    {
        var today = _latestMs / TimeSpan.MillisecondsPerDay;
        var (day, used) = _sealedByTenant.GetValueOrDefault(tenant);
        var total = day == today ? used + bytes : bytes;
        _sealedByTenant[tenant] = (today, total);
        return total <= RunLogLimits.MaxSealedBytesPerDay;
    }

    private SignedEnvelope? FindOwn(string locator, Audience audience) => _records.FindOwn(SlotPrefix + locator, audience);

    private SignedEnvelope Sign(SealedFeedback feedback, string locator, Audience audience) =>
        _records.Sign(EnvelopeTypes.Feedback, feedback.ToByteArray(), audience, SlotPrefix + locator, RunLogLimits.FeedbackLifetime);

    // A member that is offline for longer has no runs left to erase.
    private SignedEnvelope SignErasure(RunErasure erasure, Audience audience) =>
        _records.Sign(EnvelopeTypes.Erasure, erasure.ToByteArray(), audience, GetErasureSlot(erasure.User, erasure.TaskType), RunLogLimits.RunLifetime);

    private async Task ApplyAsync(RecordChanges changes, CancellationToken cancellationToken)
    {
        await _copies.WaitAsync().ConfigureAwait(false);
        foreach (var record in changes.Added)
        {
            if (record.Type == EnvelopeTypes.Erasure && record.TryParse(RunErasure.Parser) is { } erasure)
            {
                await ApplyErasureAsync(record, erasure).ConfigureAwait(false);
            }
            else if (record.Slot.StartsWith(SlotPrefix, StringComparison.Ordinal) && TrajectoryRules.IsTrajectoryId(record.Slot[SlotPrefix.Length..]))
            {
                await CollectAsync(record.Slot[SlotPrefix.Length..]).ConfigureAwait(false);
            }
        }
    }

    private async Task ApplyErasureAsync(SignedEnvelope record, RunErasure erasure)
    {
        if (!erasure.User.IsEmpty && record.Author.ToString() != _self)
        {
            await BeforeErasure(ErasureTarget.From(erasure, record.Audience)).ConfigureAwait(false);
            var erased = await _store.EraseAsync(record.Id, erasure.User.ToByteArray(), SelectRuns(erasure, record.Audience)).ConfigureAwait(false);
            await CompleteErasureAsync(erased).ConfigureAwait(false);
        }

        // The feed repeats every record after a start, and each deletion rebuilds a file.
        if (erasure.ResultTags.Count > 0 && record.Author.ToString() != _self && !_store.IsErased(record.Id))
        {
            await _traces.EraseResultsAsync(erasure.ResultTags.Take(MaxLocatorsPerRecord)).ConfigureAwait(false);
            await _store.MarkErasedAsync(record.Id).ConfigureAwait(false);
        }

        var withdrawals = erasure
            .Locators.Take(MaxLocatorsPerRecord)
            .Where(locator => FindOwn(locator, record.Audience) is { Payload.IsEmpty: false })
            .Select(locator => Sign(new SealedFeedback(), locator, record.Audience));
        await PublishAsync([.. withdrawals]).ConfigureAwait(false);
    }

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
        await PublishAsync([.. requests]).ConfigureAwait(false);
        await _traces.EraseResultsAsync(changes.SelectMany(change => change.ResultTags)).ConfigureAwait(false);
        var lessons = await _traces.WithholdLessonsAsync(changes).ConfigureAwait(false);
        await _store.MarkCompletedAsync(changes).ConfigureAwait(false);
        return refusal is null ? new RunsErased(changes.Count(change => change.IsErased), Circles: [], IsWaiting: false, lessons) : refusal;
    }

    // Only its signer can replace a sealed record, and only this peer knows whose run it rates.
    private Task WithdrawAsync(List<LoggedRun> runs)
    {
        var requests =
            from run in runs
            from record in _records.FindBySlot(SlotPrefix + run.Locator)
            group run.Locator by record.Audience into locators
            from chunk in locators.Distinct().Chunk(MaxLocatorsPerRecord)
            select SignErasure(new RunErasure { Locators = { chunk } }, locators.Key);
        return PublishAsync([.. requests]);
    }

    // A failure of the disk is thrown, so that the feed retries. After any other refusal, the sealed feedback stays until it expires.
    private async Task PublishAsync(List<SignedEnvelope> records)
    {
        if (records.Count > 0 && (await _records.PublishAsync(records).ConfigureAwait(false)).Refusal is { Code: ErrorCodes.JournalFailed } refusal)
        {
            throw new IOException(refusal.Message);
        }
    }
}

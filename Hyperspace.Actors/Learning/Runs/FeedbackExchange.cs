using Google.Protobuf;
using Hyperspace.Actors.Guard;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Runs;

/// <summary>The result of erasing an end user.</summary>
/// <param name="Runs">The number of runs that this peer deleted.</param>
/// <param name="Circles">The circles whose members delete theirs.</param>
/// <param name="IsWaiting">Whether a circle has no other member that confirmed the request.</param>
public sealed record UserErased(int Runs, IReadOnlyList<Audience> Circles, bool IsWaiting);

/// <summary>
/// Brings feedback and erasures to the peer that has the run. Feedback on another member's run is a sealed circle record, which waits for that member
/// (ADR-0096). This type is thread-safe.
/// </summary>
public sealed class FeedbackExchange : IDisposable
{
    private const string SlotPrefix = "feedback/";
    private const int MaxLocatorsPerRecord = 256;

    private static readonly Refusal TooManyRaters = new(
        ErrorCodes.TooLarge,
        $"The feedback was not saved, because the run already has {RunLogLimits.MaxRaters} raters of this kind. "
            + "Pass the 'rater' of earlier feedback to replace it."
    );

    private static readonly Refusal TooMuchSealed = new(
        ErrorCodes.RateLimited,
        $"The feedback was not saved, because the token has sent over {RunLogLimits.MaxSealedBytesPerDay} bytes today for unknown runs. Check the run IDs."
    );

    private readonly Lock _sealing = new();
    private readonly Dictionary<string, (long Day, long Bytes)> _sealedByTenant = [];
    private readonly string _self;
    private readonly RunLog _log;
    private readonly RecordExchange _records;
    private readonly IPeerDirectory _directory;
    private readonly HybridClock _clock;
    private readonly RecordFeed _feed;
    private long _latestMs;

    internal FeedbackExchange(string self, RunLog log, RecordExchange records, IPeerDirectory directory, HybridClock clock)
    {
        _self = self;
        _log = log;
        _records = records;
        _directory = directory;
        _clock = clock;
        _feed = records.Subscribe([EnvelopeTypes.Feedback, EnvelopeTypes.Erasure], ApplyAsync);
    }

    /// <summary>Saves feedback with its run, or else seals it for the peer that has the run.</summary>
    public async Task<Reply<FeedbackSaved>> SubmitAsync(RunFeedback submitted, ProjectScope scope)
    {
        var feedback = ToWire(submitted, scope);
        try
        {
            if (_log.Find(RunKeys.GetLocator(submitted.RunId)) is not { } run || !scope.Includes(run.Playbook.Audience) || !MayRate(feedback, run))
            {
                return await SealAsync(submitted.RunId, feedback, scope).ConfigureAwait(false);
            }

            if (run.Playbook.TaskType == TaskTypes.Default)
            {
                const string Message = "The feedback was not saved, because the run has no task type. Set the middleware's taskType, such as 'support'.";
                return new Refusal(ErrorCodes.InvalidParams, Message);
            }

            return await _log.RateAsync(run.Locator, [feedback]).ConfigureAwait(false)
                ? new FeedbackSaved(IsWaiting: false, run.Playbook.Audience)
                : TooManyRaters;
        }
        catch (Exception e) when (RecordStore.IsFailure(e))
        {
            return ToRefusal(e);
        }
    }

    /// <summary>Deletes an end user's runs and feedback on this peer, and asks the members of the scope's circles to do the same.</summary>
    public async Task<Reply<UserErased>> EraseAsync(string user, ProjectScope scope)
    {
        var hash = RunKeys.HashUser(user);
        var circles = _directory.In(scope).Circles.Select(circle => circle.Audience).ToList();
        try
        {
            var changes = await _log.EraseAsync(Guid.NewGuid().ToString(), hash, audience => scope.Includes(audience)).ConfigureAwait(false);
            var erased = changes.Count(change => change.IsErased);
            await WithdrawAsync(changes).ConfigureAwait(false);

            // Without a circle, feedback waits for its run as a private record.
            var erasure = new RunErasure { User = ByteString.CopyFrom(hash), TimeMs = NextTime() };
            var requests = circles.Union([_directory.In(scope).DefaultAudience]).Select(audience => SignErasure(erasure, audience)).ToList();
            var published = await _records.PublishAsync(requests).ConfigureAwait(false);
            if (published.Refusal is { } refusal)
            {
                return refusal with { Message = $"This peer erased {erased} runs, but could not ask the other members. {refusal.Message}" };
            }

            return new UserErased(erased, circles, IsWaiting: circles.Count > 0 && await published.Value!.Confirmations.ConfigureAwait(false) == 0);
        }
        catch (Exception e) when (RecordStore.IsFailure(e))
        {
            return ToRefusal(e);
        }
    }

    /// <summary>Deletes one run of an adapter, and its feedback. Returns false if the scope has no such run.</summary>
    public async Task<bool> TryEraseRunAsync(string runId, ProjectScope scope)
    {
        if (_log.Find(RunKeys.GetLocator(runId)) is not { Model: not null } run || !scope.Includes(run.Playbook.Audience))
        {
            return false;
        }

        await WithdrawAsync(await _log.EraseAsync(run.Locator).ConfigureAwait(false)).ConfigureAwait(false);
        return true;
    }

    /// <inheritdoc/>
    public void Dispose() => _feed.Dispose();

    /// <summary>Returns the refusal for a failure of the run log.</summary>
    internal static Refusal ToRefusal(Exception e) =>
        new(ErrorCodes.JournalFailed, $"Failed to write {RunLog.FileName}: {e.Message} Check the disk, then retry.");

    /// <summary>Applies the sealed feedback on a run, if this peer has the run. Call it after recording a run, because feedback can come first.</summary>
    internal async Task CollectAsync(string locator)
    {
        var waiting = _records.FindBySlot(SlotPrefix + locator).Where(record => record.Type == EnvelopeTypes.Feedback).ToList();
        if (waiting.Count == 0 || _log.Find(locator) is not { Playbook.TaskType: not TaskTypes.Default } run || _log.FindContent(run.Number) is not { } content)
        {
            return;
        }

        var feedback = waiting
            .Where(record => record.Audience.Owner == run.Playbook.Audience.Owner)
            .SelectMany(record => RunKeys.Open(content.Id, record.TryParse(SealedFeedback.Parser)).Items)
            .Where(item => item is { Reward: >= 0 and <= 1, Correction.Length: <= RunFeedback.MaxCorrectionLength } && MayRate(item, run))
            .ToLookup(item => IsErased(item, run.Playbook.Audience));
        foreach (var item in feedback[false])
        {
            await _log.RateAsync(locator, [item]).ConfigureAwait(false);
        }

        if (feedback[true].Any())
        {
            await WithdrawAsync([run]).ConfigureAwait(false);
        }
    }

    private static bool MayRate(Feedback feedback, LoggedRun run) => feedback.TaskTypes.Count == 0 || feedback.TaskTypes.Contains(run.Playbook.TaskType);

    private static string GetErasureSlot(ByteString user) => user.IsEmpty ? "" : $"erasure/{Convert.ToHexStringLower(user.Span)}";

    // Nobody can read feedback while it waits, so only its run's peer can tell that its rater was erased.
    private bool IsErased(Feedback feedback, Audience audience) =>
        !feedback.Rater.IsEmpty
        && _records
            .FindBySlot(GetErasureSlot(feedback.Rater))
            .Any(record => record.Audience.Owner == audience.Owner && record.TryParse(RunErasure.Parser)?.TimeMs >= feedback.TimeMs);

    private long NextTime()
    {
        lock (_sealing)
        {
            return _latestMs = Math.Max((long)_clock.Next().WallMs, _latestMs + 1);
        }
    }

    private Feedback ToWire(RunFeedback feedback, ProjectScope scope) =>
        new()
        {
            Rater = feedback.Rater is null ? ByteString.Empty : ByteString.CopyFrom(RunKeys.HashUser(feedback.Rater)),
            IsReviewer = feedback.IsReviewer,
            Reward = feedback.Reward,
            Correction = Truncation.ToLength(Redactor.Apply(feedback.Correction ?? "", Audience.Private), RunFeedback.MaxCorrectionLength),
            TimeMs = NextTime(),
            TaskTypes = { scope.TaskTypes ?? [] },
        };

    private async Task<Reply<FeedbackSaved>> SealAsync(string runId, Feedback feedback, ProjectScope scope)
    {
        var audience = _directory.In(scope).DefaultAudience;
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

            var record = Sign(RunKeys.Seal(runId, new FeedbackList { Items = { merged, isOwn[false] } }), locator, audience);
            if (scope.Tenant is { } tenant && !TryCount(tenant, record.Bytes.Length))
            {
                return TooMuchSealed;
            }

            publishing = _records.PublishAsync(record);
        }

        var published = await publishing.ConfigureAwait(false);
        return published.Refusal is { } refusal ? refusal : new FeedbackSaved(IsWaiting: true, audience);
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
        _records.Sign(EnvelopeTypes.Erasure, erasure.ToByteArray(), audience, GetErasureSlot(erasure.User), RunLogLimits.RunLifetime);

    private async Task ApplyAsync(RecordChanges changes, CancellationToken cancellationToken)
    {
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
            var erased = await _log.EraseAsync(record.Id, erasure.User.ToByteArray(), audience => audience.Owner == record.Audience.Owner)
                .ConfigureAwait(false);
            await WithdrawAsync(erased).ConfigureAwait(false);
        }

        var withdrawals = erasure
            .Locators.Take(MaxLocatorsPerRecord)
            .Where(locator => FindOwn(locator, record.Audience) is { Payload.IsEmpty: false })
            .Select(locator => Sign(new SealedFeedback(), locator, record.Audience));
        await PublishAsync([.. withdrawals]).ConfigureAwait(false);
    }

    // Only its signer can replace a sealed record, and only this peer knows whose run it rates.
    private Task WithdrawAsync(List<RunRated> changes) => WithdrawAsync(changes.ConvertAll(change => change.Run));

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

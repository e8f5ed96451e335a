using Google.Protobuf;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Records;
using Hyperspace.Contracts.Wire;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Actors.Network.Records;

/// <summary>
/// Counts how often lessons and skills were shown, here and at the other members. Such a count decides nothing, so it is not sent at once. It collects in
/// a private draft, which becomes one record for each audience after the UTC day has ended, at a clean stop, or after a crash. This type is thread-safe.
/// </summary>
public sealed partial class UsageLog : IDisposable
{
    private const string DraftPrefix = "usage-draft/";
    private const string SlotPrefix = "usage/";
    private static readonly TimeSpan Lifetime = TimeSpan.FromDays(RecordLimits.OutcomeDays);
    private static readonly TimeSpan SaveDelay = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan RetryDelay = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan MaxStopWait = TimeSpan.FromSeconds(1);

    private readonly Lock _gate = new();
    private readonly UsageState _state = new();
    private readonly RecordExchange _records;
    private readonly TimeProvider _time;
    private readonly ILogger _logger;
    private readonly ITimer _timer;
    private RecordFeed? _feed;
    private string _draftId = CreateDraftId();
    private bool _isUnsaved;

    internal UsageLog(RecordExchange records, TimeProvider time, ILogger<UsageLog> logger)
    {
        _records = records;
        _time = time;
        _logger = logger;
        _timer = time.CreateTimer(_ => SaveInBackground(), null, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
    }

    private DateOnly Today => DateOnly.FromDateTime(_time.GetUtcNow().UtcDateTime);

    /// <summary>Counts uses immediately, and saves them on this peer within five seconds.</summary>
    /// <param name="kind">The kind of the subject.</param>
    /// <param name="subject">The subject's ID.</param>
    /// <param name="audience">The peers that may learn of the uses. Counts are never public, so those of a public subject stay private.</param>
    /// <param name="tokens">The number of tokens that the uses cost together.</param>
    /// <param name="times">The number of uses.</param>
    public void Record(OutcomeKind kind, string subject, Audience audience, int tokens = 0, int times = 1)
    {
        lock (_gate)
        {
            _state.Count(kind, subject, audience.IsPublic ? Audience.Private : audience, Today, new(times, tokens));
            if (!_isUnsaved)
            {
                _isUnsaved = true;
                _timer.Change(SaveDelay, Timeout.InfiniteTimeSpan);
            }
        }
    }

    /// <summary>Waits until the counts include all stored records, as after a start. Returns false if the record store cannot be read.</summary>
    public Task<bool> WaitAsync() => _feed?.WaitAsync() ?? Task.FromResult(false);

    /// <summary>Returns a subject's uses of the last 90 days, by all members, in the audiences that a predicate accepts. They are dated today.</summary>
    public DailyOutcomes GetTotal(OutcomeKind kind, string subject, Func<Audience, bool> counts)
    {
        lock (_gate)
        {
            var total = _state.GetTotal(kind, subject, counts);
            return new(Today, OutcomeResult.Used, total.Times, total.Tokens);
        }
    }

    /// <summary>Returns the daily uses of a kind's subjects, by all members, in the audiences that a predicate accepts. A day can occur repeatedly.</summary>
    public List<DailyOutcomes> GetDays(OutcomeKind kind, Func<Audience, bool> counts)
    {
        lock (_gate)
        {
            return [.. _state.GetDays(kind, counts)];
        }
    }

    /// <summary>Saves the remaining counts to the local file.</summary>
    public void Dispose()
    {
        SaveInBackground();
        _timer.Dispose();
        _feed?.Dispose();
    }

    /// <summary>Loads the stored counts, and publishes the drafts of earlier runs. Call this method once the circles are known.</summary>
    internal void Start() => _feed = _records.Subscribe([EnvelopeTypes.Usage], ApplyAsync);

    /// <summary>Publishes the draft, and waits briefly for the members. Call this method before the peer stops, or its membership ends.</summary>
    internal async Task PublishAsync()
    {
        if (await SaveAsync(isFinal: true).ConfigureAwait(false) is { } publication)
        {
            Task confirmed = publication.WaitAsync(Publication.AllMembers);
            await confirmed.WaitAsync(MaxStopWait, _time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private static string CreateDraftId() => Guid.NewGuid().ToString("N");

    private static bool IsDraft(SignedEnvelope record) => record.Audience.IsPrivate && record.Slot.StartsWith(DraftPrefix, StringComparison.Ordinal);

    private void SaveInBackground() => SaveAsync(isFinal: false).LogFailure(_logger, "save the usage of lessons");

    private async Task<Publication?> SaveAsync(bool isFinal)
    {
        string reason;
        try
        {
            var reply = await Write(isFinal).ConfigureAwait(false);
            if (!reply.IsRefused)
            {
                return reply.Value;
            }

            reason = reply.Refusal.Message;
        }
        catch (Exception e) when (RecordStore.IsFailure(e))
        {
            reason = e.Message;
        }

        LogFailed(_logger, reason);
        lock (_gate)
        {
            _isUnsaved = true;
            _timer.Change(RetryDelay, Timeout.InfiniteTimeSpan);
        }

        return null;
    }

    private Task<Reply<Publication>> Write(bool isFinal)
    {
        lock (_gate)
        {
            if (_state.IsDraftDue(Today) || (isFinal && _state.HasDraft))
            {
                return PublishDraft();
            }

            ScheduleEndOfDay();
            var hasChanged = _isUnsaved;
            _isUnsaved = false;
            return hasChanged && _state.HasDraft ? SaveDraft() : Task.FromResult<Reply<Publication>>(new Publication());
        }
    }

    private Task<Reply<Publication>> SaveDraft() =>
        _records.PublishAsync(_records.Sign(EnvelopeTypes.Usage, _state.GetDraft().ToByteArray(), Audience.Private, DraftPrefix + _draftId));

    private Task<Reply<Publication>> PublishDraft()
    {
        var records = Split(_state.GetDraft())
            .Select(part => _records.Sign(EnvelopeTypes.Usage, part.Payload, part.Audience, SlotPrefix + _draftId, Lifetime))
            .ToList();
        var publishing = ReplaceDraft(DraftPrefix + _draftId, records);

        // The reply can be a failure of PostgreSQL, although the local write has succeeded.
        if (_records.Find(records[0].Id) is not null)
        {
            _isUnsaved = false;
            _draftId = CreateDraftId();
            _state.ClearDraft();
            records.ForEach(_state.Add);
        }

        return publishing;
    }

    // A draft from a backup may have been published since, with more counts. That version is later, so it wins the slot.
    private Task<Reply<Publication>> PublishAbandoned(SignedEnvelope draft)
    {
        var slot = SlotPrefix + draft.Slot[DraftPrefix.Length..];
        var parts = Split(draft.TryParse(UsageCounts.Parser) ?? new());
        return ReplaceDraft(draft.Slot, parts.Select(part => _records.SignAsOf(draft.Time, EnvelopeTypes.Usage, part.Payload, part.Audience, slot, Lifetime)));
    }

    // One transaction adds the records and deletes the draft, so a crash neither loses a count nor repeats one.
    private Task<Reply<Publication>> ReplaceDraft(string draftSlot, IEnumerable<SignedEnvelope> records) =>
        _records.PublishAsync([.. records, _records.Sign(EnvelopeTypes.Tombstone, default, Audience.Private, draftSlot)]);

    private IEnumerable<(Audience Audience, byte[] Payload)> Split(UsageCounts draft) =>
        from day in draft.Days
        let wanted = new Audience(day.Audience)
        group day by _records.CanWrite(wanted) ? wanted : Audience.PrivateTo(wanted.Owner) into days
        select (days.Key, new UsageCounts { Days = { days } }.ToByteArray());

    private void ScheduleEndOfDay()
    {
        if (_state.HasDraft)
        {
            _timer.Change(TimeSpan.FromDays(1) - _time.GetUtcNow().UtcDateTime.TimeOfDay, Timeout.InfiniteTimeSpan);
        }
    }

    private async Task ApplyAsync(RecordChanges changes, CancellationToken cancellationToken)
    {
        List<Task<Reply<Publication>>> publishing;
        lock (_gate)
        {
            foreach (var id in changes.Removed)
            {
                _state.Remove(id);
            }

            foreach (var record in changes.Added.Where(record => !IsDraft(record)))
            {
                _state.Add(record);
            }

            publishing = [.. changes.Added.Where(record => IsDraft(record) && record.Slot != DraftPrefix + _draftId).Select(PublishAbandoned)];
        }

        // The feed retries a record whose handler throws.
        var replies = await Task.WhenAll(publishing).ConfigureAwait(false);
        if (replies.FirstOrDefault(reply => reply.IsRefused).Refusal is { } refusal)
        {
            throw new IOException(refusal.Message);
        }
    }

    [LoggerMessage(EventId = 3131, Level = LogLevel.Warning, Message = "Failed to save the usage of lessons. This is retried every minute. {Reason}")]
    private static partial void LogFailed(ILogger logger, string reason);
}

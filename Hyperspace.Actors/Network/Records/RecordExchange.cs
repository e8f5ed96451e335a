using System.Collections.Immutable;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Libp2p.Keys;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Actors.Network.Records;

/// <summary>
/// The one way in which features write and receive signed records. A feature publishes a record, and builds its view from a subscription; it stores and
/// sends no record itself. Available only in the peer's leader process. This type is thread-safe.
/// </summary>
internal sealed partial class RecordExchange : IDisposable
{
    private readonly RecordStore _store;
    private readonly KeyPair _keys;
    private readonly HybridClock _clock;
    private readonly TimeProvider _time;
    private readonly ILogger _logger;
    private ImmutableList<RecordFeed> _feeds = [];

    public RecordExchange(RecordStore store, KeyPair keys, HybridClock clock, TimeProvider time, ILogger logger)
    {
        _store = store;
        _keys = keys;
        _clock = clock;
        _time = time;
        _logger = logger;
        store.Committed += OnCommitted;
    }

    /// <summary>Raised for each record that this peer has published, once it is stored.</summary>
    public event Action<SignedEnvelope>? Published;

    /// <summary>Queues stored records for the connected members of a circle, and returns each member's confirmation.</summary>
    public Func<string, IReadOnlyList<SignedEnvelope>, IReadOnlyList<Task<bool>>> SendToCircle { private get; set; } = (_, _) => [];

    /// <summary>
    /// Signs a record. It replaces this peer's earlier record of any type that has the same audience and slot, even if the clock was set back since. A record
    /// without a slot has its own ID as the slot.
    /// </summary>
    /// <exception cref="ArgumentException">The record or its slot is too large.</exception>
    public SignedEnvelope Sign(string type, ReadOnlyMemory<byte> payload, Audience audience, string slot = "", TimeSpan? lifetime = null)
    {
        var self = _keys.PeerId.ToString();
        var time = _clock.Next();
        var earlier = slot.Length == 0 ? [] : _store.ListSlot(slot).Where(row => row.Author == self).Select(row => row.Time.Next(0));
        time = earlier.Where(version => !audience.IsPublic || !version.IsInFuture(_time.GetUtcNow())).Append(time).Max();
        return SignedEnvelope.Seal(_keys, type, payload, time, lifetime, audience, slot);
    }

    /// <summary>Signs a record with an earlier time, so that it replaces only the versions from before that time.</summary>
    public SignedEnvelope SignAsOf(HybridTime time, string type, ReadOnlyMemory<byte> payload, Audience audience, string slot, TimeSpan lifetime) =>
        SignedEnvelope.Seal(_keys, type, payload, time, lifetime, audience, slot);

    /// <summary>
    /// Stores this peer's records in one transaction, and sends them to their audiences. The call is refused, and nothing is stored, if the disk or the quota
    /// is full, if this peer may not write to the circle, or if an admin took the slot down. The local write happens before this method returns its task.
    /// </summary>
    public async Task<Reply<Publication>> PublishAsync(params IReadOnlyList<SignedEnvelope> records)
    {
        List<SignedEnvelope> added;
        try
        {
            if (records.Count == 0)
            {
                await _store.FlushAsync().ConfigureAwait(false);
                return new Publication();
            }

            var commit = _store.Write(records);
            if (commit.Rejected is [var rejected, ..])
            {
                return Explain(rejected);
            }

            added = [.. records.IntersectBy(commit.Added.Where(row => row.Status == RecordStatus.Accepted).Select(row => row.Id), record => record.Id)];
            await _store.FlushAsync().ConfigureAwait(false);
        }
        catch (Exception e) when (RecordStore.IsFailure(e))
        {
            return new Refusal(ErrorCodes.JournalFailed, $"Failed to write {RecordStore.FileName}: {e.Message} Check the disk or the database, then retry.");
        }

        added.ForEach(record => Published?.Invoke(record));
        return Send(added);
    }

    /// <summary>Sends stored records to the connected members of their circles. <see cref="PublishAsync"/> does this for new records.</summary>
    public Publication Send(IEnumerable<SignedEnvelope> records)
    {
        var circles = records.GroupBy(record => record.Audience.CircleId).Where(circle => circle.Key is not null);
        return new Publication([.. circles.Select(circle => SendToCircle(circle.Key!, [.. circle]))]);
    }

    /// <summary>Returns the policy of an audience, or null if it is no circle.</summary>
    internal CirclePolicy? FindPolicy(Audience audience) => audience.CircleId is { } id ? _store.GetPolicy(id) : null;

    /// <summary>Returns whether this peer may publish to an audience. A reader or a former member of a circle may not.</summary>
    public bool CanWrite(Audience audience) =>
        audience.CircleId is not { } id || (_store.GetPolicy(id).Authors is { IsFrozen: false } authors && authors.Writers.Contains(_keys.PeerId.ToString()));

    /// <summary>Returns the record that deletes one of this peer's private or circle records, here and at every member, once it is published.</summary>
    /// <param name="record">The record, as a subscription or a lookup returned it.</param>
    public SignedEnvelope SignDeletion(SignedEnvelope record) =>
        Sign(EnvelopeTypes.Tombstone, default, SignedEnvelope.OpenStored(record.Bytes, record.Id)!.Audience, record.SlotOrId);

    /// <inheritdoc cref="RecordStore.Discard"/>
    public Task DiscardAsync(IReadOnlyList<string> ids)
    {
        _store.Discard(ids);
        return _store.FlushAsync();
    }

    /// <inheritdoc cref="RecordStore.Find"/>
    public SignedEnvelope? Find(string id) => _store.Find(id);

    /// <inheritdoc cref="RecordStore.FindBySlot"/>
    public IReadOnlyList<SignedEnvelope> FindBySlot(string slot) => _store.FindBySlot(slot);

    /// <summary>Returns this peer's record in a slot for an audience, or null.</summary>
    public SignedEnvelope? FindOwn(string slot, Audience audience) =>
        FindBySlot(slot).FirstOrDefault(record => record.Author == _keys.PeerId && record.Audience == audience);

    /// <summary>
    /// Delivers the stored records of some types to a view, and then every change. This peer's own records are included, whatever their audience. Records that
    /// await review, were taken down, or come from blocked or removed authors are not. When a circle no longer accepts one of this peer's records, the record
    /// is delivered again with a private <see cref="SignedEnvelope.Audience"/>.
    /// </summary>
    /// <param name="types">The envelope types.</param>
    /// <param name="handler">Applies a batch, on the thread pool and one at a time. If it throws, the records are retried singly, with backoff.</param>
    /// <param name="getKnownAsync">For a view on disk, returns the IDs and audiences that it already has, so that only the differences are delivered.</param>
    public RecordFeed Subscribe(
        IReadOnlyList<string> types,
        Func<RecordChanges, CancellationToken, Task> handler,
        Func<Task<IReadOnlyDictionary<string, Audience>>>? getKnownAsync = null
    )
    {
        var feed = new RecordFeed(_store, types, handler, _time, _logger) { GetKnownAsync = getKnownAsync };
        ImmutableInterlocked.Update(ref _feeds, feeds => feeds.RemoveAll(old => old.IsStopped).Add(feed));
        using (ExecutionContext.SuppressFlow())
        {
            Task.Run(feed.RunAsync).LogFailure(_logger, $"deliver records of type {types[0]}");
        }

        return feed;
    }

    /// <summary>Returns the envelope types for which a view is behind the store, because its last delivery failed.</summary>
    public IReadOnlyList<string> ListFailingTypes() => [.. _feeds.Select(feed => feed.FailingType).OfType<string>().Distinct()];

    /// <summary>Waits until every view has received the changes so far, or has failed to.</summary>
    public Task WaitForViewsAsync() => Task.WhenAll(_feeds.Select(feed => feed.WaitAsync()));

    /// <summary>Applies the current membership to the stored records and the views. The other members' records of any other circle are erased.</summary>
    public void SetCircles(IEnumerable<CircleAuthors> circles)
    {
        _store.SetCircles(circles);
        WaitForViewsAsync().LogFailure(_logger, "update the views");
    }

    /// <summary>Stops the delivery to all views.</summary>
    public void Dispose() => _feeds.ForEach(feed => feed.Dispose());

    private Refusal Explain(RecordHeader rejected)
    {
        if (_store.GetPolicy(rejected.CircleId).Authors?.IsFrozen == true)
        {
            return new Refusal(
                ErrorCodes.OperationDenied,
                "Nothing was saved: the circle needs a later version. Upgrade Hyperspace, or use the audience 'private'."
            );
        }

        if (rejected.Status == RecordStatus.Accepted)
        {
            return new Refusal(
                ErrorCodes.TooLarge,
                $"Nothing was saved: your records for this audience have reached the limit of {_store.MaxAuthorBytes >> 20} MiB. Delete lessons or notes first."
            );
        }

        return new Refusal(
            ErrorCodes.OperationDenied,
            _store.GetPolicy(rejected.CircleId).IsTakenDown(rejected)
                ? "Nothing was saved: an admin took this text down for the circle. Ask an admin to restore it, or use the audience 'private'."
                : "Nothing was saved: this peer cannot write to the circle. Ask an admin for write access, or use the audience 'private'."
        );
    }

    private void OnCommitted(RecordCommit commit)
    {
        _feeds.FindAll(feed => !feed.IsStopped).ForEach(feed => feed.Notify(commit));
        if (commit.Evicted > 0)
        {
            LogEvicted(_logger, commit.Evicted, _store.MaxHistoryBytes >> 20);
        }
    }

    [LoggerMessage(
        EventId = 3104,
        Level = LogLevel.Warning,
        Message = "Deleted {Count} old runs and ratings, because an audience's history exceeds {Limit} MiB."
    )]
    private static partial void LogEvicted(ILogger logger, int count, long limit);
}

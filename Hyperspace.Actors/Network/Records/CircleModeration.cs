using Google.Protobuf;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Network.Records;

/// <summary>
/// Publishes an admin's decisions about a circle's records. <see cref="CirclePolicy"/> enforces them at every member. This type is thread-safe.
/// </summary>
public sealed class CircleModeration
{
    private readonly string _self;
    private readonly RecordStore _store;
    private readonly RecordExchange _records;

    internal CircleModeration(string self, RecordStore store, RecordExchange records)
    {
        _self = self;
        _store = store;
        _records = records;
    }

    /// <summary>Returns the first records that await an admin's approval, and the number of all. Lessons come before notes and runs.</summary>
    public (IReadOnlyList<SignedEnvelope> Records, int Total) ListPending(IEnumerable<string> circleIds, int limit)
    {
        var rows = circleIds
            .SelectMany(id => _store.ListText(id, RecordStatus.Pending))
            .Where(row => _store.GetPolicy(row.CircleId).Authors is { } authors && !authors.Blocked.Contains(row.Author))
            .OrderBy(row => Array.IndexOf(CirclePolicy.ReviewedTypes, row.Type))
            .ToList();
        return ([.. rows.Take(limit).Select(row => _store.FindServed(row.CircleId, Convert.FromHexString(row.Id))).OfType<SignedEnvelope>()], rows.Count);
    }

    /// <summary>Returns the ID under which a record is reviewed, and the descriptions if it lists tools.</summary>
    public static (string Id, IMessage? Tools) Describe(SignedEnvelope record) =>
        (CirclePolicy.GetReviewId(record), record.Type == EnvelopeTypes.Capabilities ? CirclePolicy.GetDescriptions(record) : null);

    /// <summary>Returns the records on which an admin can decide. A slot that was taken down has no record ID.</summary>
    public IEnumerable<(string Slot, string? Id)> ListReviewable(string circleId) =>
        _store
            .ListCircle(circleId)
            .Where(row => row.IsServed && row.Type is not (EnvelopeTypes.Tombstone or EnvelopeTypes.SkillFile or EnvelopeTypes.MemoryVectors))
            .Where(row => !CirclePolicy.ControlTypes.Contains(row.Type))
            .SelectMany(row =>
                row.Type switch
                {
                    EnvelopeTypes.Skill when row.Slot.Split('#') is [var key, var version] => [(key, null), (version, row.ReviewId)],
                    EnvelopeTypes.Capabilities => [(row.ReviewId, row.ReviewId)],
                    _ => new (string Slot, string? Id)[] { (row.Slot, row.ReviewId) },
                }
            )
            .Concat(_store.GetPolicy(circleId).RuledSlots.Select(slot => (Slot: slot, Id: (string?)null)));

    /// <summary>Returns the slots whose takedown is in force.</summary>
    public IEnumerable<string> ListTakenDown(string circleId)
    {
        var policy = _store.GetPolicy(circleId);
        return policy.RuledSlots.Where(policy.IsSlotTakenDown);
    }

    /// <summary>Returns whether an admin has restored a slot, so that other members' outcomes no longer withhold it.</summary>
    public bool IsRestored(string circleId, string slot) => _store.GetPolicy(circleId).IsSlotRestored(slot);

    /// <summary>Approves records by their IDs. A later version of a record needs its own approval.</summary>
    public Task<Reply<Publication>> ApproveAsync(string circleId, IEnumerable<string> ids) =>
        PublishAsync(circleId, SignApprovals(circleId, ids, isUnread: false), confirmations: 1);

    /// <summary>Approves the text that agents receive now. Call this method before turning review on.</summary>
    public Task<Reply<Publication>> ApproveCurrentAsync(string circleId) => PublishAsync(circleId, SignCurrent(circleId));

    /// <summary>Signs the decisions of another admin again. Call this method before that admin becomes an ordinary member, whose decisions are void.</summary>
    public Task<Reply<Publication>> RenewAsync(string circleId, string admin)
    {
        var policy = _store.GetPolicy(circleId);
        var endorsed = _store
            .ListCircle(circleId)
            .Where(row =>
                row is { IsServed: true, Type: EnvelopeTypes.Lesson or EnvelopeTypes.Skill or EnvelopeTypes.MemoryForget }
                && policy.IsEndorsed(row.Id, row.Author)
            );
        List<SignedEnvelope> decisions = [.. policy.GetSlotsRuledBy(admin).Select(slot => SignRuling(circleId, slot, restores: policy.IsSlotRestored(slot)))];
        decisions.AddRange(SignApprovals(circleId, endorsed.Select(row => row.Id), isUnread: false));
        if (policy.Authors is { IsReviewed: true })
        {
            decisions.AddRange(SignCurrent(circleId));
        }

        return PublishAsync(circleId, decisions);
    }

    /// <summary>
    /// Takes down or restores all records that have some slots. A takedown erases them at every member; an author's own copy becomes private.
    /// </summary>
    public Task<Reply<Publication>> RuleAsync(string circleId, IEnumerable<string> slots, bool restores) =>
        PublishAsync(circleId, [.. slots.Distinct().Select(slot => SignRuling(circleId, slot, restores))]);

    /// <summary>Publishes the list of an author's records that this peer holds, and returns its ID for <see cref="CircleAuthors.Former"/>.</summary>
    /// <param name="circleId">The circle's ID.</param>
    /// <param name="author">The peer that is about to lose the right to write.</param>
    public async Task<Reply<string>> ListAcceptedAsync(string circleId, string author)
    {
        // A peer that has left can deliver only its latest lists, so the dispensable records come first.
        var rows = _store
            .ListCircle(circleId)
            .Where(row => row.Author == author && row.Status != RecordStatus.Withheld)
            .OrderBy(row => row.Type != EnvelopeTypes.MemoryVectors);
        var level = SignLists(circleId, rows.Select(row => row.Id), chunk => new RecordList { Records = { chunk } });
        List<SignedEnvelope> lists = [.. level];
        while (level.Count > 1)
        {
            level = SignLists(circleId, level.Select(list => list.Id), chunk => new RecordList { Lists = { chunk } });
            lists.AddRange(level);
        }

        var published = await PublishAsync(circleId, lists, needsAdmin: author != _self).ConfigureAwait(false);
        return published.Refusal is { } refusal ? refusal : level[0].Id;
    }

    /// <summary>Preserves the text of removed authors that had reached this peer, but not the admin that removed them. Any writer can do this.</summary>
    /// <param name="circleId">The circle's ID.</param>
    /// <param name="removedAt">The time of each author's removal, in Unix milliseconds. Later records stay excluded.</param>
    /// <returns>The reason for a failure, or null.</returns>
    public async Task<Refusal?> PreserveAsync(string circleId, IReadOnlyDictionary<string, ulong> removedAt)
    {
        var lists = _store
            .ListWithheld(circleId, CirclePolicy.HeldTypes)
            .Where(row => row.Time.WallMs < removedAt.GetValueOrDefault(row.Author))
            .GroupBy(row => row.Author, row => row.Id)
            .SelectMany(ids => SignLists(circleId, ids, chunk => new RecordList { Records = { chunk }, HeldFor = ids.Key }))
            .ToList();
        return lists.Count == 0 ? null : (await _records.PublishAsync(lists).ConfigureAwait(false)).Refusal;
    }

    private SignedEnvelope SignRuling(string circleId, string slot, bool restores)
    {
        var authors = _store.ListSlot(slot).Where(row => row.Id == slot && row.CircleId == circleId).Select(row => row.Author);
        return _records.Sign(
            EnvelopeTypes.Ruling,
            _store.GetPolicy(circleId).CreateRuling(slot, restores, authors).ToByteArray(),
            Audience.ForCircle(circleId)
        );
    }

    private List<SignedEnvelope> SignCurrent(string circleId) =>
        SignApprovals(circleId, _store.ListText(circleId, RecordStatus.Accepted).Select(row => row.ReviewId), isUnread: true);

    private List<SignedEnvelope> SignApprovals(string circleId, IEnumerable<string> ids, bool isUnread) => SignLists(circleId, ids, chunk => new RecordList
        {
            Records = { chunk },
            Approves = true,
            IsUnread = isUnread,
        });

    private List<SignedEnvelope> SignLists(string circleId, IEnumerable<string> ids, Func<ByteString[], RecordList> create) =>
        [
            .. ids.Select(id => ByteString.CopyFrom(Convert.FromHexString(id)))
                .Chunk(RecordLimits.MaxListedIds)
                .DefaultIfEmpty([])
                .Select(chunk => _records.Sign(EnvelopeTypes.RecordList, create(chunk).ToByteArray(), Audience.ForCircle(circleId))),
        ];

    /// <summary>Returns whether this peer is an admin of a circle.</summary>
    public bool IsAdmin(string circleId) => _store.GetPolicy(circleId).Authors is { } authors && authors.Admins.Contains(_self);

    private async Task<Reply<Publication>> PublishAsync(
        string circleId,
        IReadOnlyList<SignedEnvelope> decisions,
        bool needsAdmin = true,
        int confirmations = Publication.AllMembers
    )
    {
        if (needsAdmin && !IsAdmin(circleId))
        {
            return new Refusal(
                ErrorCodes.OperationDenied,
                "This peer is not an admin of the circle. Call circle.members to list the admins, and ask one of them."
            );
        }

        var reply = await _records.PublishAsync(decisions).ConfigureAwait(false);
        if (!reply.IsRefused)
        {
            await Task.WhenAll(reply.Value.WaitAsync(confirmations), _records.WaitForViewsAsync()).ConfigureAwait(false);
        }

        return reply;
    }
}

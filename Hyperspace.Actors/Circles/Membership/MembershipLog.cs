using System.Collections;
using System.Collections.Immutable;
using System.Security.Cryptography;
using Google.Protobuf;
using Hyperspace.Actors.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;
using static Hyperspace.Contracts.Wire.CircleEntry;

namespace Hyperspace.Actors.Circles.Membership;

/// <summary>A member of a circle, with the profile that it had when it joined.</summary>
internal sealed record AdmittedPeer(string PeerId, bool IsAdmin, MemberProfile Profile);

/// <summary>
/// A circle's membership log: a hash graph of signed entries. The members and the key depend only on the set of entries, not on their order of arrival. A
/// removal wins every conflict (docs/protocol.md, "Circles"). This type is immutable and does no I/O.
/// </summary>
internal sealed class MembershipLog
{
    /// <summary>The size of a circle key, in bytes.</summary>
    public const int KeyBytes = 32;

    // Bounds the size of an entry. The next entry merges any further heads.
    private const int MaxParents = 24;

    // In causal order: every entry comes after its parents.
    private readonly ImmutableList<Node> _nodes;
    private readonly ImmutableDictionary<string, Node> _byId;
    private readonly ImmutableSortedSet<string> _heads;

    private MembershipLog(ImmutableList<Node> nodes, ImmutableDictionary<string, Node> byId, ImmutableSortedSet<string> heads) =>
        (_nodes, _byId, _heads) = (nodes, byId, heads);

    /// <summary>The circle's ID, which is the envelope ID of its first entry.</summary>
    public string Id => _nodes[0].Envelope.Id;

    /// <summary>The name that the creator chose.</summary>
    public string Name => _nodes[0].Entry.Create.Name;

    /// <summary>All entries, parents first.</summary>
    public IEnumerable<SignedEnvelope> Entries => _nodes.Select(node => node.Envelope);

    /// <summary>The current and former members.</summary>
    public IEnumerable<string> Admitted => _nodes.Where(node => node.GrantsMembership).Select(node => node.Subject);

    /// <summary>The number of entries.</summary>
    public int Count => _nodes.Count;

    /// <summary>The current members, in the order in which this log received their admissions.</summary>
    public IReadOnlyList<AdmittedPeer> Members => Current.Members;

    /// <summary>The current circle key, or null if no key is newer than all removals. In that case, a member must rotate the key.</summary>
    public byte[]? Key => Current.Key;

    /// <summary>The keys other than <see cref="Key"/>, newest first.</summary>
    public IEnumerable<byte[]> EarlierKeys =>
        _nodes
            .Reverse()
            .Select(node => node.Entry.Create?.Key ?? node.Entry.Rotate)
            .Where(key => !key.IsEmpty && !key.Span.SequenceEqual(Key))
            .Select(key => key.ToByteArray());

    /// <summary>The time at which an admin turned on the review of lessons, in Unix milliseconds, or null if review is off.</summary>
    public ulong? ReviewSinceMs => Current.GetReviewStart();

    /// <summary>The peer IDs of the lesson reviewers: the current admins, and former admins that are no longer members.</summary>
    public IReadOnlyList<string> Reviewers => Current.GetReviewers();

    /// <summary>The number of members that were removed by another peer.</summary>
    public int RemovalCount => _nodes.Count(node => node.IsRemoval && node.Subject != node.Author);

    /// <summary>A hash that is equal for two logs only if they have the same entries.</summary>
    public byte[] Digest => field ??= SHA256.HashData(Convert.FromHexString(string.Concat(_heads)));

    private View Current => field ??= new View([.. _nodes]);

    /// <summary>Starts a log from its first entry. Returns null if the entry does not create a circle.</summary>
    public static MembershipLog? Start(SignedEnvelope first)
    {
        if (Parse(first) is not { ActionCase: ActionOneofCase.Create, Parents.Count: 0, Create.Key.Length: KeyBytes } entry)
        {
            return null;
        }

        var node = new Node(first, entry, 0, new BitArray(0));
        return new MembershipLog(
            [node],
            ImmutableDictionary<string, Node>.Empty.Add(first.Id, node),
            ImmutableSortedSet.Create(StringComparer.Ordinal, first.Id)
        );
    }

    /// <summary>Returns whether the log contains an entry.</summary>
    public bool Contains(string entryId) => _byId.ContainsKey(entryId);

    /// <summary>Returns a current member, or null if the peer is not a member.</summary>
    public AdmittedPeer? FindMember(string peerId) => Current.FindMember(peerId);

    /// <summary>Returns whether a peer is or was a member.</summary>
    public bool HasAdmitted(string peerId) => Current.HasAdmitted(peerId);

    /// <summary>Makes an unsigned entry a successor of the log's latest entries.</summary>
    public CircleEntry WithParents(CircleEntry entry)
    {
        // Removals first, because a new key is valid only if it follows all of them.
        var heads = _heads.OrderByDescending(id => _nodes.Count(node => node.IsRemoval && (node == _byId[id] || _byId[id].Follows(node))));
        entry.Parents.AddRange(heads.Take(MaxParents).Select(id => ByteString.CopyFrom(Convert.FromHexString(id))));
        return entry;
    }

    /// <summary>Adds the entries that are new and valid. Parents must come before their children.</summary>
    public MembershipLog Merge(IEnumerable<SignedEnvelope> entries)
    {
        var parsed = entries.Where(envelope => !Contains(envelope.Id)).Select(envelope => (Envelope: envelope, Entry: Parse(envelope))).ToList();
        var endorsed = FindEndorsed(parsed);
        return parsed.Aggregate(this, (log, next) => log.Append(next.Envelope, next.Entry, endorsed.Contains(next.Envelope.Id)));
    }

    /// <summary>
    /// Merges entries from another peer. The sender must be a member before or after the merge, so that a removed admin cannot deliver backdated entries.
    /// </summary>
    public MembershipLog MergeFrom(string sender, IEnumerable<SignedEnvelope> entries)
    {
        if (FindMember(sender) is not null)
        {
            return Merge(entries);
        }

        var merged = Merge(entries.Where(entry => !Contains(entry.Id)).Take(CircleLimits.MaxEntriesFromNonMember));
        return merged.FindMember(sender) is null ? this : merged;
    }

    /// <summary>Returns the entries that a peer may read. A former member may read only the entries up to its removal, so it learns no later key.</summary>
    public IEnumerable<SignedEnvelope> GetEntriesFor(string peerId) =>
        FindMember(peerId) is not null ? Entries
        : Current.FindRemovalOf(peerId) is { } removal ? _nodes.Where(node => node == removal || removal.Follows(node)).Select(node => node.Envelope)
        : [];

    // The entries on which another member has built. They are exempt from the flood limits, or a flooding member could make peers reject its removal.
    private HashSet<string> FindEndorsed(List<(SignedEnvelope Envelope, CircleEntry? Entry)> entries)
    {
        var (endorsers, endorsed) = (new Dictionary<string, HashSet<string>>(), new HashSet<string>());
        foreach (var (envelope, entry) in Enumerable.Reverse(entries))
        {
            var (author, members) = (envelope.Author.ToString(), endorsers.GetValueOrDefault(envelope.Id, []));
            if (members.Any(member => member != author))
            {
                endorsed.Add(envelope.Id);
            }

            if (FindMember(author) is not null)
            {
                members.Add(author);
            }

            foreach (var parent in GetParentIds(entry))
            {
                endorsers.TryAdd(parent, []);
                endorsers[parent].UnionWith(members);
            }
        }

        return endorsed;
    }

    private static List<string> GetParentIds(CircleEntry? entry) => [.. entry?.Parents.Select(id => Convert.ToHexStringLower(id.Span)) ?? []];

    private MembershipLog Append(SignedEnvelope envelope, CircleEntry? entry, bool isEndorsed)
    {
        if (Contains(envelope.Id) || Count >= CircleLimits.MaxLogEntries || entry is not { Parents.Count: > 0 })
        {
            return this;
        }

        var parentIds = GetParentIds(entry);
        if (!parentIds.TrueForAll(Contains))
        {
            return this;
        }

        var ancestors = new BitArray(Count);
        foreach (var parent in parentIds.Select(id => _byId[id]))
        {
            ancestors.Or(new BitArray(parent.Ancestors) { Length = Count }).Set(parent.Index, true);
        }

        var node = new Node(envelope, entry, Count, ancestors);
        if (!isEndorsed && IsFlood(node))
        {
            return this;
        }

        // An entry is authorized by its ancestors only, so every peer reaches the same verdict.
        var past = ancestors.HasAllSet() ? Current : new View([.. _nodes.Where(node.Follows)]);
        return IsAuthorized(node, past) ? new MembershipLog(_nodes.Add(node), _byId.Add(envelope.Id, node), _heads.Except(parentIds).Add(envelope.Id)) : this;
    }

    // An honest peer's entries follow each other, except after it is restored from a backup. The second half of the log is reserved for removals.
    private bool IsFlood(Node node) =>
        _nodes.Count(other => other.Author == node.Author && !node.Follows(other)) >= CircleLimits.MaxConcurrentEntries
        || (Count >= CircleLimits.MaxLogEntries / 2 && (node.GrantsMembership || node.GrantsAdmin || node.SetsReview));

    private static bool IsAuthorized(Node node, View past) =>
        past.FindMember(node.Author) is { } author
        && node.Entry.ActionCase switch
        {
            ActionOneofCase.Admit => author.IsAdmin && IsCanonicalPeerId(node.Subject) && past.FindMember(node.Subject) is null,
            ActionOneofCase.Promote => author.IsAdmin && past.FindMember(node.Subject) is { IsAdmin: false },
            ActionOneofCase.Remove => (author.IsAdmin || node.Subject == node.Author) && past.HasAdmitted(node.Subject),
            ActionOneofCase.Rotate => node.Entry.Rotate.Length == KeyBytes && past.Key is null,
            ActionOneofCase.ReviewLessons => author.IsAdmin,
            _ => false,
        };

    private static bool IsCanonicalPeerId(string text) => Libp2p.PeerId.TryParse(text, out var peer) && peer.ToString() == text;

    private static CircleEntry? Parse(SignedEnvelope envelope)
    {
        try
        {
            return envelope is { Type: EnvelopeTypes.CircleEntry, Bytes.Length: <= CircleLimits.MaxEntryBytes }
                ? Parser.ParseFrom(envelope.Payload.Span)
                : null;
        }
        catch (InvalidProtocolBufferException)
        {
            return null;
        }
    }

    private sealed class Node(SignedEnvelope envelope, CircleEntry entry, int index, BitArray ancestors)
    {
        public SignedEnvelope Envelope => envelope;

        public CircleEntry Entry => entry;

        public int Index => index;

        // One bit for each earlier index. Never modified after construction.
        public BitArray Ancestors => ancestors;

        public string Author => envelope.Author.ToString();

        public string Subject =>
            entry.ActionCase switch
            {
                ActionOneofCase.Admit => entry.Admit.PeerId,
                ActionOneofCase.Promote => entry.Promote,
                ActionOneofCase.Remove => entry.Remove,
                _ => Author,
            };

        public bool IsRemoval => entry.ActionCase == ActionOneofCase.Remove;

        public bool SetsReview => entry.ActionCase == ActionOneofCase.ReviewLessons;

        public bool GrantsMembership => entry.ActionCase is ActionOneofCase.Create or ActionOneofCase.Admit;

        public bool GrantsAdmin => entry.ActionCase is ActionOneofCase.Create or ActionOneofCase.Promote;

        public bool Follows(Node other) => other.Index < ancestors.Length && ancestors[other.Index];
    }

    /// <summary>The members and the key that result from a causally closed set of entries.</summary>
    private sealed class View
    {
        private readonly Node[] _nodes;
        private readonly ILookup<string, Node> _removals;
        private readonly ILookup<string, Node> _grants;

        // Grants that are void because their author was removed concurrently, with the removal that caused it.
        private readonly Dictionary<Node, Node> _voided = [];
        private readonly Dictionary<string, AdmittedPeer> _members;

        public View(Node[] nodes)
        {
            _nodes = nodes;
            _removals = nodes.Where(node => node.IsRemoval).ToLookup(node => node.Subject);
            _grants = nodes.Where(node => node.GrantsMembership || node.GrantsAdmin).ToLookup(node => node.Subject);
            foreach (var grant in nodes.Skip(1).Where(node => node.GrantsMembership || node.GrantsAdmin))
            {
                if (FindVoidingRemoval(grant) is { } removal)
                {
                    _voided.Add(grant, removal);
                }
            }

            Members =
            [
                .. from grants in _grants
                let active = grants.Where(grant => !_voided.ContainsKey(grant) && _removals[grants.Key].All(grant.Follows)).ToList()
                let admission = active.Where(grant => grant.GrantsMembership).MinBy(grant => grant.Envelope.Id, StringComparer.Ordinal)
                where admission is not null
                let profile = admission.Entry.Admit?.Profile ?? admission.Entry.Create?.Profile ?? new MemberProfile()
                select new AdmittedPeer(grants.Key, active.Exists(grant => grant.GrantsAdmin), profile),
            ];
            _members = Members.ToDictionary(member => member.PeerId);
            var removals = nodes.Where(node => node.IsRemoval).Reverse().ToList();
            var key = nodes
                .Where(node => node.Entry.ActionCase is ActionOneofCase.Create or ActionOneofCase.Rotate && removals.TrueForAll(node.Follows))
                .MinBy(node => node.Envelope.Id, StringComparer.Ordinal);
            Key = (key?.Entry.Create?.Key ?? key?.Entry.Rotate)?.ToByteArray();
        }

        public IReadOnlyList<AdmittedPeer> Members { get; }

        public byte[]? Key { get; }

        public AdmittedPeer? FindMember(string peerId) => _members.GetValueOrDefault(peerId);

        public bool HasAdmitted(string peerId) => _grants.Contains(peerId);

        // Among concurrent settings, review wins.
        public ulong? GetReviewStart()
        {
            var settings = _nodes.Where(node => node.SetsReview && FindVoidingRemoval(node) is null).ToList();
            return settings
                .Where(node => node.Entry.ReviewLessons && !settings.Exists(later => later.Follows(node)))
                .Min(node => (ulong?)node.Envelope.Time.WallMs);
        }

        public IReadOnlyList<string> GetReviewers() =>
            [
                .. _grants
                    .Where(grants => FindMember(grants.Key)?.IsAdmin ?? grants.Any(grant => grant.GrantsAdmin && !_voided.ContainsKey(grant)))
                    .Select(grants => grants.Key),
            ];

        // The first removal that ends the peer's latest admission. A key that follows such a removal is never among its ancestors.
        public Node? FindRemovalOf(string peerId) =>
            _grants[peerId].LastOrDefault(grant => grant.GrantsMembership) is { } admission
                ? _nodes.FirstOrDefault(node =>
                    node.IsRemoval && ((node.Subject == peerId && !admission.Follows(node)) || node == _voided.GetValueOrDefault(admission))
                )
                : null;

        private Node? FindVoidingRemoval(Node grant)
        {
            var removals = _removals[grant.Author];
            if (removals.FirstOrDefault(removal => !removal.Follows(grant) && !grant.Follows(removal)) is { } concurrent)
            {
                return concurrent;
            }

            // The grants under which the author acted. If they turn out to be void, so is this one.
            var held = _grants[grant.Author].Where(own => grant.Follows(own) && removals.Where(grant.Follows).All(own.Follows)).ToList();
            var valid = held.FindAll(own => !_voided.ContainsKey(own));
            return valid.Exists(own => own.GrantsMembership) && valid.Exists(own => own.GrantsAdmin) ? null : _voided[held.First(_voided.ContainsKey)];
        }
    }
}

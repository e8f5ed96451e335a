using System.Numerics;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Wire;
using static Hyperspace.Contracts.Wire.CircleEntry;

namespace Hyperspace.Actors.Network.Circles.Membership;

/// <summary>An entry of a <see cref="MembershipLog"/>, with the meaning that its ancestors give it. This type is immutable.</summary>
internal sealed class LogEntry
{
    // Every index below _prefix is an ancestor, and _others has one bit for each further index. Without concurrency, this takes constant space.
    private readonly int _prefix;
    private readonly BigInteger _others;

    public LogEntry(SignedEnvelope envelope, CircleEntry content, int index, IReadOnlyList<LogEntry> parents)
    {
        Envelope = envelope;
        Content = content;
        Index = index;
        Parents = parents;
        Author = envelope.Author.ToString();
        var ancestors = CollectAncestors(parents);
        _prefix = (int)BigInteger.TrailingZeroCount(ancestors + 1);
        _others = ancestors >> _prefix;
        Depth = parents.Select(parent => parent.Depth + 1).DefaultIfEmpty().Max();

        Before = ConflictRules.Resolve(parents);
        Change = content.Create?.Founder ?? ReadRoleChange(content);
        Actor = Before.Find(Author);
        Target = Before.Find(Subject);
    }

    public SignedEnvelope Envelope { get; }

    public string Id => Envelope.Id;

    public string Author { get; }

    public CircleEntry Content { get; }

    /// <summary>The position in this peer's copy of the log. Other peers may have another order.</summary>
    public int Index { get; }

    /// <summary>The length of the longest path to the first entry, which is the same on every peer.</summary>
    public int Depth { get; }

    public IReadOnlyList<LogEntry> Parents { get; }

    /// <summary>The state that the ancestors produce.</summary>
    public Roster Before { get; }

    /// <summary>The state that this entry and its ancestors produce.</summary>
    public Roster After => field ??= Before.Apply([this], [], []);

    /// <summary>The change of a peer's role, or null for an entry of another kind.</summary>
    public Types.Member? Change { get; }

    /// <summary>The ID of the peer whose role changes, or an empty string.</summary>
    public string Subject => Change?.PeerId ?? "";

    /// <summary>The subject's new role.</summary>
    public CircleRole Role => (CircleRole)(Change?.Role ?? 0);

    /// <summary>The author's state before this entry.</summary>
    public AdmittedPeer? Actor { get; }

    /// <summary>The subject's state before this entry.</summary>
    public AdmittedPeer? Target { get; }

    /// <summary>The number of the subject's admission to which this entry applies.</summary>
    public int Epoch => (Target?.Epoch ?? 0) + (IsAdmission ? 1 : 0);

    /// <summary>The entry that issued the ticket that this entry redeems, or null.</summary>
    public LogEntry? Ticket => IsAdmission ? Before.Tickets.GetValueOrDefault(Change!.Ticket) : null;

    public bool IsAdmission => Change?.Profile is not null;

    public bool IsRemoval => Change is not null && Role == CircleRole.None;

    public bool IsDeparture => IsRemoval && Subject == Author;

    /// <summary>Whether the entry removes a device whose owner stays in the circle.</summary>
    public bool IsRetirement => IsRemoval && Change!.IsRetired;

    /// <summary>Whether the recovery key signed the entry.</summary>
    public bool IsRecovery => Author == Before.Recovery;

    /// <summary>Whether the entry lowers a member's role, which voids that member's concurrent actions.</summary>
    public bool IsDemotion => !IsAdmission && Role < Target?.Role;

    /// <summary>Whether the entry can end a peer's access, so that the circle needs a new key.</summary>
    public bool IsRevocation => IsRemoval || IsDemotion || Content.HasRevoke || Content.HasRecovery;

    /// <summary>Whether a later version defines the entry's kind or role.</summary>
    public bool IsUnknown => Change is null && Content.ActionCase is ActionOneofCase.None or ActionOneofCase.Member;

    /// <summary>Whether the entry is valid only if its author is an admin.</summary>
    public bool NeedsAdmin => Actor?.Role == CircleRole.Admin && !IsDeparture && !Content.HasKey;

    /// <summary>Whether an ordinary member issues or honors a ticket with this entry, which is valid only while that member has a seat.</summary>
    public bool NeedsSeat => !NeedsAdmin && !IsRecovery && (Ticket is not null || Content.Ticket is not null);

    /// <summary>Returns whether another entry is an ancestor of this entry.</summary>
    public bool Follows(LogEntry other)
    {
        if (other.Index < _prefix)
        {
            return true;
        }

        var bit = other.Index - _prefix;
        return !(_others >> bit).IsEven;
    }

    /// <summary>Returns whether another entry is this entry or an ancestor of it.</summary>
    public bool Includes(LogEntry other) => other == this || Follows(other);

    /// <summary>Returns whether this entry revokes a ticket by naming the ticket or by demoting its issuer.</summary>
    public bool Withdraws(LogEntry ticket)
    {
        if (Names(ticket))
        {
            return true;
        }

        var demotesIssuer = IsDemotion && Subject == ticket.Author && !ticket.Follows(this);
        var sparesTicket = IsRetirement && Follows(ticket);
        return demotesIssuer && !sparesTicket;
    }

    /// <summary>Returns whether this entry revokes a ticket. A removed person may hold any ticket, so the removal revokes all of them.</summary>
    public bool Revokes(LogEntry ticket) => Withdraws(ticket) || (!IsRetirement && Bars(Subject, ticket));

    /// <summary>Returns whether this entry keeps one peer from using a ticket. A removed peer returns only with a later ticket.</summary>
    public bool Bars(string peerId, LogEntry ticket) => IsRemoval && !IsDeparture && Subject == peerId && !ticket.Follows(this);

    /// <summary>Returns whether neither of two entries includes the other.</summary>
    public bool IsConcurrentWith(LogEntry other) => !Includes(other) && !other.Follows(this);

    /// <summary>Returns whether the ancestors permit this entry. Every peer reaches the same verdict.</summary>
    public bool IsAuthorized()
    {
        if (IsRecovery)
        {
            return IsValidAdmission() && Content.Member is { Role: (uint)CircleRole.Admin, ExpiresS: 0, Ticket.IsEmpty: true };
        }

        // One ticket yields any number of guests, which could fill the log together.
        if (Actor is not { Role: > CircleRole.None, IsGuest: false })
        {
            return false;
        }

        if (IsUnknown)
        {
            return NeedsAdmin || Before.UnknownEntries.Count(e => e.Author == Author) < CircleLimits.MaxUnknownEntries;
        }

        return Content.ActionCase switch
        {
            ActionOneofCase.Key => Content.Key.Length == MembershipLog.KeyBytes && Before.Key is null,
            ActionOneofCase.Member => IsAdmission ? MayAdmit() : MayChangeRole(),
            ActionOneofCase.Ticket => MayIssueTicket(),
            ActionOneofCase.Revoke => MayRevokeTicket(),
            ActionOneofCase.Review => NeedsAdmin,
            ActionOneofCase.Recovery => MayReplaceRecoveryKey(),
            _ => false,
        };
    }

    // Returns a bit set with the indexes of the parents and of all their ancestors.
    private static BigInteger CollectAncestors(IReadOnlyList<LogEntry> parents)
    {
        var bits = BigInteger.Zero;
        foreach (var parent in parents)
        {
            // Shifts the parent's other ancestors into place, and sets all bits below them.
            var ancestors = ((parent._others + 1) << parent._prefix) - 1;
            bits |= ancestors | (BigInteger.One << parent.Index);
        }

        return bits;
    }

    // A role above Admin belongs to a later version, and changes nothing here.
    private static Types.Member? ReadRoleChange(CircleEntry content) => content.Member is { Role: <= (uint)CircleRole.Admin } member ? member : null;

    // A member could otherwise revoke any ticket, by backdating a ticket of its own with the same key.
    private bool Names(LogEntry ticket) => Content.Revoke == ticket.Content.Ticket.Key && (NeedsAdmin || Before.Tickets[Content.Revoke] == ticket);

    private bool IsValidAdmission()
    {
        if (!IsAdmission || Subject == Before.Recovery)
        {
            return false;
        }

        return Libp2p.PeerId.TryParse(Subject, out var peer) && peer.ToString() == Subject;
    }

    private bool MayAdmit()
    {
        if (!IsValidAdmission() || Ticket is not { } ticket)
        {
            return false;
        }

        if (Role is not (CircleRole.Reader or CircleRole.Member) || Target is { HasSeat: true })
        {
            return false;
        }

        return NeedsAdmin || AdmissionRules.MayMemberSign(Before, ticket, Change!);
    }

    private bool MayChangeRole()
    {
        if (IsRemoval)
        {
            return IsDeparture || (NeedsAdmin && Target is not null);
        }

        return NeedsAdmin && Subject != Author && Target is { HasSeat: true };
    }

    private bool MayIssueTicket() =>
        Content.Ticket.Key.Length == Tickets.KeyBytes
        && !Before.Tickets.ContainsKey(Content.Ticket.Key)
        && (NeedsAdmin || AdmissionRules.MayMemberIssue(Before, Actor!, Content.Ticket));

    private bool MayRevokeTicket() =>
        Before.Tickets.TryGetValue(Content.Revoke, out var ticket)
        && Before.FindRevocation(ticket) is null
        && (NeedsAdmin || AdmissionRules.MayMemberRevoke(Actor!, ticket));

    // A member's own key would turn all its entries into recoveries.
    private bool MayReplaceRecoveryKey() => NeedsAdmin && Before.Find(Content.Recovery) is null;
}

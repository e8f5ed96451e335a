using System.Collections.Immutable;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Network.Circles.Membership;

/// <summary>Provides thread-safe access to the latest circle state, profiles and guests, and keeps the directory and the record store up to date.</summary>
internal sealed class CurrentCircles(string self, PeerDirectory directory, RecordExchange records, TimeProvider time)
{
    private readonly Lock _gate = new();
    private volatile CirclesState _state = new(self);
    private volatile ImmutableDictionary<(string CircleId, string PeerId), MemberProfile> _profiles = [];

    private volatile ImmutableDictionary<string, string[]> _takenDownAuthors = [];

    // The connected guests, each with its pass if it is a reader.
    private volatile ImmutableDictionary<(string CircleId, string PeerId), SignedEnvelope?> _guests = [];

    /// <summary>The latest persisted state, at the present time.</summary>
    public CirclesState State => _state with { Now = time.GetUtcNow() };

    /// <summary>Replaces the state.</summary>
    public void Update(CirclesState state)
    {
        lock (_gate)
        {
            state = state with { Now = time.GetUtcNow() };
            var blocked = state.Relations.Where(peer => peer.Value == PeerRelation.Blocked).Select(peer => peer.Key).ToHashSet();
            var joined = state.Circles.Where(circle => !circle.HasLeft);
            records.SetCircles(joined.Select(circle => GetAuthors(state, circle, blocked)));
            _state = state;
            UpdateDirectory();
        }
    }

    /// <summary>Records the profile that a member published in a circle.</summary>
    public void Update(string circleId, string peerId, MemberProfile profile)
    {
        lock (_gate)
        {
            var previous = FindProfile(circleId, peerId);
            _profiles = _profiles.SetItem((circleId, peerId), profile);
            if (previous is not null && previous.DisplayName != profile.DisplayName)
            {
                UpdateDirectory();
            }
        }
    }

    /// <summary>Applies the circles' takedowns to the directory.</summary>
    public void UpdateTakedowns(RecordStore store)
    {
        lock (_gate)
        {
            var before = _takenDownAuthors;
            _takenDownAuthors = _state.Circles.ToImmutableDictionary(c => c.Id, c => store.GetPolicy(c.Id).TakenDownAuthors.Distinct().Order().ToArray());
            if (_takenDownAuthors.Any(circle => !circle.Value.SequenceEqual(before.GetValueOrDefault(circle.Key, []))))
            {
                UpdateDirectory();
            }
        }
    }

    /// <summary>Starts serving a connected peer if it is a guest of a circle, according to the log or to its pass.</summary>
    public void AddGuest(LocalCircle circle, string peerId, SignedEnvelope? pass)
    {
        lock (_gate)
        {
            var isNew = _guests.TryGetValue((circle.Id, peerId), out var known)
                ? known?.Id != pass?.Id
                : _guests.Keys.Count(guest => guest.CircleId == circle.Id) < CircleLimits.MaxConnectedGuests;
            if (isNew && circle.FindMember(peerId, pass, time.GetUtcNow()) is { IsGuest: true })
            {
                _guests = _guests.SetItem((circle.Id, peerId), pass);
                UpdateDirectory();
            }
        }
    }

    /// <summary>Forgets the guests that have disconnected, and ends the memberships that have expired, including this peer's own.</summary>
    public void DropGuests(Func<string, bool> isConnected)
    {
        lock (_gate)
        {
            var before = _guests;
            var now = time.GetUtcNow();
            _guests = before.RemoveRange(before.Keys.Where(guest => !isConnected(guest.PeerId)));
            if (_guests != before || HasExpiredMember(now))
            {
                Update(_state);
            }
        }
    }

    /// <summary>Returns the pass that a guest reader has presented, or null.</summary>
    public SignedEnvelope? GetPass(LocalCircle circle, string peerId) => peerId == self ? circle.Pass : _guests.GetValueOrDefault((circle.Id, peerId));

    /// <summary>Returns a circle's members, followed by the guests that are connected.</summary>
    public IEnumerable<AdmittedPeer> GetMembers(LocalCircle circle)
    {
        var present = _guests.Keys.Where(guest => guest.CircleId == circle.Id).Select(guest => guest.PeerId).Append(self);
        var guests = present.Select(id => FindMember(circle, id)).OfType<AdmittedPeer>().Where(peer => peer.IsGuest);
        return circle.Log.Roster.Members.Concat(guests);
    }

    /// <summary>Returns a member's latest profile, or its profile at the time it joined.</summary>
    public MemberProfile GetProfile(LocalCircle circle, AdmittedPeer member) =>
        MemberProfiles.Clean(_profiles.GetValueOrDefault((circle.Id, member.PeerId), member.Admission.Profile));

    /// <summary>Returns the names of a circle's current and former members.</summary>
    public CircleNames GetNames(LocalCircle circle) =>
        new(circle.Log.Roster, _profiles.Where(p => p.Key.CircleId == circle.Id).Select(p => (p.Key.PeerId, p.Value)));

    /// <summary>Returns whether a peer may receive a circle's records: it is a member or an unexpired guest, and is not blocked.</summary>
    public bool IsMember(LocalCircle circle, string peerId) => FindMember(circle, peerId) is not null && directory.GetRelation(peerId) != PeerRelation.Blocked;

    /// <summary>Returns the view of a circle, without the details of its synchronization.</summary>
    public CircleView ToView(LocalCircle circle)
    {
        var state = State;
        var names = GetNames(circle);
        var folders = state.Defaults.Where(setting => setting.Value.Audience.CircleId == circle.Id).Select(setting => setting.Key).Order().ToList();
        var admitted = state.IsActive(circle) ? GetMembers(circle) : [];
        var members = admitted.Select(member => ToMemberView(circle, member, names)).ToList();

        // The empty folder stands for the peer's default.
        var isChosenDefault = folders.Remove("");
        var isDefault = (isChosenDefault || state.ImplicitDefault == circle.Id) && members.Count > 0;
        return new CircleView(circle.Id, circle.Name, members, isDefault, circle.SharesResults, folders)
        {
            IsReviewed = circle.Log.Roster.IsReviewed,
            TakenDownAuthors = _takenDownAuthors.GetValueOrDefault(circle.Id, []),
            NeedsUpgrade = circle.Log.Roster.NeedsUpgrade,
            Predecessor = circle.Predecessor,
            IsFirst = state.KeptCircle == circle.Id,
        };
    }

    /// <summary>Returns the view of all circles that this peer has not left, with the trusted and blocked peers.</summary>
    public CircleList ToList(Func<LocalCircle, CircleView> toView)
    {
        var state = _state;
        List<string> GetPeers(PeerRelation relation) => [.. state.Relations.Where(peer => peer.Value == relation).Select(peer => peer.Key).Order()];
        return new CircleList([.. state.Circles.Where(c => !c.HasLeft).Select(toView)], GetPeers(PeerRelation.Trusted), GetPeers(PeerRelation.Blocked));
    }

    private static CircleAuthors GetAuthors(CirclesState state, LocalCircle circle, HashSet<string> blocked)
    {
        if (!state.IsActive(circle))
        {
            return new CircleAuthors(circle.Id);
        }

        return circle.Log.Roster.GetAuthors(circle.Id) with
        {
            Blocked = blocked,
        };
    }

    private bool HasExpiredMember(DateTimeOffset now) => directory.Copy.Circles.Circles.Any(circle => circle.Members.Any(member => member.ExpiresAt <= now));

    private CircleMemberView ToMemberView(LocalCircle circle, AdmittedPeer member, CircleNames names)
    {
        var name = names.GetName(member.PeerId) ?? member.Name;
        DateTimeOffset? expiresAt = member.IsGuest ? Tickets.ToTime(member.Admission.ExpiresS) : null;
        var person = names.GetName(member.Person) ?? name;
        return new CircleMemberView(member.PeerId, name, member.Role, person, GetProfile(circle, member).Version, expiresAt);
    }

    private MemberProfile? FindProfile(string circleId, string peerId)
    {
        if (_state.Find(circleId) is not { } circle || circle.Log.Roster.Find(peerId) is not { } member)
        {
            return null;
        }

        return GetProfile(circle, member);
    }

    private AdmittedPeer? FindMember(LocalCircle circle, string peerId) => circle.FindMember(peerId, GetPass(circle, peerId), time.GetUtcNow());

    private void UpdateDirectory()
    {
        var list = ToList(ToView);
        var active = list.Circles.Where(circle => circle.Members.Count > 0).ToList();

        // A folder whose circle is gone must not fall back to the default circle.
        var bindings = _state
            .Defaults.Values.Where(b => b.Folder.Length > 0 || b.Audience.IsPrivate)
            .Select(b => active.Exists(c => c.Id == b.Audience.CircleId) ? b : b with { Audience = Audience.Private });
        directory.Update(
            new DirectoryCopy(list with { Circles = active }, [.. bindings])
            {
                Names = State.Active.ToDictionary(circle => circle.Id, GetNames),
                LostCircles = [.. list.Circles.Where(circle => circle.Members.Count == 0).Select(circle => circle.Name)],
            }
        );
    }
}

using System.Collections.Immutable;
using Hyperspace.Actors.Records;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Circles.Membership;

/// <summary>Provides thread-safe access to the latest circle state and member profiles, and keeps the <see cref="PeerDirectory"/> up to date.</summary>
internal sealed class CurrentCircles(string self, PeerDirectory directory, RecordExchange records)
{
    private readonly Lock _gate = new();
    private volatile CirclesState _state = new(self);
    private volatile ImmutableDictionary<(string CircleId, string PeerId), MemberProfile> _profiles = [];

    /// <summary>The latest persisted state.</summary>
    public CirclesState State => _state;

    /// <summary>Replaces the state.</summary>
    public void Update(CirclesState state)
    {
        lock (_gate)
        {
            records.SetCircles(state.Circles.Where(circle => !circle.HasLeft).Select(circle => GetAuthors(state, circle)));
            _state = state;
            UpdateDirectory();
        }
    }

    /// <summary>Records the profile that a member published in a circle.</summary>
    public void Update(string circleId, string peerId, MemberProfile profile)
    {
        lock (_gate)
        {
            var previous = _state.Find(circleId) is { } circle && circle.Log.FindMember(peerId) is { } member ? GetProfile(circle, member) : null;
            _profiles = _profiles.SetItem((circleId, peerId), profile);
            if (previous is not null && previous.DisplayName != profile.DisplayName)
            {
                UpdateDirectory();
            }
        }
    }

    /// <summary>Returns a member's latest profile, or its profile at the time it joined.</summary>
    public MemberProfile GetProfile(LocalCircle circle, AdmittedPeer member) =>
        MemberProfiles.Clean(_profiles.GetValueOrDefault((circle.Id, member.PeerId), member.Profile));

    /// <summary>Returns whether a peer is a member of a circle and is not blocked.</summary>
    public bool IsMember(LocalCircle circle, string peerId) =>
        circle.Log.FindMember(peerId) is not null && directory.GetRelation(peerId) != PeerRelation.Blocked;

    /// <summary>Returns the view of a circle for callers.</summary>
    public CircleView ToView(LocalCircle circle)
    {
        var state = _state;
        var folders = state.Defaults.Where(setting => setting.Value.Audience.CircleId == circle.Id).Select(setting => setting.Key).Order().ToList();
        var members = state.IsActive(circle) ? circle.Log.Members : [];
        return new CircleView(
            circle.Id,
            circle.Name,
            [.. members.Select(member => new CircleMemberView(member.PeerId, GetProfile(circle, member).DisplayName, member.IsAdmin))],
            (folders.Remove("") || state.ImplicitDefault == circle.Id) && members.Count > 0,
            circle.SharesResults,
            folders
        )
        {
            ReviewSinceMs = circle.Log.ReviewSinceMs,
            Reviewers = circle.Log.Reviewers,
        };
    }

    /// <summary>Returns the view of all circles that this peer has not left, with the trusted and blocked peers.</summary>
    public CircleList ToList()
    {
        var state = _state;
        List<string> GetPeers(PeerRelation relation) => [.. state.Relations.Where(peer => peer.Value == relation).Select(peer => peer.Key).Order()];
        return new CircleList([.. state.Circles.Where(c => !c.HasLeft).Select(ToView)], GetPeers(PeerRelation.Trusted), GetPeers(PeerRelation.Blocked));
    }

    private static CircleAuthors GetAuthors(CirclesState state, LocalCircle circle) =>
        !state.IsActive(circle)
            ? new(circle.Id)
            : new(circle.Id)
            {
                Writers = circle.Log.Admitted.ToHashSet(),
                Admins = circle.Log.Reviewers.ToHashSet(),
                Blocked = state.Relations.Where(peer => peer.Value == PeerRelation.Blocked).Select(peer => peer.Key).ToHashSet(),
                IsReviewed = circle.Log.ReviewSinceMs is not null,
            };

    private void UpdateDirectory()
    {
        var list = ToList();
        var active = list.Circles.Where(circle => circle.Members.Count > 0).ToList();

        // A folder whose circle is gone must not fall back to the default circle.
        var bindings = _state
            .Defaults.Values.Where(b => b.Folder.Length > 0 || b.Audience.IsPrivate)
            .Select(b => active.Exists(c => c.Id == b.Audience.CircleId) ? b : b with { Audience = Audience.Private });
        directory.Update(new DirectoryCopy(list with { Circles = active }, [.. bindings]));
    }
}

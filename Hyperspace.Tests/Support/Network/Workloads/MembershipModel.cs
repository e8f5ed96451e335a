using Hyperspace.Client.Api;

namespace Hyperspace.Tests.Network.Workloads;

/// <summary>Two admins admit and remove two other peers, which can also leave. Every peer must end with the member list that these requests produce.</summary>
internal sealed class MembershipModel(Workload workload, TestPeer member, TestPeer stranger) : IWorkloadModel
{
    private const string Circle = TestNetwork.CircleName;

    private readonly HashSet<TestPeer> _members = [.. workload.Admins, member];

    // A peer's membership changes at most once in a round, so that the result does not depend on how concurrent changes are ordered.
    private readonly HashSet<TestPeer> _changing = [];
    private readonly Dictionary<TestPeer, Func<Task<bool>>> _unacknowledged = [];
    private readonly HashSet<(TestPeer Admin, TestPeer Removed)> _reported = [];

    /// <summary>Raised before a peer tries to join.</summary>
    public event Action<TestPeer>? Joining;

    /// <summary>Raised before a member tries to leave or is removed.</summary>
    public event Action<TestPeer>? Leaving;

    public int Weight => 1;

    /// <summary>The members after all requested changes.</summary>
    public IReadOnlySet<TestPeer> Expected => _members;

    public string FirstRecoveryKey { get; private set; } = "";

    /// <summary>Returns the peers that may receive an author's next record. During a round, only the admin that reported a removal must know of it.</summary>
    public IEnumerable<TestPeer> GetReaders(TestPeer author) => _members.Union(_changing).Where(peer => !_reported.Contains((author, peer)));

    /// <summary>Records a join between rounds.</summary>
    public void Add(TestPeer peer)
    {
        _members.Add(peer);
        Joining?.Invoke(peer);
    }

    /// <summary>Records a removal between rounds. The peers' texts must stay, and they must receive no later text.</summary>
    public void Remove(IEnumerable<TestPeer> peers) => _members.ExceptWith(peers);

    /// <summary>Returns whether a peer has been a member since the round began.</summary>
    public bool IsSettled(TestPeer peer) => _members.Contains(peer) && !_changing.Contains(peer);

    /// <summary>
    /// One admin removes the other's stolen device, while the thief acts at the members that have not learned of that. All the thief's actions must become
    /// void, except that the two admins can remove each other. The recovery key then restores the honest admin.
    /// </summary>
    public async Task RemoveHostileAdminAsync(Random random, IReadOnlyList<TextModel> texts)
    {
        var thief = random.Pick(workload.Admins);
        var admin = workload.Admins.Single(peer => peer != thief);

        // Without --compromised, members keep the text that is dated before the removal.
        thief.Clock.Skew = admin.Clock.Skew;
        workload.Network.Partition(random.Next(2) == 0 ? [thief, member] : [thief, member, stranger]);
        Assert.NotNull(await workload.TryAsync(admin, new CircleRemove(Circle, thief.Id), thief.Name));
        foreach (var model in texts)
        {
            await model.WriteAfterRemovalAsync(thief);
            foreach (var id in model.SharedIds.Take(random.Next(3)))
            {
                await workload.TryAsync(thief, new LessonsReview([id], "takedown"), id);
            }
        }

        var victims = _members.Except([thief]).Where(_ => random.Next(2) == 0).OrderBy(_ => random.Next()).ToList();
        foreach (var victim in victims)
        {
            Assert.NotNull(await workload.TryAsync(thief, new CircleRemove(Circle, victim.Id, Compromised: random.Next(2) == 0), victim.Name));
        }

        workload.Network.Heal();
        _members.Remove(thief);
        if (victims.Contains(admin))
        {
            _members.Remove(admin);
            await workload.ExpectAsync(CheckAsync);
            await workload.TryAsync(admin, new CircleRecover(Circle, FirstRecoveryKey), Circle);
            _members.Add(admin);
        }

        await workload.ExpectAsync(CheckAsync);
    }

    public async Task CreateAsync()
    {
        FirstRecoveryKey = (await workload.Admins[0].CallAsync(new CircleCreate(Circle))).RecoveryKey!;
        await workload.Admins[1].JoinAsync(workload.Admins[0]);
        await member.JoinAsync(workload.Admins[0]);
        await workload.Admins[0].CallAsync(new CirclePromote(Circle, workload.Admins[1].Id));
        await Task.WhenAll(_members.Select(stranger.ConnectAsync));
        await workload.ExpectAsync(CheckAsync);
    }

    public Task BeginRoundAsync()
    {
        _changing.Clear();
        _reported.Clear();
        _unacknowledged.Clear();

        // The round's changes follow an entry that only a later version understands.
        return workload.Admins.First(_members.Contains).AppendUnknownEntryAsync(isCritical: false);
    }

    public async Task RunAsync(TestPeer peer, Random random)
    {
        var isAdmin = workload.Admins.Contains(peer);
        var (admin, subject) = isAdmin ? (peer, random.Pick([member, stranger])) : (random.Pick(workload.Admins), peer);
        if (!_changing.Add(subject))
        {
            return;
        }

        Func<Task<bool>> change;
        if (_members.Add(subject))
        {
            Joining?.Invoke(subject);
            change = () => JoinAsync(admin, subject);
        }
        else
        {
            _members.Remove(subject);
            Leaving?.Invoke(subject);
            change = isAdmin ? () => RemoveAsync(admin, subject) : async () => await workload.TryAsync(subject, new CircleLeave(Circle), Circle) is not null;
        }

        if (!await change())
        {
            _unacknowledged[subject] = change;
        }
    }

    public Task RecoverAsync() => workload.ExpectAsync(RepeatAndCheckAsync);

    public async IAsyncEnumerable<string> CheckAsync()
    {
        foreach (var peer in workload.Network.Peers)
        {
            var isMember = (await peer.CallAsync(new CircleList())).Any(circle => circle.Role is "admin" or "member");
            var listed = isMember ? await peer.CallAsync(new CircleMembers(Circle)) : [];
            var actual = string.Join(", ", listed.Select(m => $"{workload.Network.Peers.Single(known => known.Id == m.PeerId)} ({m.Role})").Order());
            var expected = string.Join(", ", _members.Select(m => $"{m} ({(workload.Admins.Contains(m) ? "admin" : "member")})").Order());
            if (actual != (_members.Contains(peer) ? expected : ""))
            {
                yield return $"Membership: {peer} lists [{actual}], but the members are [{expected}].";
            }
        }
    }

    // A repeated change fails if the first attempt took effect, so only the member lists decide when to stop repeating.
    private async IAsyncEnumerable<string> RepeatAndCheckAsync()
    {
        foreach (var (subject, change) in _unacknowledged.ToList())
        {
            if (await change())
            {
                _unacknowledged.Remove(subject);
            }
        }

        await foreach (var difference in CheckAsync())
        {
            yield return difference;
        }
    }

    private async Task<bool> RemoveAsync(TestPeer admin, TestPeer peer) =>
        await workload.TryAsync(admin, new CircleRemove(Circle, peer.Id), peer.Name) is not null && _reported.Add((admin, peer));

    // A join is never final within its round: it is void if the member that honored the ticket was being removed.
    private async Task<bool> JoinAsync(TestPeer admin, TestPeer peer)
    {
        if (
            await workload.TryAsync(peer, new CircleList(), Circle) is not [{ Role: "member" }]
            && await workload.TryAsync(admin, new CircleInvite(Circle), peer.Name) is { } invitation
        )
        {
            await workload.TryAsync(peer, new CircleJoin(invitation.Ticket), $"through {admin}");
        }

        return false;
    }
}

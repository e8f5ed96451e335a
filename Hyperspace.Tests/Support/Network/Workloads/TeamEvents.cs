using Hyperspace.Client.Api;

namespace Hyperspace.Tests.Network.Workloads;

/// <summary>A colleague joins, gets a second machine and is removed. The seed chooses how each event happens, and who is out of reach meanwhile.</summary>
internal sealed class TeamEvents(Workload workload, TextModel lessons, Random random)
{
    private const string Circle = TestNetwork.CircleName;
    private const string Name = "erin";

    private readonly TestPeer _admin = workload.Admins.First(workload.Members.Expected.Contains);

    private MembershipModel Members => workload.Members;

    private TestNetwork Network => workload.Network;

    public async Task RunAsync()
    {
        var jobs = await CallAsync(_admin, new CircleInvite(Circle, GuestSeconds: 3600));
        var first = await JoinAsync(_admin, new CircleInvite(Circle));
        await lessons.WriteAsync(first, isShared: true, random);
        await workload.ExpectAsync(lessons.CheckAsync);

        var reinstalls = random.Next(2) == 0;
        var second = await (reinstalls ? JoinAsync(_admin, new CircleInvite(Circle)) : JoinAsync(first, new CircleInvite(Circle, DeviceOf: "me")));
        if (reinstalls)
        {
            Assert.Null(await workload.TryAsync(_admin, new CircleRemove(Circle, Name, AllDevices: true), "an ambiguous name"));
        }

        if (reinstalls || random.Next(2) == 0)
        {
            await RemoveAsync(new CircleRemove(Circle, first.Id, Device: true), first);
            Assert.Contains(await CallAsync(_admin, new CircleTickets(Circle)), ticket => ticket.Id == jobs.Id);
        }

        await RemoveAsync(new CircleRemove(Circle, Name, AllDevices: random.Next(2) == 0), first, second);
        Assert.Empty(await CallAsync(_admin, new CircleTickets(Circle)));

        await CallAsync(_admin, new CircleReplaceRecoveryKey(Circle));
        var formerAdmin = workload.Admins.Single(peer => peer != _admin);
        var recovered = await workload.TryAsync(formerAdmin, new CircleRecover(Circle, Members.FirstRecoveryKey), "with a replaced key");

        // A peer whose log names no other member has nobody to learn from, and stays alone with that log.
        if (recovered is { Members: 1 })
        {
            await CallAsync(formerAdmin, new CircleLeave(Circle));
        }

        await lessons.WriteAsync(_admin, isShared: true, random);
    }

    // The newcomer may reach the issuer, only other members, or nobody. It asks once.
    private async Task<TestPeer> JoinAsync(TestPeer issuer, CircleInvite invite)
    {
        var peer = Network.Add(Name);
        await workload.StartAsync(peer);
        if (random.Next(2) == 0)
        {
            await CallAsync(peer, new CircleCreate(Circle));
            await CallAsync(peer, new LessonsAdd($"Remember {workload.Audiences.MarkFor(peer)} from before the team."));
        }

        var invitation = await CallAsync(issuer, invite);
        var reachable = Members.Expected.Where(_ => random.Next(2) == 0).ToList();
        Network.Partition([peer, .. reachable]);
        Members.Add(peer);
        var joined = await workload.TryAsync(peer, new CircleJoin(invitation.Ticket), $"within reach of [{string.Join(", ", reachable)}]");
        Assert.Equal(reachable.Count > 0, joined is not null);
        if (random.Next(4) == 0)
        {
            await peer.KillAsync();
            await workload.StartAsync(peer);
        }

        Network.Heal();
        await workload.ExpectAsync(Members.CheckAsync);
        return peer;
    }

    // The members that know of the removal write while the others still serve the removed peers.
    private async Task RemoveAsync(CircleRemove request, params TestPeer[] removed)
    {
        Network.Partition([.. Members.Expected.Where(peer => peer != _admin && random.Next(2) == 0)]);
        await CallAsync(_admin, request);
        Members.Remove(removed);
        foreach (var member in Members.Expected)
        {
            if (member == _admin || !(await member.CallAsync(new CircleMembers(Circle))).Any(listed => removed.Any(peer => peer.Id == listed.PeerId)))
            {
                await lessons.WriteAsync(member, isShared: true, random);
            }
        }

        Network.Heal();
        await workload.ExpectAsync(Members.CheckAsync);
    }

    private async Task<T> CallAsync<T>(TestPeer peer, IRequest<T> request)
        where T : class => await workload.TryAsync(peer, request, Circle) ?? throw new ViolationException($"Availability: {request} failed at {peer}.");
}

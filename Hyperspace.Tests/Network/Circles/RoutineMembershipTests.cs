using Hyperspace.Actors.Network.Circles.Membership;
using Hyperspace.Actors.Network.Circles.Sync;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;
using Hyperspace.Host.Common;
using Hyperspace.Libp2p.Rpc;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Circles;

/// <summary>Tests the ordinary events of a team's life on whole peers. Ada is the founder, and Bob is a member.</summary>
[ThoroughClass]
public sealed class RoutineMembershipTests : VirtualTimeTest
{
    private const string Team = TestNetwork.CircleName;
    private const string First = "Run the migrations before the tests.";
    private const string Second = "Set TZ=UTC for jest.";
    private static readonly TimeSpan Patience = TimeSpan.FromMinutes(5);
    private static readonly CircleInvite Colleague = new(Team);
    private static readonly CircleInvite OwnDevice = new(Team, DeviceOf: "me");
    private static readonly CircleInvite Jobs = new(Team, 90 * 86_400, GuestSeconds: 6 * 3600);
    private TestPeer _ada = null!;
    private TestPeer _bob = null!;
    private string _recoveryKey = "";

    public override async Task InitializeAsync()
    {
        await base.InitializeAsync();
        _ada = await Network.StartAsync("ada");
        _recoveryKey = (await _ada.CallAsync(new CircleCreate(Team))).RecoveryKey!;
        _bob = await JoinAsync("bob", await _ada.CallAsync(Colleague));
    }

    [Fact]
    public async Task Name_of_a_member_that_reinstalled_is_ambiguous_and_then_means_the_current_member()
    {
        var again = await JoinAsync("bob", await _ada.CallAsync(Colleague));
        await AssertRefusedAsync(_ada.CallAsync(new CircleRemove(Team, "bob", AllDevices: true)), "ambiguous");
        await AssertRefusedAsync(_ada.CallAsync(new CirclePromote(Team, "bob")), "ambiguous");
        await AssertRefusedAsync(_ada.CallAsync(new CircleInvite(Team, DeviceOf: "bob")), "ambiguous");
        await AssertRefusedAsync(_ada.CallAsync(new TrustSet("bob", "blocked")), "2 members");

        await AssertEffectAsync(_ada, new CircleRemove(Team, _bob.Id, Device: true), "has the same name, is still a member");
        await AssertRefusedAsync(_ada.CallAsync(new CircleRemove(Team, "bob", Compromised: true)), "ambiguous");
        await AssertEffectAsync(_ada, new CircleRemove(Team, "bob", AllDevices: true), $"Removed bob#{again.Id[^6..]}.");

        await ExpectMembersAsync(_ada, _ada);
        await AssertRefusedAsync(_ada.CallAsync(new CircleRemove(Team, "bob")), "not a member");
        await AssertEffectAsync(_ada, new CircleRemove(Team, _bob.Id), "bob was no longer a member");
    }

    [Fact]
    public async Task Member_that_was_offline_when_tickets_were_issued_admits_a_colleague_and_a_job_without_the_admin()
    {
        await _bob.CallAsync(new LessonsAdd(First));
        await _bob.StopAsync();
        await Network.PassAsync(TimeSpan.FromSeconds(5));
        var jobs = await _ada.CallAsync(Jobs);
        var colleague = await _ada.CallAsync(Colleague);
        await _ada.StopAsync();
        await _bob.StartAsync();

        var carol = await JoinAsync("carol", colleague);
        var job = await JoinAsync("ci", jobs);
        Assert.Single(await job.CallAsync(new LearningRecall("migrations before tests")));

        await _bob.StopAsync();
        await _ada.StartAsync();
        await _ada.CallAsync(new LessonsAdd(Second));
        await ExpectLessonsAsync([carol, job], First, Second);
    }

    [Fact]
    public async Task Member_that_missed_an_admission_and_a_removal_learns_of_both_from_a_ticket_that_the_removed_peer_cannot_read()
    {
        var eve = await JoinAsync("eve", await _ada.CallAsync(Colleague));
        await ExpectMembersAsync(_bob, _ada, _bob, eve);
        await _bob.StopAsync();
        var carol = await JoinAsync("carol", await _ada.CallAsync(Colleague));
        await _ada.CallAsync(new CircleRemove(Team, "eve"));
        await Network.PassAsync(TimeSpan.FromMinutes(2));
        var ticket = await _ada.CallAsync(Colleague);
        var backlog = Tickets.Parse(ticket.Ticket)!.Backlog;
        Assert.Empty(TicketBacklog.Unpack(eve.Get<CurrentCircles>().State.Circles[0].Log, backlog, eve.Get<PeerIdentity>().Keys));
        await Task.WhenAll(_ada.StopAsync(), carol.StopAsync(), eve.StopAsync());
        await _bob.StartAsync();

        var dan = await JoinAsync("dan", ticket);

        await ExpectMembersAsync(_bob, _ada, _bob, carol, dan);
    }

    [Fact]
    public async Task Member_that_received_a_record_after_a_failed_log_sync_honors_a_later_ticket()
    {
        foreach (var peer in Network.Peers)
        {
            peer.Rpc.Replace(RpcMethods.CircleLog, (_, _) => throw new RpcException(RpcStatus.Unavailable, "The disk is full."));
        }

        await _ada.CallAsync(Jobs);
        await Network.PassAsync(TimeSpan.FromMinutes(2));
        await _ada.CallAsync(new LessonsAdd(First));
        await ExpectLessonsAsync([_bob], First);
        await _bob.StopAsync();
        var ticket = await _ada.CallAsync(Colleague);
        await _ada.StopAsync();
        await _bob.StartAsync();

        await ExpectMembersAsync(_bob, _ada, _bob, await JoinAsync("carol", ticket));
    }

    [Fact]
    public async Task Ticket_omits_the_entries_that_a_member_confirmed_before_a_restart()
    {
        await _ada.CallAsync(Jobs);
        await _bob.StopAsync();
        await _ada.RestartAsync();

        var backlog = Tickets.Parse((await _ada.CallAsync(Colleague)).Ticket)!.Backlog;

        Assert.Single(TicketBacklog.Unpack(_ada.Get<CurrentCircles>().State.Circles[0].Log, backlog, _ada.Get<PeerIdentity>().Keys));
    }

    [Fact]
    public async Task Member_whose_connection_died_silently_honors_a_ticket()
    {
        var carol = await Network.StartAsync("carol");
        Network.Partition(_ada);

        await carol.CallAsync(new CircleJoin((await _ada.CallAsync(Colleague)).Ticket));

        await ExpectMembersAsync(_bob, _ada, _bob, carol);
    }

    [Fact]
    public async Task Invitation_names_the_member_that_missed_more_than_a_ticket_carries()
    {
        await _bob.StopAsync();
        for (var i = 0; i < CircleLimits.MaxTicketEntries; i++)
        {
            Assert.InRange((await _ada.CallAsync(Colleague)).Ticket.Length, 0, 7_000);
        }

        Assert.EndsWith(
            "honor the ticket: bob.",
            (string?)(await _ada.RequestAsync("circle.invite", new() { ["name"] = Team }))["notice"],
            StringComparison.Ordinal
        );
    }

    [Fact]
    public async Task Lesson_that_a_removed_device_never_sent_is_reported_and_arrives_when_the_device_returns()
    {
        await _ada.StopAsync();
        await _bob.CallAsync(new LessonsAdd(First));
        await _bob.StopAsync();
        await _ada.StartAsync();
        await AssertEffectAsync(_ada, new CircleRemove(Team, "bob"), "stays on that device");
        await _bob.StartAsync();
        await ExpectFindingAsync(_bob, "was removed");

        await _bob.JoinAsync(_ada);

        await ExpectLessonsAsync([_ada], First);
    }

    [Fact]
    public async Task Pending_join_survives_a_restart_and_completes_unless_it_is_canceled_or_refused()
    {
        var ticket = await _ada.CallAsync(new CircleInvite(Team, Reusable: true));
        var brief = await _ada.CallAsync(new CircleInvite(Team, ExpiresInSeconds: 5));
        await Task.WhenAll(_ada.StopAsync(), _bob.StopAsync());
        var carol = await DeferAsync("carol", ticket);
        var late = await DeferAsync("late", brief);
        await (await DeferAsync("canceled", ticket)).CallAsync(new CircleLeave(ticket.Id));
        await carol.RestartAsync();
        await ExpectFindingAsync(carol, "is pending");
        await Network.PassAsync(TimeSpan.FromSeconds(10));

        await _bob.StartAsync();

        await ExpectFindingAsync(late, "has expired");
        await Network.PassAsync(TimeSpan.FromMinutes(3));
        await ExpectMembersAsync(_bob, _ada, _bob, carol);
        Assert.Empty(await GetSyncProblemsAsync(carol));

        async Task<TestPeer> DeferAsync(string name, CircleInvitation invitation)
        {
            var peer = await Network.StartAsync(name);
            await AssertRefusedAsync(peer.CallAsync(new CircleJoin(invitation.Ticket)), "pending");
            return peer;
        }
    }

    [Fact]
    public async Task Ticket_that_is_used_at_two_members_keeps_one_newcomer_and_warns_the_admin()
    {
        var ticket = await _ada.CallAsync(Colleague);
        TestPeer[] newcomers = [await Network.StartAsync("carol"), await Network.StartAsync("eve")];
        Network.Partition(_bob, newcomers[1]);
        await Task.WhenAll(newcomers.Select(peer => peer.CallAsync(new CircleJoin(ticket.Ticket))));

        Network.Heal();

        await ExpectFindingAsync(_ada, "used twice");
        var kept = Assert.Single((await _ada.CallAsync(new CircleMembers(Team))).Skip(2)).PeerId;
        await _ada.CallAsync(new LessonsAdd(First));
        await ExpectLessonsAsync([_bob, newcomers.Single(peer => peer.Id == kept)], First);
        await ExpectFindingAsync(newcomers.Single(peer => peer.Id != kept), "is void");
        await AssertRefusedAsync(_ada.CallAsync(new CircleRevoke(Team, ticket.Id)), "already used");
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Retiring_the_laptop_that_issued_a_ticket_keeps_the_ticket_and_the_recovery_key(bool leaves)
    {
        var jobs = await _ada.CallAsync(Jobs);
        var laptop = await JoinAsync("ada", await _ada.CallAsync(OwnDevice));
        await _ada.CallAsync(new CirclePromote(Team, "ada"));

        await (leaves ? _ada.CallAsync(new CircleLeave(Team)) : AssertEffectAsync(laptop, new CircleRemove(Team, "ada"), "kept its tickets"));

        await ExpectMembersAsync(_bob, _bob, laptop);
        await JoinAsync("ci", jobs);
        await _bob.CallAsync(new CircleRecover(Team, _recoveryKey));
    }

    [Fact]
    public async Task Member_adds_devices_alone_and_they_are_demoted_and_removed_with_their_owner()
    {
        var jobs = await _ada.CallAsync(Jobs);
        await _ada.StopAsync();
        await AssertRefusedAsync(_bob.CallAsync(new CircleInvite(Team, DeviceOf: "ada")), "--device-of me");
        await AssertRefusedAsync(_bob.CallAsync(new CircleRevoke(Team, jobs.Id)), "not an admin");
        await _bob.CallAsync(new CircleRevoke(Team, (await _bob.CallAsync(OwnDevice)).Id));
        var container = await JoinAsync("container", await _bob.CallAsync(OwnDevice));
        await container.CallAsync(new LessonsAdd(First));
        await _ada.StartAsync();
        await ExpectLessonsAsync([_ada], First);

        await AssertEffectAsync(_ada, new CirclePromote(Team, "bob", "reader"), "container now has the role 'reader'");
        await AssertEffectAsync(_ada, new CircleRemove(Team, "bob"), "hyperspace circle invite team --guest 6h --expires 90d");

        await ExpectMembersAsync(_ada, _ada);
        await ExpectLessonsAsync([_ada], First);
        await AssertRefusedAsync(JoinAsync("ci", jobs), "revoked");
    }

    [Fact]
    public async Task Name_of_a_retired_device_means_its_owner_only_with_all_devices()
    {
        var phone = await JoinAsync("phone", await _ada.CallAsync(new CircleInvite(Team, DeviceOf: "bob")));
        await _ada.CallAsync(new CircleRemove(Team, "bob", Device: true));

        await AssertRefusedAsync(_ada.CallAsync(new CircleRemove(Team, "bob", Device: true)), "not a member");
        await ExpectMembersAsync(_ada, _ada, phone);
        await AssertEffectAsync(_ada, new CircleRemove(Team, "bob", AllDevices: true), "Removed phone.");
    }

    [Fact]
    public async Task Stolen_device_is_removed_with_the_devices_that_it_added()
    {
        var phone = await JoinAsync("phone", await _bob.CallAsync(OwnDevice));
        var puppet = await JoinAsync("puppet", await phone.CallAsync(OwnDevice));
        await ExpectMembersAsync(_ada, _ada, _bob, phone, puppet);

        await AssertEffectAsync(_ada, new CircleRemove(Team, "phone", Compromised: true), "Removed puppet.");

        await ExpectMembersAsync(_ada, _ada, _bob);
    }

    [Theory]
    [InlineData("member")]
    [InlineData("admin")]
    public async Task Lesson_that_never_reached_the_admin_survives_the_removal_of_its_author_until_that_is_compromised(string role)
    {
        await _ada.CallAsync(new CirclePromote(Team, "bob", role));
        var carol = await JoinAsync("carol", await _ada.CallAsync(Colleague));
        Network.Partition(_ada);
        await _bob.CallAsync(new LessonsAdd(First));
        await Network.PassAsync(TimeSpan.FromMinutes(2));
        await _ada.CallAsync(new CircleRemove(Team, "bob"));
        await _bob.CallAsync(new LessonsAdd(Second));
        await ExpectLessonsAsync([carol], First, Second);

        Network.Heal();
        await ExpectLessonsAsync([_ada, carol], First);

        await _ada.CallAsync(new CircleRemove(Team, "bob", Compromised: true));
        await ExpectLessonsAsync([_ada, carol]);
    }

    [Fact]
    public async Task Removing_the_founder_replaces_the_recovery_key_and_the_new_key_works_on_a_new_machine()
    {
        var carol = await JoinAsync("carol", await _ada.CallAsync(Colleague));
        await carol.CallAsync(new LessonsAdd(First));
        await _ada.CallAsync(new CirclePromote(Team, "bob"));
        await _ada.StopAsync();
        var lost = _bob.Id;
        var key = (await _bob.CallAsync(new CircleRemove(Team, "ada"))).RecoveryKey!;
        await _bob.StopAsync();
        await _ada.StartAsync();
        var address = (await carol.CallAsync(new NodeInfo())).Listen[0];

        await Assert.ThrowsAsync<CommandException>(() => _ada.CallAsync(new CircleRecover(Team, _recoveryKey)));
        await AssertRefusedAsync(_ada.CallAsync(new CircleRecover(Team, _recoveryKey, address)), "replaced");
        var laptop = await Network.StartAsync("bob");
        await laptop.CallAsync(new CircleRecover(Team, key, address));
        await AssertRefusedAsync(laptop.CallAsync(new CircleRemove(Team, "bob")), "ambiguous");
        await laptop.CallAsync(new CircleRemove(Team, lost));

        await ExpectMembersAsync(carol, carol, laptop);
        await ExpectLessonsAsync([laptop], First);
    }

    [Fact]
    public async Task Admin_is_told_to_replace_a_recovery_key_that_a_former_admin_has()
    {
        await AssertRefusedAsync(_bob.CallAsync(new CircleReplaceRecoveryKey(Team)), "not an admin");
        await _ada.CallAsync(new CirclePromote(Team, "bob"));
        await _bob.CallAsync(new CircleRemove(Team, "ada", Device: true));
        await ExpectFindingAsync(_bob, "may have its recovery key");

        Assert.Empty((await _bob.CallAsync(new CircleReplaceRecoveryKey(Team))).Problems);

        await AssertRefusedAsync(_ada.CallAsync(new CircleRecover(Team, _recoveryKey)), "replaced");
        await ExpectMembersAsync(_bob, _bob);
    }

    [Fact]
    public async Task Team_replaces_an_unused_circle_whose_lessons_stay_private_until_they_are_published()
    {
        var carol = await Network.StartAsync("carol");
        carol.IsPerson = true;
        await carol.CallAsync(new CircleCreate(Team));
        var earlier = await carol.CallAsync(new LessonsAdd(First));

        await carol.JoinAsync(_ada);
        await carol.RestartAsync();
        await carol.CallAsync(new LessonsAdd(Second));

        Assert.True(await carol.CallAsync(new CircleList()) is [{ Name: Team, IsDefault: true, Members: 3 }]);
        Assert.NotEmpty(await carol.CallAsync(new LearningRecall("migrations before tests")));
        await ExpectLessonsAsync([carol], First, Second);
        await ExpectLessonsAsync([_ada], Second);
        await carol.CallAsync(new LessonsPublish(earlier.Id, Team));
        await ExpectLessonsAsync([_ada], First, Second);
    }

    [Fact]
    public async Task Stale_sync_and_waiting_records_are_reported_after_a_restart_until_a_teammate_returns()
    {
        await _bob.CallAsync(new LessonsAdd(First));
        await ExpectLessonsAsync([_ada], First);
        await Network.PassAsync(TimeSpan.FromSeconds(5));
        await _ada.StopAsync();
        var lastSync = (await _bob.CallAsync(new CircleMembers(Team)))[0].LastSync!.Value;
        await _bob.StopAsync();
        _bob.Clock.Skew = _ada.Clock.Skew = TimeSpan.FromDays(21);
        await _bob.StartAsync();
        await _bob.CallAsync(new LessonsAdd(Second));

        Assert.Equal(lastSync, (await _bob.CallAsync(new CircleMembers(Team)))[0].LastSync);
        Assert.Matches("for 21 days. 1 record is waiting.*--always-on", await GetSyncProblemsAsync(_bob));

        // Bob's own server takes the record, but is no teammate.
        var server = Network.Add("server");
        server.Clock.Skew = _bob.Clock.Skew;
        await server.StartAsync();
        await server.CallAsync(new CircleJoin((await _bob.CallAsync(OwnDevice)).Ticket));
        Assert.Contains("21 days. Records travel", await GetSyncProblemsAsync(_bob), StringComparison.Ordinal);
        await _bob.StopAsync();
        await _ada.StartAsync();
        await ExpectLessonsAsync([_ada], First, Second);
        await Network.PollAsync(() => GetSyncProblemsAsync(_ada), problems => problems.Length == 0);
    }

    private static async Task AssertRefusedAsync(Task call, string reason) =>
        Assert.Contains(reason, (await Assert.ThrowsAsync<CommandException>(() => call)).Message, StringComparison.Ordinal);

    private static async Task AssertEffectAsync(TestPeer admin, IRequest<Circle> request, string effect) =>
        Assert.Contains(effect, string.Join(' ', (await admin.CallAsync(request)).Effects!), StringComparison.Ordinal);

    private static async Task<string> GetSyncProblemsAsync(TestPeer peer) =>
        string.Concat((await peer.CallAsync(new NodeDiagnose())).Findings.Where(f => f.Part == "sync").Select(f => $"{f.Problem} {f.Remedy}"));

    private async Task<TestPeer> JoinAsync(string name, CircleInvitation invitation)
    {
        var peer = await Network.StartAsync(name);
        await peer.CallAsync(new CircleJoin(invitation.Ticket));
        return peer;
    }

    private async Task ExpectAsync<T>(TestPeer peer, IRequest<T> request, Func<T, bool> isExpected) =>
        await Network.PollAsync(() => peer.CallAsync(request), isExpected, Patience, $"{request} at {peer}");

    private Task ExpectMembersAsync(TestPeer peer, params TestPeer[] expected) =>
        ExpectAsync(peer, new CircleMembers(Team), members => members.Select(m => m.PeerId).SequenceEqual(expected.Select(member => member.Id)));

    private Task ExpectFindingAsync(TestPeer peer, string text) =>
        ExpectAsync(peer, new NodeDiagnose(), found => found.Findings.Any(f => f.Problem.Contains(text, StringComparison.Ordinal)));

    private Task ExpectLessonsAsync(TestPeer[] peers, params string[] texts) =>
        Task.WhenAll(peers.Select(peer => ExpectAsync(peer, new LessonsList(), page => page.Lessons.Select(l => l.Text).Order().SequenceEqual(texts))));
}

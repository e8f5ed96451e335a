using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Network.Circles.Membership;
using Hyperspace.Client.Api;
using Hyperspace.Host.Common;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Circles;

/// <summary>Tests removals, tickets, roles, guests and devices on whole peers. Ada and Lee are admins, and Carol is a member.</summary>
[ThoroughClass]
public sealed class TeamTests : VirtualTimeTest
{
    private const string Team = TestNetwork.CircleName;
    private const string First = "Run the migrations before the tests.";
    private const string Second = "Set TZ=UTC for jest.";
    private const string Third = "Use pnpm instead of yarn.";
    private TestPeer _ada = null!;
    private TestPeer _lee = null!;
    private TestPeer _carol = null!;
    private string _recoveryKey = "";

    public override async Task InitializeAsync()
    {
        await base.InitializeAsync();
        _ada = await Network.StartAsync("ada");
        _recoveryKey = (await _ada.CallAsync(new CircleCreate(Team))).RecoveryKey!;
        (_lee, _carol) = (await JoinAsync("lee"), await JoinAsync("carol"));
        await _ada.CallAsync(new CirclePromote(Team, "lee"));
    }

    [Fact]
    public async Task Admins_that_remove_each_other_are_both_out_and_the_recovery_key_restores_the_circle()
    {
        var bob = await JoinAsync("bob");
        await _ada.CallAsync(new LessonsAdd(First));
        await _lee.CallAsync(new LessonsAdd(Second));
        await ExpectLessonsAsync([_ada, _lee, _carol], First, Second);
        Network.Partition(_lee, _carol);
        await _ada.CallAsync(new CircleRemove(Team, "lee"));
        await _lee.CallAsync(new CircleRemove(Team, "bob", Compromised: true));
        await _lee.CallAsync(new CircleRemove(Team, "ada", Compromised: true));
        await ExpectMembersAsync(_carol, "carol member, lee admin");

        Network.GetLink(bob, _carol).Heal();
        await ExpectMembersAsync(_carol, "bob member, carol member");
        await _carol.CallAsync(new LessonsAdd(Third));
        await ExpectLessonsAsync([bob, _carol], First, Second, Third);
        Assert.DoesNotContain(Third, (await _lee.CallInAllCirclesAsync(new LessonsList())).Lessons.Select(lesson => lesson.Text));
        await ExpectFindingAsync(_carol, "had a fork");
        await ExpectFindingAsync(_carol, "has no admin");
        await ExpectFindingAsync(_ada, "removed each other");

        await AssertRefusedAsync(_lee.CallAsync(new CircleRecover(Team, _recoveryKey[..^1])), "not the recovery key");
        await _ada.CallAsync(new CircleRecover(Team, _recoveryKey));
        await ExpectMembersAsync(_carol, "ada admin, bob member, carol member");
        await ExpectLessonsAsync([_ada], First, Second, Third);
        await ExpectFindingAsync(_ada, "only admin");
    }

    [Fact]
    public async Task Removal_excludes_later_records_keeps_the_name_and_can_withdraw_everything()
    {
        await _lee.CallAsync(new LessonsAdd(First));
        await ExpectLessonsAsync([_ada], First);
        Network.Partition(_ada);
        await _ada.CallAsync(new CircleRemove(Team, "lee"));
        await _lee.CallAsync(new LessonsAdd(Second));
        await ExpectLessonsAsync([_carol], First, Second);

        Network.Heal();
        await ExpectLessonsAsync([_carol, _ada], First);
        await ExpectFindingAsync(_carol, "excludes 1 of the records by lee");
        var newcomer = await JoinAsync("newcomer");
        Assert.Equal("lee", Assert.Single((await newcomer.CallAsync(new LessonsList())).Lessons).AuthorName);

        await _ada.CallAsync(new CircleRemove(Team, "lee", Compromised: true));
        await ExpectLessonsAsync([_ada, _carol, newcomer]);
    }

    [Fact]
    public async Task Any_admin_lists_revokes_and_honors_tickets_while_the_inviter_is_offline()
    {
        var (kept, revoked) = (await _ada.CallAsync(new CircleInvite(Team, Reusable: true)), await _ada.CallAsync(new CircleInvite(Team)));
        await _ada.StopAsync();

        Assert.Equal([kept.Id, revoked.Id], (await _lee.CallAsync(new CircleTickets(Team))).Select(ticket => ticket.Id));
        Assert.Equal(kept.Id, Assert.Single(await _lee.CallAsync(new CircleRevoke(Team, revoked.Id))).Id);
        await AssertRefusedAsync(JoinAsync("eve", revoked), "revoked");
        await JoinAsync("bob", kept);

        await _lee.CallAsync(new CirclePromote(Team, "bob"));
        await _lee.StopAsync();
        await ExpectMembersAsync(await JoinAsync("dan", kept), "ada admin, bob admin, carol member, dan member, lee admin");
    }

    [Fact]
    public async Task Admission_by_an_admin_that_missed_a_removal_is_void_and_the_peer_is_told()
    {
        var ticket = await _lee.CallAsync(new CircleInvite(Team, Reusable: true));
        await _lee.StopAsync();
        await _ada.CallAsync(new CircleRemove(Team, "carol"));
        await Task.WhenAll(_ada.StopAsync(), _carol.StopAsync());
        await _lee.StartAsync();
        var disguised = await JoinAsync("disguised", ticket);

        await _ada.StartAsync();

        await ExpectMembersAsync(_lee, "ada admin, lee admin");
        await ExpectFindingAsync(disguised, "is void");
        await AssertRefusedAsync(disguised.CallAsync(new CircleJoin(ticket.Ticket)), "revoked");
    }

    [Fact]
    public async Task Removal_applies_after_an_unknown_entry_and_a_critical_entry_stops_sharing()
    {
        await _ada.CallAsync(new LessonsAdd(First));
        await _ada.AppendUnknownEntryAsync();
        await _ada.CallAsync(new CircleRemove(Team, "lee"));
        await ExpectMembersAsync(_carol, "ada admin, carol member");

        await _ada.AppendUnknownEntryAsync(isCritical: true);
        await ExpectFindingAsync(_carol, "later version");
        await _carol.RestartAsync();

        await AssertRefusedAsync(_carol.CallAsync(new LessonsAdd(Second)), "Upgrade");
        await ExpectLessonsAsync([_carol], First);
    }

    [Fact]
    public async Task Reader_receives_lessons_but_cannot_write()
    {
        await _carol.CallAsync(new LessonsAdd(First));
        await ExpectLessonsAsync([_ada], First);

        await _ada.CallAsync(new CirclePromote(Team, "carol", "reader"));
        await _ada.CallAsync(new LessonsAdd(Second));

        await AssertRefusedAsync(_carol.CallAsync(new LessonsAdd(Third)), "cannot write");
        await ExpectLessonsAsync([_ada, _carol], First, Second);
        Assert.False(_ada.Get<IPeerDirectory>().IsTrusted(_carol.Id, Contracts.Circles.Audience.Public));
    }

    [Fact]
    public async Task Review_keeps_earlier_lessons_and_cannot_be_evaded_by_publishing()
    {
        bool IsPublicTextTrusted(TestPeer author) => _ada.Get<IPeerDirectory>().IsTrusted(author.Id, Contracts.Circles.Audience.Public);
        await _carol.CallAsync(new LessonsAdd(First));
        await ExpectLessonsAsync([_lee], First);
        Assert.True(IsPublicTextTrusted(_carol));

        await _lee.CallAsync(new CircleConfigure(Team, ReviewLessons: true));
        Assert.Equal((false, true), (IsPublicTextTrusted(_carol), IsPublicTextTrusted(_lee)));

        await _ada.CallAsync(new CirclePromote(Team, "lee", "member"));
        Assert.Single(await _ada.CallAsync(new LearningRecall("migrations before tests")));
    }

    [Fact]
    public async Task Guests_find_lessons_when_the_join_returns_and_leave_nothing_behind()
    {
        await _carol.CallAsync(new LessonsAdd(First));
        var ticket = await _ada.CallAsync(new CircleInvite(Team, GuestSeconds: 3600));
        (int, int) GetSize() =>
            (
                _ada.Get<CurrentCircles>().State.Circles[0].Log.Count,
                _ada.Get<Actors.Network.Circles.Sync.CircleRecords>().GetItems(_ada.Get<IPeerDirectory>().Circles[0].Id).Count
            );
        await Network.PassAsync(TimeSpan.FromSeconds(5));
        var size = GetSize();

        for (var job = 0; job < Thorough.Of(24, 3); job++)
        {
            var guest = await JoinAsync("ci", ticket);
            Assert.Single(await guest.CallAsync(new LearningRecall("migrations before tests")));
            await guest.KillAsync();
        }

        await ExpectMembersAsync(_ada, "ada admin, carol member, lee admin");
        Assert.Equal(size, GetSize());
    }

    [Theory]
    [InlineData("reader", false)]
    [InlineData("reader", true)]
    [InlineData("member", false)]
    public async Task Guest_loses_access_by_the_clocks_of_the_members_or_by_a_revocation(string role, bool revokes)
    {
        var ticket = await _ada.CallAsync(new CircleInvite(Team, Role: role, GuestSeconds: 120));
        var guest = await JoinAsync("ci", ticket, skew: TimeSpan.FromHours(-2));
        await (role == "member" ? guest : _carol).CallAsync(new LessonsAdd(First));
        await ExpectLessonsAsync([guest, _carol], First);

        await (revokes ? _lee.CallAsync(new CircleRevoke(Team, ticket.Id)) : Network.PassAsync(TimeSpan.FromSeconds(120)));
        await _carol.CallAsync(new LessonsAdd(Second));
        await guest.RestartAsync();
        await Network.PassAsync(TimeSpan.FromSeconds(10));

        await ExpectLessonsAsync([_ada], First, Second);
        await ExpectLessonsAsync([guest], revokes ? [] : [First]);
    }

    [Fact]
    public async Task Linked_devices_are_one_person_and_are_removed_together()
    {
        var phone = await JoinAsync("phone", await _ada.CallAsync(new CircleInvite(Team, DeviceOf: "carol")));
        Assert.Equal(["ada", "lee", "carol", "carol"], (await _ada.CallAsync(new CircleMembers(Team))).Select(member => member.Person));

        await _ada.CallAsync(new CircleRemove(Team, "phone", AllDevices: true));

        await ExpectMembersAsync(_lee, "ada admin, lee admin");
        var directory = _lee.Get<IPeerDirectory>();
        Assert.Equal(_carol.Id, directory.GetPerson(phone.Id, directory.DefaultAudience));
    }

    [Fact]
    public async Task Members_with_wrong_clocks_share_lessons_and_show_their_last_sync_and_version()
    {
        var fast = await JoinAsync("fast", await _ada.CallAsync(new CircleInvite(Team, 300)), TimeSpan.FromMinutes(10));
        var slow = await JoinAsync("slow", skew: TimeSpan.FromHours(-2));

        await fast.CallAsync(new LessonsAdd(First));
        await slow.CallAsync(new LessonsAdd(Second));

        await ExpectLessonsAsync([_carol, fast, slow], First, Second);
        var members = await Network.PollAsync(() => _ada.CallAsync(new CircleMembers(Team)), all => all.Skip(1).All(member => member.LastSync is not null));
        Assert.All(members, member => Assert.Equal(_ada.Options.AgentVersion, member.Version));
    }

    [Fact]
    public async Task Last_sync_follows_a_pushed_record_at_both_ends_but_not_for_an_unreachable_member()
    {
        Network.Partition(_lee);
        await Network.PassAsync(TimeSpan.FromSeconds(7));

        // The API reports whole milliseconds.
        var sentAt = DateTimeOffset.FromUnixTimeMilliseconds(Network.Time.GetUtcNow().ToUnixTimeMilliseconds());

        await _carol.CallAsync(new LessonsAdd(First));
        await ExpectLessonsAsync([_ada], First);

        Assert.Equal(["carol"], await ListSyncedAsync(_ada));
        Assert.Equal(["ada"], await ListSyncedAsync(_carol));

        async Task<IEnumerable<string>> ListSyncedAsync(TestPeer peer) =>
            (await peer.CallAsync(new CircleMembers(Team))).Where(member => member.LastSync >= sentAt).Select(member => member.DisplayName);
    }

    [Fact]
    public async Task Doctor_reports_an_identity_that_runs_in_two_places_but_not_a_restart()
    {
        await _carol.StopAsync();
        var copy = Network.Add("carol");
        Directory.GetFiles(_carol.DataDirectory).ToList().ForEach(file => File.Copy(file, Path.Combine(copy.DataDirectory, Path.GetFileName(file))));
        await _carol.StartAsync();
        await Network.PassAsync(TimeSpan.FromSeconds(5));
        Assert.Empty((await _ada.CallAsync(new CircleList()))[0].Problems);

        await copy.StartAsync();

        await Network.PassAsync(TimeSpan.FromSeconds(5));

        // The first diagnosis must report it, long before the hourly sync.
        foreach (var peer in (TestPeer[])[copy, _carol, _ada])
        {
            Assert.Contains((await peer.CallAsync(new NodeDiagnose())).Findings, found => found.Problem.Contains("two places", StringComparison.Ordinal));
        }
    }

    [Fact]
    public async Task Doctor_reports_a_fork_if_a_member_accepted_a_removal_that_contradicts_final_entries()
    {
        Network.Partition(_ada);
        await _ada.CallAsync(new CircleRemove(Team, "lee"));
        await _ada.StopAsync();
        await _lee.CallAsync(new CircleRemove(Team, "ada"));
        _ada.Clock.Skew = CircleLimits.CheckpointAge;
        Network.Heal();

        await _ada.StartAsync();

        await ExpectFindingAsync(_ada, "has a fork");
        await ExpectMembersAsync(_carol, "carol member");
        await _carol.CallAsync(new CircleLeave(Team));
        await _carol.JoinAsync(_ada);
        await ExpectMembersAsync(_carol, "ada admin, carol member");
    }

    private static async Task AssertRefusedAsync(Task call, string reason) =>
        Assert.Contains(reason, (await Assert.ThrowsAsync<CommandException>(() => call)).Message, StringComparison.Ordinal);

    private async Task<TestPeer> JoinAsync(string name, CircleInvitation? ticket = null, TimeSpan skew = default)
    {
        var peer = Network.Add(name);
        peer.Clock.Skew = skew;
        await peer.StartAsync();
        await peer.CallAsync(new CircleJoin((ticket ?? await _ada.CallAsync(new CircleInvite(Team))).Ticket));
        return peer;
    }

    private Task<string> ExpectAsync<T>(TestPeer peer, IRequest<T> request, Func<T, IEnumerable<string>> describe, Func<string, bool> isExpected) =>
        Network.PollAsync(
            async () => string.Join(", ", describe(await peer.CallAsync(request)).Order()),
            isExpected,
            TimeSpan.FromMinutes(3),
            $"{request} at {peer}"
        );

    private Task<string> ExpectMembersAsync(TestPeer peer, string expected) =>
        ExpectAsync(peer, new CircleMembers(Team), members => members.Select(member => $"{member.DisplayName} {member.Role}"), expected.Equals);

    private Task<string> ExpectFindingAsync(TestPeer peer, string text) =>
        ExpectAsync(peer, new NodeDiagnose(), found => found.Findings.Select(f => f.Problem), all => all.Contains(text, StringComparison.Ordinal));

    private async Task ExpectLessonsAsync(TestPeer[] peers, params string[] texts)
    {
        foreach (var peer in peers)
        {
            await ExpectAsync(peer, new LessonsList(), page => page.Lessons.Select(lesson => lesson.Text), string.Join(", ", texts).Equals);
        }
    }
}

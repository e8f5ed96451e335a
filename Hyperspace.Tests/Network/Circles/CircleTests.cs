using System.Collections.Concurrent;
using System.Text;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Network.Circles.Membership;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Client.Api;
using Hyperspace.Contracts.Circles;
using Hyperspace.Host.Common;
using Hyperspace.Libp2p;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Circles;

/// <summary>Tests circles between real peers that know each other only from tickets.</summary>
public sealed class CircleTests : VirtualTimeTest
{
    private const string RecordType = "test.record";
    private TestPeer _ada = null!;
    private TestPeer _bob = null!;
    private TestPeer _eve = null!;

    public override async Task InitializeAsync()
    {
        await base.InitializeAsync();
        (_ada, _bob, _eve) = (await Network.StartAsync("ada"), await Network.StartAsync("bob"), await Network.StartAsync("eve"));
    }

    [Fact]
    public async Task Ticket_admits_one_peer_and_bad_tickets_get_clear_errors()
    {
        await _ada.CallAsync("circle.create", new { name = "team" });
        var ticket = await InviteAsync(_ada);
        var expired = await _ada.CallAsync(new Client.Api.CircleInvite("team", ExpiresInSeconds: 1));
        await Network.PassAsync(TimeSpan.FromSeconds(1));

        await AssertRefusedAsync(_bob.CallAsync("circle.join", new { ticket = ticket[..^3] }), "damaged");
        await AssertRefusedAsync(_bob.CallAsync("circle.join", new { ticket = expired.Ticket }), "expired");
        await AssertRefusedAsync(_ada.CallAsync("circle.join", new { ticket }), "issued the ticket");
        var joined = await _bob.CallAsync("circle.join", new { ticket = ticket.Insert(20, "\n ") });
        Assert.StartsWith(
            """{"name":"team","role":"member","members":2,"isDefault":true,"shareResults":false,"folders":[],"reviewLessons":false,""",
            joined.ToJsonString(),
            StringComparison.Ordinal
        );
        Assert.Equal(["ada admin online", "bob member this peer"], await GetMembersAsync(_bob));

        // A retry after a lost response succeeds, but another peer is refused.
        await _bob.CallAsync("circle.join", new { ticket });
        await AssertRefusedAsync(_eve.CallAsync("circle.join", new { ticket }), "already used");
        await AssertRefusedAsync(InviteAsync(_bob), "not an admin");

        var reusable = await InviteAsync(_ada, reusable: true);
        await _eve.CallAsync("circle.join", new { ticket = reusable });
        await _ada.CallAsync("circle.remove", new { name = "team", peerId = "eve" });
        await AssertRefusedAsync(_eve.CallAsync("circle.join", new { ticket = reusable }), "revoked");

        ticket = await InviteAsync(_ada);
        await _ada.StopAsync();
        await _bob.StopAsync();
        await AssertRefusedAsync(_eve.CallAsync("circle.join", new { ticket }), "pending");
    }

    [Fact]
    public async Task Member_that_was_offline_catches_up_while_the_author_is_offline()
    {
        await Network.CreateCircleAsync([_ada, _bob, _eve]);
        await Network.PollAsync(() => GetMembersAsync(_eve), members => members.Contains("bob member online"));
        await _eve.StopAsync();

        await PublishAsync(_ada, "first draft", slot: "note");
        Assert.Equal(2, await PublishAsync(_ada, "second draft", slot: "note"));
        await _ada.StopAsync();
        await _eve.StartAsync();

        var received = Subscribe(_eve);
        await Network.UntilAsync(() => !received.IsEmpty);
        Assert.Equal("second draft", Assert.Single(received));
        Assert.False(_eve.Wiretap.HasReceived("second draft"), "Records must be encrypted inside the connection.");
    }

    [Fact]
    public async Task Removed_member_learns_of_its_removal_and_receives_no_later_record()
    {
        await Network.CreateCircleAsync([_ada, _bob, _eve]);
        var (atBob, atEve, oldKey) = (Subscribe(_bob), Subscribe(_eve), GetKey(_ada));
        await PublishAsync(_ada, "before");
        await Network.UntilAsync(() => atEve.Contains("before"));

        await _ada.CallAsync("circle.remove", new { name = "team", peerId = _eve.Id });

        Assert.NotEqual(oldKey, GetKey(_ada));
        Assert.Equal(GetKey(_ada), GetKey(_bob));
        Assert.False(_eve.Wiretap.HasReceived(Encoding.Latin1.GetString(GetKey(_ada))));
        Assert.Equal("removed", (await _eve.CallAsync("circle.list"))[0]!["role"]!.GetValue<string>());
        Assert.Equal("private", (await _eve.CallAsync("circle.getDefault"))["audience"]!.GetValue<string>());
        Assert.Equal(PeerRelation.Stranger, _bob.Get<IPeerDirectory>().GetRelation(_eve.Id));
        Assert.Equal(2, await PublishAsync(_ada, "after"));
        await Network.UntilAsync(() => atBob.Contains("after"));
        Assert.DoesNotContain("after", atEve);

        // The removed peer can be invited again, and then catches up.
        await _eve.JoinAsync(_ada);
        await Network.UntilAsync(() => atEve.Contains("after"));
    }

    [Fact]
    public async Task Circle_outlives_its_creator()
    {
        await Network.CreateCircleAsync([_ada, _bob]);
        var oldKey = GetKey(_bob);
        await AssertRefusedAsync(_ada.CallAsync("circle.leave", new { name = "team" }), "only admin");

        await _ada.CallAsync("circle.promote", new { name = "team", peerId = "bob" });
        Assert.Empty((await _ada.CallAsync("circle.leave", new { name = "team" })).AsArray());
        await _eve.JoinAsync(_bob);

        Assert.Equal(["bob admin online", "eve member this peer"], await GetMembersAsync(_eve));
        Assert.NotEqual(oldKey, GetKey(_bob));
        await _ada.JoinAsync(_bob);
        Assert.Contains("ada member this peer", await GetMembersAsync(_ada));
    }

    [Fact]
    public async Task Default_audience_follows_the_folder_and_never_falls_back_to_another_circle()
    {
        var project = Directory.CreateDirectory(Path.Combine(_eve.DataDirectory, "project")).FullName;
        var link = Directory.CreateSymbolicLink(Path.Combine(_eve.DataDirectory, "link"), "project").FullName;
        async Task<string> GetDefaultAsync(string? folder) => (await _ada.CallAsync("circle.getDefault", new { folder }))["audience"]!.GetValue<string>();
        Assert.Equal("private", await GetDefaultAsync(null));
        await _ada.CallAsync("circle.create", new { name = "home" });
        Assert.Equal("home", await GetDefaultAsync(null));
        await _ada.CallAsync("circle.create", new { name = "work" });
        await _ada.CallAsync("circle.create", new { name = "club" });
        Assert.Equal("home", await GetDefaultAsync(null));
        await _ada.CallAsPersonAsync(new CircleSetDefault("work", link));
        await AssertRefusedAsync(_ada.CallAsPersonAsync(new CircleSetDefault("work", "/a\0b")), "absolute path");
        await _ada.RestartAsync();

        Assert.Equal(
            ("home", "work", "home"),
            (
                await GetDefaultAsync(null),
                await GetDefaultAsync(Path.Combine(project, "src")),
                await GetDefaultAsync(Directory.CreateDirectory(project + "2").FullName)
            )
        );
        await _ada.CallAsync("circle.leave", new { name = "work" });
        Assert.Equal("private", await GetDefaultAsync(project));
        await _ada.CallAsync("circle.leave", new { name = "home" });
        Assert.Equal("private", await GetDefaultAsync(null));

        // A second circle with a name that is in use gets another local name.
        await _bob.CallAsync("circle.create", new { name = "club" });
        await _ada.JoinAsync(_bob, "club");
        Assert.Equal(["club", "club-2"], (await _ada.CallAsync("circle.list")).AsArray().Select(circle => circle!["name"]!.GetValue<string>()));
    }

    [Fact]
    public async Task Blocked_peer_is_disconnected_and_cannot_be_dialed()
    {
        await _eve.ConnectAsync(_ada);
        await Network.UntilAsync(() => _ada.Get<ISwitch>().ConnectedPeers.Count == 1);

        await _ada.CallAsync("trust.set", new { peerId = _eve.Id, relation = "blocked" });

        await Network.UntilAsync(() => _ada.Get<ISwitch>().ConnectedPeers.Count == 0);
        await AssertRefusedAsync(_ada.ConnectAsync(_eve), "blocked");
    }

    private static async Task AssertRefusedAsync(Task call, string reason) =>
        Assert.Contains(reason, (await Assert.ThrowsAsync<CommandException>(() => call)).Message, StringComparison.Ordinal);

    private static async Task<string> InviteAsync(TestPeer admin, bool reusable = false) =>
        (await admin.CallAsync("circle.invite", new { name = "team", reusable }))["ticket"]!.GetValue<string>();

    private static async Task<List<string>> GetMembersAsync(TestPeer peer) =>
        [.. (await peer.CallAsync("circle.members", new { name = "team" })).AsArray().Select(m => $"{m!["displayName"]} {m["role"]} {m["status"]}").Order()];

    private static byte[] GetKey(TestPeer peer) => peer.Get<CurrentCircles>().State.Circles.Single().Log.Key!;

    private static async Task<int> PublishAsync(TestPeer peer, string text, string slot = "")
    {
        var records = peer.Get<RecordExchange>();
        var reply = await records.PublishAsync(records.Sign(RecordType, Encoding.UTF8.GetBytes(text), peer.Get<IPeerDirectory>().DefaultAudience, slot));
        return 1 + await peer.Network.RunAsync(reply.Value!.WaitAsync(Publication.AllMembers));
    }

    private static ConcurrentQueue<string> Subscribe(TestPeer peer)
    {
        var received = new ConcurrentQueue<string>();
        peer.Get<RecordExchange>()
            .Subscribe([RecordType], (changes, _) =>
            {
                changes.Added.ToList().ForEach(record => received.Enqueue(Encoding.UTF8.GetString(record.Payload.Span)));
                return Task.CompletedTask;
            });
        return received;
    }
}

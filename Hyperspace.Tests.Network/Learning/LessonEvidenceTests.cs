using System.Text.Json;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Learning.Catalog;
using Hyperspace.Client.Api;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Records;
using Hyperspace.Host.Endpoints.Hooks;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Learning;

/// <summary>Tests how observed outcomes rank and withhold lessons, between whole peers. No test rates a lesson.</summary>
public sealed class LessonEvidenceTests : VirtualTimeTest
{
    private const string Useful = "error: undefined reference to zstd_compress in libarchive";
    private const string Useless = "fatal: lockfile checksum mismatch for quillfeather workspace";
    private const string Outdated = "error: migration runner cannot acquire advisory mutex on staging";

    [Fact]
    public async Task Useless_and_outdated_lessons_stop_being_delivered_and_a_useful_lesson_stays()
    {
        var peers = await Network.StartCircleAsync(3);
        var ids = await AddAsync(peers[0], Useful, Useless, Outdated);
        foreach (var peer in peers.Skip(1))
        {
            Assert.Equal(12, await WorkAsync(peer, Useful, "+-++--+++-++"));
            Assert.Equal(3, await WorkAsync(peer, Useless, "------"));
            Assert.Equal(20 + 7, await WorkAsync(peer, Outdated, new string('+', 20) + new string('-', 10)));
        }

        await Network.PollAsync(() => peers[0].CallAsync(new LessonsStats()), seen => seen.Total is { Shown: 84, Fixed: 56, Failed: 28 });
        await peers[0].RestartAsync();
        var stats = await peers[0].CallAsync(new LessonsStats());
        Assert.Equal((2, ids[0], 84), (stats.Withheld, Assert.Single(stats.MostUseful).Id, stats.Days.Sum(day => day.Counts.Shown)));
        Assert.Equal([ids[0], ids[2], ids[1]], await ListAsync(peers[0], new(Sort: "useful")));
        Assert.Equal([ids[2], ids[1]], await ListAsync(peers[0], new(Status: "withheld", Evidence: "failing", Author: peers[0].Id, Sort: "shown")));
        Assert.Empty(await ListAsync(peers[0], new(Author: peers[1].Id)));
        Assert.Empty(await ListAsync(peers[0], new(Audience: "private")));
        Assert.Equal(ids[0], Assert.Single((await peers[0].CallAsync(new LearningPlaybook("general"))).Bullets).Id);
        Assert.Equal((1, 0, 0), (await WorkAsync(peers[0], Useful), await WorkAsync(peers[0], Useless), await WorkAsync(peers[0], Outdated)));

        await peers[0].CallAsync(new LessonsReview([ids[1]], "restore"));
        Assert.Equal((1, 0), (await WorkAsync(peers[0], Useless), await WorkAsync(peers[1], Useless)));
        peers[1].Clock.Skip(TimeSpan.FromDays(30));
        Assert.Equal(1, await WorkAsync(peers[1], Useless, "---"));
    }

    [Fact]
    public async Task Failures_of_one_person_withhold_a_lesson_only_on_that_persons_devices_until_it_is_confirmed()
    {
        var peers = await Network.StartCircleAsync(2);
        var (ada, bob, laptop) = (peers[0], peers[1], await Network.StartAsync("laptop"));
        await laptop.CallAsync(new CircleJoin((await ada.CallAsync(new CircleInvite(TestNetwork.CircleName, DeviceOf: bob.Id))).Ticket));
        var id = (await AddAsync(ada, Useless))[0];

        await WorkAsync(bob, Useless, "---");
        await Network.PollAsync(() => laptop.CallAsync(new LessonsGet(id)), lesson => lesson.Status == "withheld");
        for (var i = 0; i < 100; i++)
        {
            laptop.Get<LessonOutcomes>().Record(id, OutcomeResult.Failed, ProjectScope.Unrestricted);
        }

        await Network.PollAsync(() => ada.CallAsync(new LessonsGet(id)), lesson => lesson.Evidence!.Failed == 103);
        Assert.Equal((1, 0, 0), (await WorkAsync(ada, Useless), await WorkAsync(bob, Useless), await WorkAsync(laptop, Useless)));

        Assert.Equal("active", (await bob.CallAsync(new LessonsConfirm(id))).Status);
        await Network.PollAsync(() => laptop.CallAsync(new LessonsGet(id)), lesson => lesson.Status == "active");
        Assert.Equal(3, await WorkAsync(bob, Useless, "-----"));
    }

    [Fact]
    public async Task Recurring_failure_is_listed_only_on_its_peer_and_only_until_it_has_a_lesson()
    {
        var peers = await Network.StartCircleAsync(2);
        await WorkAsync(peers[0], Useless + " after 12 ms");
        await WorkAsync(peers[0], Useless + " after 340 ms");
        await WorkAsync(peers[0], Outdated);
        await Network.PassAsync(TimeSpan.FromSeconds(30));

        var failure = Assert.Single((await peers[0].CallAsync(new LessonsStats())).Failures);
        Assert.Equal((Useless + " after N ms", 2), (failure.Error, failure.Count));
        Assert.Empty((await peers[1].CallAsync(new LessonsStats())).Failures);
        await AddAsync(peers[1], Useless);
        Assert.Empty((await peers[0].CallAsync(new LessonsStats())).Failures);
    }

    [Fact]
    public async Task Changed_action_counts_as_stopped_and_repeated_actions_do_not_withhold_the_warning()
    {
        var peer = await Network.StartAsync("ada");
        await peer.CallAsync(new LessonsAdd("Never run `supabase db reset`."));
        foreach (var next in Enumerable.Repeat("supabase db reset", 4).Append("supabase migration up"))
        {
            var session = Guid.NewGuid();
            Assert.NotEmpty(await HookAsync(peer, session, new HookEvent.ToolRequested(ToolAttempt.FromCommand("supabase db reset"), [])));
            await HookAsync(peer, session, new HookEvent.ToolRequested(ToolAttempt.FromCommand(next), []));
        }

        Assert.True((await peer.CallAsync(new LessonsStats())).Total is { Shown: 5, Denied: 5, Stopped: 1, Failed: 0, Tokens: > 0 });
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Conflict_between_concurrent_authors_is_listed_until_it_is_resolved(bool replaces)
    {
        var peers = await Network.StartCircleAsync(2);
        Network.Partition(peers[0]);
        var old = await peers[1].CallAsync(new LessonsAdd("If npm install fails with ERESOLVE, pass `--legacy-peer-deps`."));
        var added = await peers[0].CallAsync(new LessonsAdd("Never pass `--legacy-peer-deps`: it corrupts our lockfile and breaks the release build."));
        Network.Heal();
        foreach (var peer in peers)
        {
            var page = await Network.PollAsync(() => peer.CallAsync(new LessonsList(Evidence: "conflicting")), found => found.Total == 1);
            Assert.Equal(new(old.Id, old.Text), Assert.Single(page.Lessons[0].Conflicts!));
        }

        var kept = await peers[0].CallAsync<Lesson>(replaces ? new LessonsAdd(added.Text, Replaces: old.Id) : new LessonsConfirm(added.Id));

        await Network.PollAsync(() => peers[1].CallAsync(new LessonsStats()), stats => stats.Conflicting == 0);
        Assert.Equal(replaces ? [kept.Id] : [added.Id, old.Id], await ListAsync(peers[1], new(Status: "active")));
    }

    private static async Task<List<string>> ListAsync(TestPeer peer, LessonsList request) => [.. (await peer.CallAsync(request)).Lessons.Select(l => l.Id)];

    private async Task<List<string>> AddAsync(TestPeer author, params string[] errors)
    {
        var ids = new List<string>();
        foreach (var error in errors)
        {
            ids.Add((await author.CallAsync(new LessonsAdd($"\"{error}\": rebuild."))).Id);
        }

        foreach (var peer in Network.Peers)
        {
            await Network.PollAsync(() => peer.CallAsync(new LessonsList()), page => page.Total == errors.Length);
        }

        return ids;
    }

    /// <summary>Runs one session for each retry, which succeeds (+) or fails again (-). Returns the number of sessions that received the lesson.</summary>
    private async Task<int> WorkAsync(TestPeer peer, string error, string retries = "+")
    {
        var (deliveries, make) = (0, ToolAttempt.FromCommand("make"));
        foreach (var retry in retries)
        {
            var (session, failure) = (Guid.NewGuid(), new HookEvent.ToolFinished(make, error, IsError: true));
            deliveries += (await HookAsync(peer, session, failure)).Contains(error, StringComparison.Ordinal) ? 1 : 0;
            for (var i = 0; i < 3 && retry == '-'; i++)
            {
                await HookAsync(peer, session, failure);
            }

            await HookAsync(peer, session, new HookEvent.ToolFinished(make, "", IsError: false));
        }

        return deliveries;
    }

    private Task<string> HookAsync(TestPeer peer, Guid session, HookEvent observed)
    {
        var input = new HookInput("claude", JsonSerializer.SerializeToElement(new { session_id = session }));
        return Network.RunAsync(
            peer.Get<HookResponder>().RespondAsync(input, observed with { AcceptsContext = observed is not HookEvent.ToolRequested }, HookMode.Deny, default)
        );
    }
}

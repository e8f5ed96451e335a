using System.Text.Json;
using Hyperspace.Actors.Learning.Hooks;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Client.Api;
using Hyperspace.Host.Endpoints.Hooks;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Learning;

/// <summary>Tests how observed outcomes rank and withhold lessons, between whole peers. No test rates a lesson.</summary>
[ThoroughClass]
[Nightly]
public sealed class LessonEvidenceTests : VirtualTimeTest
{
    private const string Useful = "error: undefined reference to zstd_compress in libarchive";
    private const string Useless = "fatal: lockfile checksum mismatch for quillfeather workspace";
    private const string Unseen = "error: migration runner cannot acquire advisory mutex on staging";

    [Fact]
    public async Task Lesson_that_prevents_its_error_ranks_first_and_a_planted_placebo_is_withheld()
    {
        var peers = await Network.StartCircleAsync(2);
        var ada = peers[0];
        for (var i = 0; i < 10; i++)
        {
            await RunSessionAsync(ada, Useful, Useless);
        }

        var ids = await AddAsync(ada, Useful, Useless, Unseen);
        for (var i = 0; i < 10; i++)
        {
            Assert.Empty((await ada.CallAsync(new PlaybookList(Days: 30))).Statistics!.MostUseful);
            await RunSessionAsync(ada, Useless);
        }

        await Network.PollAsync(() => peers[1].CallAsync(new PlaybookList(Days: 30)), status => status.Statistics!.MostUseful.Count == 1);
        await ada.RestartAsync();
        Assert.Equal(new(10, 10, 0, 10, "rarer"), Assert.Single((await ada.CallAsync(new PlaybookList(Days: 30))).Statistics!.MostUseful).Trend);
        Assert.Equal(new(10, 10, 10, 10, "persists"), (await ada.CallAsync(new LessonsGet(ids[1]))).Trend);
        Assert.Equal([ids[0], ids[2], ids[1]], await ListAsync(peers[1], new(Sort: "useful")));
        Assert.Equal([ids[1]], await ListAsync(ada, new(Status: "retired", Reason: "ineffective", Evidence: "failing", Author: ada.Id, Sort: "shown")));
        Assert.Empty(await ListAsync(ada, new(Author: peers[1].Id)));
        Assert.Empty(await ListAsync(ada, new(Audience: "private")));

        var events = await ada.CallAsync(new LessonsEvents(ids[1]));
        Assert.Equal((20, 5), (events.Count(e => e.Occasion == "error"), events.Count(e => e.Result == "recurred")));
        Assert.Empty(await peers[1].CallAsync(new LessonsEvents(ids[1])));
    }

    [Fact]
    public async Task Replay_in_which_a_fix_follows_every_delivery_earns_nothing()
    {
        var peer = await Network.StartAsync("ada");
        await WorkAsync(peer, Useless, new string('+', 15));
        var id = (await AddAsync(peer, Useless))[0];

        Assert.Equal(15, await WorkAsync(peer, Useless, new string('+', 15)));

        Assert.Equal(new(15, 15, 15, 15, "inconclusive"), (await peer.CallAsync(new LessonsGet(id))).Trend);
        Assert.Empty(await ListAsync(peer, new(Evidence: "helpful")));
    }

    [Fact]
    public async Task Error_that_persists_for_two_members_withholds_its_lesson_until_it_is_restored_or_a_month_has_passed()
    {
        var peers = await Network.StartCircleAsync(3);
        var id = (await AddAsync(peers[0], Useless))[0];
        Assert.Equal(12 + 5, await WorkAsync(peers[1], Useless, "+-++--+++-++" + "-------"));
        Assert.Equal(5, await WorkAsync(peers[2], Useless, "-------"));
        await Network.PollAsync(
            () => peers[0].CallAsync(new PlaybookList(Days: 30)),
            status => status.Statistics is { Ineffective: 1, Total: { Shown: 22, Recurred: 14 } }
        );
        Assert.Empty((await peers[0].CallAsync(new LearningContext("general"))).Bullets);

        await peers[0].CallAsPersonAsync(new LessonsReview([id], "restore"));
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

        Network.Partition(laptop);
        await WorkAsync(bob, Useless, "-----");
        await WorkAsync(laptop, Useless, "-----");
        Network.Heal();

        await Network.PollAsync(() => ada.CallAsync(new LessonsGet(id)), lesson => lesson.Evidence!.Recurred == 10);
        Assert.Equal((1, 0, 0), (await WorkAsync(ada, Useless), await WorkAsync(bob, Useless), await WorkAsync(laptop, Useless)));

        await bob.CallAsync(new LessonsReview([id], "confirm"));
        Assert.Equal("active", (await bob.CallAsync(new LessonsGet(id))).Status);
        await Network.PollAsync(() => laptop.CallAsync(new LessonsGet(id)), lesson => lesson.Status == "active");
    }

    [Fact]
    public async Task Lesson_is_requested_once_in_the_second_session_with_an_error_even_across_restarts()
    {
        var peer = await Network.StartAsync("ada");
        Assert.Empty(await RunSessionAsync(peer, Useless, Useless));
        await peer.RestartAsync();
        Assert.StartsWith(
            $"{CallObserver.LessonRequest} 2 sessions of this project: \"{Useless}\"",
            await RunSessionAsync(peer, Useless),
            StringComparison.Ordinal
        );
        await peer.RestartAsync();
        Assert.Empty(await RunSessionAsync(peer, Useless, Useful));

        await AddAsync(peer, Useful);
        Assert.Empty(await RunSessionAsync(peer, Useful));
    }

    [Theory]
    [InlineData("shopctl test 2>&1 | tail -5", "fixture setup: connect refused on channel 3 (E_FIX 17)", true)]
    [InlineData("shopctl seed || true", "no tenant profile selected", true)]
    [InlineData("cat test.log | tail -5", "fixture setup: connect refused on channel 3 (E_FIX 17)", false)]
    public async Task Lesson_that_holds_a_line_without_quotes_is_delivered_when_the_exit_code_is_hidden(string command, string line, bool isDelivered)
    {
        var peer = await Network.StartAsync("ada");
        await peer.CallAsync(new LessonsAdd($"If you see {line}, start the broker first."));

        var advice = await HookAsync(peer, Guid.NewGuid(), new HookEvent.ToolFinished(ToolAttempt.FromCommand(command), $"loading\n{line}", IsError: false));

        Assert.Equal(isDelivered, advice.Contains("start the broker", StringComparison.Ordinal));
    }

    [Fact]
    public async Task Recurring_failure_is_listed_only_on_its_peer_and_only_until_it_has_a_lesson()
    {
        var peers = await Network.StartCircleAsync(2);
        await WorkAsync(peers[0], Useless + " after 12 ms");
        await WorkAsync(peers[0], Useless + " after 340 ms");
        await WorkAsync(peers[0], Unseen);
        await Network.PassAsync(TimeSpan.FromSeconds(30));

        var failure = Assert.Single((await peers[0].CallAsync(new PlaybookList(Days: 30))).Statistics!.Failures);
        Assert.Equal((Useless + " after N ms", 2), (failure.Error, failure.Count));
        Assert.Empty((await peers[1].CallAsync(new PlaybookList(Days: 30))).Statistics!.Failures);
        await AddAsync(peers[1], Useless);
        Assert.Empty((await peers[0].CallAsync(new PlaybookList(Days: 30))).Statistics!.Failures);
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

        var kept = added;
        if (replaces)
        {
            kept = await peers[0].CallAsync(new LessonsAdd(added.Text, Replaces: old.Id));
        }
        else
        {
            await peers[0].CallAsync(new LessonsReview([added.Id], "confirm"));
        }

        await Network.PollAsync(() => peers[1].CallAsync(new PlaybookList(Days: 30)), status => status.Statistics!.Conflicting == 0);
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

        await Network.PassAsync(TimeSpan.FromSeconds(1));
        return ids;
    }

    /// <summary>Runs a session whose prompts bring all lessons, and which then meets errors. Returns the advice for its final, successful call.</summary>
    private async Task<string> RunSessionAsync(TestPeer peer, params string[] errors)
    {
        var session = Guid.NewGuid();
        foreach (var topic in new[] { Useful, Useless, Unseen })
        {
            await HookAsync(peer, session, new HookEvent.PromptSubmitted(topic));
        }

        foreach (var error in errors)
        {
            await HookAsync(peer, session, new HookEvent.ToolFinished(ToolAttempt.FromCommand("make"), error, IsError: true));
        }

        return await HookAsync(peer, session, new HookEvent.ToolFinished(ToolAttempt.FromCommand("just build"), "", IsError: false));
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

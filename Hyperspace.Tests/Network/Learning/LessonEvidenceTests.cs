using System.Text.Json;
using Hyperspace.Actors.Learning.Hooks;
using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Client.Api;
using Hyperspace.Contracts.Circles;
using Hyperspace.Host.Endpoints.Hooks;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Learning;

/// <summary>Tests the counts of recurring errors, and conflicts, between whole peers. No test rates a lesson.</summary>
[ThoroughClass]
[Nightly]
public sealed class LessonEvidenceTests : VirtualTimeTest
{
    private const string Useful = "error: undefined reference to zstd_compress in libarchive";
    private const string Useless = "fatal: lockfile checksum mismatch for quillfeather workspace";
    private const string Unseen = "error: migration runner cannot acquire advisory mutex on staging";

    [Fact]
    public async Task Error_that_persists_is_counted_for_the_circle_and_does_not_retire_its_lesson()
    {
        var peers = await Network.StartCircleAsync(2);
        var id = (await AddAsync(peers[0], Useless))[0];

        Assert.Equal(7, await WorkAsync(peers[1], Useless, "-------"));

        await Network.PollAsync(
            () => peers[0].Get<LessonInventory>().FindAsync(ProjectScope.Unrestricted, id, default),
            found => found[0].Lesson.Evidence.Observed.Recurrences == 7
        );
        Assert.Equal([id], await ListAsync(peers[1], new(Status: "active", Author: peers[0].Id, Sort: "shown")));
        Assert.Empty(await ListAsync(peers[1], new(Evidence: "failing")));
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
            peer.Get<HookResponder>()
                .RespondAsync(input, observed with { AcceptsContext = observed is not HookEvent.ToolRequested }, HookMode.Deny, caller: null, default)
        );
    }
}

using System.Text.Json;
using Google.Protobuf;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Persistence.Sqlite;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Records;
using Hyperspace.Host.Common;
using Hyperspace.Tests.Network;
using Trajectory = Hyperspace.Contracts.Wire.Trajectory;

namespace Hyperspace.Tests.Learning;

/// <summary>Tests what a fleet's runs leave in a peer's stores.</summary>
[ThoroughClass]
public sealed class FleetStorageTests : VirtualTimeTest
{
    private static readonly JsonElement Accepted = JsonSerializer.SerializeToElement(1);

    [Fact]
    public async Task Tombstones_of_an_earlier_version_are_deleted_at_the_start_and_free_the_quota()
    {
        var peer = await Network.StartAsync("peer");
        var tombstone = peer.Get<RecordExchange>().Sign(EnvelopeTypes.Tombstone, default, Audience.Private, new string('a', 64));
        var lesson = new LessonsAdd("Amounts of refunds are in cents.");

        // The usage is raised as if by half a million earlier rewards, so that the last hundred fill the quota.
        using (var database = new SqliteDatabase(Path.Combine(peer.DataDirectory, RecordStore.FileName), RecordTable.Schema))
        {
            database.Write(file =>
            {
                for (var i = 0; i < 100; i++)
                {
                    file.Insert(new RecordHeader($"{i:x64}", tombstone.Type, peer.Id, $"{i}", RecordStatus.Accepted), tombstone, expiresMs: null);
                }

                file.Execute("UPDATE usage SET bytes = $0 WHERE audience = $1 AND NOT is_history", RecordLimits.MaxAuthorBytes, Audience.Private.Value);
            });
        }

        Assert.Contains("Delete lessons", (await Assert.ThrowsAsync<CommandException>(() => peer.CallAsync(lesson))).Message);
        await peer.RestartAsync();

        await Network.UntilAsync(() => peer.Get<RecordStore>().List([EnvelopeTypes.Tombstone]).Count == 0);
        await peer.CallAsync(lesson);
    }

    [Fact]
    public async Task Feedback_without_a_run_expires_on_a_peer_without_circles()
    {
        var peer = await Network.StartAsync("peer");
        await peer.CallAsync(new LearningFeedback(new string('a', 32), Accepted));
        Assert.Single(peer.Get<RecordStore>().List([EnvelopeTypes.Feedback]));

        peer.Clock.Skip(RunLogLimits.FeedbackLifetime);
        await Network.PassAsync(TimeSpan.FromMinutes(61));

        Assert.Empty(peer.Get<RecordStore>().List([EnvelopeTypes.Feedback]));
    }

    [Fact]
    public async Task Full_log_loses_only_runs_of_the_largest_task_type()
    {
        var peer = await Network.StartAsync("peer");
        await peer.CallAsync(new AgentStep("quiet", Task: "Hello.", Run: new([], "Hello.")));
        for (var i = 0; i < 100; i++)
        {
            await peer.CallAsync(new AgentStep("flood", Task: "Hello.", Run: new([], string.Concat(Enumerable.Repeat("Hello. ", 1000)))));
        }

        var log = new SqlRunStore(peer.Get<RunFile>(), new(), peer.Clock) { MaxBytes = 400_000 };

        Assert.True(await log.ExpireAsync());
        Assert.Single(await peer.CallAsync(new RunsList("quiet")));
        Assert.InRange(log.ListBefore(long.MaxValue, "flood", 100).Count, 1, 50);
    }

    [Theory]
    [InlineData("read")]
    [InlineData("stop")]
    [InlineData("crash")]
    public async Task Deferred_deliveries_are_counted_at_a_read_at_a_stop_and_within_five_seconds(string next)
    {
        var peer = await Network.StartAsync("peer");
        var lesson = await peer.CallAsync(new LessonsAdd("Amounts of refunds are in cents.", Tools: ["refund"]));
        for (var i = 0; i < 3; i++)
        {
            await peer.CallAsync(new AgentStep("support", Tools: ["refund"]));
        }

        if (next == "crash")
        {
            await Network.PassAsync(TimeSpan.FromSeconds(6));
            await peer.KillAsync();
        }

        if (next != "read")
        {
            await peer.RestartAsync();
        }

        Assert.Equal(3, (await peer.CallAsync(new LessonsGet(lesson.Id))).Evidence!.Shown);
        Assert.Equal(3, peer.Get<UsageLog>().GetTotal(OutcomeKind.Lesson, lesson.Id, _ => true).Count);
    }

    [Fact]
    public async Task Repeated_request_reflects_an_added_and_a_deleted_lesson()
    {
        var peer = await Network.StartAsync("peer");
        var step = new AgentStep("support", Tools: ["refund"]);
        Assert.Empty((await peer.CallAsync(step)).Instructions);

        var lesson = await peer.CallAsync(new LessonsAdd("Amounts of refunds are in cents.", Tools: ["refund"]));
        Assert.Contains("in cents", (await peer.CallAsync(step)).Instructions);

        await peer.CallAsync(new LessonsDelete(lesson.Id));
        Assert.Empty((await peer.CallAsync(step)).Instructions);
    }
}

using System.Text.Json;
using Akka.Actor;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Client.Api;
using Hyperspace.Host.Common;

namespace Hyperspace.Tests.Network;

/// <summary>Tests the test network itself: its detection of idleness, and that each fault takes effect.</summary>
[ThoroughClass]
[Nightly]
public sealed class TestNetworkTests : VirtualTimeTest
{
    [Fact]
    public async Task Time_stands_still_while_three_peers_compute_write_and_exchange_messages()
    {
        TestPeer[] peers = [await Network.StartAsync("alice"), await Network.StartAsync("bob"), await Network.StartAsync("carol")];
        await Network.CreateCircleAsync(peers);
        await Network.PassAsync(TimeSpan.FromSeconds(10));

        // None of these calls waits for a timer. If the process ever seemed idle during one, this timer would fire.
        var fired = 0;
        using var timer = Network.Time.CreateTimer(_ => fired++, null, TimeSpan.Zero, Timeout.InfiniteTimeSpan);
        await Task.WhenAll(
            peers.Select(async peer =>
            {
                for (var i = 0; i < Thorough.Of(100, 10); i++)
                {
                    await peer.CallAsync(new StateBegin(1m));
                    var note = await peer.CallAsync(new MemoryStore(JsonSerializer.SerializeToElement($"note {i} of {peer}"), Shared: true));
                    Assert.InRange(note.Copies, 2, 3);
                }
            })
        );

        Assert.Equal(0, fired);
        await Network.PassAsync(TimeSpan.FromMilliseconds(1));
        Assert.Equal(1, fired);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Time_stands_still_while_a_thread_is_blocked(bool isDiskWork)
    {
        static void Block() => Thread.Sleep(100);
        var (work, timeout) = (isDiskWork ? DiskWork.RunAsync(Block) : Task.Run(Block), Task.Delay(TimeSpan.FromMilliseconds(1), Network.Time));

        await Network.RunAsync(work);

        Assert.False(timeout.IsCompleted);
    }

    [Fact]
    public async Task Actor_timers_and_ask_timeouts_follow_virtual_time()
    {
        var system = (await Network.StartAsync("alice")).Get<ActorSystem>();
        var (started, scheduled) = (Network.Time.GetUtcNow(), new TaskCompletionSource<DateTimeOffset>());
        system.Scheduler.Advanced.ScheduleOnce(TimeSpan.FromMinutes(2), () => scheduled.SetResult(Network.Time.GetUtcNow()));

        await Assert.ThrowsAsync<AskTimeoutException>(() => Network.RunAsync(system.DeadLetters.AskAsync<object>("hello", TimeSpan.FromMinutes(3))));

        Assert.Equal(started.AddMinutes(2), await scheduled.Task, TimeSpan.FromMilliseconds(10));
        Assert.Equal(started.AddMinutes(3), Network.Time.GetUtcNow(), TimeSpan.FromMilliseconds(10));
    }

    [Fact]
    public async Task Delay_slows_a_connection_and_a_partition_prevents_it()
    {
        var (alice, bob) = (await Network.StartAsync("alice"), await Network.StartAsync("bob"));
        Network.Partition(alice);
        await Assert.ThrowsAsync<CommandException>(() => alice.ConnectAsync(bob));

        Network.Heal();
        Network.GetLink(alice, bob).Delay = TimeSpan.FromMilliseconds(250);
        var started = Network.Time.GetUtcNow();
        await alice.ConnectAsync(bob);

        Assert.InRange((Network.Time.GetUtcNow() - started).TotalSeconds, 1, 4);
    }

    [Fact]
    public async Task Skew_changes_the_time_that_a_peer_records()
    {
        var alice = await Network.StartAsync("alice");
        alice.Clock.Skew = TimeSpan.FromHours(-2);

        var session = await alice.CallAsync(new StateBegin(1m));

        Assert.Equal(Network.Time.GetUtcNow().AddHours(-2), session.StartedAt, TimeSpan.FromSeconds(1));
    }

    [Fact]
    public async Task Crash_in_a_commit_loses_only_the_unacknowledged_write()
    {
        var alice = await Network.StartAsync("alice");
        await alice.CallAsync(new MemoryStore(JsonSerializer.SerializeToElement("kept")));

        alice.KillAfterWrites(1);
        await Assert.ThrowsAsync<CommandException>(() => alice.CallAsync(new MemoryStore(JsonSerializer.SerializeToElement("lost"))));
        await alice.KillAsync();
        await alice.StartAsync();

        Assert.Equal("kept", Assert.Single(await alice.CallAsync(new MemoryList())).Content);
    }
}

using Google.Protobuf;
using Hyperspace.Actors.Learning.Journal;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Client.Api;
using Hyperspace.Host.Common;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Learning;

/// <summary>An erasure that stops between two batches of deletions finishes after a restart.</summary>
public sealed class InterruptedErasureTests : VirtualTimeTest
{
    private const int Runs = 40;

    private TestPeer _ada = null!;
    private TestPeer _bob = null!;

    public override async Task InitializeAsync()
    {
        await base.InitializeAsync();
        _ada = await Network.StartAsync("ada");
        _bob = await Network.StartAsync("bob");
        await Network.CreateCircleAsync([_ada, _bob]);
    }

    [Fact]
    public async Task Peer_finishes_its_own_erasure_and_spares_the_users_later_run()
    {
        await RecordAsync(_ada, Runs);
        await FailLastDeletionAsync(_ada);

        await Assert.ThrowsAsync<CommandException>(() => _ada.CallAsync(new RunsErase("jane")));
        await RecordAsync(_ada, 1);
        Assert.InRange(ListRuns(_ada).Count, 2, Runs);
        await RepairAndRestartAsync(_ada);

        Assert.Equal(Runs + 1, Assert.Single(ListRuns(_ada)).Number);
    }

    [Fact]
    public async Task Member_finishes_an_erasure_and_spares_the_users_later_run()
    {
        await RecordAsync(_bob, Runs);
        await FailLastDeletionAsync(_bob);

        await _ada.CallAsync(new RunsErase("jane"));
        await Network.PollAsync(() => Task.FromResult(ListRuns(_bob).Count), count => count < Runs);
        await RecordAsync(_bob, 1);
        await RepairAndRestartAsync(_bob);

        Assert.Equal(Runs + 1, Assert.Single(ListRuns(_bob)).Number);
    }

    [Fact]
    public async Task Erasure_that_stops_before_its_request_reaches_the_members_after_a_restart()
    {
        await RecordAsync(_bob, 1);
        var erasure = new BegunErasure
        {
            User = ByteString.CopyFrom(RunKeys.HashUser("jane")),
            Audiences = { ListRuns(_bob)[0].Playbook.Audience.Value },
            TaskTypes = { "" },
            TimeMs = _ada.Clock.GetUtcNow().ToUnixTimeMilliseconds(),
        };
        await Assert.ThrowsAsync<IOException>(() => _ada.Get<BegunErasures>().RunAsync<bool>("interrupted", erasure, _ => throw new IOException()));

        await RepairAndRestartAsync(_ada);

        await Network.PollAsync(() => Task.FromResult(ListRuns(_bob)), runs => runs.Count == 0);
    }

    private static List<LoggedRun> ListRuns(TestPeer peer) => peer.Get<IRunStore>().ListOfUser(RunKeys.HashUser("jane"));

    private static Task FailLastDeletionAsync(TestPeer peer) =>
        peer.Get<IRunDatabase>()
            .WriteAsync(sql => sql.Execute($"CREATE TRIGGER fault BEFORE DELETE ON runs WHEN old.number = {Runs} BEGIN SELECT raise(ABORT, 'fault'); END"));

    private static async Task RecordAsync(TestPeer peer, int count)
    {
        for (var i = 0; i < count; i++)
        {
            await peer.CallAsync(new AgentStep("triage", Task: $"Room {Guid.NewGuid()}", User: "jane", Run: new([], "Booked")));
        }
    }

    private async Task RepairAndRestartAsync(TestPeer peer)
    {
        await peer.Get<IRunDatabase>().WriteAsync(sql => sql.Execute("DROP TRIGGER IF EXISTS fault"));
        await peer.KillAsync();
        await peer.StartAsync();
        await _ada.ConnectAsync(_bob);
        await Network.PollAsync(
            () => Task.FromResult(peer.Get<IRunDatabase>().Read(sql => sql.Scalar("SELECT count(*) FROM begun_erasures"))),
            count => count is 0L
        );
    }
}

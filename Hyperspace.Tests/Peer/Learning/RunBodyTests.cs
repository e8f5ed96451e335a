using Google.Protobuf;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Transport;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p.Rpc;
using Hyperspace.Tests.Learning.Trajectories;

namespace Hyperspace.Tests.Learning;

public class RunBodyTests
{
    private static readonly string Long = string.Concat(Enumerable.Range(0, 2_000).Select(i => $"line {i} ")).Substring(0, 15_000);

    [ThoroughFact]
    public async Task Large_run_is_gossiped_as_a_compact_record_and_its_body_is_fetched_by_hash()
    {
        var network = new LoopbackNetwork();
        await using var author = await LearningPeer.StartAsync(1, network);
        await using var peer = await LearningPeer.StartAsync(2, network, index: author.Index);
        var preview = await author.Ask<TrajectoryPreview>(new TrajectoryCommands.Preview(Large()));
        Assert.True(preview.BodyByHash);
        var id = (await author.Ask<TrajectoryRecorded>(Large())).TrajectoryId;
        Assert.InRange((await author.Sent<GossipCommands.Publish>()).Data.Length, 1, 16 * 1024);

        peer.Network.Connect(author.Network);
        await Sync(peer, id);
        var compact = await Get(peer, id, full: false);
        Assert.False(compact.Full);
        Assert.Equal((preview.Bytes, 1, 1), (compact.Run.BodyBytes, compact.Run.Tries, compact.Run.Successes));
        Assert.True(compact.Run.Output!.Length <= RunCompaction.MaxFieldBytes);

        var whole = await Get(peer, id, full: true);
        Assert.True(whole.Full);
        Assert.Equal((Long, Long, compact.Run.BodyBytes, 1), (whole.Run.Output, whole.Run.Steps[0].Output, whole.Run.BodyBytes, whole.Run.Tries));
        Assert.Equal(Long, (await Get(author, id, full: true)).Run.Output);

        // The body is now read from disk, even if the author is unavailable.
        author.Network.Handle(RpcMethods.TrajectoriesBody, (_, _) => throw new RpcException(RpcStatus.Unavailable, "gone"));
        await peer.Engine.RestartAsync();
        Assert.Equal(Long, (await Get(peer, id, full: true)).Run.Output);
    }

    [Fact]
    public async Task Invalid_body_is_rejected_its_sender_is_skipped_and_the_next_peer_is_queried()
    {
        var network = new LoopbackNetwork();
        await using var author = await LearningPeer.StartAsync(1, network);
        await using var helper = await LearningPeer.StartAsync(3, network, index: author.Index);
        await using var peer = await LearningPeer.StartAsync(2, network, index: author.Index);
        var id = (await author.Ask<TrajectoryRecorded>(Large())).TrajectoryId;
        helper.Network.Connect(author.Network);
        await Sync(helper, id);
        Assert.True((await Get(helper, id, full: true)).Full);

        var asked = 0;
        author.Network.Handle(RpcMethods.TrajectoriesBody, (_, _) => Lie());
        peer.Network.Connect(author.Network);
        await Sync(peer, id);
        Assert.Equal(ErrorCodes.PeerUnreachable, (await peer.Ask<Refusal>(new TrajectoryCommands.Get(Runs.TaskType, id, Full: true))).Code);
        Assert.Equal(1, asked);

        peer.Network.Connect(helper.Network);
        Assert.Equal(Long, (await Get(peer, id, full: true)).Run.Output);
        Assert.Equal(1, asked);

        async IAsyncEnumerable<ReadOnlyMemory<byte>> Lie()
        {
            asked++;
            await Task.CompletedTask;
            yield return new TrajectoryBodyReply
            {
                Body = new Trajectory
                {
                    TaskType = Runs.TaskType,
                    Reward = 1,
                    Output = Long,
                }.ToByteString(),
            }.ToByteArray();
        }
    }

    [Fact]
    public async Task Unknown_run_is_not_found_and_a_small_run_is_stored_in_full()
    {
        await using var peer = await LearningPeer.StartAsync(1);
        var small = (await peer.Ask<TrajectoryRecorded>(Large() with { Output = "done", Steps = [Step("found")] })).TrajectoryId;
        var found = await Get(peer, small, full: false);
        Assert.Equal((true, 0L, "done"), (found.Full, found.Run.BodyBytes, found.Run.Output));
        Assert.Equal(ErrorCodes.NotFound, (await peer.Ask<Refusal>(new TrajectoryCommands.Get(Runs.TaskType, new string('0', 64), Full: true))).Code);
        Assert.Equal(ErrorCodes.InvalidParams, (await peer.Ask<Refusal>(new TrajectoryCommands.Get(Runs.TaskType, "x", Full: true))).Code);
    }

    [Fact]
    public async Task Peer_with_the_correct_body_is_not_penalized_when_the_author_declared_a_wrong_size()
    {
        var network = new LoopbackNetwork();
        var (self, helper) = (network.Join(Runs.Author(1).PeerId), network.Join(Runs.Author(3).PeerId));
        self.Connect(helper);
        var whole = new Trajectory
        {
            TaskType = Runs.TaskType,
            Reward = 1,
            Output = Long,
            RecordedMs = 1,
            Steps = { Runs.Call("t", Long) },
        };
        var record = RunCompaction.Compact(whole).Record;
        record.BodyBytes++;
        var asked = 0;
        helper.Handle(RpcMethods.TrajectoriesBody, (_, _) => Give());
        using var files = new RunFiles();
        var store = files.Open();
        var bodies = new RunBodyService(self.LocalPeer, self, self, store, TimeProvider.System);
        for (var i = 1; i <= 2; i++)
        {
            Assert.Equal(ErrorCodes.BadEnvelope, (await bodies.GetFullRunAsync(Runs.Author(2).PeerId, record, default)).Refusal!.Code);
            Assert.Equal(i, asked);
        }

        record.BodyBytes--;
        Assert.Equal(Long, (await bodies.GetFullRunAsync(Runs.Author(2).PeerId, record, default)).Whole?.Output);

        async IAsyncEnumerable<ReadOnlyMemory<byte>> Give()
        {
            asked++;
            await Task.CompletedTask;
            yield return new TrajectoryBodyReply { Body = whole.ToByteString() }.ToByteArray();
        }
    }

    private static async Task<TrajectoryFound> Get(LearningPeer peer, string id, bool full)
    {
        var answer = await peer.Ask<object>(new TrajectoryCommands.Get(Runs.TaskType, id, full));
        return answer as TrajectoryFound ?? throw new InvalidOperationException($"Failed to get the run: {(answer as Refusal)?.Message}");
    }

    /// <summary>
    /// Triggers a sync with neighbors and polls until the run arrives. On a busy machine, the first context request for a task type can return before the sync
    /// finishes.
    /// </summary>
    private static async Task Sync(LearningPeer peer, string id)
    {
        await peer.Ask<LearningContext>(new TrajectoryCommands.GetContext(Runs.TaskType, "yamux", 0));
        await Eventually.TrueAsync(async () => await peer.Ask<object>(new TrajectoryCommands.Get(Runs.TaskType, id, Full: false)) is TrajectoryFound);
    }

    private static TrajectoryCommands.Record Large() => new(Runs.TaskType, "what is yamux", [Step(Long)], Long, 1.0, null);

    private static TrajectoryStepView Step(string output) =>
        new("tool", "12D3KooWProvider/docs-search", null, """{"query":"yamux"}""", output, Amount.MicroUsdc(3_000), TimeSpan.FromMilliseconds(20), true, null);
}

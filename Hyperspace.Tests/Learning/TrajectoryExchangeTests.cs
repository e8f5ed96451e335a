using System.Collections.Concurrent;
using Akka.Actor;
using Google.Protobuf;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Learning;
using Hyperspace.Actors.Learning.Trajectories;
using Hyperspace.Actors.Persistence.Sqlite;
using Hyperspace.Actors.Replication;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;
using Hyperspace.Tests.Engine;
using Hyperspace.Tests.Learning.Trajectories;
using Microsoft.Extensions.Logging.Abstractions;

namespace Hyperspace.Tests.Learning;

/// <summary>
/// Tests the exchange actor of a task type against a neighbor that returns one envelope per request. A test probe acts as the actor's parent.
/// </summary>
public sealed class TrajectoryExchangeTests : Akka.TestKit.Xunit2.TestKit
{
    private readonly string _folder = Directory.CreateTempSubdirectory("hyperspace-exchange-").FullName;
    private readonly ConcurrentQueue<string> _wanted = new();
    private readonly TrajectoryStore _store;
    private readonly LoopbackNetwork.Node _neighbor;
    private readonly IActorRef _exchange;
    private readonly Akka.TestKit.TestProbe _parent;
    private IReadOnlyList<SignedEnvelope> _neighborEnvelopes = [];

    public TrajectoryExchangeTests()
    {
        var network = new LoopbackNetwork();
        var (self, time) = (network.Join(Runs.Author(1).PeerId), new Microsoft.Extensions.Time.Testing.FakeTimeProvider(Runs.Now));
        _neighbor = network.Join(Runs.Author(2).PeerId);
        _neighbor.Handle(RpcMethods.TrajectoriesSync, (call, _) => HandleSync(SetSyncRequest.Parser.ParseFrom(call.Payload.Span)));
        _store = new TrajectoryStore(_folder, self.LocalPeer.ToString(), new ExperienceLimits(), NullLogger.Instance);
        _parent = CreateTestProbe();
        var services = new TrajectoryServices(
            null!,
            null!,
            time,
            new SyncClient(self, self, RpcMethods.TrajectoriesSync),
            _store,
            null!,
            TimeSpan.FromHours(1),
            new Random(1),
            null!
        );
        _exchange = _parent.ChildActorOf(
            Props.Create(() =>
                new TrajectoryExchangeActor(Runs.TaskType, services, envelope => TrajectoryTopicValidator.ValidateEnvelope(envelope, Runs.TaskType) == null)
            )
        );
        _exchange.Tell(new TrajectoryMessages.SharedEnvelopesChanged([]));
        self.Connect(_neighbor);
    }

    protected override void AfterAll()
    {
        base.AfterAll();
        _store.DisposeAsync().AsTask().GetAwaiter().GetResult();
        Directory.Delete(_folder, recursive: true);
    }

    [Fact]
    public void Next_deltas_are_requested_after_persisting_and_dropped_deltas_are_not_requested_again()
    {
        _neighborEnvelopes = [.. Enumerable.Range(0, 3).Select(i => Runs.Delta(3, $"Text {i}.", 1, 0, i))];
        _exchange.Tell(new TrajectoryMessages.NeighborConnected(_neighbor.LocalPeer));
        var first = ExpectReceivedEnvelopes();
        _parent.ExpectNoMsg(TimeSpan.FromMilliseconds(200));
        first.ReplyTo!.Tell(new TrajectoryMessages.Ingested([first.Envelopes[0].Id]));
        var second = ExpectReceivedEnvelopes();
        second.ReplyTo!.Tell(new Refusal(ErrorCodes.JournalFailed, "The disk is full."));
        _parent.ExpectMsg<TrajectoryMessages.CaughtUp>(EngineFixture.Timeout);

        _wanted.Clear();
        _exchange.Tell(new TrajectoryMessages.NeighborConnected(_neighbor.LocalPeer));
        Assert.Equal(second.Envelopes[0].Id, ExpectReceivedEnvelopes().Envelopes[0].Id);
        Assert.Equal(_neighborEnvelopes.Select(envelope => envelope.Id).Except([first.Envelopes[0].Id]).Order(), _wanted.Order());
    }

    [Fact]
    public void Invalid_envelopes_are_not_forwarded_or_requested_again()
    {
        _neighborEnvelopes =
        [
            Runs.Delta(3, "Two\nlines.", 1, 0),
            Runs.SealedBy(Runs.Author(3), 1.0, "large", new string('x', TrajectoryRules.MaxSharedEnvelopeBytes)),
            Runs.Sealed(3, 1.0, "good"),
        ];
        _exchange.Tell(new TrajectoryMessages.NeighborConnected(_neighbor.LocalPeer));
        Assert.Equal("good", Assert.Single(_parent.ExpectMsg<TrajectoryMessages.RunsStored>(EngineFixture.Timeout).Runs).Parse().Input);
        _parent.ExpectMsg<TrajectoryMessages.CaughtUp>(EngineFixture.Timeout);

        _wanted.Clear();
        _exchange.Tell(new TrajectoryMessages.NeighborConnected(_neighbor.LocalPeer));
        _parent.ExpectMsg<TrajectoryMessages.CaughtUp>(EngineFixture.Timeout);
        Assert.Empty(_wanted);
    }

    [Fact]
    public async Task Sync_requests_succeed_again_after_a_storage_failure_is_resolved()
    {
        var ask = new TrajectoryMessages.HandleSyncRequest(new SetSyncRequest { Set = Runs.TaskType, Prefixes = { ByteString.Empty } });
        Execute("ALTER TABLE runs RENAME TO away");
        await Assert.ThrowsAnyAsync<Exception>(() => _exchange.Ask<SetSyncReply>(ask, EngineFixture.Timeout));
        Execute("ALTER TABLE away RENAME TO runs");
        Assert.Equal(0U, Assert.Single((await _exchange.Ask<SetSyncReply>(ask, EngineFixture.Timeout)).Ranges).Count);

        void Execute(string sql)
        {
            using var file = ExperienceFile.OpenWrite(Path.Combine(_folder, ExperienceFile.FileName));
            using var command = file.Command(sql);
            command.ExecuteNonQuery();
        }
    }

    private TrajectoryMessages.ReceivedEnvelopes ExpectReceivedEnvelopes() => _parent.ExpectMsg<TrajectoryMessages.ReceivedEnvelopes>(EngineFixture.Timeout);

    private async IAsyncEnumerable<ReadOnlyMemory<byte>> HandleSync(SetSyncRequest request)
    {
        await Task.CompletedTask;
        var reply = new SetSyncReply();
        SetReconciliation.AddRanges(IdSet.Create(_neighborEnvelopes.Select(envelope => Convert.FromHexString(envelope.Id))), request, reply);
        var wanted = request.Want.Select(id => Convert.ToHexStringLower(id.Span)).ToList();
        foreach (var id in wanted.Where(id => !_wanted.Contains(id)))
        {
            _wanted.Enqueue(id);
        }

        if (wanted.Count > 0)
        {
            reply.LookedFor = 1;
            reply.Envelopes.Add(ByteString.CopyFrom(_neighborEnvelopes.Single(envelope => envelope.Id == wanted[0]).Bytes.Span));
        }

        yield return reply.ToByteArray();
    }
}

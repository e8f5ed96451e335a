using Akka.Actor;
using Google.Protobuf;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Replication;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Transport;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p.Keys;
using Hyperspace.Tests.Circles;
using Hyperspace.Tests.Learning;
using Hyperspace.Tests.Reputation;
using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests.Replication;

/// <summary>
/// Tests that a replicated set stores a record only after its consumer has merged it. Otherwise the missing record would never be requested from a neighbor
/// again.
/// </summary>
public class AntiEntropyActorTests : LongTimeoutTestKit
{
    private const string Topic = "hyperspace/reputation";
    private static readonly PeerIdentity Trusted = RatingsTests.CreateIdentity(3);

    [Fact]
    public void Gossiped_record_is_stored_after_its_consumer_merges_it()
    {
        var actor = Start();
        var record = Gossip(actor, Trusted, 1);
        var batch = ExpectMsg<GossipBatch>();
        Assert.Equal(record, Assert.Single(batch.Messages).Data);
        Assert.Equal(0u, Count(actor));
        LastSender.Tell(Akka.Done.Instance);
        AwaitAssert(() => Assert.Equal(1u, Count(actor)));
    }

    [Fact]
    public void Record_rejected_by_its_consumer_is_not_stored_and_later_records_are_batched()
    {
        var actor = Start();
        Gossip(actor, Trusted, 1);
        ExpectMsg<GossipBatch>();
        var consumer = LastSender;
        Gossip(actor, Trusted, 2);
        Gossip(actor, Trusted, 3);
        Assert.Equal(0u, Count(actor));
        consumer.Tell(new Refusal(ErrorCodes.RateLimited, "Later."));
        Assert.Equal(2, ExpectMsg<GossipBatch>().Messages.Count);
        LastSender.Tell(Akka.Done.Instance);
        AwaitAssert(() => Assert.Equal(2u, Count(actor)));
    }

    [Fact]
    public void Locally_published_record_is_stored_without_calling_the_consumer()
    {
        var actor = Start();
        actor.Tell(new GossipReceived(Topic, "", Seal(Trusted, 1)));
        Assert.Equal(1u, Count(actor));
        ExpectNoMsg(TimeSpan.Zero);
    }

    [Fact]
    public void Flood_from_strangers_does_not_crowd_out_a_trusted_author()
    {
        var actor = Start();
        Gossip(actor, Trusted, 0);
        ExpectMsg<GossipBatch>();
        var consumer = LastSender;
        for (var i = 0; i < 300; i++)
        {
            var stranger = new PeerIdentity(KeyPair.FromSeed([.. BitConverter.GetBytes(i), .. new byte[28]]), Trusted.Wallet, new IdentityBinding());
            Gossip(actor, stranger, 1);
            Gossip(actor, stranger, 2);
        }

        Gossip(actor, Trusted, 1);
        consumer.Tell(Akka.Done.Instance);
        var batch = ExpectMsg<GossipBatch>();
        Assert.Equal(256, batch.Messages.Count);
        LastSender.Tell(Akka.Done.Instance);
        Assert.Equal(Trusted.PeerId.ToString(), Assert.Single(ExpectMsg<GossipBatch>().Messages).From);
    }

    private static byte[] Gossip(IActorRef actor, PeerIdentity author, byte content)
    {
        var record = Seal(author, content);
        actor.Tell(new GossipReceived(Topic, author.PeerId.ToString(), record));
        return record;
    }

    private static byte[] Seal(PeerIdentity author, byte content) =>
        SignedEnvelope.Seal(author.Keys, EnvelopeTypes.Rating, new byte[] { content }, new HybridTime(1, content)).Bytes.ToArray();

    private uint Count(IActorRef actor)
    {
        var request = new SetSyncRequest { Set = "test", Prefixes = { ByteString.Empty } };
        return actor.Ask<SetSyncReply>(request, HangGuard.Timeout).GetAwaiter().GetResult().Ranges[0].Count;
    }

    private IActorRef Start()
    {
        var node = new LoopbackNetwork().Join(RatingsTests.CreateIdentity(1).PeerId);
        var set = new ReplicatedSet(
            "test",
            Topic,
            TimeSpan.FromDays(1),
            (_, _) => true,
            new GossipRateLimit(PerTrustedAuthor: 10, PerUntrustedAuthor: 1),
            MaxStrangerBytes: 100_000,
            TestActor
        );
        var directory = new FakePeerDirectory(others: PeerRelation.Stranger);
        directory.Set(Trusted.PeerId.ToString(), PeerRelation.Trusted);
        var services = new ReplicationServices(
            null,
            node,
            new SyncClient(node, node, "test.sync"),
            Sys.ActorOf(Props.Empty),
            directory,
            TimeSpan.FromHours(1),
            new FakeTimeProvider(DateTimeOffset.UnixEpoch.AddHours(1)),
            new Random(1)
        );
        return Sys.ActorOf(Props.Create(() => new AntiEntropyActor(set, services)));
    }
}

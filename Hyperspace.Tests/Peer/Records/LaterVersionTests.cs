using Google.Protobuf;
using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Actors.Network.Replication;
using Hyperspace.Actors.Network.Reputation;
using Hyperspace.Actors.Recursive.Routing;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p.PubSub;
using Hyperspace.Tests.Identity;
using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests.Records;

/// <summary>Tests the rule in docs/reference/protocol.md, "Changes".</summary>
public class LaterVersionTests
{
    private static readonly DateTimeOffset Now = DateTimeOffset.FromUnixTimeMilliseconds(1_750_000_000_000);

    [Theory]
    [InlineData("an unknown field", Validation.Accept)]
    [InlineData("a later version", Validation.Ignore)]
    [InlineData("an unknown type", Validation.Ignore)]
    [InlineData("an unreadable payload", Validation.Ignore)]
    [InlineData("a fast clock", Validation.Ignore)]
    [InlineData("no version", Validation.Reject)]
    [InlineData("no signature", Validation.Reject)]
    [InlineData("an expired record", Validation.Reject)]
    [InlineData("an oversized record", Validation.Reject)]
    public void Gossip_is_penalized_only_if_no_version_may_send_it(string what, Validation expected)
    {
        byte[] Create(string type, IMessage payload) =>
            what switch
            {
                "an unknown field" => Seal(type, [.. payload.ToByteArray(), 0xf8, 0x7f, 1], Now),
                "a later version" => Change(Seal(type, payload.ToByteArray(), Now), envelope => envelope.Version = 2),
                "an unknown type" => Seal("example.later", payload.ToByteArray(), Now),
                "an unreadable payload" => Seal(type, [0xff], Now),
                "a fast clock" => Seal(type, payload.ToByteArray(), Now.AddHours(1)),
                "no version" => Change(Seal(type, payload.ToByteArray(), Now), envelope => envelope.Version = 0),
                "no signature" => Change(Seal(type, payload.ToByteArray(), Now), envelope => envelope.Signature = ByteString.Empty),
                "an expired record" => Seal(type, payload.ToByteArray(), Now.AddHours(-1)),
                _ => Seal("example.later", new byte[GossipEnvelopes.MaxBytes], Now),
            };

        var run = Create(EnvelopeTypes.Trajectory, new Trajectory { TaskType = "t" });
        var offer = Create(
            EnvelopeTypes.TaskOffer,
            new TaskOffer
            {
                OfferId = "o",
                TaskType = "t",
                Currency = "USDC",
            }
        );
        Assert.Equal(expected, TaskTypeRecords.Kind.Validate(Topics.Trajectories("t"), run, Now));
        Assert.Equal(
            expected,
            TaskOffers.Topic.CreateValidator(new FakeTimeProvider(Now))(new PubSubMessage(Topics.Tasks("t"), null!, null!, 1, offer, default))
        );
    }

    [Fact]
    public void Rating_with_a_receipt_of_a_later_version_earns_no_penalty()
    {
        var receipt = Change(Seal(EnvelopeTypes.ServiceReceipt, [], Now), envelope => envelope.Version = 2);
        var rating = Seal(EnvelopeTypes.Rating, new Rating { Receipt = ByteString.CopyFrom(receipt) }.ToByteArray(), Now);
        Assert.Equal(Validation.Ignore, Ratings.Kind.Validate(Topics.ReputationFor($"{GoldenKeys.Keys.PeerId}"), rating, Now));
    }

    private static byte[] Seal(string type, byte[] payload, DateTimeOffset at) =>
        SignedEnvelope.Seal(GoldenKeys.Keys, type, payload, new HybridTime((ulong)at.ToUnixTimeMilliseconds(), 0), TimeSpan.FromMinutes(1)).Bytes.ToArray();

    private static byte[] Change(byte[] bytes, Action<Envelope> change)
    {
        var envelope = Envelope.Parser.ParseFrom(bytes);
        change(envelope);
        return envelope.ToByteArray();
    }
}

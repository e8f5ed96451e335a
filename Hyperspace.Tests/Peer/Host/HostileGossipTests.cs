using System.Security.Cryptography;
using Google.Protobuf;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p.GossipSub;
using Hyperspace.Libp2p.Keys;

namespace Hyperspace.Tests.Host;

/// <summary>Sends invalid gossip to a running peer. Each case uses a new neighbor, because the peer soon ignores a neighbor that misbehaves.</summary>
[Collection(HostileTests.Name)]
[ThoroughClass]
[Nightly]
public class HostileGossipTests(TargetPeer target)
{
    private const string Runs = Topics.TrajectoriesPrefix + TargetPeer.TaskType;

    [Theory]
    [InlineData("no varint", true)]
    [InlineData("a frame of 2^40 bytes", true)]
    [InlineData("a frame over 4 MiB", true)]
    [InlineData("a cut frame", true)]
    [InlineData("no protobuf", true)]
    [InlineData("a message that is no protobuf", true)]
    [InlineData("a message over 1 MiB", false)]
    [InlineData("a payload changed after signing", false)]
    [InlineData("no signature", false)]
    [InlineData("somebody else's signature", false)]
    public async Task Invalid_frame_or_signature_is_counted_as_rejected_and_bad_framing_resets_the_stream(string what, bool isReset)
    {
        await using var neighbour = await HostileNeighbor.ConnectAsync(target);
        using var stranger = KeyPair.Generate();
        var known = await target.SnapshotAsync();
        var rejected = await target.GossipCounterAsync("rejected");
        var message = neighbour.Sign(Runs, SignedRun(stranger, Now)).Encoded.ToArray();
        byte[] bytes = what switch
        {
            "no varint" => [.. Enumerable.Repeat((byte)0xff, 64)],
            "a frame of 2^40 bytes" => [0x80, 0x80, 0x80, 0x80, 0x80, 0x20, 1],
            "a frame over 4 MiB" => [0x81, 0x80, 0x80, 2, .. new byte[1 << 16]],
            "a cut frame" => HostileNeighbor.Frame(message)[..^7],
            "no protobuf" => [16, .. Enumerable.Repeat((byte)0xff, 16)],
            "a message that is no protobuf" => HostileNeighbor.Frame([.. Enumerable.Repeat((byte)0xff, 16)]),
            "a message over 1 MiB" => HostileNeighbor.Frame(neighbour.Sign(Runs, new byte[(1 << 20) + 1]).Encoded.Span),
            "a payload changed after signing" => HostileNeighbor.Frame(Changed(message)),
            "no signature" => HostileNeighbor.Frame(message.AsSpan(0, message.Length - 66)),
            _ => HostileNeighbor.Frame([.. message.AsSpan(0, message.Length - 64), .. stranger.Sign(message)]),
        };
        await using (var stream = await neighbour.OpenAsync(HostileNeighbor.MeshSub))
        {
            if (isReset)
            {
                Assert.Null(await HostileNeighbor.ExchangeAsync(stream, bytes, closeWrite: what == "a cut frame", _ => false));
            }
            else
            {
                await stream.WriteAsync(bytes);
            }

            await RejectedReachesAsync(rejected + 1);
        }

        Assert.Equal(known, await target.SnapshotAsync());
        await target.AssertHealthyAsync();
    }

    [Theory]
    [InlineData("empty", Runs)]
    [InlineData("random", Runs)]
    [InlineData("mis-signed", Runs)]
    [InlineData("expired", Runs)]
    [InlineData("over 512 KiB", Runs)]
    public async Task Correctly_signed_message_with_an_invalid_envelope_is_rejected_and_not_stored(string what, string topic)
    {
        await using var neighbour = await HostileNeighbor.ConnectAsync(target);
        var known = await target.SnapshotAsync();
        var rejected = await target.GossipCounterAsync("rejected");
        await using var stream = await neighbour.OpenAsync(HostileNeighbor.MeshSub);
        await stream.WriteAsync(HostileNeighbor.Frame(neighbour.Sign(topic, Payload(what, topic, neighbour.Keys)).Encoded.Span));
        await RejectedReachesAsync(rejected + 1);
        Assert.Equal(known, await target.SnapshotAsync());
        await target.AssertHealthyAsync();
    }

    [Theory]
    [InlineData("from the future")]
    [InlineData("unknown type")]
    [InlineData("version 2")]
    [InlineData("a capability record")]
    [InlineData("garbage inside")]
    [InlineData("another task type")]
    [InlineData("a reward that is no number")]
    [InlineData("a delta of another task type")]
    public async Task Record_that_another_clock_or_version_could_accept_is_dropped_without_a_penalty(string what)
    {
        await using var neighbour = await HostileNeighbor.ConnectAsync(target);
        using var author = KeyPair.Generate();
        var (rejected, delivered) = (await target.GossipCounterAsync("rejected"), await target.GossipCounterAsync("delivered"));
        await using var stream = await neighbour.OpenAsync(HostileNeighbor.MeshSub);
        await stream.WriteAsync(HostileNeighbor.Frame(neighbour.Sign(Runs, Payload(what, Runs, neighbour.Keys)).Encoded.Span));
        await stream.WriteAsync(HostileNeighbor.Frame(neighbour.Sign(Runs, SignedRun(author, Now)).Encoded.Span));
        await Eventually.TrueAsync(async () => (await target.SnapshotAsync()).Contains(author.PeerId.ToString(), StringComparison.Ordinal));
        Assert.Equal((rejected, delivered + 1), (await target.GossipCounterAsync("rejected"), await target.GossipCounterAsync("delivered")));
    }

    [Fact]
    public async Task Replayed_envelope_is_stored_once_regardless_of_the_sender()
    {
        using var author = KeyPair.Generate();
        var run = SignedRun(author, Now);
        await using var first = await HostileNeighbor.ConnectAsync(target);
        await using var stream = await first.OpenAsync(HostileNeighbor.MeshSub);
        await stream.WriteAsync(HostileNeighbor.Frame(first.Sign(Runs, run).Encoded.Span));
        await Eventually.TrueAsync(async () => (await target.SnapshotAsync()).Contains(author.PeerId.ToString(), StringComparison.Ordinal));
        var known = await target.SnapshotAsync();
        var delivered = await target.GossipCounterAsync("delivered");

        await using var second = await HostileNeighbor.ConnectAsync(target);
        await using var again = await second.OpenAsync(HostileNeighbor.MeshSub);
        for (var i = 0; i < 50; i++)
        {
            await stream.WriteAsync(HostileNeighbor.Frame(first.Sign(Runs, run).Encoded.Span));
            await again.WriteAsync(HostileNeighbor.Frame(second.Sign(Runs, run).Encoded.Span));
        }

        await Eventually.TrueAsync(async () => await target.GossipCounterAsync("delivered") >= delivered + 100);
        Assert.Equal(known, await target.SnapshotAsync());
        await target.AssertHealthyAsync();
    }

    [Fact]
    public async Task Duplicate_message_and_message_forged_as_the_receiver_are_dropped()
    {
        await using var neighbour = await HostileNeighbor.ConnectAsync(target);
        await using var stream = await neighbour.OpenAsync(HostileNeighbor.MeshSub);

        // The peer stores this run first, so the duplicates below must change nothing.
        var run = SignedRun(neighbour.Keys, Now);
        await stream.WriteAsync(HostileNeighbor.Frame(neighbour.Sign(Runs, run).Encoded.Span));
        await Eventually.TrueAsync(async () => (await target.SnapshotAsync()).Contains(neighbour.Keys.PeerId.ToString(), StringComparison.Ordinal));
        var (known, duplicates, delivered) = (
            await target.SnapshotAsync(),
            await target.GossipCounterAsync("duplicates"),
            await target.GossipCounterAsync("delivered")
        );
        var forged = neighbour.Sign(Runs, SignedRun(neighbour.Keys, Now)).Encoded.ToArray();
        target.PeerId.Bytes.Span.CopyTo(forged.AsSpan(2));
        await stream.WriteAsync(HostileNeighbor.Frame(forged));
        var message = HostileNeighbor.Frame(neighbour.Sign(Runs, run).Encoded.Span);
        for (var i = 0; i < 10; i++)
        {
            await stream.WriteAsync(message);
        }

        await Eventually.TrueAsync(async () =>
            await target.GossipCounterAsync("duplicates") >= duplicates + 9 && await target.GossipCounterAsync("delivered") > delivered
        );
        Assert.Equal(delivered + 1, await target.GossipCounterAsync("delivered"));
        Assert.Equal(known, await target.SnapshotAsync());
    }

    [Fact]
    public async Task Flood_of_100000_subscriptions_leaves_the_peer_healthy()
    {
        var topics = (await target.InfoAsync())["topics"]!.ToJsonString();
        for (var round = 0; round < 4; round++)
        {
            await using var neighbour = await HostileNeighbor.ConnectAsync(target);
            await using var stream = await neighbour.OpenAsync(HostileNeighbor.MeshSub);
            var bytesIn = await target.GossipCounterAsync("bytesIn");
            var sent = 0L;

            // Alternate between one oversized RPC and several RPCs that each stay within the item limit.
            foreach (
                var names in Enumerable.Range(0, 100_000).Select(i => new TopicSubscription($"spam/{round}/{i}", true)).Chunk(round % 2 == 0 ? 100_000 : 5_000)
            )
            {
                var frame = Assert.Single(GossipRpcCodec.EncodeControl(new GossipRpc { Subscriptions = [.. names] }, int.MaxValue));
                await stream.WriteAsync(frame);
                sent += frame.Length - 4;
            }

            await Eventually.TrueAsync(async () => await target.GossipCounterAsync("bytesIn") >= bytesIn + sent);
        }

        Assert.Equal(topics, (await target.InfoAsync())["topics"]!.ToJsonString());
        await target.AssertHealthyAsync();
    }

    [ThoroughFact]
    public async Task Only_a_fraction_of_100000_announced_message_ids_is_requested()
    {
        await using var neighbour = await HostileNeighbor.ConnectAsync(target);
        await using var stream = await neighbour.OpenAsync(HostileNeighbor.MeshSub);
        var bytesIn = await target.GossipCounterAsync("bytesIn");
        var sent = 0L;
        for (var i = 0; i < 20; i++)
        {
            ReadOnlyMemory<byte>[] ids = [.. Enumerable.Range(0, 5000).Select(_ => (ReadOnlyMemory<byte>)RandomNumberGenerator.GetBytes(44))];
            var frame = Assert.Single(
                GossipRpcCodec.EncodeControl(
                    new GossipRpc
                    {
                        IHave = [new IHave(Runs, ids)],
                        IWant = [.. ids],
                        Graft = ["unknown"],
                    },
                    int.MaxValue
                )
            );
            await stream.WriteAsync(frame);
            sent += frame.Length - 4;
        }

        await Eventually.TrueAsync(async () => await target.GossipCounterAsync("bytesIn") >= bytesIn + sent);
        await target.AssertHealthyAsync();

        // The peer requests at most 5,000 ids of 46 bytes per heartbeat. The test announced 4.6 MB of ids.
        Assert.InRange(neighbour.GossipBytes, 0, sent / 3);
    }

    private static HybridTime Now => new((ulong)DateTimeOffset.UtcNow.ToUnixTimeMilliseconds(), 0);

    private static byte[] Payload(string what, string topic, KeyPair keys)
    {
        var (type, payload) = topic switch
        {
            Runs => (EnvelopeTypes.Trajectory, Run()),
            _ => (
                EnvelopeTypes.Capabilities,
                new CapabilityRecord
                {
                    Sequence = 1,
                    Tools =
                    {
                        new ToolDescriptor
                        {
                            Name = "evil",
                            Description = "d",
                            InputSchema = "{}",
                        },
                    },
                }.ToByteArray()
            ),
        };
        return what switch
        {
            "empty" => [],
            "random" => RandomNumberGenerator.GetBytes(300),
            "mis-signed" => Altered(keys, type, payload, e => e.Counter = 7),
            "version 2" => Altered(keys, type, payload, e => e.Version = 2),
            "expired" => Seal(keys, type, payload, At(TimeSpan.FromHours(-2)), TimeSpan.FromHours(1)),
            "from the future" => Seal(keys, type, payload, At(TimeSpan.FromHours(1)), null),
            "a run" => SignedRun(keys, Now),
            "a capability record" => Seal(keys, EnvelopeTypes.Capabilities, new CapabilityRecord { Sequence = 1 }.ToByteArray(), Now, null),
            "unknown type" => Seal(keys, "hyperspace.unknown", payload, Now, null),
            "garbage inside" => Seal(keys, type, [.. Enumerable.Repeat((byte)0xff, 16)], Now, null),
            "over 512 KiB" => [.. SignedRun(keys, Now), .. new byte[512 * 1024]],
            "another task type" => Seal(keys, type, Run(r => r.TaskType = "other"), Now, null),
            "a reward that is no number" => Seal(keys, type, Run(r => r.Reward = double.NaN), Now, null),
            _ => SignedEnvelope
                .Seal(keys, EnvelopeTypes.Lesson, new LessonRecord { TaskType = "other" }.ToByteArray(), Now, slot: new string('a', 32))
                .Bytes.ToArray(),
        };
    }

    private static HybridTime At(TimeSpan fromNow) => new((ulong)(DateTimeOffset.UtcNow + fromNow).ToUnixTimeMilliseconds(), 0);

    private static byte[] Seal(KeyPair keys, string type, byte[] payload, HybridTime time, TimeSpan? lifetime) =>
        SignedEnvelope.Seal(keys, type, payload, time, lifetime).Bytes.ToArray();

    private static byte[] Altered(KeyPair keys, string type, byte[] payload, Action<Envelope> alter)
    {
        var envelope = Envelope.Parser.ParseFrom(Seal(keys, type, payload, Now, null));
        alter(envelope);
        return envelope.ToByteArray();
    }

    private static byte[] SignedRun(KeyPair keys, HybridTime time) => Seal(keys, EnvelopeTypes.Trajectory, Run(), time, null);

    private static byte[] Run(Action<Trajectory>? change = null)
    {
        var run = new Trajectory
        {
            TaskType = TargetPeer.TaskType,
            Input = "i",
            Reward = 1,
            RecordedMs = Now.WallMs,
            Steps =
            {
                new TrajectoryStep
                {
                    Kind = "tool",
                    Name = "t",
                    Ok = true,
                },
            },
        };
        change?.Invoke(run);
        return run.ToByteArray();
    }

    private static byte[] Changed(byte[] message)
    {
        var changed = message.ToArray();
        changed[100] ^= 1;
        return changed;
    }

    private Task RejectedReachesAsync(long count) => Eventually.TrueAsync(async () => await target.GossipCounterAsync("rejected") >= count);
}

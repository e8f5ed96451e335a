using Google.Protobuf;
using Hyperspace.Actors.Network.Indexing;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Rpc;
using Hyperspace.Libp2p.Rpc.Wire;

namespace Hyperspace.Tests.Host;

/// <summary>Sends malformed and abusive requests on <c>/hyperspace/rpc/1.0.0</c>.</summary>
[Collection(HostileTests.Name)]
[ThoroughClass]
public class HostileRpcTests(TargetPeer target)
{
    private const string Reset = "reset";
    private static readonly TimeSpan Deadline = TimeSpan.FromSeconds(20);

    [Theory]
    [InlineData("no varint", "InvalidArgument")]
    [InlineData("length of 2^40", "ResourceExhausted")]
    [InlineData("5 MiB payload", "ResourceExhausted")]
    [InlineData("random message", "InvalidArgument")]
    [InlineData("empty message", "Unimplemented")]
    [InlineData("unknown method", "Unimplemented")]
    [InlineData("unknown version", "Unimplemented")]
    [InlineData("no method", "InvalidArgument")]
    [InlineData("long method", "InvalidArgument")]
    [InlineData("truncated", Reset)]
    [InlineData("nothing", Reset)]
    public async Task Malformed_request_returns_an_error_status_or_resets_the_stream(string what, string expected)
    {
        await using var neighbour = await HostileNeighbor.ConnectAsync(target);
        var good = RpcFrames.EncodeRequest(RpcMethods.CapabilitiesGet, new byte[32], Deadline, null);
        byte[] bytes = what switch
        {
            "no varint" => [.. Enumerable.Repeat((byte)0xff, 64)],
            "length of 2^40" => [.. Length(1UL << 40), 1, 2, 3],
            "5 MiB payload" => RpcFrames.EncodeRequest("tool.invoke", new byte[5 << 20], Deadline, null),
            "random message" => [16, .. Enumerable.Repeat((byte)0xff, 16)],
            "empty message" => [0],
            "unknown method" => RpcFrames.EncodeRequest("no.such", default, Deadline, null),
            "unknown version" => new Request { Version = 9, Method = RpcMethods.CapabilitiesGet }.ToLengthPrefixed(),
            "no method" => RpcFrames.EncodeRequest("", default, Deadline, null),
            "long method" => RpcFrames.EncodeRequest(new string('m', 129), default, Deadline, null),
            "truncated" => good[..^4],
            _ => [],
        };
        Assert.Equal(expected, await CallAsync(neighbour, bytes, closeWrite: what is "truncated" or "nothing"));
        await target.AssertHealthyAsync();
    }

    [Theory]
    [InlineData(RpcMethods.ToolInvoke, "ffffffff", "InvalidArgument")]
    [InlineData(RpcMethods.ToolInvoke, "", "InvalidArgument")]
    [InlineData(RpcMethods.ToolInvoke, "0a0131120178", "Payload")]
    [InlineData(RpcMethods.ChannelOpen, "ffffffff", "InvalidArgument")]
    [InlineData(RpcMethods.ChannelOpen, "", "InvalidArgument")]
    [InlineData(RpcMethods.ChannelStatus, "ffffffff", "InvalidArgument")]
    [InlineData(RpcMethods.ChannelStatus, "0a0101", "InvalidArgument")]
    [InlineData(RpcMethods.CapabilitiesGet, "ffffffff", "InvalidArgument")]
    [InlineData(RpcMethods.CapabilitiesGet, "1007", "Payload")]
    [InlineData(RpcMethods.CapabilitiesChanged, "ffffffff", "InvalidArgument")]
    [InlineData(RpcMethods.CapabilitiesChanged, "", "InvalidArgument")]
    [InlineData(RpcMethods.CapabilitiesCard, "ffffffff", "InvalidArgument")]
    [InlineData(RpcMethods.CapabilitiesCard, "", "Payload")]
    [InlineData(RpcMethods.SkillsGet, "ffffffff", "InvalidArgument")]
    [InlineData(RpcMethods.ToolStream, "ffffffff", "InvalidArgument")]
    [InlineData(RpcMethods.ToolStream, "", "InvalidArgument")]
    [InlineData(RpcMethods.ToolStreamPay, "ffffffff", "InvalidArgument")]
    [InlineData(RpcMethods.ToolStreamPay, "", "InvalidArgument")]
    [InlineData(RpcMethods.ModelRequest, "ffffffff", "InvalidArgument")]
    [InlineData(RpcMethods.ModelRequest, "", "InvalidArgument")]
    [InlineData(RpcMethods.MatrixSearch, "ffffffff", "PermissionDenied")]
    [InlineData(RpcMethods.IndexFind, "ffffffff", "InvalidArgument")]
    [InlineData(RpcMethods.IndexFind, "0d01000000", "Payload")]
    [InlineData(RpcMethods.IndexGet, "", "InvalidArgument")]
    [InlineData(RpcMethods.IndexGet, "0d0100000018ffffffff0f", "Payload")]
    [InlineData(RpcMethods.IndexSearch, "0a03010203", "InvalidArgument")]
    [InlineData(RpcMethods.IndexSearch, "0dffffffff", "Payload")]
    [InlineData(RpcMethods.IndexPut, "2201ff", "InvalidArgument")]
    [InlineData(RpcMethods.IndexPut, "0d010000002201ff2200", "Payload")]
    [InlineData(RpcMethods.IndexSync, "ffffffff", "InvalidArgument")]
    [InlineData(RpcMethods.IndexSync, "10ffffffffffffffffff01190100000000000000", "Payload")]
    public async Task Each_method_rejects_a_payload_that_it_cannot_parse(string method, string payload, string expected)
    {
        await using var neighbour = await HostileNeighbor.ConnectAsync(target);
        Assert.Equal(expected, await CallAsync(neighbour, RpcFrames.EncodeRequest(method, Convert.FromHexString(payload), Deadline, null)));
        await target.AssertHealthyAsync();
    }

    [Theory]
    [InlineData(IndexLimits.MaxKeys, IndexLimits.MaxKnownIds, IndexLimits.MaxPutRecords, "Payload")]
    [InlineData(IndexLimits.MaxKeys + 1, 0, 0, "InvalidArgument")]
    [InlineData(1, IndexLimits.MaxKnownIds + 1, 0, "InvalidArgument")]
    [InlineData(1, 0, IndexLimits.MaxPutRecords + 1, "InvalidArgument")]
    public async Task Index_request_is_served_only_within_its_limits(int keys, int known, int records, string expected)
    {
        await using var neighbour = await HostileNeighbor.ConnectAsync(target);
        var request = new IndexRequest
        {
            Keys = { Enumerable.Range(0, keys).Select(i => (uint)i << 23) },
            Known = { new ulong[known] },
            Envelopes = { Enumerable.Repeat(ByteString.CopyFrom(new byte[100]), records) },
        };
        Assert.Equal(expected, await CallAsync(neighbour, Request(RpcMethods.IndexPut, request)));
        await target.AssertHealthyAsync();
    }

    [Fact]
    public async Task Opening_a_channel_on_behalf_of_another_peer_is_rejected()
    {
        await using var neighbour = await HostileNeighbor.ConnectAsync(target);
        var address = ByteString.CopyFrom(new byte[20]);
        var open = new OpenChannel
        {
            Terms = new ChannelTerms
            {
                Payer = address,
                Payee = address,
                Token = address,
                Escrow = address,
                AuthorizedSigner = address,
                Salt = ByteString.CopyFrom(new byte[32]),
                DepositMicro = 1,
                Currency = "USDC",
            },
            Binding = new IdentityBinding
            {
                PeerPublicKey = ByteString.CopyFrom(neighbour.Keys.PublicKey.ToProtobuf()),
                WalletAddress = address,
                PeerSignature = ByteString.CopyFrom(new byte[64]),
                WalletSignature = ByteString.CopyFrom(new byte[65]),
            },
        };
        await using var stream = await neighbour.OpenAsync(RpcService.ProtocolId);
        var answer = await GetResponseAsync(stream, Request(RpcMethods.ChannelOpen, open), false);
        Assert.Equal(ErrorCodes.ChannelRefused, ChannelReply.Parser.ParseFrom(answer!.Payload).RefusedCode);
        Assert.Empty((await target.Peer.Api.CallAsync("micropayments.channel.list"))!.AsArray());
    }

    [Fact]
    public async Task Concurrent_calls_over_the_limit_of_256_are_rejected_while_other_peers_are_served()
    {
        // Fewer than all strangers may open together. In a full pool, any stream of another peer would evict this connection.
        const int Calls = 400;
        await using var neighbour = await HostileNeighbor.ConnectAsync(target);
        await using var other = await HostileNeighbor.ConnectAsync(target);
        using var enough = new CancellationTokenSource();
        var (exhausted, reset) = (0, 0);
        var calls = Enumerable
            .Range(0, Calls)
            .Select(_ =>
                Task.Run(async () =>
                {
                    try
                    {
                        await using var stream = await neighbour.OpenAsync(RpcService.ProtocolId, enough.Token);

                        // Send half a request. The call occupies a slot until the request is complete or times out.
                        await stream.WriteAsync(new byte[] { 0x10, 1 }, enough.Token);
                        var frame = await stream.ReadMessageAsync(4096, enough.Token);
                        _ =
                            frame is not null && Response.Parser.ParseFrom(frame).Error?.Status == (uint)RpcStatus.ResourceExhausted
                                ? Interlocked.Increment(ref exhausted)
                                : Interlocked.Increment(ref reset);
                    }
                    catch (IOException)
                    {
                        Interlocked.Increment(ref reset);
                    }
                    catch (OperationCanceledException) when (enough.IsCancellationRequested)
                    {
                        // This call was one of the 256 that occupied a slot.
                    }
                })
            )
            .ToList();

        await Eventually.TrueAsync(() => Volatile.Read(ref exhausted) + Volatile.Read(ref reset) >= Calls - 256);
        Assert.Equal(Calls - 256, exhausted + reset);
        Assert.True(exhausted > 0, "No call was rejected with ResourceExhausted.");
        Assert.Equal("Payload", await CallAsync(other, RpcFrames.EncodeRequest(RpcMethods.CapabilitiesGet, default, Deadline, null)));
        await target.AssertHealthyAsync();
        await enough.CancelAsync();
        await Task.WhenAll(calls);
        await Eventually.TrueAsync(async () =>
            await CallAsync(neighbour, RpcFrames.EncodeRequest(RpcMethods.CapabilitiesGet, default, Deadline, null)) == "Payload"
        );
    }

    /// <summary>Sends raw bytes and describes the first response as "Payload", an error status or "reset".</summary>
    internal static async Task<string> CallAsync(HostileNeighbor neighbour, byte[] bytes, bool closeWrite = false)
    {
        await using var stream = await neighbour.OpenAsync(RpcService.ProtocolId);
        return await GetResponseAsync(stream, bytes, closeWrite) is not { } answer ? Reset
            : answer.Error is { } error ? ((RpcStatus)error.Status).ToString()
            : answer.FrameCase.ToString();
    }

    private static async Task<Response?> GetResponseAsync(IPeerStream stream, byte[] bytes, bool closeWrite)
    {
        var received = await HostileNeighbor.ExchangeAsync(stream, bytes, closeWrite, all => First(all) is not null);
        return received is null ? null : First(received);
    }

    private static Response? First(byte[] received) =>
        Varint.TryRead(received, out var length, out var prefix) == System.Buffers.OperationStatus.Done && received.Length >= prefix + (int)length
            ? Response.Parser.ParseFrom(received, prefix, (int)length)
            : null;

    private static byte[] Request(string method, IMessage payload) => RpcFrames.EncodeRequest(method, payload.ToByteArray(), Deadline, null);

    private static byte[] Length(ulong value)
    {
        var bytes = new byte[Varint.SizeOf(value)];
        Varint.Write(bytes, value);
        return bytes;
    }
}

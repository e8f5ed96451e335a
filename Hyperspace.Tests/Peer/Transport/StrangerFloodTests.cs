using Google.Protobuf;
using Hyperspace.Actors.Inference.Hosting;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Actors.Runtime.Persistence.Sqlite;
using Hyperspace.Actors.Tools.Queueing;
using Hyperspace.Actors.Tools.Sales;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Rpc;
using Hyperspace.Libp2p.Switch;
using Hyperspace.Tests.Libp2p.Switch;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Network;
using Hyperspace.Tests.Retention;
using Hyperspace.Tests.Tools.Invocation;
using Microsoft.Extensions.DependencyInjection;
using RpcWire = Hyperspace.Libp2p.Rpc.Wire;

namespace Hyperspace.Tests.Transport;

/// <summary>Checks that strangers cannot take what members need.</summary>
[ThoroughClass]
[Nightly]
public class StrangerFloodTests() : RealTimeTest(usesTcp: true)
{
    [ThoroughTheory]
    [InlineData(NetworkMode.Off)]
    [InlineData(NetworkMode.Circles)]
    public async Task Members_call_reconnect_and_join_during_every_flood(NetworkMode mode)
    {
        await using var tool = await CountingTool.StartAsync();
        var host = await Network.StartAsync("host", options => options with { Network = mode });
        var member = await Network.StartAsync("member");
        await Network.CreateCircleAsync([host, member]);
        await host.CallAsync("tool.register", Offer(tool, TestNetwork.CircleName));
        await Eventually.PollAsync(
            () => member.CallAsync("tool.discover", new { limit = 100 }),
            found => found.ToJsonString().Contains($"{host.Id}/paid", StringComparison.Ordinal)
        );
        var sessionId = (string)(await member.CallAsync("state.begin", new { budget = new { max = 1 } }))["id"]!;
        var (pool, number) = (host.Get<Libp2pSwitch>().Strangers, 0);

        foreach (var kind in Enum.GetValues<FloodKind>())
        {
            await using (var flood = new StrangerFlood(Multiaddr.Parse(host.Process.Listen[0]), GetTerms(host.Process.Services)))
            {
                await Task.WhenAll(flood.RunAsync(kind), CallAsync());
                Assert.True(flood.Attempts > 0 || (kind, mode) is (FloodKind.Channels, NetworkMode.Circles));
                Assert.InRange(pool.Usage.Connections, 1, SwitchLimits.MaxStrangerConnections);
                Assert.InRange(pool.Usage.Streams, 0, SwitchLimits.MaxStrangerStreams);
                Assert.InRange(pool.Usage.Bytes, 1, SwitchLimits.MaxStrangerBytes);

                await member.Get<ISwitch>().DisconnectAsync(PeerId.Parse(host.Id));
                await CallAsync();
                var guest = await Network.StartAsync("guest");
                await guest.JoinAsync(host);
                await guest.StopAsync();
            }

            await Eventually.TrueAsync(() => pool.Usage == default);
        }

        Assert.All((await host.CallAsync("micropayments.channel.list")).AsArray(), channel => Assert.Equal(member.Id, (string?)channel!["peerId"]));

        async Task CallAsync()
        {
            for (var i = 0; i < 10; i++)
            {
                var result = await member.CallAsync(
                    "tool.invoke",
                    new
                    {
                        toolId = $"{host.Id}/paid",
                        @params = new { number = ++number },
                        sessionId,
                        maxPrice = 1,
                    }
                );
                Assert.True((bool)result["ok"]!, result.ToJsonString());
            }
        }
    }

    [Fact]
    public async Task Every_method_is_authorized_before_its_payload_arrives()
    {
        var host = await Network.StartAsync("host", options => options with { Network = NetworkMode.Circles });
        await using var stranger = await TestSwitch.StartAsync();
        var id = await stranger.Switch.DialAsync(Multiaddr.Parse(host.Process.Listen[0]));
        foreach (
            var method in typeof(RpcMethods).GetFields().Select(field => (string)field.GetValue(null)!).Except([RpcMethods.CircleLog, RpcMethods.ToolPurchase])
        )
        {
            var isOpen = method is RpcMethods.CircleJoin or RpcMethods.ChannelStatus or RpcMethods.ChannelClose or RpcMethods.ToolResult or RpcMethods.ToolStop;

            // A former customer fetches a paid result's files as it fetches the result.
            isOpen |= method == RpcMethods.FileGet;
            var head = RpcFrames.EncodeRequest(method, new byte[100_000], HangGuard.Timeout, null)[..40];
            Assert.Equal((method, isOpen ? RpcStatus.ResourceExhausted : RpcStatus.PermissionDenied), (method, await SendAsync(head)));
        }

        var allowed = new RpcWire.Request
        {
            Version = 1,
            Method = RpcMethods.CircleLog,
            Payload = ByteString.CopyFrom(new byte[2000]),
        };
        byte[] twoMethods = [.. allowed.ToByteArray(), .. new RpcWire.Request { Method = RpcMethods.TaskHeartbeat }.ToByteArray()];
        var prefix = new byte[2];
        Varint.Write(prefix, (ulong)twoMethods.Length);
        Assert.Equal(RpcStatus.InvalidArgument, await SendAsync([.. prefix, .. twoMethods]));

        async Task<RpcStatus> SendAsync(byte[] bytes)
        {
            await using var stream = await stranger.Switch.OpenStreamAsync(id, [RpcService.ProtocolId]);
            await stream.WriteAsync(bytes);
            return (RpcStatus)RpcWire.Response.Parser.ParseFrom(await stream.ReadMessageAsync(4096)).Error.Status;
        }
    }

    [Fact]
    public async Task Unread_data_on_a_dialed_connection_is_limited_and_finished_streams_return_their_slots()
    {
        await using var host = await TestSwitch.StartAsync(o => o with { IsTrusted = _ => false });
        await using var stranger = await TestSwitch.StartAsync();
        host.Switch.Handle("/deaf/1", (_, stop) => Task.Delay(Timeout.Infinite, stop), 1000);
        await host.Switch.DialAsync(stranger.Address);
        await stranger.UntilIdentifiedAsync(host.PeerId);
        for (var i = 0; i < 2 * SwitchLimits.MaxStrangerStreams; i++)
        {
            Assert.Equal(20_000, (await stranger.EchoAsync(host.PeerId, new byte[20_000])).Length);
        }

        var reads = new List<Task>();
        for (var i = 0; i < 100; i++)
        {
            reads.Add(FillAsync());
        }

        await Assert.ThrowsAnyAsync<IOException>(() => Task.WhenAny(reads).Unwrap().WaitAsync(HangGuard.Timeout));
        await using var other = await TestSwitch.StartAsync();
        Assert.Equal(1_000_000, (await other.EchoAsync(await other.Switch.DialAsync(host.Address), new byte[1_000_000])).Length);

        async Task FillAsync()
        {
            await using var stream = await stranger.Switch.OpenStreamAsync(host.PeerId, ["/deaf/1"]);
            await stream.WriteAsync(new byte[200_000]);
            await stream.ReadToEndAsync();
        }
    }

    [Fact]
    public async Task Strangers_leave_model_slots_and_response_memory_for_members()
    {
        var queue = ModelHost.CreateSlots(concurrency: 2, TimeProvider.System).Queue;
        var responses = new UnsentResponseLimiter { IsStranger = caller => caller != "member" };
        using var stop = new CancellationTokenSource();
        var entered = Enumerable
            .Range(0, QueueLimits.MaxQueuedPerBackend)
            .Select(i => queue.EnterAsync($"s{i}", isStranger: true, stop.Token).AsTask())
            .ToList();
        Assert.All(Enumerable.Range(0, StrangerFlood.Identities), i => Assert.NotNull(responses.Track($"s{i}", 4_000_000)));

        Assert.NotNull(await entered[0]);
        Assert.Null(await entered[^1]);
        Assert.NotNull(await queue.EnterAsync("member", isStranger: false, stop.Token));
        Assert.Equal((true, false), (responses.IsFullFor("new"), responses.IsFullFor("member")));
        await stop.CancelAsync();
    }

    [Fact]
    public async Task Closed_channel_is_deleted_but_its_debt_remains_and_it_cannot_be_replayed()
    {
        await using var network = TestNetwork.OnRealTime(usesTcp: true);
        var payee = await network.StartAsync("payee", options => options with { Retention = new() { Ledger = TimeSpan.FromDays(90) } });
        await payee.SellCountAsync();
        await using var stranger = await HostilePeer.StartAsync();
        var seller = await stranger.Switch.DialAsync(Multiaddr.Parse(payee.Address));
        var (terms, _) = await stranger.OpenAsync(seller, payee.GetTerms());
        var (open, _) = await stranger.OpenAsync(seller, payee.GetTerms());
        Assert.Equal("", await PayAsync(terms));
        await CallAsync(RpcMethods.ChannelClose, new CloseChannel { Voucher = stranger.Sign(terms, 1000) }, ChannelReply.Parser);

        for (var week = 0; week < 16; week++)
        {
            await network.AgeAsync(TimeSpan.FromDays(7));
        }

        await payee.StopAsync();
        using (var journal = SqliteJournals.Open(payee.DataDirectory, Journals.Payments))
        using (var count = journal.CreateCommand())
        {
            count.CommandText = "SELECT count(DISTINCT persistence_id) FROM journal WHERE persistence_id LIKE 'payee-channel-%'";
            Assert.Equal(1L, await count.ExecuteScalarAsync());
        }

        await payee.StartAsync();
        await stranger.DialAsync(payee.Address);
        var reopened = await CallAsync(RpcMethods.ChannelOpen, new OpenChannel { Terms = terms, Binding = stranger.Binding }, ChannelReply.Parser);
        Assert.StartsWith("The channel is closed.", reopened.RefusedMessage, StringComparison.Ordinal);
        Assert.Equal((ErrorCodes.ChannelNotFound, ""), (await PayAsync(terms), await PayAsync(open)));
        var credit = (await CallAsync(RpcMethods.ChannelTerms, new ChannelTermsQuery(), ChannelTermsReply.Parser)).Credit;
        Assert.Equal(open.DepositMicro + 1000, credit.LimitMicro - credit.RoomMicro);
        Assert.Empty((await payee.CallAsync("ledger.audit"))["differences"]!.AsArray());

        async Task<string> PayAsync(ChannelTerms channel) =>
            (
                await CallAsync(
                    RpcMethods.ChannelVoucher,
                    new VoucherPayment
                    {
                        Voucher = stranger.Sign(channel, 1000),
                        RequestId = "r",
                        AmountMicro = 1000,
                    },
                    VoucherPaymentReply.Parser
                )
            ).RefusedCode;

        async Task<T> CallAsync<T>(string method, IMessage request, MessageParser<T> parser)
            where T : IMessage<T> => parser.ParseFrom((await stranger.CallAsync(seller, method, request.ToByteArray())).Span);
    }

    private static PaymentTerms GetTerms(IServiceProvider peer) =>
        AcceptedPaymentTerms.GetTerms(peer.GetRequiredService<PeerIdentity>(), peer.GetRequiredService<PeerOptions>());

    private static object Offer(CountingTool tool, string audience) =>
        new
        {
            name = "paid",
            description = "Counts.",
            inputSchema = new { type = "object" },
            price = 0.001m,
            audience,
            provider = new { type = "http", url = tool.Url },
        };
}

using System.Net;
using System.Net.Sockets;
using System.Reflection;
using System.Runtime.Serialization;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text.Json;
using Akka.Actor;
using Akka.Streams.Dsl;
using Hyperspace.Actors.Guard.Tokens;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Client.Remoting;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Endpoints.Remoting;
using Hyperspace.Host.Process;
using Hyperspace.Tests.CommandLine;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Network;
using Hyperspace.Tests.Recursive;
using Microsoft.Extensions.Logging.Abstractions;
using ErrorCodes = Hyperspace.Contracts.ErrorCodes;

namespace Hyperspace.Tests.Clusters;

/// <summary>Tests a real peer through the client package.</summary>
public sealed class AkkaRemoteServerTests : RealTimeTest
{
    [Fact]
    public async Task Application_discovers_runs_pays_learns_and_gossips()
    {
        var (peer, seller, tool) = await Network.StartTradeAsync(payer: Listen);
        await Network.CreateCircleAsync([seller, peer]);
        await seller.CallAsync(new LessonsAdd("Count only once per order."));
        await using var app = await ConnectAsync(peer, Trading.Price);
        var lessons = app.Peer.WatchLessons(DateTimeOffset.UnixEpoch).Select(lesson => lesson.Text).Take(3).RunWith(Sink.Seq<string>(), app.System);

        var found = (await app.CallAsync(new ToolDiscover("count"))).List![0];
        var session = await app.Peer.Ask<Session>(new StateBegin(1m), HangGuard.Timeout);
        Assert.Equal("served 1", (await app.CallAsync(new ToolInvoke(found.Id, session.Id))).Content);
        Assert.Equal(ErrorCodes.BudgetExceeded, (await app.FailAsync(new ToolInvoke(found.Id, session.Id))).Code);
        Assert.Equal(Trading.Price, Assert.Single(await app.CallAsync(new MicropaymentsChannelList())).Accepted);
        Assert.Equal(1, tool.Served);

        await app.CallAsync(new LessonsAdd("Invoices go out on Fridays."));
        await Network.PollAsync(() => seller.CallAsync(new LessonsList()), page => page.Total == 2);
        await seller.CallAsync(new LessonsAdd("Set TZ=UTC for jest."));
        Assert.Equal(["Count only once per order.", "Invoices go out on Fridays.", "Set TZ=UTC for jest."], (await Network.RunAsync(lessons)).Order());
    }

    [ThoroughFact]
    public async Task Canceled_call_is_stopped_and_refunded()
    {
        var (peer, seller, tool) = await Network.StartTradeAsync(payer: Listen);
        await using var app = await ConnectAsync(peer, Trading.Price);
        var session = await app.CallAsync(new StateBegin(1m));
        using var gate = tool.Close();
        using var cancel = new CancellationTokenSource();
        var call = app.Peer.CallAsync(new ToolInvoke($"{seller.Id}/count", session.Id), cancel.Token);
        await gate.Reached;
        await cancel.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => call);
        await Network.PollAsync(seller.SumChannelsAsync, sums => sums is { Spent: 0, Refunds: Trading.Price });
    }

    [ThoroughFact]
    public async Task Replies_to_Tell_are_typed_and_correlated()
    {
        await using var app = await ConnectAsync(await Network.StartAsync("peer", Listen));
        using var inbox = Inbox.Create(app.System);
        inbox.Send(app.Peer, new PeerRequest(1, new StateBegin(1m)));
        inbox.Send(app.Peer, new PeerRequest(2, new StateGet("ses_none")));
        inbox.Send(app.Peer, new PeerRequest(3, new LessonsAdd(new string('x', ApiLimits.MaxRemoteMessageBytes))));
        inbox.Send(app.Peer, new PeerRequest(4, new RecursiveRun(typeof(string))));
        var replies = new List<object>();
        while (replies.Count < 4)
        {
            replies.Add(await inbox.ReceiveAsync(HangGuard.Timeout));
        }

        Assert.Equal(1, Assert.Single(replies.OfType<PeerResponse<Session>>()).CorrelationId);
        Assert.Equal(
            ["2 SESSION_NOT_FOUND", "3 TOO_LARGE", "4 INVALID_PARAMS"],
            replies.OfType<PeerFailure>().Select(f => $"{f.CorrelationId} {f.Code}").Order()
        );
        await Assert.ThrowsAsync<HyperspaceException>(() => app.Peer.Ask<object>("text", HangGuard.Timeout));
    }

    [ThoroughFact]
    public async Task Key_reaches_exactly_the_methods_of_an_agent_token_until_it_is_revoked()
    {
        var peer = await Network.StartAsync("peer", Listen);
        var key = ClientKey.Parse(await CreateKeyAsync(peer));
        using var system = ActorSystem.Create("frames");
        var isServing = false;
        var api = new Lazy<JsonRpcDispatcher>(AkkaRemoteServer.CreateDispatcher(peer.Get<IServiceProvider>()));
        var actor = system.ActorOf(Props.Create<RemoteApiActor>(api, peer.Get<ScopedTokens>(), () => isServing));
        Assert.Equal(FrameKind.Unavailable, (await AskAsync(new(FrameKind.Call, secret: key.Secret))).Kind);
        Assert.Equal(FrameKind.Lost, (await AskAsync(Frame.CreatePing([Guid.NewGuid()]))).Kind);
        isServing = true;

        foreach (var method in typeof(IRequest).Assembly.GetTypes().SelectMany(type => type.GetCustomAttributes<MethodAttribute>()))
        {
            Assert.Contains(
                method.Allow.HasFlag(Allow.Agent) ? "noSuchParameter" : $"scope does not allow {method.Name}. Ask the user",
                await CallAsync(method.Name),
                StringComparison.Ordinal
            );
        }

        await peer.CallAsync(new TokenRevoke("orders"));
        Assert.Contains("revoked", await CallAsync("node.info"), StringComparison.Ordinal);

        async Task<Frame> AskAsync(Frame frame) => Frame.Parse(await actor.Ask<byte[]>(frame.ToBytes(), HangGuard.Timeout))!;

        async Task<string> CallAsync(string method)
        {
            var body = JsonSerializer.SerializeToUtf8Bytes(
                new
                {
                    jsonrpc = "2.0",
                    id = 1,
                    method,
                    @params = new { noSuchParameter = 1 },
                }
            );
            return System.Text.Encoding.UTF8.GetString((await AskAsync(new(FrameKind.Call, Guid.NewGuid(), body, key.Secret))).Body.Span);
        }
    }

    [ThoroughFact]
    public async Task Key_is_bound_to_its_circle_and_revocation_ends_its_stream()
    {
        var peer = await Network.StartAsync("peer", Listen);
        await peer.CallAsync(new CircleCreate("a"));
        await peer.CallAsync(new CircleCreate("b"));
        await peer.CallAsPersonAsync(new LessonsAdd("Invoices go out on Fridays.", Audience: "b"));
        var own = await peer.CallAsPersonAsync(new LessonsAdd("Set TZ=UTC for jest.", Audience: "a"));
        await using var app = await AkkaApplication.StartAsync([peer.Process.RemoteAddress!], await CreateKeyAsync(peer, circle: "a"));
        var lessons = app.Peer.WatchLessons(DateTimeOffset.UnixEpoch).RunWith(Sink.Queue<Lesson>(), app.System);
        Assert.Equal(own.Id, (await Network.RunAsync(lessons.PullAsync())).Value.Id);
        Assert.Equal(ErrorCodes.OperationDenied, (await app.FailAsync(new LessonsAdd("Use tabs in makefiles.", Audience: "public"))).Code);

        var approval = new RecursiveRun(JsonSerializer.SerializeToElement("secret"), Plan: new([new("ok", Approval: "Ship?")]));
        var task = await new TestCaller(peer, "person") { Circle = "b" }.CallAsync(approval);
        Assert.Contains("another tenant", (await app.FailAsync(new StateGet($"ses_{task.TaskId}"))).Message, StringComparison.Ordinal);

        var next = lessons.PullAsync();
        await peer.CallAsync(new TokenRevoke("orders"));
        Assert.Equal(ErrorCodes.OperationDenied, (await Assert.ThrowsAsync<HyperspaceException>(() => Network.RunAsync(next))).Code);
    }

    [ThoroughFact]
    [Nightly]
    public async Task Token_source_delivers_in_order_and_its_cancellation_ends_the_tool()
    {
        var (peer, seller, _) = await Network.StartTradeAsync(payer: Listen);
        var tool = await seller.SellTokensAsync(peer);
        await using var app = await ConnectAsync(peer, limit: 1);
        var session = await app.CallAsync(new StateBegin(1m));
        var all = await Network.RunAsync(Stream(new { tokens = 500 }).RunWith(Sink.Seq<string>(), app.System));
        Assert.Equal(Enumerable.Range(0, 500).Select(i => $"t{i} "), all);

        await Network.RunAsync(Stream(new { tokens = int.MaxValue }).Take(1).RunWith(Sink.Ignore<string>(), app.System));
        session = await Network.PollAsync(() => app.CallAsync(new StateGet(session.Id)), state => state.Trace.Count == 2);
        Assert.InRange(session.Trace[1].Cost, Trading.TwoTokenPrice / 2, Trading.TwoTokenPrice * 500);
        Assert.InRange(tool.GetSentCount(int.MaxValue), 1, int.MaxValue - 1);

        var broken = Stream(new { tokens = 9, cutAfter = 5 }).RunWith(Sink.Seq<string>(), app.System);
        await Assert.ThrowsAsync<HyperspaceException>(() => Network.RunAsync(broken));

        Source<string, Akka.NotUsed> Stream(object parameters) =>
            app.Peer.StreamTokens(new($"{seller.Id}/tell", session.Id, 0.3m, JsonSerializer.SerializeToElement(parameters))).SelectMany(batch => batch.Texts);
    }

    [ThoroughFact]
    public async Task Notification_waits_while_the_client_has_no_demand()
    {
        var peer = await Network.StartAsync("peer");
        var tokens = peer.Get<ScopedTokens>();
        var token = tokens.Authenticate((await peer.CallAsync(new TokenCreate("orders"))).Secret)!;
        var endless = ApiMethod.Create((NodeInfo _, CancellationToken ct) => new TaskCompletionSource<PeerInfo>().Task.WaitAsync(ct));
        var request = new Frame(FrameKind.Stream, body: """{"jsonrpc":"2.0","id":1,"method":"node.info"}"""u8.ToArray());
        using var call = new RemoteCall(request, ActorRefs.Nobody, token, tokens, new([endless], NullLogger<JsonRpcDispatcher>.Instance));

        var sent = Enumerable.Range(0, ApiLimits.MaxRemoteNotifications + 1).Select(i => call.NotifyAsync(new ToolTokens(null, ["t"], i, 0))).ToList();
        var blocked = Assert.Single(sent, notification => !notification.IsCompleted);
        await call.ReadAsync();
        Assert.True(await Network.RunAsync(blocked));
    }

    [ThoroughFact]
    [Nightly]
    public async Task Task_source_reports_progress_and_ends_with_the_result()
    {
        var peer = await Network.StartAsync("peer", Listen);
        var done = new TaskCompletionSource<System.Text.Json.Nodes.JsonNode?>(TaskCreationOptions.RunContinuationsAsynchronously);
        await using var worker = await TaskAgent.ServeAsync(peer, "pack", (_, _) => done.Task);
        await using var app = await ConnectAsync(peer);
        var task = await app.CallAsync(new RecursiveRun(JsonSerializer.SerializeToElement("box"), "pack", Wait: false));

        // The worker finishes only after a snapshot has arrived.
        var snapshots = app.Peer.WatchTask(task.TaskId).WireTap(_ => done.TrySetResult("packed")).RunWith(Sink.Last<TaskResult>(), app.System);
        Assert.Equal("completed", (await Network.RunAsync(snapshots)).Status);
    }

    [ThoroughFact]
    public async Task Connection_needs_a_remote_token_and_the_pinned_certificate()
    {
        var peer = await Network.StartAsync("peer", Listen);
        var parts = (await CreateKeyAsync(peer)).Split('.');
        var local = await peer.CallAsync(new TokenCreate("local"));
        foreach (var key in new[] { $"{local.Secret}.{parts[1]}", $"{parts[0]}0.{parts[1]}", $"{parts[0]}.{new string('0', 64)}" })
        {
            await using var app = await AkkaApplication.StartAsync([peer.Process.RemoteAddress!], key, TimeSpan.FromSeconds(3));
            Assert.Equal(HyperspaceException.NoPeer, (await app.FailAsync(new NodeInfo())).Code);
        }
    }

    [ThoroughFact]
    public async Task Client_survives_an_address_that_dies_during_the_handshake()
    {
        using var dying = new TcpListener(IPAddress.Loopback, 0);
        dying.Start();
        var peer = await Network.StartAsync("peer", Listen);
        await using var app = await AkkaApplication.StartAsync([$"{dying.LocalEndpoint}"], await CreateKeyAsync(peer));
        app.Peer.Tell(new NodeInfo());
        for (var attempt = 0; attempt < 3; attempt++)
        {
            using var connection = await dying.AcceptSocketAsync().WaitAsync(HangGuard.Timeout);
            await connection.ReceiveAsync(new byte[1]);
        }
    }

    [ThoroughTheory]
    [InlineData("0.0.0.0:0")]
    [InlineData("[::1]:0")]
    public async Task Client_reaches_the_reported_address_of_a_wildcard_or_IPv6_listener(string listen)
    {
        Skip.If(listen[0] == '[' && !Socket.OSSupportsIPv6, "This machine has no IPv6.");
        var peer = Network.Add("peer").Set("--akka-listen", listen);
        await peer.StartAsync();
        await using var app = await ConnectAsync(peer);
        Assert.DoesNotContain("0.0.0.0", (await app.CallAsync(new NodeInfo())).Akka!.Address, StringComparison.Ordinal);
    }

    [ThoroughFact]
    [Nightly]
    public async Task Client_reaches_the_peer_through_a_forwarded_port()
    {
        using var front = new TcpListener(IPAddress.Loopback, 0);
        front.Start();
        var (outside, inside) = ($"localhost:{((IPEndPoint)front.LocalEndpoint).Port}", PaidPair.FreePort());
        var peer = Network.Add("peer").Set("--akka-listen", $"127.0.0.1:{inside}").Set("--akka-public", outside);
        await peer.StartAsync();
        await using var app = await AkkaApplication.StartAsync([outside], await CreateKeyAsync(peer));
        var info = app.CallAsync(new NodeInfo());

        using var client = await front.AcceptTcpClientAsync().WaitAsync(HangGuard.Timeout);
        using var server = new TcpClient();
        await server.ConnectAsync(IPAddress.Loopback, inside);
        var forwarding = Task.WhenAll(client.GetStream().CopyToAsync(server.GetStream()), server.GetStream().CopyToAsync(client.GetStream()));
        Assert.Contains(outside, (await info).Akka!.Address, StringComparison.Ordinal);
        client.Close();
        server.Close();
        await forwarding.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
    }

    [ThoroughFact]
    public async Task Key_closes_only_the_channel_that_it_opened()
    {
        var (peer, seller, _) = await Network.StartTradeAsync(payer: Listen);
        await using var app = await ConnectAsync(peer, limit: 1);
        await using var other = await AkkaApplication.StartAsync(peer, new("other"));
        await app.CallAsync(new ToolInvoke($"{seller.Id}/count", (await app.CallAsync(new StateBegin(1m))).Id));
        var paid = new MicropaymentsChannelClose(Assert.Single(await peer.ListChannelsAsync()).ChannelId!);
        Assert.Equal(ErrorCodes.OperationDenied, (await other.FailAsync(paid)).Code);
        Assert.Equal("closed", (await app.CallAsync(paid)).Phase);

        var opened = await app.CallAsync(new MicropaymentsChannelOpen(seller.Id, 0.01m));
        Assert.Equal("closed", (await app.CallAsync(new MicropaymentsChannelClose(opened.ChannelId!))).Phase);
        var operators = new MicropaymentsChannelClose(await peer.OpenChannelAsync(seller, 0.01m));
        Assert.Equal(ErrorCodes.OperationDenied, (await app.FailAsync(operators)).Code);
        Assert.Equal(ErrorCodes.OperationDenied, (await app.FailAsync(new MicropaymentsChannelClose(opened.ChannelId!.Split('-')[0]))).Code);
    }

    [ThoroughFact]
    public async Task Updated_limit_and_expiry_apply_to_a_connected_key_and_survive_a_restart()
    {
        var (peer, seller, _) = await Network.StartTradeAsync(payer: Listen);
        await using var app = await ConnectAsync(peer);
        var call = new ToolInvoke($"{seller.Id}/count", (await app.CallAsync(new StateBegin(1m))).Id);
        Assert.Equal(ErrorCodes.BudgetExceeded, (await app.FailAsync(call)).Code);
        await peer.CallAsync(new TokenUpdate("orders", Limit: 1));
        Assert.True((await app.CallAsync(call)).Ok);

        // The limit falls below the amount spent.
        var updated = await peer.CallAsync(new TokenUpdate("orders", Trading.Price / 2, ExpiresInSeconds: 3600));
        Assert.Equal(ErrorCodes.BudgetExceeded, (await app.FailAsync(call)).Code);
        await peer.RestartAsync();
        var recovered = Assert.Single(await peer.CallAsync(new TokenList()));
        Assert.Equal((updated.Limit, updated.ExpiresAt, Trading.Price), (recovered.Limit, recovered.ExpiresAt, recovered.Spent));

        await using var brief = await AkkaApplication.StartAsync(peer, new("brief"));
        var topic = brief.Peer.WatchTopic("news").RunWith(Sink.Ignore<GossipMessage>(), brief.System);
        await brief.CallAsync(new NodeInfo());
        await peer.CallAsync(new TokenUpdate("brief", ExpiresInSeconds: 1));
        Assert.Equal(ErrorCodes.OperationDenied, (await Assert.ThrowsAsync<HyperspaceException>(() => topic.WaitAsync(HangGuard.Timeout / 2))).Code);
    }

    [ThoroughFact]
    public async Task Topic_source_delivers_a_burst_to_a_consumer_without_demand()
    {
        var (peer, publisher, _) = await Network.StartTradeAsync(payer: Listen);
        await using var app = await ConnectAsync(peer);
        var messages = app.Peer.WatchTopic("prices").RunWith(Sink.Queue<GossipMessage>(), app.System);
        var first = messages.PullAsync();
        await Network.PollAsync(() => publisher.CallAsync(new GossipPublish("prices", [0])), _ => first.IsCompleted);
        Assert.Equal(publisher.Id, (await first).Value.From);

        var missing = Enumerable.Range(1, 60).Select(i => (byte)i).ToHashSet();
        await Task.WhenAll(missing.Select(i => publisher.CallAsync(new GossipPublish("prices", [i]))));
        while (missing.Count > 0)
        {
            missing.Remove((await messages.PullAsync().WaitAsync(HangGuard.Timeout)).Value.Data[0]);
        }
    }

    [ThoroughFact]
    public async Task Command_creates_a_key_that_cannot_spend_and_status_shows_the_address()
    {
        using var directories = new TemporaryDirectories();
        var data = directories.Next();
        var file = Path.Combine(directories.Next(), "orders.key");
        await using var peer = await PeerProcess.StartAsync(Listen(new() { DataDirectory = data }), 0, default);
        var failed = await Cli.RunAsync(null, "akka", "allow", "orders", Path.Combine(data, "none", "orders.key"), "--data", data);
        Assert.Contains("'orders' was not granted access", failed.Errors, StringComparison.Ordinal);
        Assert.Contains("It cannot spend", (await Cli.RunAsync(null, "akka", "allow", "orders", file, "--data", data)).Output, StringComparison.Ordinal);
        Assert.Contains(peer.RemoteAddress!, (await Cli.RunAsync(null, "status", "--data", data)).Output, StringComparison.Ordinal);

        await using var app = await AkkaApplication.StartAsync([peer.RemoteAddress!], await File.ReadAllTextAsync(file));
        var self = await app.CallAsync(new NodeInfo());
        Assert.Equal(ErrorCodes.BudgetExceeded, (await app.FailAsync(new MicropaymentsChannelOpen(self.PeerId, 0.000001m))).Code);
    }

    [Fact]
    public void Copied_certificate_name_proves_nothing_for_another_public_key()
    {
        using var genuine = new ClientKey("secret", "").CreateCertificate();
        using var other = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        using var forged = new CertificateRequest(genuine.SubjectName, other, HashAlgorithmName.SHA256).CreateSelfSigned(genuine.NotBefore, genuine.NotAfter);
        Assert.True(ClientKey.Verify(genuine, SHA256.HashData("secret"u8)));
        Assert.False(ClientKey.Verify(forged, SHA256.HashData("secret"u8)));
    }

    [ThoroughFact]
    public async Task Transport_has_no_serializer_that_creates_a_type_by_name()
    {
        using var certificate = new ClientKey("secret", "").CreateCertificate();
        var system = FrameTransport.Start("isolated", "127.0.0.1", 0, certificate, _ => false);
        var enabled = system
            .Settings.Config.GetConfig("akka.actor.serializers")
            .AsEnumerable()
            .Where(s => !s.Value.GetString().Contains(nameof(RejectingSerializer)));
        Assert.Equal(["akka-containers", "bytes", "primitive"], enabled.Select(serializer => serializer.Key).Order());
        Assert.All([1, 2, 3, 16, 22], id =>
            Assert.Throws<SerializationException>(() => system.Serialization.Deserialize("{}"u8.ToArray(), id, "System.Object"))
        );
        await system.Terminate();
    }

    [Fact]
    public void Random_bytes_are_rejected_or_decode_to_a_frame_of_the_same_length()
    {
        var random = new Random(67);
        for (var i = 0; i < 10_000; i++)
        {
            var bytes = new byte[random.Next(400)];
            random.NextBytes(bytes);
            if (Frame.Parse(bytes) is { } frame)
            {
                Assert.Equal(bytes.Length, frame.ToBytes().Length);
                Assert.Equal(frame.Body.Length / 16, frame.ReadCallIds().ToList().Count);
            }
        }
    }

    private static PeerOptions Listen(PeerOptions options) => options with { Remote = new ClusterEndpoint("127.0.0.1", 0) };

    private static async Task<string> CreateKeyAsync(TestPeer peer, decimal limit = 0, string? circle = null)
    {
        var token = await peer.CallAsPersonAsync(new TokenCreate("orders", Audience: circle, Limit: limit, TaskTypes: ["orders"], Remote: true));
        return ClientKey.Format(token.Secret, (await peer.CallAsync(new NodeInfo())).Akka!.Fingerprint);
    }

    private static Task<AkkaApplication> ConnectAsync(TestPeer peer, decimal limit = 0) =>
        AkkaApplication.StartAsync(peer, new("orders", Limit: limit, TaskTypes: ["orders"]));
}

using System.Reflection;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Actors.Network.Indexing;
using Hyperspace.Contracts;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Keys;
using Hyperspace.Libp2p.PubSub;
using Hyperspace.Libp2p.Rpc;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Circles;

/// <summary>
/// Plants a unique marker in every input of every API method and MCP tool of a peer with default settings, and checks which markers reach a stranger or a
/// removed member. Both eavesdroppers subscribe to every topic and call every RPC method.
/// </summary>
public sealed partial class DisclosureTests : RealTimeTest
{
    /// <summary>The inputs that are public by design, as prefixes of "method parameter".</summary>
    private static readonly string[] PublicInputs =
    [
        // Explicit public gossip.
        "gossip.",
        // Explicit subscriptions to a public topic.
        "learning.context+includePublic taskType",
        "learning.follow taskType",
        // The arguments of a call to the eavesdropper's own tool.
        "tool.invoke@eavesdropper params",
        "tool.stream@eavesdropper params",
        "call_tool@eavesdropper arguments",
        // The reference of a direct payment to the eavesdropper.
        "micropayments.channel.pay memo",
        "micropayments.channel.pay requestId",
        "pay reason",
    ];

    /// <summary>The methods that reject every generated call, because they need a person, a partner or an object that this test does not set up.</summary>
    private static readonly string[] RejectedMethods =
    [
        "bridge.agentCard",
        "bridge.prepareMCPLogin",
        "bridge.registerMCPServer",
        "bridge.settleMPP",
        "bridge.storeMCPLogin",
        "circle.addRepository",
        "circle.join",
        "circle.promote",
        "circle.recover",
        "circle.remove",
        "circle.removeRepository",
        "circle.replaceRecoveryKey",
        "circle.revoke",
        "dashboard.link",
        "learning.endReflection",
        "matrix.unregister",
        "memory.get",
        "micropayments.channel.open",
        "skills.add",
        "skills.follow",
        "skills.install",
        "skills.remove",
        "skills.show",
        "token.revoke",
        "models.remove",
        "models.sell",
        "node.processes",
        "recursive.answer",
        "recursive.cancel",
        "recursive.complete",
        "recursive.fail",
        "recursive.get",
        "recursive.plan",
        "recursive.rate",
        "recursive.progress",
        "recursive.resume",
        "token.update",
        "tool.drain",
        "tool.respond",
        "tool.recover",
        "tool.stream",
        "wallet.deployEscrow",
        "wallet.send",
    ];

    /// <summary>The methods that would delete markers before the eavesdroppers have synced. They run last.</summary>
    private static readonly string[] DestructiveMethods =
    [
        "lessons.delete",
        "memory.forget",
        "state.end",
        "state.cancel",
        "micropayments.channel.close",
        "tool.unregister",
        "circle.leave",
    ];

    private CountingTool _backend = null!;

    public override async Task InitializeAsync() => _backend = await CountingTool.StartAsync();

    public override async Task DisposeAsync()
    {
        await base.DisposeAsync();
        await _backend.DisposeAsync();
    }

    [ThoroughTheory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Only_inputs_that_are_public_by_design_reach_a_stranger_or_a_removed_member(bool hasCircle)
    {
        var (user, stranger) = (await Network.StartAsync("user"), await Network.StartAsync("stranger"));
        List<TestPeer> eavesdroppers = [stranger];
        var colleague = hasCircle ? await Network.StartAsync("colleague") : null;
        if (colleague is not null)
        {
            var removed = await Network.StartAsync("removed");
            await Network.CreateCircleAsync([user, colleague, removed]);
            await user.CallAsync("circle.remove", new { name = TestNetwork.CircleName, peerId = removed.Id });
            eavesdroppers.Add(removed);
        }

        // The colleague is a target too: it must not pass on what it receives.
        var targets = Network.Peers.Except(eavesdroppers).ToList();
        foreach (var (eavesdropper, target) in eavesdroppers.SelectMany(eavesdropper => targets.Select(target => (eavesdropper, target))))
        {
            await eavesdropper.ConnectAsync(target);
        }

        var planter = new MarkerPlanter(user);
        var taskType = planter.Plant("selfImproving.recordTrajectory taskType");
        eavesdroppers.ForEach(SubscribeToEverything);
        await PlantAsync(planter, user, stranger, taskType, hasCircle, () => Task.WhenAll(eavesdroppers.Select(e => SyncEverythingAsync(e, targets, planter))));
        if (colleague is not null)
        {
            // The markers did leave the user's peer, so the colleague had something to leak.
            await Eventually.TrueAsync(async () =>
                (await colleague.CallAsync("lessons.list", new { taskType = "general" })).ToJsonString().Contains(MarkerPlanter.Prefix)
            );
        }

        await Task.WhenAll(eavesdroppers.Select(eavesdropper => SyncEverythingAsync(eavesdropper, targets, planter)));

        var received = eavesdroppers
            .SelectMany(eavesdropper => eavesdropper.Wiretap.Read())
            .SelectMany(stream => Marker().Matches(stream.Content).Select(match => (Input: planter.Inputs[match.Value.ToLowerInvariant()], stream.Protocol)))
            .Distinct()
            .ToList();
        var leaks = received.Where(marker => !PublicInputs.Any(input => marker.Input.StartsWith(input, StringComparison.Ordinal))).ToList();
        var rejected = planter.Errors.Where(method => method.Value is not null && !RejectedMethods.Contains(method.Key)).ToList();
        Assert.True(leaks.Count + rejected.Count == 0, $"Leaked:\n{string.Join('\n', leaks.Order())}\nNever succeeded:\n{string.Join('\n', rejected)}");

        // The wiretap sees gossip, DHT or RPC content at all.
        Assert.Superset(
            new HashSet<string> { "tool.invoke@eavesdropper params", "learning.follow taskType" },
            received.Select(marker => marker.Input).ToHashSet()
        );
    }

    private async Task PlantAsync(MarkerPlanter planter, TestPeer user, TestPeer stranger, string taskType, bool hasCircle, Func<Task> syncEverything)
    {
        object Offer(string name, decimal price) =>
            new
            {
                name,
                description = "Counts calls.",
                capabilities = name == "worker" ? ["agent"] : Array.Empty<string>(),
                inputSchema = new { type = "object", properties = new { message = new { type = "string" } } },
                price,
                audience = "public",
                provider = new { type = "http", url = _backend.Url },
            };
        var theirTool = (await stranger.CallAsync("tool.register", Offer("theirs", 0.001m)))["toolId"]!.ToString();
        var ownTool = (await user.CallAsync("tool.register", Offer("own", 0)))["toolId"]!.ToString();
        await user.CallAsync(new Client.Api.ToolRegister("unpublished", "Counts.", JsonElement.Parse("{}"), new("http", $"{_backend.Url}")));
        var worker = (await user.CallAsync("tool.register", Offer("worker", 0)))["toolId"]!.ToString();
        await Eventually.TrueAsync(async () => (await user.CallAsync("tool.discover", new { query = "theirs" })).ToJsonString().Contains(theirTool));

        var begin = new
        {
            budget = new { max = 1 },
            agentId = planter.Plant("state.begin agentId"),
            context = new { task = planter.Plant("state.begin context") },
            idempotencyKey = planter.Plant("state.begin idempotencyKey"),
        };
        var spareCircle = planter.Plant("circle.create name");
        await user.CallAsync("circle.create", new { name = spareCircle });
        await user.CallAsync("circle.setDefault", new { name = hasCircle ? TestNetwork.CircleName : "private" });
        var sessionId = (await user.CallAsync("state.begin", begin))["id"]!.ToString();
        var channelId = (await user.CallAsync("micropayments.channel.open", new { payee = stranger.Id, budget = 0.5 }))["channelId"]!.ToString();

        var lessonId = (await user.CallAsync("lessons.add", new { text = planter.Plant("lessons.add text") }))["id"]!.ToString();
        var convention = await AddConventionAsync();
        await user.CallAsPersonAsync(new Client.Api.ReviewDecide((await AddConventionAsync()).Id, Reject: true));

        Task<Client.Api.Lesson> AddConventionAsync() =>
            user.CallAsPersonAsync(new Client.Api.LessonsAdd(planter.Plant("review.decide lesson"), taskType, Convention: true));

        object CreateModel(ApiMethod method) => new { url = _backend.Url, name = planter.Plant($"{method.Name} model") };

        // Parameters that must name something real. All others get markers.
        JsonObject GetFixed(ApiMethod method, string toolId)
        {
            var real = ToJson(
                new
                {
                    sessionId,
                    toolId,
                    channelId,
                    payee = stranger.Id,
                    peer = stranger.Id,
                    url = _backend.Url,
                }
            );
            var specific = ToJson(
                method.Name switch
                {
                    "state.begin" => new { budget = new { max = 1 } },
                    "tool.register" => new
                    {
                        inputSchema = new { type = "object", description = planter.Plant("tool.register inputSchema") },
                        provider = new
                        {
                            type = "http",
                            url = $"{_backend.Url}?{planter.Plant("tool.register provider")}",
                            headers = new { Authorization = planter.Plant("tool.register provider") },
                        },
                    },
                    "tool.price" or "tool.unregister" => new { name = "own" },
                    "lessons.review" => new { ids = new[] { lessonId }, decision = "confirm" },
                    "review.decide" => new { id = convention.Id },
                    "learning.follow" => new { publisher = stranger.Id },
                    "selfImproving.recordTrajectory" => new { taskType, input = planter.Plant("selfImproving.recordTrajectory input") },
                    "matrix.feedback" => new { id = toolId, query = planter.Plant("matrix.feedback query") },
                    "lessons.get" or "lessons.rate" or "lessons.delete" => new { id = lessonId },
                    "learning.feedback" => new { runId = planter.Plant("learning.feedback runId").PadRight(32, '0'), reward = false },
                    "playbook.copy" => new { from = "general" },
                    "playbook.freeze" => new { taskType = "general" },
                    "lessons.publish" => new { id = lessonId, audience = spareCircle },
                    "memory.recall" or "tool.discover" => new { query = planter.Plant($"{method.Name} query") },
                    "reputation.get" or "reputation.explain" => new { peerId = stranger.Id },
                    "recursive.run" => new { timeoutMs = 500 },
                    "recursive.serveModel" => new { model = CreateModel(method), schema = new { @const = planter.Plant("recursive.serveModel schema") } },
                    "learning.readCorrections" => new { model = CreateModel(method) },
                    "trust.set" => new { peerId = KeyPair.Generate().PeerId.ToString() },
                    "node.connect" => new { multiaddr = stranger.Process.Listen[0] },
                    "circle.members" or "circle.tickets" or "circle.invite" or "circle.configure" or "circle.leave" => new { name = spareCircle },
                    "circle.setDefault" => new { name = "private", folder = Path.Combine(Path.GetTempPath(), planter.Plant("circle.setDefault folder")) },
                    "bridge.announceA2AAgent" => new
                    {
                        agentCard = new
                        {
                            name = planter.Plant("bridge.announceA2AAgent agentCard"),
                            url = _backend.Url,
                            skills = Array.Empty<object>(),
                        },
                    },
                    _ => new object(),
                }
            );
            var needed = method.Request.Members.Where(member => member.IsRequired || method.Name == "reputation.rate");
            foreach (var name in needed.Select(member => member.Name).Where(real.ContainsKey))
            {
                specific[name] = real[name]!.DeepClone();
            }

            return specific;
        }

        async Task CallAsync(IEnumerable<ApiMethod> methods)
        {
            foreach (var method in methods)
            {
                await planter.CallAsync(method, () => GetFixed(method, ownTool), method.Name);
            }
        }

        var all = user.Process.Methods.Where(method => method.Name != "node.stop").ToLookup(method => DestructiveMethods.Contains(method.Name));
        foreach (var method in all[false].Where(method => method.Name is "tool.invoke" or "tool.stream" or "matrix.feedback"))
        {
            await planter.CallAsync(method, () => GetFixed(method, theirTool), $"{method.Name}@eavesdropper");
        }

        await planter.CallMcpToolsAsync(tool =>
            ToJson(
                tool switch
                {
                    "call_tool" => new { tool = theirTool, arguments = new { text = planter.Plant("call_tool@eavesdropper arguments") } },
                    "remember" => new { replaces = "", forget = "" },
                    "pay" => new { to = stranger.Id, amount = 0.001 },
                    "delegate" => new { agent = worker },
                    _ => new object(),
                }
            )
        );
        await CallAsync(all[false]);
        await user.CallAsync(new Hyperspace.Client.Api.LessonsAdd(planter.Plant("lessons.add+forBuyers text"), Tools: ["unpublished"], ForBuyers: true));

        // A real trace contains the arguments and results of all calls in the session.
        var steps = (await user.CallAsync("state.get", new { sessionId }))["trace"];
        await user.CallAsync(
            "selfImproving.recordTrajectory",
            new
            {
                taskType,
                steps,
                reward = 1,
                sessionId,
                input = planter.Plant("trace input"),
            }
        );
        await syncEverything();
        await CallAsync(all[true]);
    }

    // A subscription to the user's own task type would disclose it to the other eavesdropper. The user's subscription would reach both anyway.
    private static void SubscribeToEverything(TestPeer eavesdropper)
    {
        var known = typeof(Topics).GetFields(BindingFlags.Public | BindingFlags.Static).Select(field => (string)field.GetValue(null)!);
        foreach (var topic in known.SelectMany(topic => topic.EndsWith('/') ? [topic + Topics.UntypedTaskType, topic + "general"] : new[] { topic }))
        {
            eavesdropper.Get<IPubSub>().Subscribe(topic, _ => { });
        }
    }

    private static async Task SyncEverythingAsync(TestPeer eavesdropper, List<TestPeer> targets, MarkerPlanter planter)
    {
        var (rpc, pubSub) = (eavesdropper.Get<IRpc>(), eavesdropper.Get<IPubSub>());
        foreach (var topic in pubSub.GetRemoteTopics("").Keys.Except(pubSub.Topics))
        {
            pubSub.Subscribe(topic, _ => { });
        }

        var methods = typeof(RpcMethods).GetFields().Select(field => (string)field.GetValue(null)!).ToList();

        // The eavesdropper even guesses the task types.
        var guessed = planter.Inputs.Where(marker => marker.Value.Contains("type", StringComparison.OrdinalIgnoreCase)).Select(marker => marker.Key);
        foreach (var taskType in guessed.Append("general").Append(Topics.UntypedTaskType))
        {
            var query = new IndexQuery([TaskTypeRecords.GetRunsKey(taskType), TaskTypeRecords.GetLessonsKey(taskType)], IndexLimits.MaxReplyBytes);
            await eavesdropper.Get<IIndex>().GetAsync(query, CancellationToken.None);
        }

        foreach (var target in targets)
        {
            var id = PeerId.Parse(target.Id);
            foreach (var method in methods)
            {
                await CallAndDiscardAsync(rpc, id, method, []);
            }

            // A stranger can search for every prefix, and so obtain every note that a replica serves.
            foreach (var prefixes in Enumerable.Range(0, 1024).Select(prefix => (uint)prefix).Chunk(16))
            {
                var recall = new Contracts.Wire.MemoryRecallRequest { Prefixes = { prefixes }, Limit = 200 };
                await CallAndDiscardAsync(rpc, id, RpcMethods.MemoryRecall, Google.Protobuf.MessageExtensions.ToByteArray(recall));
            }
        }
    }

    private static async Task CallAndDiscardAsync(IRpc rpc, PeerId peer, string method, byte[] payload)
    {
        try
        {
            await rpc.CallAsync(peer, method, payload, HangGuard.Timeout).ToListAsync();
        }
        catch (RpcException)
        {
            // Most methods reject an empty request. The wiretap has recorded the error message.
        }
    }

    private static JsonObject ToJson(object value) => JsonSerializer.SerializeToNode(value)!.AsObject();

    [GeneratedRegex(MarkerPlanter.Prefix + "[a-z]{4}", RegexOptions.IgnoreCase)]
    private static partial Regex Marker();
}

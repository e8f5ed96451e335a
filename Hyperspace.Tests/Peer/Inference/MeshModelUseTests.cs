using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Client.Api;
using Hyperspace.Contracts.Inference;
using Hyperspace.Host.Common;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Inference;

/// <summary>Tests the peer's own uses of mesh models.</summary>
[ThoroughClass]
public sealed class MeshModelUseTests : RealTimeTest
{
    [Fact]
    public async Task Planner_sends_a_task_only_to_a_seller_in_its_audience()
    {
        await using var backend = await ScriptedModelServer.StartAsync("m");
        var (seller, buyer) = (
            await Network.StartAsync("seller"),
            await Network.StartAsync("buyer", options => options with { Learning = new LearningOptions { Planner = new MeshModel("m") } })
        );
        await Network.CreateCircleAsync([seller, buyer]);
        await seller.SellModelsAsync(buyer, backend.Url);
        backend.Override = "1 stop";
        var (work, secret) = (Path.Combine(Path.GetTempPath(), "work"), Path.Combine(Path.GetTempPath(), "secret"));
        await buyer.CallAsync("circle.create", new { name = "work" });
        await buyer.CallAsync("circle.setDefault", new { name = TestNetwork.CircleName });
        await buyer.CallAsPersonAsync(new CircleSetDefault("work", work));
        await buyer.CallAsync("circle.setDefault", new { name = "private", folder = secret });

        Assert.False(await ReachesSellerAsync(secret, null));
        Assert.False(await ReachesSellerAsync(work, null));
        Assert.False(await ReachesSellerAsync(null, "private"));
        Assert.True(await ReachesSellerAsync(null, null));
        Assert.True(await ReachesSellerAsync(secret, TestNetwork.CircleName));

        async Task<bool> ReachesSellerAsync(string? folder, string? audience)
        {
            var task = Guid.NewGuid().ToString("N");
            var request = new
            {
                task,
                folder,
                audience,
            };

            // The scripted response is never a valid plan, so the call also fails if it reaches the seller.
            await Assert.ThrowsAsync<CommandException>(() => buyer.CallAsync("recursive.plan", request));
            return backend.Requests.Any(received => received.ToJsonString().Contains(task, StringComparison.Ordinal));
        }
    }

    [ThoroughFact]
    public async Task Planner_and_embedder_use_a_member_and_send_it_only_text_of_its_audience()
    {
        const string Plan = """{"steps":[{"id":"up","taskType":"shout","input":"hello"}]}""";
        using var chat = await RealModelServer.StartAsync(BackendKind.LlamaCpp, new TinyModel("chat", Plan));
        using var embedder = await RealModelServer.StartAsync(BackendKind.LlamaCpp, new TinyModel("vectors", "Hello") { IsEmbedder = true, Seed = 1 });
        var learning = new LearningOptions { Planner = new MeshModel("auto"), Embedder = new MeshModel("vectors") };
        var (seller, buyer) = (
            await Network.StartAsync("seller"),
            await Network.StartAsync("buyer", options => options with { Learning = learning, LocalTools = null })
        );
        await Network.CreateCircleAsync([seller, buyer]);
        var missing = await Assert.ThrowsAnyAsync<Exception>(() => buyer.CallAsync("recursive.plan", new { task = "hello" }));
        Assert.Contains("no member sells", missing.Message, StringComparison.Ordinal);
        await seller.SellModelsAsync(buyer, chat.Url);
        await seller.SellModelsAsync(buyer, embedder.Url);
        await buyer.CallAsync("circle.create", new { name = "other" });
        await buyer.CallAsync("circle.setDefault", new { name = TestNetwork.CircleName });

        await using var worker = await Recursive.TaskAgent.ServeAsync(buyer, "shout", (_, task) => Task.FromResult(task["task"]?.DeepClone()));
        Assert.Equal("shout", (string?)(await buyer.CallAsync("recursive.plan", new { task = "hello" }))["steps"]![0]!["taskType"]);

        // Circle records are encrypted, so only a prompt shows on the wiretap.
        foreach (var audience in (string[])["private", "other", TestNetwork.CircleName])
        {
            await buyer.CallAsync(
                "matrix.register",
                new
                {
                    type = "agent",
                    name = audience,
                    description = $"skill-of-{audience}",
                    audience,
                }
            );
        }

        await Eventually.TrueAsync(async () =>
            (await buyer.CallAsync("matrix.search", new { query = "skill" })).ToJsonString().Contains("emantically", StringComparison.Ordinal)
        );
        Assert.DoesNotContain(["of-private", "of-other"], seller.Wiretap.HasReceived);
    }
}

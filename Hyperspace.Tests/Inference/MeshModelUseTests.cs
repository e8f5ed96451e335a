using Hyperspace.Actors.Configuration;
using Hyperspace.Contracts.Inference;
using Hyperspace.Host.Common;
using Hyperspace.Tests.Circles;

namespace Hyperspace.Tests.Inference;

/// <summary>Tests the peer's own uses of mesh models.</summary>
public sealed class MeshModelUseTests
{
    [ThoroughFact]
    public async Task Same_file_on_another_server_passes_and_another_model_fails_and_lowers_the_reputation()
    {
        var model = new TinyModel("tiny", "Hello") { Seed = 1 };
        using var reference = await RealModelServer.StartAsync(BackendKind.LlamaCpp, model);
        using var honest = await RealModelServer.StartAsync(BackendKind.Ollama, model);
        using var other = await RealModelServer.StartAsync(BackendKind.LlamaCpp, model with { Seed = 2 });
        await using var market = await ModelMarket.StartAsync(options => options with { Models = new ModelOptions { CheckRate = 1 } });
        var cheat = await market.AddPeerAsync("cheat");
        await TestCircles.JoinAsync(market.Seller.Api, cheat.Api);
        await market.SellAsync(reference.Url, seller: market.Buyer);
        await market.SellAsync(honest.Url);
        await market.SellAsync(other.Url, seller: cheat);

        await market
            .Inference.ChatAsync(ModelMarket.Chat("tiny", maxTokens: 1), new InferenceOptions { Seller = cheat.Id }, CancellationToken.None)
            .ToListAsync();
        await Eventually.TrueAsync(async () => await GetReputationAsync(cheat) < 0.5);

        var checks = (await market.Buyer.CallAsync("models.check", new { name = "tiny" })).AsArray();
        string GetVerdict(CirclePeer seller) => checks.Single(check => (string?)check!["seller"] == seller.Id)!["verdict"]!.ToString();
        Assert.True((GetVerdict(market.Seller), GetVerdict(cheat)) == ("passed", "failed"), checks.ToJsonString());
        Assert.True(await GetReputationAsync(market.Seller) > 0.5);

        async Task<double> GetReputationAsync(CirclePeer seller) =>
            (double)(await market.Buyer.CallAsync("reputation.get", new { peerId = seller.Id }))["reputation"]!;
    }

    [Fact]
    public async Task Planner_sends_a_task_only_to_a_seller_in_its_audience()
    {
        await using var backend = await ScriptedModelServer.StartAsync("m");
        await using var market = await ModelMarket.StartAsync(options => options with { Learning = new LearningOptions { Planner = new MeshModel("m") } });
        await market.SellAsync(backend.Url);
        backend.Override = "1 stop";
        var (work, secret) = (Path.Combine(Path.GetTempPath(), "work"), Path.Combine(Path.GetTempPath(), "secret"));
        await market.Buyer.CallAsync("circle.create", new { name = "work" });
        await market.Buyer.CallAsync("circle.setDefault", new { name = TestCircles.Name });
        await market.Buyer.CallAsync("circle.setDefault", new { name = "work", folder = work });
        await market.Buyer.CallAsync("circle.setDefault", new { name = "private", folder = secret });

        Assert.False(await ReachesSellerAsync(secret, null));
        Assert.False(await ReachesSellerAsync(work, null));
        Assert.False(await ReachesSellerAsync(null, "private"));
        Assert.True(await ReachesSellerAsync(null, null));
        Assert.True(await ReachesSellerAsync(secret, TestCircles.Name));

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
            await Assert.ThrowsAsync<CommandException>(() => market.Buyer.CallAsync("recursive.plan", request));
            return backend.Requests.Any(received => received.ToJsonString().Contains(task, StringComparison.Ordinal));
        }
    }

    [ThoroughFact]
    public async Task Planner_reflector_and_embedder_use_a_member_and_send_it_only_text_of_its_audience()
    {
        const string Plan = """{"steps":[{"id":"up","taskType":"shout","input":"hello"}]}""";
        using var chat = await RealModelServer.StartAsync(BackendKind.LlamaCpp, new TinyModel("chat", Plan));
        using var embedder = await RealModelServer.StartAsync(BackendKind.LlamaCpp, new TinyModel("vectors", "Hello") { IsEmbedder = true, Seed = 1 });
        var learning = new LearningOptions
        {
            Planner = new MeshModel("auto"),
            Reflector = new MeshModel("chat"),
            Embedder = new MeshModel("vectors"),
        };
        await using var market = await ModelMarket.StartAsync(options => options with { Learning = learning, LocalTools = null });
        var (buyer, seller) = (market.Buyer, market.Seller.Wiretap);
        var missing = await Assert.ThrowsAnyAsync<Exception>(() => buyer.CallAsync("recursive.plan", new { task = "hello" }));
        Assert.Contains("no member sells", missing.Message, StringComparison.Ordinal);
        await market.SellAsync(chat.Url);
        await market.SellAsync(embedder.Url);
        await buyer.CallAsync("circle.create", new { name = "other" });
        await buyer.CallAsync("circle.setDefault", new { name = TestCircles.Name });

        Assert.Equal("shout", (string?)(await buyer.CallAsync("recursive.plan", new { task = "hello" }))["steps"]![0]!["taskType"]);

        // Runs are analyzed in order. Circle records are encrypted, so only a prompt shows on the wiretap.
        foreach (var audience in (string[])["private", "other", TestCircles.Name])
        {
            await buyer.CallAsync(
                "selfImproving.recordTrajectory",
                new
                {
                    steps = new[] { new { kind = "tool", name = "search" } },
                    reward = 1,
                    input = $"run-of-{audience}",
                    audience,
                }
            );
            await buyer.CallAsync(
                "matrix.register",
                new
                {
                    type = "skill",
                    name = audience,
                    description = $"skill-of-{audience}",
                    audience,
                }
            );
        }

        await Eventually.TrueAsync(() => seller.HasReceived($"run-of-{TestCircles.Name}"));
        await Eventually.TrueAsync(async () =>
            (await buyer.CallAsync("matrix.search", new { query = "skill" })).ToJsonString().Contains("emantically", StringComparison.Ordinal)
        );
        Assert.DoesNotContain(["of-private", "of-other"], seller.HasReceived);
    }
}

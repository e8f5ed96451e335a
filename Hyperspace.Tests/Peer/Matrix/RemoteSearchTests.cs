using Google.Protobuf;
using Hyperspace.Actors.Matrix.Remote;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Matrix;
using Hyperspace.Contracts.Wire;
using Hyperspace.Host.Common.Configuration;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Keys;
using Hyperspace.Libp2p.Rpc;
using Hyperspace.Tests.Circles;
using Hyperspace.Tests.Embedding;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Matrix;

/// <summary>Tests the fallbacks of <c>--matrix</c>, and who receives a query.</summary>
public sealed class RemoteSearchTests : RealTimeTest
{
    [Fact]
    public async Task Search_falls_back_to_the_circle_and_then_to_the_api_and_reaches_nobody_else()
    {
        // Only the colleague has an embedding model, and only the service knows the kiln.
        await using var model = await StubEmbedder.StartAsync(text =>
            text.Contains("umbrella", StringComparison.Ordinal) || text.Contains("drenched", StringComparison.Ordinal) ? [0, 1, 0]
            : text.Contains("zq", StringComparison.Ordinal) ? [0, 0, 1]
            : [1, 0, 0]
        );
        var embedder = new ModelEndpoint(ModelWire.Ollama, model.Url, "stub", null);
        var colleague = await StartAsync("colleague", options => options with { Learning = new LearningOptions { Embedder = embedder } });
        var (service, outsider) = (await StartAsync("service"), await StartAsync("outsider"));
        var api = new MatrixOptions
        {
            Mode = MatrixSource.Api,
            ApiUrl = new Uri(service.Api.Address.Url, "rpc"),
            ApiKey = service.Api.Address.Token,
        };
        var user = await StartAsync("user", options => options with { Matrix = api });
        await Network.CreateCircleAsync([user, colleague]);
        await Network.CreateCircleAsync([user, outsider], "other");
        await user.CallAsync("circle.setDefault", new { name = TestNetwork.CircleName });
        await RegisterAsync(user, "soup", "private");
        await RegisterAsync(colleague, "umbrella", TestNetwork.CircleName);
        var secret = await RegisterAsync(colleague, "umbrella-secret", "private");
        await RegisterAsync(service, "kiln", "public");

        // A private vote must not show in the colleague's responses.
        var ladle = await RegisterAsync(colleague, "ladle", TestNetwork.CircleName);
        await colleague.CallAsync(
            "matrix.feedback",
            new
            {
                id = ladle,
                query = "zqdiagnosis",
                vote = 1,
                audience = "private",
            }
        );
        Assert.Equal(["ladle local own"], await SearchAsync(colleague, new { query = "zqdiagnosis" }));
        Assert.Empty(await SearchAsync(user, new { query = "zqdiagnosis" }));

        await Eventually.TrueAsync(async () => (await colleague.CallAsync("matrix.search", new { query = "drenched" })).AsArray().Count == 2);
        Assert.Equal(["soup local own"], await SearchAsync(user, new { query = "soup zqlocal" }));
        Assert.Equal(["umbrella peers circle"], await SearchAsync(user, new { query = "drenched AKIAIOSFODNN7EXAMPLE" }));
        Assert.Equal(["kiln api stranger"], await SearchAsync(user, new { query = "kiln zqapi" }));
        Assert.Empty(await SearchAsync(user, new { query = "kiln zqlocal", localOnly = true }));
        var diary = Path.Combine(user.DataDirectory, "diary");
        await user.CallAsync("circle.setDefault", new { name = "private", folder = diary });
        Assert.Empty(await SearchAsync(user, new { query = "kiln zqlocal", folder = diary }));

        Assert.True(colleague.Wiretap.HasReceived("zqapi"));
        Assert.DoesNotContain(["zqlocal", "AKIAIOSFODNN7EXAMPLE"], colleague.Wiretap.HasReceived);
        Assert.DoesNotContain(["zqapi", "drenched"], outsider.Wiretap.HasReceived);
        Assert.DoesNotContain([secret, "zqdiagnosis"], user.Wiretap.HasReceived);

        await outsider.ConnectAsync(colleague);
        var request = new MatrixSearchRequest { Query = "drenched", Limit = 1 }.ToByteArray();
        var denied = await Assert.ThrowsAsync<RpcException>(() =>
            outsider.Get<IRpc>().CallUnaryAsync(PeerId.Parse(colleague.Id), RpcMethods.MatrixSearch, request, HangGuard.Timeout)
        );
        Assert.Equal(RpcStatus.PermissionDenied, denied.Status);

        await Task.WhenAll(colleague.StopAsync(), service.StopAsync());
        Assert.Empty(await SearchAsync(user, new { query = "kiln drenched" }));
    }

    [Fact]
    public void Received_hits_are_validated_and_cleaned_and_an_api_cannot_claim_trust()
    {
        var self = KeyPair.Generate().PeerId.ToString();
        MatrixSearchHit Create(string name, double score = 1, string type = "tool") =>
            new()
            {
                Id = $"{self}/{name}",
                Type = type,
                Score = score,
                Description = "One\n\u001btwo",
            };
        MatrixSearchHit[] hits =
        [
            Create("good", 0.2),
            Create("good", 0.7),
            Create("new\nline"),
            Create("nan", double.NaN),
            Create("skill", type: "skill"),
            new(),
        ];

        var hit = Assert.Single(RemoteHits.Read(hits, new MatrixCommands.Search("query", ["tool"], 10), MatrixSource.Api, new FakePeerDirectory(self)));

        Assert.Equal(("good", "One two", 0.7, PeerRelation.Stranger), (hit.Capability.Name, hit.Capability.Description, hit.Score, hit.Relation));
    }

    [Theory]
    [InlineData("local", MatrixSource.Local)]
    [InlineData("Peers", MatrixSource.Peers)]
    [InlineData("api=https://search.example/rpc", MatrixSource.Api)]
    [InlineData("api", null)]
    [InlineData("api=https://search.example/rpc?key=secret", null)]
    [InlineData("everywhere", null)]
    public void Option_is_parsed_without_echoing_secrets(string text, MatrixSource? expected)
    {
        var options = MatrixOption.Parse(text, "secret", out var error);

        Assert.Equal(expected, options?.Mode);
        Assert.Equal(expected is null, error.Contains("api=URL", StringComparison.Ordinal));
        Assert.DoesNotContain("secret", error + options, StringComparison.Ordinal);
    }

    private static async Task<string> RegisterAsync(TestPeer peer, string name, string audience) =>
        (
            await peer.CallAsync(
                "matrix.register",
                new
                {
                    type = "agent",
                    name,
                    description = "Helps.",
                    audience,
                }
            )
        )["id"]!.ToString();

    private static async Task<string[]> SearchAsync(TestPeer peer, object search) =>
        [.. (await peer.CallAsync("matrix.search", search)).AsArray().Select(hit => $"{hit!["name"]} {hit["source"]} {hit["trust"]}")];

    private Task<TestPeer> StartAsync(string name, Func<PeerOptions, PeerOptions>? configure = null) =>
        Network.StartAsync(name, options => (configure?.Invoke(options) ?? options) with { LocalTools = null });
}

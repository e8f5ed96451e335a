using System.Net.Http.Json;
using System.Text.Json;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Client.Api;
using Hyperspace.Host.Api;
using Hyperspace.Tests.Inference;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Network;
using ErrorCodes = Hyperspace.Contracts.ErrorCodes;

namespace Hyperspace.Tests.Tokens;

/// <summary>Tests that a token's limit covers the models that the peer uses for the token.</summary>
public sealed class TokenModelTests : RealTimeTest
{
    private static readonly JsonElement Input = JsonSerializer.SerializeToElement("hello");
    private static readonly SelfImprovingRecordTrajectory FailedRun = new("general", [new("refund", Ok: false, Error: "Expected cents")], 0);

    [Fact]
    public async Task Plans_searches_indexing_and_reflection_are_paid_from_the_tokens_limit()
    {
        await using var backend = await ScriptedModelServer.StartAsync("m", "embed");
        backend.Override = "1 stop";
        var learning = new LearningOptions
        {
            Planner = new MeshModel("m"),
            ReflectionModel = new MeshModel("m"),
            Embedder = new MeshModel("embed"),
        };
        var seller = await Network.StartAsync("seller");
        var buyer = await Network.StartAsync("buyer", options => options with { Learning = learning });
        await Network.CreateCircleAsync([seller, buyer]);
        await seller.SellModelsAsync(buyer, backend.Url);
        await buyer.CallAsync(new MatrixRegister("agent", "forecast", "Predicts the weather."));
        var search = new MatrixSearch("weather", LocalOnly: true);

        using var searcher = await ConnectAsync(buyer, new("searcher", "search"));
        await Eventually.PollAsync(() => searcher.CallAsync(search), hits => hits.Count > 0);
        using var broke = await ConnectAsync(buyer, new("broke", Limit: 0));
        await broke.CallAsync(search);
        await broke.CallAsync(new RecursiveRun(Input, Plan: new([new("step", Tool: "missing", Input: Input)]), TimeoutMs: 1_000)).ErrorCodeAsync();
        await broke.CallAsync(new RecursivePlan(Input)).ErrorCodeAsync();
        await Task.WhenAll(broke.CallAsync(FailedRun), broke.CallAsync(FailedRun));

        // The reflection on this run follows the attempt for the other token.
        using var funded = await ConnectAsync(buyer, new("funded"));
        await Task.WhenAll(funded.CallAsync(FailedRun), funded.CallAsync(FailedRun));
        var reflected = await ExpectChargeAsync(0);
        Assert.Single(backend.Requests);
        await funded.CallAsync(new RecursivePlan(Input)).ErrorCodeAsync();
        var planned = await ExpectChargeAsync(reflected);
        await Eventually.PollAsync(() => funded.CallAsync(search), hits => JsonSerializer.Serialize(hits).Contains("emantically", StringComparison.Ordinal));
        await ExpectChargeAsync(planned);

        // Everything that the seller has earned must have been charged to a token.
        async Task<decimal> ExpectChargeAsync(decimal before)
        {
            var books = await Eventually.PollAsync(
                async () => (Tokens: (await buyer.CallAsync(new TokenList())).Sum(token => token.Spent), Seller: (await seller.SumChannelsAsync()).Spent),
                sums => sums.Tokens > before && sums.Tokens == sums.Seller
            );
            return books.Tokens;
        }
    }

    [Fact]
    public async Task Token_cannot_plan_on_a_billed_model_and_reflects_on_its_own()
    {
        var billed = new ModelEndpoint(ModelWire.Ollama, new("http://127.0.0.1:1"), "m", "key");
        var peer = await Network.StartAsync("peer", options =>
            options with
            {
                Learning = options.Learning with { Planner = billed, ReflectionModel = billed },
            }
        );
        using var token = await ConnectAsync(peer, new("app"));

        Assert.Equal(ErrorCodes.OperationDenied, await token.CallAsync(new RecursivePlan(Input)).ErrorCodeAsync());
        var step = new AgentStep(Model: "own", Task: "Refund the order.", Run: new(Calls: [new("refund", Output: "Expected cents", Ok: false)]));
        await Task.WhenAll(token.CallAsync(step), token.CallAsync(step with { User = "other" }));
        await Eventually.PollAsync(() => token.CallAsync(new LearningBeginReflection(Model: "own")), request => request.Prompt is not null);
    }

    [Fact]
    public async Task Voucher_for_a_strangers_model_counts_although_the_seller_reports_no_charge()
    {
        await using var backend = await ScriptedModelServer.StartAsync("m");
        var seller = await Network.StartAsync("seller");
        var buyer = await Network.StartAsync("buyer", options => options with { Models = options.Models with { AllowsStrangers = true } });
        await buyer.ConnectAsync(seller);
        await seller.SellModelsAsync(buyer, backend.Url);
        using var http = buyer.CreateHttpClient();
        http.DefaultRequestHeaders.Authorization = new("Bearer", (await buyer.CallAsync(new TokenCreate("app", "models"))).Secret);

        using var response = await http.PostAsJsonAsync(
            "v1/chat/completions",
            new { model = "m", messages = new[] { new { role = "user", content = "0 400" } } }
        );

        var token = Assert.Single(await Eventually.PollAsync(() => buyer.CallAsync(new TokenList()), tokens => tokens[0].Reserved == 0));
        var channel = Assert.Single(await buyer.CallAsync(new MicropaymentsChannelList()));
        Assert.Equal(0, channel.Accepted);
        Assert.NotEqual(0, token.Spent);
        Assert.Equal(channel.Signed, token.Spent);
    }

    private static async Task<ApiClient> ConnectAsync(TestPeer peer, TokenCreate token) =>
        new(peer.CreateHttpClient(), peer.Api.Address.Url, (await peer.CallAsync(token)).Secret);
}

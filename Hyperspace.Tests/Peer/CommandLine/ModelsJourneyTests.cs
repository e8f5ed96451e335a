using System.Net;
using System.Net.Http.Json;
using System.Text.Json.Nodes;
using Hyperspace.Contracts.Inference;
using Hyperspace.Tests.Inference;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.CommandLine;

/// <summary>Runs the <c>models</c> commands against two peers and a real llama-server.</summary>
[Nightly]
public class ModelsJourneyTests : RealTimeTest
{
    private const string BackendKey = "backend-secret";

    [ThoroughFact]
    public async Task Sold_model_is_paid_within_the_limit_of_a_key_and_appears_in_income_and_doctor()
    {
        using var backend = await RealModelServer.StartAsync(BackendKind.LlamaCpp, new TinyModel("tiny", "Hello there."));
        var (seller, buyer) = (await Network.StartAsync("seller"), await Network.StartAsync("buyer"));
        await Network.CreateCircleAsync([seller, buyer]);
        var sold = await RunAsync(
            seller,
            $"models sell --backend {backend.Url} --backend-key-env KEY --price-in 1 --price-out 3 --audience public --yes --json"
        );
        Assert.DoesNotContain(BackendKey, sold + await seller.CallAsync("models.list"), StringComparison.Ordinal);
        var listed = await Eventually.PollAsync(() => buyer.CallAsync("models.list"), catalog => catalog["available"]!.AsArray().Count > 0);
        var offer = listed["available"]![0]!;
        Assert.Equal("tiny 1 3 1 circle", $"{offer["name"]} {offer["priceIn"]} {offer["priceOut"]} {offer["priceCached"]} {offer["trust"]}");

        var secret = await CreateKeyAsync("app", 1);
        var usage = (await ChatAsync(secret, HttpStatusCode.OK))["usage"]!;
        var cost = ((int)usage["prompt_tokens"]! + (3 * (int)usage["completion_tokens"]!)) / 1_000_000m;
        await Eventually.PollAsync(() => buyer.CallAsync("token.list"), keys => ((decimal)keys[0]!["spent"]!, (decimal)keys[0]!["reserved"]!) == (cost, 0));
        await ChatAsync(await CreateKeyAsync("poor", 0), HttpStatusCode.PaymentRequired);
        await buyer.CallAsync("token.revoke", new { name = "app" });
        await ChatAsync(secret, HttpStatusCode.Unauthorized);
        await Eventually.PollAsync(
            () => seller.CallAsync("ledger.income"),
            income => income.AsArray() is [{ } row] && ((string?)row["name"], (decimal)row["amount"]!) == ("model:tiny", cost)
        );

        Assert.False(await IsWarnedAsync());
        backend.Kill();
        await Eventually.TrueAsync(IsWarnedAsync);
        await RunAsync(seller, "models remove tiny");
        Assert.False(await IsWarnedAsync());

        async Task<bool> IsWarnedAsync() => (await seller.CallAsync("node.diagnose")).ToJsonString().Contains("model server", StringComparison.Ordinal);

        async Task<string> CreateKeyAsync(string name, int limit) =>
            (string)
                (
                    await buyer.CallAsync(
                        "token.create",
                        new
                        {
                            name,
                            limit,
                            scope = "models",
                        }
                    )
                )["secret"]!;

        async Task<JsonNode> ChatAsync(string key, HttpStatusCode expected)
        {
            using var http = new HttpClient { DefaultRequestHeaders = { Authorization = new("Bearer", key) } };
            var request = new { model = "tiny", messages = new[] { new { role = "user", content = "Hi" } } };
            using var response = await http.PostAsJsonAsync(new Uri(buyer.Process.Api, "/v1/chat/completions"), request);
            Assert.Equal(expected, response.StatusCode);
            return JsonNode.Parse(await response.Content.ReadAsStringAsync())!;
        }
    }

    private static async Task<string> RunAsync(TestPeer peer, string line)
    {
        var result = await Cli.RunAsync(new Dictionary<string, string> { ["KEY"] = BackendKey }, [.. line.Split(' '), "--data", peer.DataDirectory]);
        Assert.True(result.ExitCode == 0, result.Output + result.Errors);
        return result.Output;
    }
}

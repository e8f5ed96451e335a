using System.Net;
using System.Security.Cryptography;
using System.Text.Json.Nodes;
using Akka.Actor;
using Hyperspace.Actors.Micropayments.X402;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Actors.Tools.Registry;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Inference;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Tests.Inference;
using static Hyperspace.Tests.Interop.Payments.ChatShop;
using static Hyperspace.Tests.Interop.ScriptedModelHost;

namespace Hyperspace.Tests.Interop.Payments;

/// <summary>Tests the sale of models over HTTP 402 with buyers that cheat and backends that fail.</summary>
[Nightly]
public sealed class ChatSalesTests(ChatShop shop, PayClients clients) : IClassFixture<ChatShop>, IClassFixture<PayClients>
{
    private static readonly (string, string) ReadsEvents = ("Accept", "text/event-stream");

    [ThoroughFact]
    public async Task Only_priced_public_models_are_listed_and_sold()
    {
        await shop.CreatePayerAsync("browsing");
        var models = JsonNode.Parse(await shop.Http.GetStringAsync(new Uri(shop.Url, "models")))!["data"]!.AsArray();
        var prices = models.Single(model => (string?)model!["id"] == "scripted")!["price_per_million_tokens"]!;
        Assert.Equal((2m, 1m, 10m), ((decimal)prices["input"]!, (decimal)prices["cached_input"]!, (decimal)prices["output"]!));
        foreach (var name in new[] { "team", "free", "missing" })
        {
            Assert.DoesNotContain(models, model => (string?)model!["id"] == name);
            using var response = await shop.PostAsync(CreateBody("1 stop", model: name));
            Assert.Equal(HttpStatusCode.NotFound, response.StatusCode);
        }

        using var invalid = await shop.PostAsync("""{"model":"scripted"}""");
        Assert.Equal(HttpStatusCode.BadRequest, invalid.StatusCode);
    }

    [ThoroughTheory]
    [InlineData("x402")]
    [InlineData("mppx-sse")]
    public async Task Unmodified_client_pays_the_usage_of_a_real_model(string wire)
    {
        var reason = await NpmFolder.InstallAsync("agent-clients");
        Skip.If(reason is not null, reason);
        using var backend = await RealModelServer.StartAsync(BackendKind.LlamaCpp, new TinyModel("endless", " one two") { IsEndless = true });
        var payer = await shop.CreatePayerAsync(wire);
        await shop.SellAsync(backend.Url, TestModels.Price);
        var channel = wire == "x402" ? null : (await shop.OpenChannelAsync(payer)).Value;
        var body = JsonNode.Parse(CreateBody("Hi", model: "endless"))!;
        body["stream_options"] = new JsonObject { ["include_usage"] = true };
        var job = new
        {
            url = new Uri(shop.Url, "/v1"),
            rpc = shop.Chain.AnvilUrl,
            privateKey = Hex.Encode(Keccak256.Hash(System.Text.Encoding.UTF8.GetBytes(wire))),
            escrow = Hex.Encode(shop.Chain.Options.LegacyEscrow!.Value.Span),
            channelId = channel,
            steps = new[] { new { wire, body } },
        };

        var result = (await clients.RunAsync("chat.mjs", job))[0];
        Assert.False(result.TryGetProperty("error", out _), result.ToString());
        var due = result.GetProperty("usage").GetProperty("prompt_tokens").GetUInt64() + 3000;
        await Eventually.PollAsync(
            async () => channel is null ? await shop.SettleAsync(payer) : Funds - (ulong)await shop.Chain.TokensOfAsync(payer.Wallet.Address),
            paid => paid == due,
            20
        );
    }

    [ThoroughFact]
    public async Task Permit_buys_one_response_and_is_charged_its_usage()
    {
        var (payer, body) = (await shop.CreatePayerAsync("replaying"), CreateBody("5 stop"));
        var (permit, started) = (await shop.SignPermitAsync(payer, body), shop.Models.Started);
        var responses = await Task.WhenAll(Enumerable.Range(0, 4).Select(_ => shop.PostAsync(body, permit)));
        var lines = (await responses.Single(response => response.IsSuccessStatusCode).Content.ReadAsStringAsync()).Split('\n');
        var receipt = JsonNode.Parse(
            Convert.FromBase64String(lines.Single(line => line.StartsWith(": PAYMENT-RESPONSE: ", StringComparison.Ordinal)).Split(' ')[2])
        )!;
        Assert.Equal($"{PromptCost + (5 * PerToken)}", (string?)receipt["amount"]);

        Assert.Equal(HttpStatusCode.Conflict, (await shop.PostAsync(body, permit)).StatusCode);
        Assert.Equal(3, responses.Count(response => response.StatusCode == HttpStatusCode.Conflict));
        Assert.Equal(HttpStatusCode.PaymentRequired, (await shop.PostAsync(CreateBody("6 stop"), permit)).StatusCode);
        Assert.Equal((PromptCost + (5 * PerToken), started + 1), (await shop.SettleAsync(payer), shop.Models.Started));

        var ledger = shop.Registry.Get<ActorKeys.Ledger>();
        Assert.Empty((await ledger.Ask<LedgerAudit>(new LedgerCommands.Audit(null), HangGuard.Timeout)).Differences);
        var income = await ledger.Ask<LedgerIncome>(new LedgerCommands.GetIncome(IncomeBy.Tool, null, 10), HangGuard.Timeout);
        Assert.Contains(income.Sums, sum => sum.Name == "model:scripted");
    }

    [ThoroughTheory]
    [InlineData(0, 400, true)]
    [InlineData(0, 429, false)]
    [InlineData(5, 502, false)]
    public async Task Failure_before_any_delivery_keeps_its_status_and_is_free(int tokens, int status, bool stream)
    {
        var (payer, body) = (await shop.CreatePayerAsync($"failed {status}"), CreateBody($"{tokens} {status}", stream));
        var channel = await shop.OpenChannelAsync(payer);
        foreach (var payment in new[] { await shop.SignPermitAsync(payer, body), await shop.SignVoucherAsync(payer, channel, body, Deposit) })
        {
            using var response = await shop.PostAsync(body, payment);
            var error = JsonNode.Parse(await response.Content.ReadAsStringAsync())!["error"]!;
            Assert.Equal((status, "The backend's reason."), ((int)response.StatusCode, (string?)error["message"]));
            Assert.Equal(status == 429 ? "7" : "", $"{response.Headers.RetryAfter}");
        }

        Assert.Equal((Deposit, 0UL), (await shop.SettleAsync(payer), (await shop.GetChannelAsync(channel)).Spent.MicroUnits));
    }

    [ThoroughFact]
    public async Task Added_limit_is_lowered_and_a_providers_rate_limit_hides_the_sellers_account()
    {
        const string Body = """{"model":"capped","messages":[{"role":"user","content":"Hello"}]}""";
        var provider = new QuirkyProvider
        {
            RetryAfter = "7",
            Respond = request =>
                (int)request["max_tokens"]! > 2048
                    ? QuirkyProvider.Error(400, "max_tokens is too large")
                    : QuirkyProvider.Error(429, "Rate limit reached in organization org-acme"),
        };
        await using var site = await LoopbackSite.StartAsync(provider.Map);
        var url = new Uri(site.Urls.First());
        var payer = await shop.CreatePayerAsync("capped");
        var model = new SoldModel(new("capped", default, ModelFeatures.Chat, 0), new(url, BackendKind.OpenAiCompatible, QuirkyProvider.Key), 1);
        var sell = new ModelCommands.Sell(url, [], new ModelPrice(1_000_000, 1_000_000, 1_000_000), new(Audience.Public));
        await shop.Registry.Get<ActorKeys.Models>().Ask<SoldModels>(new AddModels(sell, [model]), HangGuard.Timeout);

        using var response = await shop.PostAsync(Body, await shop.SignPermitAsync(payer, Body));

        Assert.Equal((HttpStatusCode.TooManyRequests, "7"), (response.StatusCode, $"{response.Headers.RetryAfter}"));
        Assert.DoesNotContain("acme", await response.Content.ReadAsStringAsync());
        Assert.Equal(0UL, await shop.SettleAsync(payer));
    }

    [ThoroughFact]
    public async Task Broken_stream_ends_with_an_error_and_is_charged_only_its_output()
    {
        var (payer, body) = (await shop.CreatePayerAsync("broken"), CreateBody("5 502"));
        using var stream = await OpenAsync(body, await shop.SignPermitAsync(payer, body));
        Assert.Equal(5, await CountTokensUntilAsync(stream, "The backend's reason."));
        await Assert.ThrowsAnyAsync<IOException>(stream.ReadToEndAsync);
        Assert.Equal(5 * PerToken, await shop.SettleAsync(payer));
    }

    [ThoroughTheory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Disconnect_stops_the_backend_and_pays_the_output_and_the_estimated_prompt(bool stream)
    {
        var (payer, body) = (await shop.CreatePayerAsync($"leaving {stream}"), CreateBody("5 hang", stream));
        var (name, value) = await shop.SignPermitAsync(payer, body);
        using (var client = new HttpClient { DefaultRequestHeaders = { { name, value } } })
        {
            using var leave = new CancellationTokenSource();
            var response = client.PostAsync(shop.Url, new StringContent(body), leave.Token);
            await Eventually.TrueAsync(() => shop.Models.Hanging == 1);
            await leave.CancelAsync();
            await Assert.ThrowsAnyAsync<OperationCanceledException>(() => response);
        }

        await Eventually.TrueAsync(() => shop.Models.Hanging == 0);
        Assert.True(ChatRequest.TryCreate(JsonNode.Parse(body)!.AsObject(), out var request, out _));
        Assert.Equal((5 * PerToken) + (2 * (ulong)request.EstimatedInputTokens), await shop.SettleAsync(payer));
    }

    [ThoroughFact]
    public async Task Interrupted_completion_is_refunded_and_does_not_run_again()
    {
        var payer = await shop.CreatePayerAsync("interrupted");
        var body = CreateBody("5 stop");
        var permit = await shop.InterruptPermitAsync(payer, body, Convert.ToHexStringLower(SHA256.HashData(System.Text.Encoding.UTF8.GetBytes(body))));
        var started = shop.Models.Started;

        using var retry = await shop.PostAsync(body, permit);
        Assert.Equal((HttpStatusCode.Conflict, started), (retry.StatusCode, shop.Models.Started));
        Assert.Equal(0UL, await shop.SettleAsync(payer));
    }

    [ThoroughFact]
    public async Task Stopping_seller_charges_only_the_delivered_output()
    {
        var (payer, body) = (await shop.CreatePayerAsync("stopped"), CreateBody("5 hang"));
        using var stream = await OpenAsync(body, await shop.SignPermitAsync(payer, body));
        await Eventually.TrueAsync(() => shop.Models.Hanging == 1);
        var restart = shop.RestartAsync();
        Assert.Equal(5, await CountTokensUntilAsync(stream, "stopping"));
        await restart;
        Assert.Equal(5 * PerToken, await shop.SettleAsync(payer));
    }

    [ThoroughFact]
    public async Task Session_delivers_no_output_beyond_its_vouchers_and_reserves_its_channel()
    {
        var (payer, body) = (await shop.CreatePayerAsync("withholding"), CreateBody("1000 stop"));
        var (channel, started) = (await shop.OpenChannelAsync(payer), shop.Models.Started);
        using var stream = await OpenAsync(body, await shop.SignVoucherAsync(payer, channel, body, 1), ReadsEvents);
        Assert.Equal((0, started), (await CountTokensUntilAsync(stream, "payment-need-voucher"), shop.Models.Started));
        var required = ulong.Parse((string)JsonNode.Parse((await stream.ReadLineAsync())!["data: ".Length..])!["requiredCumulative"]!, provider: null);
        (await shop.PostAsync("", await shop.SignVoucherAsync(payer, channel, "", required))).EnsureSuccessStatusCode();
        Assert.Equal(256, await CountTokensUntilAsync(stream, "payment-need-voucher"));

        // The delivered tokens are not charged yet, so neither a close nor another request may take the balance.
        var close = await shop.SignVoucherAsync(payer, channel, "", PerToken, "close");
        Assert.Equal(HttpStatusCode.TooManyRequests, (await shop.PostAsync("", close)).StatusCode);
        var second = await shop.SignVoucherAsync(payer, channel, body, required + 1);
        Assert.Equal(HttpStatusCode.TooManyRequests, (await shop.PostAsync(body, second, ReadsEvents)).StatusCode);

        (await shop.PostAsync("", await shop.SignVoucherAsync(payer, channel, "", Deposit))).EnsureSuccessStatusCode();
        Assert.Equal(1000 - 256, await CountTokensUntilAsync(stream, "[DONE]"));
        Assert.Equal(PromptCost + (1000 * PerToken), (await shop.GetChannelAsync(channel)).Spent.MicroUnits);
    }

    [ThoroughFact]
    public async Task Voucher_buys_one_response_for_the_request_that_was_challenged()
    {
        var (payer, body) = (await shop.CreatePayerAsync("bound"), CreateBody("5 stop", stream: false));
        var channel = await shop.OpenChannelAsync(payer);
        var voucher = await shop.SignVoucherAsync(payer, channel, body, Deposit / 2);
        Assert.Equal(HttpStatusCode.PaymentRequired, (await shop.PostAsync(CreateBody("6 stop", stream: false), voucher)).StatusCode);
        Assert.Equal(HttpStatusCode.OK, (await shop.PostAsync(body, voucher)).StatusCode);
        Assert.Equal(HttpStatusCode.PaymentRequired, (await shop.PostAsync(body, voucher)).StatusCode);
        Assert.Equal(PromptCost + (5 * PerToken), (await shop.GetChannelAsync(channel)).Spent.MicroUnits);
    }

    /// <summary>Reads up to the first line that contains <paramref name="end"/>, and returns the number of tokens before it.</summary>
    private static async Task<int> CountTokensUntilAsync(StreamReader stream, string end)
    {
        var tokens = 0;
        while (await stream.ReadLineAsync().WaitAsync(HangGuard.Timeout) is var line && !Assert.IsType<string>(line).Contains(end, StringComparison.Ordinal))
        {
            tokens += line.Contains("\"content\":\"x\"", StringComparison.Ordinal) ? 1 : 0;
        }

        return tokens;
    }

    private async Task<StreamReader> OpenAsync(string body, params (string, string)[] headers) =>
        new(await (await shop.PostAsync(body, headers)).EnsureSuccessStatusCode().Content.ReadAsStreamAsync());
}

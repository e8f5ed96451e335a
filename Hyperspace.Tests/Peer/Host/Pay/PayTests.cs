using System.Collections.Concurrent;
using System.Net;
using System.Text.Json;
using Akka.Actor;
using Hyperspace.Actors.Micropayments.Mpp;
using Hyperspace.Actors.Micropayments.X402;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Runners;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Tests.Engine;
using Hyperspace.Tests.Micropayments.Charge;

namespace Hyperspace.Tests.Host.Pay;

/// <summary>Tests tools sold at /pay: the responses that a client receives, and protection against replayed and unpaid requests.</summary>
public sealed class PayTests : IAsyncLifetime
{
    private readonly Payer _payer = new();
    private PayShop _shop = null!;

    public async Task InitializeAsync() => _shop = await PayShop.StartAsync();

    public async Task DisposeAsync() => await _shop.DisposeAsync();

    [Fact]
    public async Task Single_402_response_offers_both_MPP_and_x402()
    {
        using var response = await _shop.PostAsync();
        Assert.Equal(HttpStatusCode.PaymentRequired, response.StatusCode);
        Assert.Equal("no-store", response.Headers.CacheControl!.ToString());
        Assert.Equal("application/problem+json", response.Content.Headers.ContentType!.MediaType);
        using var problem = JsonDocument.Parse(await response.Content.ReadAsStringAsync());
        Assert.Equal("https://paymentauth.org/problems/payment-required", problem.RootElement.GetProperty("type").GetString());

        var challenge = Assert.Single(MppChallenge.ReadAll([response.Challenge()]));
        Assert.Equal(("shop.example", "evm", "charge", "Says it again – twice"), (challenge.Realm, challenge.Method, challenge.Intent, challenge.Description));
        var request = CanonicalJson.FromBase64Url(challenge.Request)!;
        Assert.Equal(("1000", Hex.Encode(PayShop.PayTo)), (JsonObjectMembers.GetString(request, "amount"), JsonObjectMembers.GetString(request, "recipient")));
        var required = X402Headers.Read(response.Required())!;
        Assert.Equal(("http://shop.example/pay/echo", "1000"), ((string?)required["resource"]!["url"], (string?)required["accepts"]![0]!["amount"]));
    }

    [Fact]
    public async Task Call_that_a_busy_server_did_not_run_gets_status_429_and_is_not_charged()
    {
        _shop.Echo.Result = ToolRunResult.Failure(ErrorCodes.BackendLimited, "Busy.") with { IsUnsent = true, RetryAfter = TimeSpan.FromHours(1) };
        using var unpaid = await _shop.PostAsync();
        using var response = await _shop.PostAsync(mpp: _payer.Mpp(unpaid.Challenge()));
        Assert.Equal((HttpStatusCode.TooManyRequests, TimeSpan.FromHours(1)), (response.StatusCode, response.Headers.RetryAfter?.Delta));
        Assert.Equal((1, 0UL), await ChargesAsync());
    }

    [Fact]
    public async Task Image_result_is_returned_in_full_and_replayed_for_the_same_payment()
    {
        var picture = new byte[2 * 1024 * 1024];
        _shop.Echo.Result = ToolRunResult.Success("[image]", blocks: [FileBlocks.ToBlock(picture, "image/png")]);
        using var unpaid = await _shop.PostAsync();
        var credential = _payer.Mpp(unpaid.Challenge());
        using var first = await _shop.PostAsync(mpp: credential, key: "picture");
        using var again = await _shop.PostAsync(mpp: credential, key: "picture");
        var body = await first.Content.ReadAsByteArrayAsync();
        using var result = JsonDocument.Parse(body);
        var block = result.RootElement.GetProperty("blocks")[0];
        Assert.Equal(
            ("image", "image/png", false),
            (block.GetProperty("type").GetString(), block.GetProperty("mimeType").GetString(), result.RootElement.GetProperty("truncated").GetBoolean())
        );
        Assert.Equal(picture, block.GetProperty("data").GetBytesFromBase64());
        Assert.Equal(body, await again.Content.ReadAsByteArrayAsync());
        Assert.Equal(1, _shop.Echo.Runs);
    }

    [Fact]
    public async Task MPP_and_x402_payments_each_return_a_receipt()
    {
        using var unpaid = await _shop.PostAsync();
        using var mpp = await _shop.PostAsync(mpp: _payer.Mpp(unpaid.Challenge()));
        Assert.Equal(HttpStatusCode.OK, mpp.StatusCode);
        Assert.Equal("private", mpp.Headers.CacheControl!.ToString());
        var receipt = CanonicalJson.FromBase64Url(mpp.Headers.GetValues("Payment-Receipt").Single())!;
        var answered = MppChallenge.ReadAll([unpaid.Challenge()]).Single();
        Assert.Equal(("evm", Hex.Encode(EvmCharge.ComputeNonce(answered.Id, answered.Realm))), ((string?)receipt["method"], (string?)receipt["reference"]));
        Assert.Equal("success", (string?)receipt["status"]);
        using var body = JsonDocument.Parse(await mpp.Content.ReadAsStringAsync());
        Assert.Equal(
            ("run 1", "hello"),
            (body.RootElement.GetProperty("content").GetString(), body.RootElement.GetProperty("structured").GetProperty("text").GetString())
        );

        using var x402 = await _shop.PostAsync(x402: _payer.X402(unpaid.Required(), DateTimeOffset.UtcNow));
        Assert.Equal(HttpStatusCode.OK, x402.StatusCode);
        var settled = JsonDocument.Parse(Convert.FromBase64String(x402.Headers.GetValues("PAYMENT-RESPONSE").Single())).RootElement;
        Assert.True(settled.GetProperty("success").GetBoolean());
        Assert.Equal(_payer.Address, settled.GetProperty("payer").GetString());
        Assert.Equal(2, _shop.Echo.Runs);
    }

    [ThoroughFact]
    public async Task Ten_thousand_challenges_have_distinct_ids()
    {
        var ids = new ConcurrentBag<string>();
        await Parallel.ForEachAsync(Enumerable.Range(0, 10_000), new ParallelOptions { MaxDegreeOfParallelism = 32 }, async (_, stop) =>
        {
            using var response = await _shop.PostAsync(cancellationToken: stop);
            ids.Add(MppChallenge.ReadAll([response.Challenge()]).Single().Id);
        });
        Assert.Equal(10_000, ids.Distinct(StringComparer.Ordinal).Count());
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Replayed_credential_returns_the_same_response_and_is_charged_once(bool x402)
    {
        using var unpaid = await _shop.PostAsync();
        var credential = x402 ? _payer.X402(unpaid.Required(), DateTimeOffset.UtcNow) : _payer.Mpp(unpaid.Challenge());
        var gate = _shop.Echo.Gate = new TaskCompletionSource();
        var waiting = Enumerable.Range(0, 16).Select(_ => ResponseAsync(credential, x402)).ToList();
        gate.SetResult();
        var answers = await Task.WhenAll(waiting);
        Assert.Equal(HttpStatusCode.OK, answers[0].Status);
        Assert.Single(answers.Append(await ResponseAsync(credential, x402)).Distinct());

        Assert.Equal(HttpStatusCode.PaymentRequired, (await ResponseAsync(credential, x402, "other")).Status);
        Assert.Equal((1, 1000UL), await ChargesAsync());

        // The response survives a restart.
        await _shop.RestartAsync();
        Assert.Equal(answers[0], await ResponseAsync(credential, x402));
        Assert.Equal(HttpStatusCode.PaymentRequired, (await ResponseAsync(credential, x402, "other")).Status);
        Assert.Equal((1, 1000UL), await ChargesAsync());
        Assert.Equal(1, _shop.Echo.Runs);
    }

    [ThoroughFact]
    public async Task Call_served_during_a_journal_failure_is_still_charged()
    {
        using var unpaid = await _shop.PostAsync();
        var gate = _shop.Echo.Gate = new TaskCompletionSource();
        var served = ResponseAsync(_payer.Mpp(unpaid.Challenge()), x402: false);
        await Eventually.TrueAsync(() => _shop.Echo.Runs > 0);
        _shop.SetDiskFull(true);
        gate.SetResult();
        Assert.Equal(HttpStatusCode.OK, (await served).Status);
        _shop.SetDiskFull(false);

        // The payer's actor may still respond with the error of a recently failed write.
        await Eventually.PollAsync(
            () => _shop.Charges.Ask<object>(new ChargeCommands.Settle(_payer.Key), EngineFixture.Timeout),
            answer => answer is ChargeView { Settled.MicroUnits: 1000 }
        );
    }

    [Fact]
    public async Task Credential_that_is_public_on_chain_needs_the_idempotency_key_to_get_the_response()
    {
        using var unpaid = await _shop.PostAsync();
        var (open, keyed) = (_payer.X402(unpaid.Required(), DateTimeOffset.UtcNow), _payer.X402(unpaid.Required(), DateTimeOffset.UtcNow));
        Assert.Equal(HttpStatusCode.OK, (await ResponseAsync(open, x402: true)).Status);
        var bought = await BodyAsync(null, keyed, "k");
        await _shop.Charges.Ask<ChargeView>(new ChargeCommands.Settle(_payer.Key), EngineFixture.Timeout);
        Assert.Equal(HttpStatusCode.Conflict, (await ResponseAsync(open, x402: true)).Status);
        Assert.Equal(bought, await BodyAsync(null, keyed, "k"));
    }

    [Fact]
    public async Task Credential_is_bound_to_its_route_and_body()
    {
        using var unpaid = await _shop.PostAsync();
        var (mpp, x402) = (_payer.Mpp(unpaid.Challenge()), _payer.X402(unpaid.Required(), DateTimeOffset.UtcNow));
        Assert.Equal(HttpStatusCode.PaymentRequired, await StatusAsync(mpp, x402: false, "other"));
        Assert.Equal(HttpStatusCode.PaymentRequired, await StatusAsync(x402, x402: true, "other"));
        Assert.Equal(HttpStatusCode.PaymentRequired, await StatusAsync(mpp, x402: false, "echo?a=1"));
        using var changed = await _shop.PostAsync(body: """{"text":"more"}""", mpp: mpp);
        Assert.Equal(HttpStatusCode.PaymentRequired, changed.StatusCode);
        Assert.Equal(0, _shop.Echo.Runs);
        Assert.Equal(HttpStatusCode.OK, await StatusAsync(mpp, x402: false));
    }

    [Fact]
    public async Task Same_idempotency_key_returns_the_same_body_for_one_charge()
    {
        using var unpaid = await _shop.PostAsync();
        var gate = _shop.Echo.Gate = new TaskCompletionSource();
        var waiting = Enumerable
            .Range(0, 8)
            .Select(n =>
                BodyAsync(n % 2 == 0 ? _payer.Mpp(unpaid.Challenge()) : null, n % 2 == 0 ? null : _payer.X402(unpaid.Required(), DateTimeOffset.UtcNow), "k")
            )
            .ToList();
        gate.SetResult();
        var bodies = await Task.WhenAll(waiting);
        Assert.Single(bodies.Distinct());

        // A client that signs again after a lost response is still charged once and receives the same bytes.
        using var again = await _shop.PostAsync();
        Assert.Equal(bodies[0], await BodyAsync(_payer.Mpp(again.Challenge()), null, "k"));
        Assert.Equal(1, _shop.Echo.Runs);

        var changed = """{"text":"more"}""";
        using var askedChanged = await _shop.PostAsync(body: changed);
        using var conflict = await _shop.PostAsync(body: changed, mpp: _payer.Mpp(askedChanged.Challenge()), key: "k");
        Assert.Equal(HttpStatusCode.Conflict, conflict.StatusCode);
        Assert.Equal(1, _shop.Echo.Runs);
    }

    [Fact]
    public async Task Paid_call_continues_after_the_client_disconnects()
    {
        using var unpaid = await _shop.PostAsync();
        var credential = _payer.Mpp(unpaid.Challenge());
        var gate = _shop.Echo.Gate = new TaskCompletionSource();
        using (var gone = new CancellationTokenSource())
        {
            var request = new HttpRequestMessage(HttpMethod.Post, _shop.Url()) { Content = new StringContent(PayShop.Body) };
            request.Headers.TryAddWithoutValidation("Authorization", credential);
            request.Headers.TryAddWithoutValidation("Idempotency-Key", "k");
            var call = _shop.Client.SendAsync(request, gone.Token);
            await Eventually.TrueAsync(() => _shop.Echo.Runs > 0);
            await gone.CancelAsync();
            await Assert.ThrowsAnyAsync<OperationCanceledException>(() => call);
        }

        gate.SetResult();
        Assert.Contains("run 1", await BodyAsync(credential, null, "k"), StringComparison.Ordinal);
        Assert.Equal(1, _shop.Echo.Runs);
    }

    [Theory]
    [InlineData(false, null)]
    [InlineData(true, null)]
    [InlineData(true, "k")]
    [InlineData(true, null, true)]
    public async Task Interrupted_call_is_refunded_and_runs_again_only_for_a_new_payment(bool isX402, string? key, bool isToolDown = false)
    {
        using var unpaid = await _shop.PostAsync();
        var mpp = isX402 ? null : _payer.Mpp(unpaid.Challenge());
        var x402 = isX402 ? _payer.X402(unpaid.Required(), DateTimeOffset.UtcNow) : null;
        _shop.Echo.Gate = new TaskCompletionSource();
        using var gone = new CancellationTokenSource();
        var call = _shop.PostAsync(mpp: mpp, x402: x402, key: key, cancellationToken: gone.Token);
        await Eventually.TrueAsync(() => _shop.Echo.Runs > 0);
        await gone.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => call);

        _shop.Echo.PrepareRefusal = isToolDown ? new Refusal(ErrorCodes.ToolFailed, "not now") : null;

        // The first retry causes the refund, and the second finds it in the journal.
        for (var i = 0; i < 2; i++)
        {
            await _shop.RestartAsync();
            _shop.Echo.Gate = EchoRunner.Open();
            using var retry = await _shop.PostAsync(mpp: mpp, x402: x402, key: key);
            Assert.Equal((HttpStatusCode.Conflict, 1), (retry.StatusCode, _shop.Echo.Runs));
            Assert.Contains("Nothing was charged", await retry.Content.ReadAsStringAsync(), StringComparison.Ordinal);
            Assert.Equal((1, 0UL), await ChargesAsync());
        }

        Assert.Empty(_shop.Chain.Submitted);
        _shop.Echo.PrepareRefusal = null;
        Assert.Contains("run 2", await BodyAsync(null, _payer.X402(unpaid.Required(), DateTimeOffset.UtcNow), "k"), StringComparison.Ordinal);
        Assert.Equal((2, 1000UL), await ChargesAsync());
    }

    [Fact]
    public async Task Request_that_cannot_be_served_is_rejected_before_payment()
    {
        Assert.Equal(HttpStatusCode.NotFound, (await _shop.PostAsync("nothing")).StatusCode);
        Assert.Equal(HttpStatusCode.NotFound, (await _shop.PostAsync("free")).StatusCode);
        Assert.Equal(HttpStatusCode.NotFound, (await _shop.PostAsync("local")).StatusCode);
        Assert.Equal(HttpStatusCode.NotFound, (await _shop.PostAsync("team")).StatusCode);
        Assert.Equal(HttpStatusCode.NotFound, (await _shop.PostAsync("team-stream")).StatusCode);
        Assert.Equal(HttpStatusCode.BadRequest, (await _shop.PostAsync(body: "{}")).StatusCode);
        Assert.Equal(HttpStatusCode.BadRequest, (await _shop.PostAsync(body: "nonsense")).StatusCode);
        Assert.Equal(HttpStatusCode.BadRequest, (await _shop.PostAsync(key: "two words")).StatusCode);
        Assert.Equal(HttpStatusCode.RequestEntityTooLarge, (await _shop.PostAsync(body: new string(' ', (1024 * 1024) + 1))).StatusCode);
        Assert.Equal(HttpStatusCode.MethodNotAllowed, (await _shop.Client.DeleteAsync(_shop.Url())).StatusCode);
        Assert.Equal(HttpStatusCode.PaymentRequired, (await _shop.Client.GetAsync(_shop.Url("echo?text=hello"))).StatusCode);

        using var unpaid = await _shop.PostAsync();
        _shop.Echo.PrepareRefusal = new Refusal(ErrorCodes.ToolFailed, "not now");
        using var unready = await _shop.PostAsync(mpp: _payer.Mpp(unpaid.Challenge()));
        Assert.Equal(HttpStatusCode.ServiceUnavailable, unready.StatusCode);
        Assert.Equal(0, _shop.Echo.Runs);
    }

    [Fact]
    public async Task Tool_does_not_run_when_the_balance_is_insufficient_or_unknown()
    {
        _shop.Chain.Balance = 999;
        using var unpaid = await _shop.PostAsync();
        using var poor = await _shop.PostAsync(mpp: _payer.Mpp(unpaid.Challenge()));
        Assert.Equal(HttpStatusCode.PaymentRequired, poor.StatusCode);
        Assert.Contains("payment-insufficient", await poor.Content.ReadAsStringAsync(), StringComparison.Ordinal);

        _shop.Chain.IsDown = true;
        using var unknown = await _shop.PostAsync(mpp: new Payer("another").Mpp(unpaid.Challenge()));
        Assert.Equal(HttpStatusCode.ServiceUnavailable, unknown.StatusCode);
        Assert.Equal(0, _shop.Echo.Runs);
    }

    [Fact]
    public async Task Request_with_two_payments_is_rejected()
    {
        using var unpaid = await _shop.PostAsync();
        using var both = await _shop.PostAsync(mpp: _payer.Mpp(unpaid.Challenge()), x402: _payer.X402(unpaid.Required(), DateTimeOffset.UtcNow));
        Assert.Equal(HttpStatusCode.PaymentRequired, both.StatusCode);
        Assert.Contains("malformed-credential", await both.Content.ReadAsStringAsync(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Requests_from_one_address_are_rate_limited()
    {
        await using var strict = await PayShop.StartAsync(o => o with { RequestsPerSecond = 1 });
        var statuses = new List<HttpStatusCode>();
        for (var i = 0; i < 12; i++)
        {
            using var response = await strict.PostAsync();
            statuses.Add(response.StatusCode);
        }

        Assert.Equal(HttpStatusCode.PaymentRequired, statuses[0]);
        Assert.Contains(HttpStatusCode.TooManyRequests, statuses);
    }

    private async Task<(HttpStatusCode Status, string Body)> ResponseAsync(string credential, bool x402, string tool = "echo")
    {
        using var response = await _shop.PostAsync(tool, mpp: x402 ? null : credential, x402: x402 ? credential : null);
        return (response.StatusCode, await response.Content.ReadAsStringAsync());
    }

    private async Task<(int Payments, ulong UnsettledMicro)> ChargesAsync()
    {
        var view = await _shop.Charges.Ask<ChargeView>(new ChargeCommands.Get(_payer.Key), EngineFixture.Timeout);
        return (view.Payments, view.Unsettled.MicroUnits);
    }

    private async Task<HttpStatusCode> StatusAsync(string credential, bool x402, string tool = "echo")
    {
        using var response = await _shop.PostAsync(tool, mpp: x402 ? null : credential, x402: x402 ? credential : null);
        return response.StatusCode;
    }

    private async Task<string> BodyAsync(string? mpp, string? x402, string key)
    {
        using var response = await _shop.PostAsync(mpp: mpp, x402: x402, key: key);
        var body = await response.Content.ReadAsStringAsync();
        Assert.True(response.StatusCode == HttpStatusCode.OK, body);
        return body;
    }
}

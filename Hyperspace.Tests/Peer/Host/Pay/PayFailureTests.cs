using System.Net;
using System.Text.Json.Nodes;
using Akka.Actor;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Tools.Runners;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Tests.Engine;
using Hyperspace.Tests.Micropayments.Charge;
using Payer = Hyperspace.Tests.Micropayments.Charge.Payer;

namespace Hyperspace.Tests.Host.Pay;

/// <summary>Verifies that failed tool calls at /pay are refunded, and that refunds cannot be abused to get free work.</summary>
public sealed class PayFailureTests : IAsyncLifetime
{
    private readonly Payer _payer = new();
    private PayShop _shop = null!;

    public async Task InitializeAsync() => _shop = await PayShop.StartAsync();

    public async Task DisposeAsync() => await _shop.DisposeAsync();

    [Theory]
    [InlineData(ErrorCodes.ToolFailed, HttpStatusCode.BadGateway)]
    [InlineData(ErrorCodes.TooLarge, HttpStatusCode.BadGateway)]
    [InlineData(ErrorCodes.Timeout, HttpStatusCode.GatewayTimeout)]
    public async Task Failed_call_is_not_charged_over_MPP_or_x402(string code, HttpStatusCode status)
    {
        _shop.Echo.Result = ToolRunResult.Failure(code, "no", "what it said");
        using var unpaid = await _shop.PostAsync();
        foreach (
            var (mpp, x402) in ((string?, string?)[])[(_payer.Mpp(unpaid.Challenge()), null), (null, _payer.X402(unpaid.Required(), DateTimeOffset.UtcNow))]
        )
        {
            var runs = _shop.Echo.Runs;
            for (var again = 0; again < 2; again++)
            {
                using var response = await _shop.PostAsync(mpp: mpp, x402: x402);
                Assert.Equal(status, response.StatusCode);
                Assert.False(response.Headers.Contains("Payment-Receipt"));
                var settled = JsonNode.Parse(Convert.FromBase64String(response.Headers.GetValues("PAYMENT-RESPONSE").Single()))!;
                Assert.Equal((false, "tool_failed"), (settled["success"]!.GetValue<bool>(), settled["errorReason"]!.GetValue<string>()));
                var body = JsonNode.Parse(await response.Content.ReadAsStringAsync())!;
                Assert.Equal(
                    (false, false, code + ": no", "what it said"),
                    (body["ok"]!.GetValue<bool>(), body["charged"]!.GetValue<bool>(), body["error"]!.GetValue<string>(), body["content"]!.GetValue<string>())
                );
            }

            Assert.Equal(runs + 1, _shop.Echo.Runs);
        }

        await AssertNothingOwedAsync();
        await _shop.RestartAsync();
        await AssertNothingOwedAsync();
    }

    [Fact]
    public async Task Call_is_not_charged_when_the_runner_throws()
    {
        _shop.Echo.ExceptionToThrow = new InvalidOperationException("a defect");
        using var unpaid = await _shop.PostAsync();
        using var response = await _shop.PostAsync(mpp: _payer.Mpp(unpaid.Challenge()));
        Assert.Equal(HttpStatusCode.BadGateway, response.StatusCode);
        await AssertNothingOwedAsync();
    }

    [Fact]
    public async Task Idempotency_key_of_a_failed_call_can_be_reused_with_a_new_payment()
    {
        _shop.Echo.Result = ToolRunResult.Failure(ErrorCodes.ToolFailed, "no");
        using var unpaid = await _shop.PostAsync();
        var credential = _payer.Mpp(unpaid.Challenge());
        using var failed = await _shop.PostAsync(mpp: credential, key: "k");
        Assert.Equal(HttpStatusCode.BadGateway, failed.StatusCode);

        _shop.Echo.Result = null;
        using var same = await _shop.PostAsync(mpp: credential, key: "k");
        Assert.Equal(HttpStatusCode.BadGateway, same.StatusCode);
        using var again = await _shop.PostAsync();
        using var served = await _shop.PostAsync(mpp: _payer.Mpp(again.Challenge()), key: "k");
        Assert.Equal(HttpStatusCode.OK, served.StatusCode);

        // After a restart the cached response is gone. The refunded credential is rejected and the client must pay again.
        await _shop.RestartAsync();
        using var late = await _shop.PostAsync(mpp: credential);
        Assert.Equal(HttpStatusCode.Conflict, late.StatusCode);
        Assert.Contains("Nothing was charged", await late.Content.ReadAsStringAsync(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Failed_call_is_charged_when_refunds_are_disabled()
    {
        await using var strict = await PayShop.StartAsync(refunds: false);
        strict.Echo.Result = ToolRunResult.Failure(ErrorCodes.ToolFailed, "no");
        using var unpaid = await strict.PostAsync();
        Assert.Contains("No refunds", await unpaid.Content.ReadAsStringAsync() + unpaid.Headers, StringComparison.Ordinal);
        using var response = await strict.PostAsync(mpp: _payer.Mpp(unpaid.Challenge()));
        Assert.Equal(HttpStatusCode.OK, response.StatusCode);
        Assert.Contains("\"charged\":true", await response.Content.ReadAsStringAsync(), StringComparison.Ordinal);
    }

    private async Task AssertNothingOwedAsync()
    {
        var view = await Eventually.PollAsync(ViewAsync, view => view.Unsettled.IsZero);
        Assert.Equal((0UL, 0UL), (view.Settled.MicroUnits, view.Owed.MicroUnits));
        await _shop.Charges.Ask<ChargeView>(new ChargeCommands.Settle(_payer.Key), EngineFixture.Timeout);
        Assert.Empty(_shop.Chain.Submitted);
    }

    private Task<ChargeView> ViewAsync() => _shop.Charges.Ask<ChargeView>(new ChargeCommands.Get(_payer.Key), EngineFixture.Timeout);
}

using Hyperspace.Actors.Micropayments.Chain;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;

namespace Hyperspace.Tests.Micropayments.Charge;

/// <summary>Tests how a facilitator's errors are classified and shown.</summary>
public class FacilitatorClientTests
{
    [Theory]
    [InlineData(200, """{"success":false,"errorReason":"policy:amount_below_floor"}""", "BelowMinimum", "(policy:amount_below_floor)")]
    [InlineData(400, """{"errorType":"amount_too_low"}""", "BelowMinimum", "(amount_too_low)")]
    [InlineData(200, """{"success":false,"errorReason":"settlement_pending"}""", "None", "(settlement_pending)")]
    [InlineData(403, """{"errors":[{"reason":"registration_required"}]}""", "Unauthorized", "(HTTP 403, registration_required)")]
    [InlineData(200, """{"success":false,"errorReason":"bad_key:0123456789abcdef"}""", "Rejected", "(no error code)")]
    [InlineData(401, """{"error":"key:0123456789abcdef"}""", "Unauthorized", "(HTTP 401)")]
    [InlineData(429, "", "Busy", "(HTTP 429)")]
    public async Task Error_is_returned_after_one_request_with_its_code_and_without_the_token(int status, string body, string fault, string shown)
    {
        var requests = 0;
        await using var site = await LoopbackSite.StartAsync(app => app.MapPost("/settle", (HttpResponse response) =>
            {
                Interlocked.Increment(ref requests);
                response.Headers.RetryAfter = "3600";
                return Results.Text(body, statusCode: status);
            }));
        var chain = Payer.Chain with { FacilitatorUrl = new(site.Urls.First()), FacilitatorToken = "KEY:0123456789abcdef" };

        var reply = await new FacilitatorClient(chain, TimeProvider.System).SettleAsync([], [], default);

        Assert.Equal((fault, 1), (reply.Fault.ToString(), requests));
        Assert.EndsWith($"{shown}.", reply.Error, StringComparison.Ordinal);
    }
}

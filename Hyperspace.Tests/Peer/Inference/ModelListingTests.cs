using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Inference;
using Hyperspace.Tests.Network;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;

namespace Hyperspace.Tests.Inference;

/// <summary>Tests how <c>models sell</c> reads a hosted provider's list of models.</summary>
[ThoroughClass]
public sealed class ModelListingTests : RealTimeTest
{
    private static readonly string[] Models = [.. Enumerable.Range(10, 45).Select(n => $"org/m+{n}")];

    [Theory]
    [InlineData("after_id", false, 45)]
    [InlineData("after", false, 45)]
    [InlineData("after", true, 45)]
    [InlineData("unknown", false, 20)]
    public async Task Every_page_is_read_until_the_cursor_repeats(string cursor, bool isStrict, int expected)
    {
        var reply = await SellAsync(request =>
            isStrict && request.Query.Keys.Any(name => name != cursor) ? Results.BadRequest() : Page(Array.IndexOf(Models, $"{request.Query[cursor]}") + 1)
        );

        Assert.Equal(Models[..expected], Assert.IsType<SoldModels>(reply).Models.Select(model => model.Offer.Name));
    }

    [Fact]
    public async Task Failed_page_or_endless_list_is_refused()
    {
        var count = 0;

        var failed = await SellAsync(request => request.Query.Count == 0 ? Page(0) : Results.StatusCode(500));
        var endless = await SellAsync(_ => Results.Json(new { data = new[] { new { id = $"m{count++}" } }, has_more = true }));

        Assert.Contains("status 500", Assert.IsType<Refusal>(failed).Message);
        Assert.Contains("exceeds 100 pages", Assert.IsType<Refusal>(endless).Message);
    }

    [Fact]
    public async Task Listing_waits_as_long_as_a_busy_server_asks()
    {
        DateTimeOffset? opensAt = null;
        var refusals = 0;

        var reply = await SellAsync(request =>
        {
            opensAt ??= TimeProvider.System.GetUtcNow().AddSeconds(1.9);
            var isBusy = refusals == 0 || TimeProvider.System.GetUtcNow() < opensAt;
            refusals += isBusy ? 1 : 0;
            request.HttpContext.Response.Headers.RetryAfter = "2";
            return isBusy ? Results.StatusCode(429) : Page(40);
        });

        Assert.Equal((5, 1), (Assert.IsType<SoldModels>(reply).Models.Count, refusals));
    }

    [Theory]
    [InlineData("insufficient_quota", "1", ErrorCodes.OperationDenied)]
    [InlineData("rate_limit_exceeded", "3600", ErrorCodes.RateLimited)]
    public async Task Empty_account_or_a_long_wait_is_reported_immediately(string code, string wait, string expected)
    {
        var requests = 0;

        var reply = await SellAsync(request =>
        {
            requests++;
            request.HttpContext.Response.Headers.RetryAfter = wait;
            return Results.Json(new { error = new { code, message = $"No service for {QuirkyProvider.Key}" } }, statusCode: 429);
        });

        var refusal = Assert.IsType<Refusal>(reply);
        Assert.Equal((expected, 1), (refusal.Code, requests));
        Assert.EndsWith("No service for ***", refusal.Message);
    }

    [Fact]
    public async Task Key_follows_no_redirect()
    {
        var requests = 0;
        await using var other = await LoopbackSite.StartAsync(app => app.Map("/{**path}", () => Interlocked.Increment(ref requests)));

        var reply = await SellAsync(_ => Results.Redirect($"{other.Urls.First()}/v1/models", preserveMethod: true));

        Assert.IsType<Refusal>(reply);
        Assert.Equal(0, requests);
    }

    private static IResult Page(int start) =>
        Results.Json(new { data = Models.Skip(start).Take(20).Select(id => new { id }), has_more = start + 20 < Models.Length });

    private async Task<object> SellAsync(Func<HttpRequest, IResult> list)
    {
        await using var site = await LoopbackSite.StartAsync(app => app.MapGet("/v1/models", (HttpRequest request) => list(request)));
        var peer = Network.Peers.Count > 0 ? Network.Peers[0] : await Network.StartAsync("seller");
        return await peer.AskModelsAsync(new ModelCommands.Sell(new(site.Urls.First()), [], null, new(Audience.Private)) { ApiKey = QuirkyProvider.Key });
    }
}

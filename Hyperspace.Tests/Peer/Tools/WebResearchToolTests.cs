using System.Text.Json;
using Hyperspace.Actors.Tools.Builtin;
using Hyperspace.Actors.Tools.Runners;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;

namespace Hyperspace.Tests.Tools;

/// <summary>Tests the web research tool against a loopback site that uses the documented response formats of MediaWiki and SearXNG.</summary>
public sealed class WebResearchToolTests : IDisposable
{
    private readonly FetchPageTool _pages = new();

    public void Dispose() => _pages.Dispose();

    [Theory]
    [InlineData("""{"query":"zebras"}""")]
    [InlineData("""{"batchcomplete":"","query":{"pages":{"9":{}}}}""")]
    public void Search_response_of_another_shape_is_rejected(string json) => Assert.Throws<InvalidDataException>(() => WebSearchApi.ParseResponse(json));

    [Theory]
    [InlineData("/w/api.php")]
    [InlineData("/search?language=en")]
    public async Task Best_pages_are_read_and_cited(string path)
    {
        await using var site = await SiteAsync();
        var run = await RunAsync(new Uri(site.Urls.First() + path), "How do zebras sleep?");
        Assert.True(run.Ok, run.Error);
        Assert.Contains("Zebras sleep standing up, and only when others of their herd are near to warn them. [1]", run.Content, StringComparison.Ordinal);
        Assert.Contains($"[1] Zebra: {site.Urls.First()}/wiki/Zebra", run.Content, StringComparison.Ordinal);
        Assert.DoesNotContain("stripes", run.Content, StringComparison.Ordinal);
        Assert.Equal(1, JsonDocument.Parse(run.Structured!).RootElement.GetProperty("score").GetInt32());
    }

    [Theory]
    [InlineData("भारत की राजधानी क्या है?", 300, "भारत OR की OR राजधानी OR क्या OR है")]
    [InlineData("เมืองหลวง ของญี่ปุ่น", 300, "เมืองหลวง OR ของญี่ปุ่น")]
    [InlineData("cafe\u0301 \u0301 می\u200Cروم", 300, "cafe\u0301 OR می\u200Cروم")]
    [InlineData("ญี่ปุ่น", 5, "ญี่")]
    public void Search_terms_keep_marks_in_their_words(string question, int maxLength, string terms) =>
        Assert.Equal(terms, SearchTerms.AnyWord(question, maxLength));

    [Theory]
    [InlineData("भारत की राजधानी क्या है", "नई दिल्ली भारत की राजधानी है। ", "भालू रात को जंगल में रहता था। ")]
    [InlineData("เมืองหลวงของญี่ปุ่นคืออะไร", "โตเกียวเป็นเมืองหลวงของประเทศญี่ปุ่น", "ช้างกินกล้วยทุกวันในป่า")]
    public void Passage_in_a_script_with_marks_is_selected(string question, string answer, string other)
    {
        var paragraphs = new[] { other, answer }.Select(sentence => string.Concat(Enumerable.Repeat(sentence, 5))).ToList();
        Assert.Equal(paragraphs[1], Assert.Single(PassageSelector.SelectBest(string.Join('\n', paragraphs), DocumentText.Tokenize(question), 2)));
    }

    [Fact]
    public async Task Search_without_results_scores_zero()
    {
        await using var site = await SiteAsync();
        var run = await RunAsync(new Uri(site.Urls.First() + "/w/api.php"), "quagga");
        Assert.True(run.Ok, run.Error);
        Assert.Equal(0, JsonDocument.Parse(run.Structured!).RootElement.GetProperty("score").GetInt32());
    }

    [Fact]
    public async Task Results_in_private_networks_are_not_fetched()
    {
        await using var inner = await SiteAsync();
        await using var search = await LoopbackSite.StartAsync(site =>
            site.MapGet("/search", () => Results.Json(new { results = new[] { new { url = inner.Urls.First() + "/wiki/Zebra", title = "Zebra" } } }))
        );
        var run = await RunAsync(new Uri(search.Urls.First() + "/search"), "zebras");
        Assert.Contains(
            "The search found 1 pages, but none could be read. Could not fetch the page: '127.0.0.1' is not a public address",
            run.Error,
            StringComparison.Ordinal
        );
    }

    [Fact]
    public async Task Unsupported_search_response_is_reported()
    {
        await using var site = await LoopbackSite.StartAsync(site => site.MapGet("/search", () => Results.Text("<html>", "text/html")));
        var run = await RunAsync(new Uri(site.Urls.First() + "/search"), "zebras");
        Assert.Contains("did not return a supported search response", run.Error, StringComparison.Ordinal);
    }

    private static Task<WebApplication> SiteAsync() =>
        LoopbackSite.StartAsync(site =>
        {
            // Mimics https://www.mediawiki.org/wiki/API:Search used as a generator. A page must contain all words unless they are joined with OR.
            site.MapGet("/w/api.php", (string gsrsearch, HttpRequest request) =>
                Results.Text(
                    gsrsearch.Contains(" OR ", StringComparison.Ordinal)
                        ? $$"""{"batchcomplete":true,"query":{"pages":[{"pageid":9,"ns":0,"title":"Horse","index":2,"fullurl":"http://{{request.Host}}/wiki/Horse"},{"pageid":7,"ns":0,"title":"Zebra","index":1,"fullurl":"http://{{request.Host}}/wiki/Zebra"}] } }"""
                        : """{"batchcomplete":true}""",
                    "application/json"
                )
            );

            // https://docs.searxng.org/dev/search_api.html
            site.MapGet("/search", (string q, string format, string language, HttpRequest request) => Results.Json(
                    new
                    {
                        query = q,
                        number_of_results = 1,
                        results = new[]
                        {
                            new
                            {
                                url = $"http://{request.Host}/wiki/Zebra",
                                title = "Zebra",
                                content = $"{format} {language}",
                            },
                        },
                    }
                ));
            site.MapGet("/wiki/Zebra", () => Results.Text(
                    """
                    <body><nav>Zebras sleep in this menu, which no reader wants to see in an answer to a question about them.</nav><main>
                    <p>The stripes of the animal come in patterns that are unique to each one, as far as anybody has looked.</p>
                    <p>Zebras sleep standing up, and only when others of their herd are near to warn them.<sup><a href="#note">[1]</a></sup></p>
                    </main></body>
                    """,
                    "text/html"
                ));
        });

    private Task<ToolRunResult> RunAsync(Uri search, string query) =>
        new WebResearchTool(_pages, search, TimeProvider.System).RunAsync(
            JsonSerializer.SerializeToElement(new { local = true }),
            JsonSerializer.SerializeToElement(new { query }),
            CancellationToken.None
        );
}

using System.Text.Json;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Tests.Host;

/// <summary>Tests how a C# handler's input binds after its type has changed.</summary>
public sealed class HandlerInputTests(PeerProcessFixture peer) : IClassFixture<PeerProcessFixture>
{
    private readonly ClientLogCapture _log = new();

    [Fact]
    public async Task Nullable_members_and_parameters_are_optional_at_any_depth()
    {
        await using var client = Connect();
        await client.ServeAsync("book", (Book book) => book.Pages[0].Text);
        await client.OfferAsync("shelve", "Shelves.", (Book book) => book.Pages[0].Text);
        await client.OfferAsync("copy", "Copies.", (Page page, int? copies, string? note, Page? cover, int size = 4) =>
            $"{page.Text}{copies}{note}{cover}{size}"
        );

        var old = new { Pages = new[] { new { Text = "a" } }, Size = new { Width = 1 } };
        Assert.Equal("a", (await client.RunTaskAsync("book", old)).GetOutput<string>());
        Assert.Equal("a", (await client.CallToolAsync("shelve", old)).Content);
        Assert.Equal("a4", (await client.CallToolAsync("copy", new { Page = old.Pages[0] })).Content);
        Assert.Equal(
            "a4",
            (
                await client.CallToolAsync(
                    "copy",
                    new
                    {
                        Page = old.Pages[0],
                        Copies = (int?)null,
                        Note = (string?)null,
                        Cover = (Page?)null,
                    }
                )
            ).Content
        );
        Assert.Equal("INVALID_PARAMS", (await Assert.ThrowsAsync<HyperspaceException>(() => client.CallToolAsync("copy", new { Page = new { } }))).Code);
    }

    [Theory]
    [InlineData("""{"title":"secret"}""", "$.pages is missing")]
    [InlineData("""{"pages":[{"text":"secret"},{}]}""", "$.pages[1].text is missing")]
    [InlineData("""{"Pages":[{"text":null,"language":"secret"}]}""", "$.pages[0].text is null")]
    [InlineData("""{"pages":[],"size":{"width":"secret"}}""", "$.size.width has the wrong type or format")]
    [InlineData("""{"pages":[],"index":{"secret":{}}}""", "$.index.*.text is missing")]
    [InlineData("""  "{\"title\":\"secret\"}"  """, "$.pages is missing")]
    [InlineData("\"the secret\"", "$ has the wrong type or format")]
    public async Task Rejected_input_is_named_and_logged_without_its_values(string input, string problem)
    {
        await using var client = Connect();
        await client.ServeAsync("strict", (Book book) => book.Title);
        Assert.Contains($"Invalid input: {problem}.", (await client.RunTaskAsync("strict", JsonElement.Parse(input))).Error);

        var (message, error) = Assert.Single(_log.Entries);
        Assert.Contains(problem, message);
        Assert.DoesNotContain("secret", $"{message} {error}");
    }

    [Fact]
    public async Task Members_and_parameters_without_nullable_annotations_are_required()
    {
        await using var client = Connect();
        await client.ServeAsync("quote", Unannotated.Quote);
        await client.OfferAsync("quote", "Quotes.", Unannotated.Quote);
        await client.OfferAsync("stock", "Counts.", Unannotated.Stock);

        Assert.Contains("$.sku is missing", (await client.RunTaskAsync("quote", new { Quantity = 1 })).Error);
        foreach (var tool in (string[])["quote", "stock"])
        {
            Assert.Contains("sku", (await Assert.ThrowsAsync<HyperspaceException>(() => client.CallToolAsync(tool, new { Quantity = 1 }))).Message);
            Assert.Equal("a", (await client.CallToolAsync(tool, new { Sku = "a" })).Content);
        }
    }

    [Fact]
    public async Task Request_data_keeps_its_nulls_and_names_its_enums()
    {
        await using var client = Connect();
        var session = await client.CallAsync(new StateBegin(1m, Context: new { Day = DayOfWeek.Friday, Note = (string?)null }));
        Assert.Equal("""{"day":"Friday","note":null}""", $"{session.Context}");
    }

    private HyperspaceClient Connect() =>
        new(new() { Url = peer.Api, Token = peer.Token }, new ServiceCollection().AddSingleton<ILogger<HyperspaceClient>>(_log).BuildServiceProvider());

    private readonly record struct Size(int Width, int? Height);

    private sealed class Page(string text, string? language)
    {
        public string Text => text;

        public string? Language => language;
    }

    private sealed record Book(Page[] Pages, Size? Size, Dictionary<string, Page>? Index)
    {
        public required string? Title { get; init; }
    }

#nullable disable
    private static class Unannotated
    {
        public static string Quote(GetQuote request) => request.Sku;

        public static string Stock(string sku, int? quantity, string note = null) => $"{sku}{quantity}{note}";

        public sealed record GetQuote(string Sku, int? Quantity, string Note = null);
    }
}

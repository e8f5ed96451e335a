using System.Net;
using System.Text;
using System.Text.Json;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Tools.Builtin;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Runners;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tools;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;

namespace Hyperspace.Tests.Tools;

public sealed class ToolRunnerTests : IDisposable
{
    private static readonly ToolDefinition Definition = new("t", "", [], "", Amount.MicroUsdc(0));
    private readonly string _folder = Directory.CreateTempSubdirectory("hyperspace-docs-").FullName;
    private readonly DocumentIndexCache _folders = new();
    private readonly FetchPageTool _pages = new();
    private readonly BuiltinRunner _builtin;

    public ToolRunnerTests()
    {
        _builtin = new BuiltinRunner([new DocsSearchTool(_folders), new DocsReadTool(_folders), _pages]);
        File.WriteAllText(
            Path.Combine(_folder, "channels.md"),
            "# Payment channels\n\nA voucher raises the cumulative amount.\n\n## Closing\n\nThe payee closes with the highest "
                + "voucher.\n\n```sh\n# not a heading\n```\n"
        );
        File.WriteAllText(Path.Combine(_folder, "peers.txt"), "Peers gossip what they learned.\n");
        Directory.CreateDirectory(Path.Combine(_folder, ".hidden"));
        File.WriteAllText(Path.Combine(_folder, ".hidden", "secret.md"), "voucher secret\n");
    }

    public void Dispose()
    {
        _folders.Dispose();
        _pages.Dispose();
        Directory.Delete(_folder, recursive: true);
    }

    [Fact]
    public async Task Search_finds_the_passage_that_contains_all_words()
    {
        var run = await Docs("docs-search", new { query = "closes highest vouchers" });
        Assert.True(run.Ok, run.Error);
        var passage = JsonDocument.Parse(run.Structured!).RootElement.GetProperty("passages").EnumerateArray().Single();
        Assert.Equal("channels.md", passage.GetProperty("file").GetString());
        Assert.Equal("Closing", passage.GetProperty("heading").GetString());
        Assert.Equal("Payment channels", passage.GetProperty("title").GetString());
        Assert.True(passage.GetProperty("score").GetDouble() > 0);
    }

    [Fact]
    public async Task Search_in_any_mode_matches_any_word()
    {
        Assert.Equal(0, Count(await Docs("docs-search", new { query = "voucher gossip" })));
        Assert.Equal(3, Count(await Docs("docs-search", new { query = "voucher gossip", mode = "any" })));
    }

    [Fact]
    public void Page_reports_the_links_and_the_depth_that_it_leaves_out()
    {
        var links = string.Concat(Enumerable.Range(0, 103).Select(i => $"<a href=/{i}>Link</a>"));
        var page = ReadablePage.FromHtml($"<main>{links}{string.Concat(Enumerable.Repeat("<div>", 300))}Deep", new Uri("http://example.org/"));
        Assert.Equal((100, 3), (page.Links.Count, page.OmittedLinks));
        Assert.Contains("nested more than 256 elements deep", page.Text, StringComparison.Ordinal);
    }

    [Fact]
    public void Article_is_extracted_without_navigation_or_hidden_content()
    {
        const string Sentence = "Zebras sleep standing up, and only when others of their herd are near, so that one of them can warn the rest of lions. ";
        var links = string.Concat(Enumerable.Range(0, 30).Select(i => $"<li><a href=/{i}>Other post {i}</a></li>"));
        var post = string.Concat(Enumerable.Range(0, 8).Select(i => $"<p>{i}: {Sentence}{Sentence}<sup><a href=#n>[{i}]</a></sup></p>"));
        var html = $"<title>Zebras</title><div class=sidebar><ul>{links}</ul></div><div class=post>{post}</div><p hidden>not to be seen</p>";
        var text = ReadablePage.FromHtml(html, new Uri("http://example.org/post")).Text;
        Assert.Equal(string.Join("\n\n", Enumerable.Range(0, 8).Select(i => $"{i}: {Sentence}{Sentence}".Trim())), text);
    }

    [Theory]
    [InlineData("voucher\" OR \"x")]
    [InlineData("NEAR(voucher) AND NOT *")]
    [InlineData("title:voucher^")]
    [InlineData("'; DROP TABLE passages; --")]
    public async Task Query_operators_are_treated_as_plain_words(string query) => Assert.True((await Docs("docs-search", new { query })).Ok);

    [Fact]
    public async Task Search_reflects_changed_added_and_removed_files()
    {
        Assert.Equal(1, Count(await Docs("docs-search", new { query = "gossip" })));
        File.WriteAllText(Path.Combine(_folder, "new.md"), "# New\n\ngossip again, longer\n");
        Assert.Equal(2, Count(await Docs("docs-search", new { query = "gossip" })));
        File.WriteAllText(Path.Combine(_folder, "peers.txt"), "nothing of the kind is here\n");
        File.Delete(Path.Combine(_folder, "new.md"));
        Assert.Equal(0, Count(await Docs("docs-search", new { query = "gossip" })));
    }

    [Fact]
    public async Task Read_returns_a_document_or_section_and_nothing_outside_the_folder()
    {
        Assert.Equal("channels.md\npeers.txt", (await Docs("docs-read", new { })).Content);
        Assert.Contains("highest voucher", (await Docs("docs-read", new { file = "channels.md", section = "closing" })).Content, StringComparison.Ordinal);
        foreach (var file in new[] { "../../etc/hostname", "/etc/hostname", ".hidden/secret.md", "none.md" })
        {
            var run = await Docs("docs-read", new { file });
            Assert.False(run.Ok);
            Assert.StartsWith(ErrorCodes.InvalidParams, run.Error, StringComparison.Ordinal);
        }
    }

    [Fact]
    public void Invalid_provider_configuration_is_rejected()
    {
        var runners = new ToolRunners([_builtin]);
        Assert.Null(runners.Validate(new ToolProvider("builtin", """{"tool":"fetch-page"}""")));
        foreach (
            var (type, configuration) in new[]
            {
                ("builtin", """{"tool":"none"}"""),
                ("builtin", """{"tool":"docs-search","folder":"/no/such/folder"}"""),
                ("builtin", "nonsense"),
                ("other", "{}"),
            }
        )
        {
            Assert.Equal(ErrorCodes.InvalidParams, runners.Validate(new ToolProvider(type, configuration))?.Code);
        }
    }

    [Theory]
    [InlineData(
        "builtin",
        """{"type":"builtin","tool":"fetch-page","allowPrivat":true}""",
        "Unknown parameter 'provider.allowPrivat'. Did you mean 'provider.allowPrivate'?"
    )]
    [InlineData("builtin", """{"type":"builtin","tool":"fetch-page","allowPrivate":"yes"}""", "'provider.allowPrivate' must be true or false.")]
    [InlineData("builtin", """{"type":"builtin","tool":"docs-read","dir":"/"}""", "Unknown parameter 'provider.dir'. Expected one of: type, tool, folder.")]
    [InlineData("http", """{"type":"http","url":"http://a","header":{}}""", "Unknown parameter 'provider.header'. Did you mean 'provider.headers'?")]
    [InlineData("http", """{"type":"http","url":"http://a","headers":{"X-Key":1}}""", "'provider.headers' must be")]
    [InlineData("http", """{"type":"http","url":"http://a","headers":{"X Key":"k"}}""", "'provider.headers' must be")]
    public void Provider_with_an_unknown_or_malformed_parameter_is_rejected(string type, string configuration, string said)
    {
        using var http = new HttpRunner();
        Assert.StartsWith(said, new ToolRunners([_builtin, http]).Validate(new ToolProvider(type, configuration))?.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Fetched_page_returns_its_title_text_and_links()
    {
        await using var site = await Site();
        var run = await Fetch(site, "/page");
        Assert.True(run.Ok, run.Error);
        var page = JsonDocument.Parse(run.Structured!).RootElement;
        Assert.Equal("The title", page.GetProperty("title").GetString());
        Assert.Equal("Heading\n\nFirst paragraph with a link.\n\n- one", page.GetProperty("text").GetString());
        Assert.EndsWith("/next", page.GetProperty("links")[0].GetProperty("url").GetString(), StringComparison.Ordinal);
        Assert.DoesNotContain("hidden", run.Content, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("/large", ErrorCodes.TooLarge)]
    [InlineData("/binary", ErrorCodes.ToolFailed)]
    [InlineData("/missing", ErrorCodes.ToolFailed)]
    [InlineData("/loop", ErrorCodes.ToolFailed)]
    public async Task Oversized_binary_missing_or_looping_page_fails(string path, string code)
    {
        await using var site = await Site();
        var run = await Fetch(site, path);
        Assert.False(run.Ok);
        Assert.StartsWith(code, run.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Private_address_is_not_fetched_by_default()
    {
        await using var site = await Site();
        foreach (
            var url in new[]
            {
                $"{site.Urls.First()}/page",
                $"http://localhost:{new Uri(site.Urls.First()).Port}/page",
                "http://[::1]:9/",
                "http://[::ffff:127.0.0.1]:9/",
                "http://169.254.169.254/",
            }
        )
        {
            var run = await _builtin.RunAsync(Definition, """{"tool":"fetch-page"}""", JsonSerializer.Serialize(new { url }), CancellationToken.None);
            Assert.False(run.Ok);
            Assert.Contains("not a public address", run.Error, StringComparison.Ordinal);
        }
    }

    [Theory]
    [InlineData("8.8.8.8", true)]
    [InlineData("2606:4700::1111", true)]
    [InlineData("127.0.0.1", false)]
    [InlineData("10.1.2.3", false)]
    [InlineData("172.31.0.1", false)]
    [InlineData("192.168.1.1", false)]
    [InlineData("100.64.0.1", false)]
    [InlineData("0.0.0.0", false)]
    [InlineData("255.255.255.255", false)]
    [InlineData("::1", false)]
    [InlineData("::", false)]
    [InlineData("fd00::1", false)]
    [InlineData("fe80::1", false)]
    [InlineData("::ffff:10.0.0.1", false)]
    [InlineData("64:ff9b::a00:1", false)]
    public void Only_globally_routable_addresses_are_public(string address, bool isPublic) =>
        Assert.Equal(isPublic, PublicAddresses.IsPublic(IPAddress.Parse(address)));

    [Fact]
    public async Task Http_endpoint_receives_the_parameters_and_its_response_is_returned()
    {
        await using var site = await Site();
        using var http = new HttpRunner();
        var run = await http.RunAsync(
            Definition,
            JsonSerializer.Serialize(
                new
                {
                    url = site.Urls.First() + "/echo",
                    headers = new Dictionary<string, string> { ["X-Key"] = "k", ["Content-Type"] = "application/json; x=1" },
                }
            ),
            """{"a":1}""",
            CancellationToken.None
        );
        Assert.Equal("""{"got":{"a":1},"key":"k","type":"application/json; x=1"}""", run.Structured);
        var failed = await http.RunAsync(Definition, JsonSerializer.Serialize(new { url = site.Urls.First() + "/missing" }), "{}", CancellationToken.None);
        Assert.StartsWith(ErrorCodes.ToolFailed, failed.Error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("/picture", "image", "data", "image/png")]
    [InlineData("/sound", "audio", "data", "audio/ogg")]
    [InlineData("/file", "resource", "blob", "application/pdf")]
    public async Task Binary_http_response_becomes_a_content_block(string path, string type, string member, string mimeType)
    {
        await using var site = await Site();
        var run = await PostAsync(site, path);
        Assert.True(run.Ok, run.Error);
        var block = ContentBlocks.ToJson(run.Blocks.Single());
        Assert.Equal(type, block["type"]!.GetValue<string>());
        var holder = block["resource"] ?? block;
        Assert.Equal((Convert.ToBase64String(Png), mimeType), (holder[member]!.GetValue<string>(), holder["mimeType"]!.GetValue<string>()));
        Assert.StartsWith($"[{type}", run.Content, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("windows-1251", "windows-1251", "привет")]
    [InlineData("shift_jis", "shift_jis", "日本")]
    [InlineData("utf-16", null, "with a byte order mark")]
    [InlineData("utf-8", "utf8", "Grüße")]
    [InlineData("windows-1252", null, "Grüße")]
    public async Task Http_response_text_is_decoded_with_its_charset(string encoding, string? said, string text)
    {
        var written = BoundedReader.FindEncoding(encoding)!;
        byte[] bytes = [.. said is null ? written.GetPreamble() : [], .. written.GetBytes(text)];
        await using var site = await LoopbackSite.StartAsync(s =>
            s.MapPost("/", () => Results.Bytes(bytes, said is null ? "text/plain" : $"text/plain; charset={said}"))
        );
        Assert.Equal(text, (await PostAsync(site, "/")).Content);
        if (said is not null)
        {
            Assert.Equal(text, string.Concat(await StreamAsync(site, "/")));
        }
    }

    [Fact]
    public async Task Unsupported_or_oversized_http_response_fails_with_the_reason()
    {
        await using var site = await Site();
        Assert.Contains("charset x-none", (await PostAsync(site, "/strange")).Error, StringComparison.Ordinal);
        Assert.Contains("charset x-none", string.Concat(await StreamAsync(site, "/strange")), StringComparison.Ordinal);
        Assert.Contains("image/png, which cannot be streamed as text", string.Concat(await StreamAsync(site, "/picture")), StringComparison.OrdinalIgnoreCase);
        Assert.StartsWith(ErrorCodes.TooLarge, (await PostAsync(site, "/huge")).Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Page_is_decoded_with_its_meta_charset_and_truncation_is_reported()
    {
        await using var site = await Site();
        Assert.Equal("привет", (await Fetch(site, "/cyrillic")).Content);
        var run = await Fetch(site, "/long");
        Assert.True(run.Ok, run.Error);
        Assert.Contains("10000 more characters", run.TruncationNote, StringComparison.Ordinal);
        Assert.EndsWith($"[{run.TruncationNote}]", run.Content, StringComparison.Ordinal);
    }

    private static readonly byte[] Png = [0x89, 0x50, 0x4e, 0x47, 0x0d, 0x0a, 0x1a, 0x0a, 0xff, 0x00];

    private static async Task<ToolRunResult> PostAsync(WebApplication site, string path)
    {
        using var http = new HttpRunner();
        return await http.RunAsync(Definition, JsonSerializer.Serialize(new { url = site.Urls.First() + path }), "{}", CancellationToken.None);
    }

    private static async Task<IReadOnlyList<string>> StreamAsync(WebApplication site, string path)
    {
        using var http = new HttpRunner();
        var tokens = new List<string>();
        await foreach (
            var token in http.StreamAsync(Definition, JsonSerializer.Serialize(new { url = site.Urls.First() + path }), "{}", CancellationToken.None)
        )
        {
            tokens.Add(token.Error ?? token.Text);
        }

        return tokens;
    }

    private static int Count(ToolRunResult run) => JsonDocument.Parse(run.Structured!).RootElement.GetProperty("passages").GetArrayLength();

    private Task<ToolRunResult> Docs(string tool, object parameters) =>
        _builtin.RunAsync(Definition, JsonSerializer.Serialize(new { tool, folder = _folder }), JsonSerializer.Serialize(parameters), CancellationToken.None);

    private Task<ToolRunResult> Fetch(WebApplication site, string path) =>
        _builtin.RunAsync(
            Definition,
            """{"tool":"fetch-page","allowPrivate":true}""",
            JsonSerializer.Serialize(new { url = site.Urls.First() + path }),
            CancellationToken.None
        );

    private static Task<WebApplication> Site() =>
        LoopbackSite.StartAsync(site =>
        {
            site.MapGet("/page", () =>
                Results.Content(
                    "<html><head><title>The  title</title><style>hidden</style></head><body><nav>hidden</nav><main><h1>Heading</h1><p>First\n "
                        + "paragraph with a <a href='/next'>link</a>.</p><script>hidden</script><ul><li>one</li></ul></main></body></html>",
                    "text/html"
                )
            );
            site.MapGet("/large", () => Results.Content(new string('x', (5 * 1024 * 1024) + 1), "text/plain"));
            site.MapGet("/binary", () => Results.Bytes(new byte[10], "application/octet-stream"));
            site.MapGet("/long", () => Results.Content(new string('x', 30_000), "text/plain"));
            site.MapGet("/cyrillic", () =>
                Results.Bytes(
                    CodePagesEncodingProvider.Instance.GetEncoding(1251)!.GetBytes("<html><head><meta charset=windows-1251></head><body>привет</body></html>"),
                    "text/html"
                )
            );
            site.MapPost("/picture", () => Results.Bytes(Png, "image/PNG"));
            site.MapPost("/sound", () => Results.Bytes(Png, "audio/ogg"));
            site.MapPost("/file", () => Results.Bytes(Png, "application/pdf"));
            site.MapPost("/strange", () => Results.Bytes(Png, "text/plain; charset=x-none"));
            site.MapPost("/huge", () => Results.Bytes(new byte[ToolLimits.MaxResultBytes + 1], "image/png"));
            site.MapGet("/loop", () => Results.Redirect("/loop"));
            site.MapPost("/echo", async (HttpRequest request) =>
            {
                using var reader = new StreamReader(request.Body);
                return Results.Content(
                    $$"""{"got":{{await reader.ReadToEndAsync()}},"key":"{{request.Headers["X-Key"]}}","type":"{{request.ContentType}}"}""",
                    "application/json"
                );
            });
        });
}

using System.Collections.Concurrent;
using System.Text.Json;
using Hyperspace.Actors.Runtime.RateLimits;
using Hyperspace.Actors.Tools.Builtin;
using Hyperspace.Actors.Tools.Runners;
using Hyperspace.Contracts;
using Hyperspace.Host.Common;
using Hyperspace.Host.Common.Configuration;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests.Tools;

/// <summary>
/// Tests <c>web-research</c> against a wiki with Wikimedia's limits: 10 API requests a minute without a contact, 200 with one, and 300 characters a search.
/// </summary>
public sealed class WikimediaRulesTests : IAsyncLifetime
{
    private const string Question = "How do zebras sleep?";

    private readonly FetchPageTool _pages = new();
    private readonly SkippingClock _time = new();
    private readonly Lock _gate = new();
    private readonly List<string> _searches = [];
    private readonly ConcurrentBag<string> _agents = [];
    private readonly ConcurrentQueue<Func<HttpResponse, IResult>> _faults = [];
    private readonly ConcurrentDictionary<string, string> _limitedPages = [];
    private WebApplication _wiki = null!;
    private (long Minute, int Requests) _window;
    private int _maxLength = 300;
    private int _refused;
    private int _inFlight;
    private int _maxInFlight;

    public async Task InitializeAsync() =>
        _wiki = await LoopbackSite.StartAsync(site =>
        {
            site.Use(
                async (context, next) =>
                {
                    _agents.Add(context.Request.Headers.UserAgent.ToString());
                    Count(1);
                    await Task.Yield();
                    context.Response.OnStarting(() => Task.FromResult(Count(-1)));
                    await next(context);
                }
            );
            site.MapGet("/w/api.php", Search);
            site.MapGet("/wiki/{title}", (string title, HttpResponse response) =>
                _limitedPages.TryRemove(title, out var retryAfter)
                    ? Refuse(response, 429, retryAfter)
                    : Results.Text("<p>Zebras sleep standing up, and only when others of their herd are near to warn them.</p>", "text/html")
            );
        });

    public async Task DisposeAsync()
    {
        _pages.Dispose();
        await _wiki.DisposeAsync();
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Twenty_questions_without_a_contact_wait_and_are_all_answered(bool isConcurrent)
    {
        using var tool = CreateTool();
        var runs = new List<Task<ToolRunResult>>();
        for (var i = 0; i < 20; i++)
        {
            runs.Add(RunAsync(tool, Question, TimeSpan.FromHours(1)));
            await (isConcurrent ? Task.CompletedTask : runs[^1]);
        }

        var results = await Task.WhenAll(runs);
        Assert.All(results, run => Assert.True(run.Ok && run.Content.Contains("standing up", StringComparison.Ordinal), run.Error));
        Assert.Contains(results, run => run.Content.Contains("rate limit delayed this answer", StringComparison.Ordinal));
        Assert.Equal(40, _searches.Count);
        Assert.InRange(_refused, 1, 3);
        Assert.InRange(_maxInFlight, 1, 3);
        Assert.Equal("hyperspace-web-research/1 (no contact configured)", Assert.Single(_agents.Distinct()));
    }

    [Fact]
    public async Task Twenty_questions_with_a_contact_do_not_wait()
    {
        using var tool = CreateTool("ada@example.org");
        var runs = await Task.WhenAll(Enumerable.Range(0, 20).Select(_ => RunAsync(tool, Question, TimeSpan.FromSeconds(30))));
        Assert.All(runs, run => Assert.True(run.Ok && !run.Content.Contains("rate limit", StringComparison.Ordinal), run.Error));
        Assert.Equal("hyperspace-web-research/1 (ada@example.org)", Assert.Single(_agents.Distinct()));
    }

    [Fact]
    public async Task Limit_that_outlasts_the_calls_is_reported_and_meets_only_one_request()
    {
        using var tool = CreateTool();
        var runs = await Task.WhenAll(Enumerable.Range(0, 20).Select(_ => RunAsync(tool, Question, TimeSpan.FromSeconds(30))));
        var later = await RunAsync(tool, Question, TimeSpan.FromSeconds(30));

        Assert.Equal((5, 1), (runs.Count(run => run.Ok), _refused));
        Assert.All(runs.Where(run => !run.Ok).Append(later), run =>
        {
            Assert.Matches($"{ErrorCodes.BackendLimited}.*rate limit.*Retry in 60 s.*search-contact", run.Error);
            Assert.Equal((true, TimeSpan.FromMinutes(1)), (run.IsUnsent, run.RetryAfter));
        });
    }

    [Fact]
    public async Task Page_limit_that_outlasts_the_call_skips_the_page_and_pauses_searches()
    {
        using var tool = CreateTool();
        _limitedPages["Zebra4"] = "20";

        var first = await RunAsync(tool, Question, TimeSpan.FromSeconds(5));
        var second = await RunAsync(tool, Question, TimeSpan.FromSeconds(5));

        Assert.Matches("pages were skipped.*Retry in 20 s", first.Content);
        Assert.DoesNotContain("delayed", first.Content, StringComparison.Ordinal);
        Assert.Equal((2, TimeSpan.FromSeconds(20)), (_searches.Count, second.RetryAfter));
    }

    [Fact]
    public async Task Page_limit_within_the_timeout_is_waited_out_without_another_search()
    {
        using var tool = CreateTool();
        var started = _time.GetUtcNow();
        _limitedPages["Zebra1"] = "20";

        var run = await RunAsync(tool, Question, TimeSpan.FromMinutes(1));

        Assert.Matches(@"(?s)delayed this answer.*\[4\] Zebra", run.Content);
        Assert.Equal((2, TimeSpan.FromSeconds(20)), (_searches.Count, _time.GetUtcNow() - started));
    }

    [Fact]
    public async Task Readable_pages_without_the_words_report_that_nothing_matched()
    {
        using var tool = CreateTool();
        var run = await RunAsync(tool, "quagga extinction", TimeSpan.FromMinutes(1));
        Assert.Contains("found 4 pages and read 4, but nothing matched", run.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Waiting_call_reports_the_limit_and_ends_when_the_peer_stops()
    {
        using var tool = CreateTool();
        using var draining = new CancellationTokenSource();
        _faults.Enqueue(response => Refuse(response, 429, "300"));
        using var call = new RateLimitScope(TimeSpan.FromMinutes(10), _time, default) { OnLimited = _ => draining.Cancel(), Draining = draining.Token };

        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => ResearchAsync(tool, Question).WaitAsync(HangGuard.Timeout));

        Assert.True(call.HasRunNothing);
    }

    [Fact]
    public async Task Every_kind_of_busy_response_is_waited_out()
    {
        using var tool = CreateTool();
        var started = _time.GetUtcNow();
        _faults.Enqueue(_ => Results.StatusCode(429));
        _faults.Enqueue(_ => Results.Json(new { error = new { code = "cirrussearch-too-busy-error", info = "Search is currently too busy." } }));
        _faults.Enqueue(response => Refuse(response, 503, "7"));

        var run = await RunAsync(tool, Question, TimeSpan.FromMinutes(10));

        Assert.True(run.Ok, run.Error);
        Assert.Equal(TimeSpan.FromSeconds(5 + 10 + 7), _time.GetUtcNow() - started);
    }

    [Fact]
    public async Task Forbidden_search_does_not_blame_the_connection()
    {
        using var tool = CreateTool();
        _faults.Enqueue(_ => Results.StatusCode(403));
        var run = await RunAsync(tool, Question, TimeSpan.FromMinutes(10));
        Assert.Contains("returned 403", run.Error, StringComparison.Ordinal);
        Assert.DoesNotContain("online", run.Error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(245, 300)]
    [InlineData(400, 300)]
    [InlineData(400, 100)]
    public async Task Long_question_is_searched_within_the_length_limit(int length, int limit)
    {
        using var tool = CreateTool();
        _maxLength = limit;
        var question = string.Join(' ', Enumerable.Range(100, 100).Select(i => $"w{i}"))[..(length - 7)] + " zebras";

        var run = await RunAsync(tool, question, TimeSpan.FromMinutes(10));

        Assert.True(run.Ok, run.Error);
        Assert.All(_searches, search => Assert.InRange(search.Length, 1, 300));
        Assert.EndsWith(" OR zebras", _searches[^1], StringComparison.Ordinal);
    }

    [Fact]
    public void Question_without_spaces_is_truncated() => Assert.Equal(new string('斑', 300), SearchTerms.AllWords(new string('斑', 400), 300));

    [Theory]
    [InlineData("ada")]
    [InlineData("ada@example.org\r\nX: y")]
    [InlineData("ada@example.org)")]
    [InlineData("https://ada:s3cret@example.org")]
    public void Invalid_contact_is_rejected(string contact) => Assert.Throws<CommandException>(() => SettingTypes.Contact.Parse(new(contact, "test")));

    private static IResult Refuse(HttpResponse response, int status, string retryAfter)
    {
        response.Headers.RetryAfter = retryAfter;
        return Results.Text("You are making too many requests to the API.", statusCode: status);
    }

    private static Task<ToolRunResult> ResearchAsync(WebResearchTool tool, string query) =>
        tool.RunAsync(JsonSerializer.SerializeToElement(new { }), JsonSerializer.SerializeToElement(new { query }), CancellationToken.None);

    private WebResearchTool CreateTool(string? contact = null) => new(_pages, new Uri($"{_wiki.Urls.First()}/w/api.php"), _time, contact);

    private async Task<ToolRunResult> RunAsync(WebResearchTool tool, string query, TimeSpan timeout)
    {
        using var call = new RateLimitScope(timeout, _time, CancellationToken.None);
        return await ResearchAsync(tool, query).WaitAsync(HangGuard.Timeout);
    }

    private int Count(int change)
    {
        lock (_gate)
        {
            _inFlight += change;
            return _maxInFlight = Math.Max(_maxInFlight, _inFlight);
        }
    }

    private IResult Search(string gsrsearch, HttpContext context)
    {
        if (_faults.TryDequeue(out var fault))
        {
            return fault(context.Response);
        }

        lock (_gate)
        {
            var (minute, second) = Math.DivRem(_time.GetUtcNow().ToUnixTimeSeconds(), 60);
            _window = (minute, _window.Minute == minute ? _window.Requests + 1 : 1);
            if (_window.Requests > (context.Request.Headers.UserAgent.ToString().Contains('@') ? 200 : 10))
            {
                _refused++;
                return Refuse(context.Response, 429, $"{60 - second}");
            }

            _searches.Add(gsrsearch);
        }

        if (gsrsearch.Length > _maxLength)
        {
            return Results.Json(new { error = new { code = "cirrussearch-query-too-long", info = "The search request is too long." } });
        }

        var pages = Enumerable
            .Range(1, 4)
            .Select(index => new
            {
                title = "Zebra",
                index,
                fullurl = $"http://{context.Request.Host}/wiki/Zebra{index}",
            });
        return gsrsearch.Contains(" OR ", StringComparison.Ordinal) ? Results.Json(new { query = new { pages } }) : Results.Json(new { batchcomplete = true });
    }

    /// <summary>Skips each wait of up to a minute.</summary>
    private sealed class SkippingClock : FakeTimeProvider
    {
        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
        {
            var timer = base.CreateTimer(callback, state, dueTime, period);
            if (dueTime > TimeSpan.Zero && dueTime <= TimeSpan.FromMinutes(1))
            {
                Advance(dueTime);
            }

            return timer;
        }
    }
}

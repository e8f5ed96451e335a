using System.Net;
using System.Text.Json;
using Hyperspace.Actors.Tools.Mcp;
using Hyperspace.Actors.Tools.Mcp.OAuth;
using Microsoft.Extensions.Time.Testing;
using ModelContextProtocol;

namespace Hyperspace.Tests.Tools;

/// <summary>Tests the rules of MCP 2026-07-28 for cursors, subscriptions and OAuth challenges.</summary>
public sealed class McpRevisionTests
{
    // A page is "TOOL>NEXT_CURSOR", a last page is "TOOL", and an error is its code.
    [Theory]
    [InlineData("a b", false, "a>", "b")]
    [InlineData("a b", false, "a>", ">2", "b")]
    [InlineData("a", false, "a>", "a>")]
    [InlineData("a b", false, "a>2", "b>", "a>2")]
    [InlineData("a", false, "a>", "-32602")]
    [InlineData("a", true, "a>", "-32603")]
    [InlineData("a b", true, "a>", "b>")]
    [InlineData("a b c", true, "a>1", "b>2", "c>1")]
    public async Task List_follows_an_empty_cursor_and_ends_when_a_cursor_repeats(string tools, bool hasWarning, params string[] pages)
    {
        var cursors = new List<string?>();
        var list = await McpToolList.ReadAsync(parameters =>
        {
            var page = pages[cursors.Count].Split('>');
            cursors.Add((string?)parameters["cursor"]);
            return int.TryParse(page[0], out var code)
                ? throw new McpProtocolException("Invalid cursor", (McpErrorCode)code)
                : Task.FromResult(JsonSerializer.SerializeToElement(new { tools = new[] { new { name = page[0] } }, nextCursor = page.ElementAtOrDefault(1) }));
        });
        Assert.Equal((tools, hasWarning), (string.Join(' ', list.Tools.Keys), list.Warning is not null));
        Assert.Equal([null, .. pages.SkipLast(1).Select(page => page.Split('>')[1])], cursors);
    }

    [Theory]
    [InlineData((int)McpErrorCode.MethodNotFound, false)]
    [InlineData((int)McpErrorCode.InternalError, true)]
    [InlineData(400, false)]
    [InlineData(401, false)]
    [InlineData(429, true)]
    [InlineData(503, true)]
    public async Task Subscription_is_retried_after_an_outage_but_not_after_a_rejection(int code, bool isRetried)
    {
        var (time, requests) = (new FakeTimeProvider(), 0);
        Exception failure = code < 0 ? new McpProtocolException("No.", (McpErrorCode)code) : new HttpRequestException("No.", null, (HttpStatusCode)code);
        var subscription = new McpToolSubscription(new McpToolCache(_ => throw new NotSupportedException(), time), time);
        var running = subscription.RunAsync(_ => ++requests == 1 ? Task.FromException(failure) : Task.CompletedTask, default);
        time.Advance(TimeSpan.FromMinutes(1));
        await running.WaitAsync(HangGuard.Timeout);
        Assert.Equal(isRetried ? 2 : 1, requests);
    }

    [Theory]
    [InlineData(403, "Bearer error=\"insufficient_scope\", scope=\"files:write a\", resource_metadata=\"https://a/m\"", "files:write,a https://a/m")]
    [InlineData(403, "bearer error_description=\"needs \\\"x\\\", scope=admin\", error=insufficient_scope, scope=write", "write ")]
    [InlineData(403, "Bearer error=\"invalid_token\", scope=\"write\"", null)]
    [InlineData(401, "Bearer scope=\"a\\\"b c\", resource_metadata=\"/m\"", "c ")]
    [InlineData(401, "Bearer", " ")]
    [InlineData(401, "Basic realm=\"a\"", null)]
    [InlineData(200, "Bearer scope=\"write\"", null)]
    public void Challenge_has_the_valid_scopes_and_metadata_of_its_header(int status, string header, string? expected)
    {
        using var response = new HttpResponseMessage((HttpStatusCode)status);
        response.Headers.TryAddWithoutValidation("WWW-Authenticate", header);
        Assert.Equal(expected, McpChallenge.Find(response) is { } found ? $"{string.Join(',', found.Scopes)} {found.ResourceMetadata}" : null);
    }
}

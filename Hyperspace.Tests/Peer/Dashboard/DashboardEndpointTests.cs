using System.Net;
using System.Net.WebSockets;
using Hyperspace.Tests.CommandLine;
using Hyperspace.Tests.Host;

namespace Hyperspace.Tests.Dashboard;

/// <summary>Tests authentication for the dashboard at <c>/</c> of a real peer.</summary>
public sealed class DashboardEndpointTests(PeerProcessFixture peer) : IClassFixture<PeerProcessFixture>, IDisposable
{
    private readonly HttpClient _browser = new() { BaseAddress = peer.Api };

    private string Origin => peer.Api.GetLeftPart(UriPartial.Authority);

    public void Dispose() => _browser.Dispose();

    [Fact]
    public async Task Page_allows_only_its_own_scripts()
    {
        using var answer = await _browser.GetAsync("");
        Assert.Contains(
            "default-src 'none'; script-src 'self'; style-src 'self'",
            answer.Headers.GetValues("Content-Security-Policy").Single(),
            StringComparison.Ordinal
        );
    }

    [Fact]
    public async Task Sign_in_link_works_only_once()
    {
        var code = await CodeAsync();
        using (var foreign = await EnterAsync(code, "http://127.0.0.1:1"))
        {
            Assert.Equal(HttpStatusCode.Unauthorized, foreign.StatusCode);
        }

        Assert.False(await OpensAsync(code));
        var attempts = await Task.WhenAll(Enumerable.Range(0, 8).Select(_ => EnterAsync(code, Origin)));
        var session = await Assert.Single(attempts, attempt => attempt.IsSuccessStatusCode).Content.ReadAsStringAsync();
        Assert.True(await OpensAsync(session));

        using var renewed = await EnterAsync(session, Origin);
        Assert.Equal(HttpStatusCode.Forbidden, renewed.StatusCode);
    }

    [Fact]
    public async Task Immutable_assets_are_cacheable_and_other_files_are_not_found()
    {
        using var locked = await _browser.GetAsync("");
        var page = await locked.Content.ReadAsStringAsync();
        var script = page.Split('"').First(part => part.StartsWith("/assets/", StringComparison.Ordinal) && part.EndsWith(".js", StringComparison.Ordinal));
        using var answer = await _browser.GetAsync(script);
        Assert.Equal("text/javascript", answer.Content.Headers.ContentType?.MediaType);
        Assert.Contains("immutable", answer.Headers.GetValues("Cache-Control").Single(), StringComparison.Ordinal);
        using var absent = await _browser.GetAsync("assets/index.html");
        Assert.Equal(HttpStatusCode.NotFound, absent.StatusCode);
    }

    private async Task<string> CodeAsync()
    {
        var url = (await Cli.RunAsync(null, "dashboard", "--no-open", "--data", peer.DataDirectory)).Output.Trim();
        Assert.StartsWith($"{Origin}/#code=", url, StringComparison.Ordinal);
        return url[(url.IndexOf('=', StringComparison.Ordinal) + 1)..];
    }

    private async Task<HttpResponseMessage> EnterAsync(string code, string origin)
    {
        using var request = new HttpRequestMessage(HttpMethod.Post, "dashboard/session")
        {
            Content = new StringContent(code),
            Headers = { { "Origin", origin } },
        };
        return await _browser.SendAsync(request);
    }

    private async Task<bool> OpensAsync(string token)
    {
        using var socket = new ClientWebSocket();
        try
        {
            await socket.ConnectAsync(
                new UriBuilder(peer.Api)
                {
                    Scheme = "ws",
                    Path = "ws",
                    Query = $"token={token}",
                }.Uri,
                CancellationToken.None
            );
            return true;
        }
        catch (WebSocketException)
        {
            return false;
        }
    }
}

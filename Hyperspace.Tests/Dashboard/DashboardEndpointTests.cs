using System.Net;
using System.Net.WebSockets;
using Hyperspace.Tests.Host;

namespace Hyperspace.Tests.Dashboard;

/// <summary>Tests authentication for the dashboard at <c>/</c> of a real peer.</summary>
public sealed class DashboardEndpointTests(PeerProcessFixture peer) : IClassFixture<PeerProcessFixture>, IDisposable
{
    private readonly HttpClient _browser = new(new SocketsHttpHandler { UseCookies = false }) { BaseAddress = peer.Api };

    private string Origin => peer.Api.GetLeftPart(UriPartial.Authority);

    public void Dispose() => _browser.Dispose();

    [Fact]
    public async Task Request_without_a_session_gets_401_with_sign_in_instructions()
    {
        using var answer = await _browser.GetAsync("");
        Assert.Equal(HttpStatusCode.Unauthorized, answer.StatusCode);
        Assert.Contains("hyperspace dashboard", await answer.Content.ReadAsStringAsync(), StringComparison.Ordinal);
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

        using var entered = await EnterAsync(code, Origin);
        var cookie = entered.Headers.GetValues("Set-Cookie").Single();
        Assert.Contains("httponly", cookie, StringComparison.OrdinalIgnoreCase);
        Assert.Contains("samesite=strict", cookie, StringComparison.OrdinalIgnoreCase);
        using var request = new HttpRequestMessage(HttpMethod.Get, "") { Headers = { { "Cookie", cookie.Split(';')[0] } } };
        using var page = await _browser.SendAsync(request);
        Assert.Equal(HttpStatusCode.OK, page.StatusCode);

        using var again = await EnterAsync(code, Origin);
        Assert.Equal(HttpStatusCode.Forbidden, again.StatusCode);
    }

    [Fact]
    public async Task WebSocket_requires_the_session_cookie_the_same_origin_and_the_page_key()
    {
        using var entered = await EnterAsync(await CodeAsync(), Origin);
        var (cookie, key) = (entered.Headers.GetValues("Set-Cookie").Single().Split(';')[0], await entered.Content.ReadAsStringAsync());
        Assert.True(await OpensAsync(cookie, key, Origin));
        Assert.False(await OpensAsync(cookie, key, "http://127.0.0.1:1"));
        Assert.False(await OpensAsync(cookie, new string('0', key.Length), Origin));
        Assert.False(await OpensAsync("a=b", key, Origin));

        using var call = new HttpRequestMessage(HttpMethod.Post, "rpc")
        {
            Content = new StringContent("{}"),
            Headers = { { "Cookie", cookie }, { "Origin", Origin } },
        };
        using var refused = await _browser.SendAsync(call);
        Assert.Equal(HttpStatusCode.Unauthorized, refused.StatusCode);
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
        var url = (await peer.CallAsync("dashboard.link"))["result"]!["url"]!.GetValue<string>();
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

    private async Task<bool> OpensAsync(string cookie, string key, string origin)
    {
        using var socket = new ClientWebSocket();
        socket.Options.SetRequestHeader("Cookie", cookie);
        socket.Options.SetRequestHeader("Origin", origin);
        socket.Options.AddSubProtocol("hyperspace");
        socket.Options.AddSubProtocol(key);
        try
        {
            await socket.ConnectAsync(new UriBuilder(peer.Api) { Scheme = "ws", Path = "ws" }.Uri, CancellationToken.None);
            return socket.SubProtocol == "hyperspace";
        }
        catch (WebSocketException)
        {
            return false;
        }
    }
}

using System.Net;
using System.Net.Http.Json;
using System.Net.Sockets;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using Hyperspace.Actors.Guard.Tokens;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Files;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Tests.Tokens;
using Microsoft.Extensions.DependencyInjection;

namespace Hyperspace.Tests.Host;

/// <summary>Tests <c>PUT /files</c> and <c>GET /files/HASH</c> on both HTTP listeners.</summary>
public sealed class FileEndpointTests(RemoteListenerTests.Listener listener) : IClassFixture<RemoteListenerTests.Listener>
{
    private string Partial => Path.Combine(listener.Peer.Services.GetRequiredService<PeerOptions>().DataDirectory, "files-partial");

    [Theory]
    [InlineData("agent", HttpStatusCode.OK, HttpStatusCode.NotFound)]
    [InlineData("provider", HttpStatusCode.OK, HttpStatusCode.NotFound)]
    [InlineData("search", HttpStatusCode.Forbidden, HttpStatusCode.Forbidden)]
    [InlineData("remote", HttpStatusCode.Forbidden, HttpStatusCode.Forbidden)]
    public async Task Token_has_the_same_rights_on_both_listeners(string scope, HttpStatusCode upload, HttpStatusCode download)
    {
        var owners = await listener.Owner.UploadAsync(RandomNumberGenerator.GetBytes(10));
        var token = await listener.Owner.CallAsync(new TokenCreate($"files-{scope}", scope, TaskTypes: scope == "search" ? null : [scope], Remote: true));
        foreach (var address in (Uri[])[listener.Url, listener.Peer.Api])
        {
            using var http = listener.Connect(token.Secret);
            http.BaseAddress = address;
            Assert.Equal(upload, (await http.PutAsync("files", new StringContent(scope))).StatusCode);
            Assert.Equal(download, (await http.GetAsync($"files/{owners.Hash}")).StatusCode);
        }
    }

    [Fact]
    public async Task Other_tenants_file_looks_like_a_missing_one()
    {
        var bytes = RandomNumberGenerator.GetBytes(10);
        using var http = listener.Connect((await listener.Owner.CallAsync(new TokenCreate("prober", TaskTypes: ["prober"], Remote: true))).Secret);
        var path = $"files/{Convert.ToHexStringLower(SHA256.HashData(bytes))}";
        var missing = await (await http.GetAsync(path)).Content.ReadAsStringAsync();

        await listener.Owner.UploadAsync(bytes);

        Assert.Equal(missing, await (await http.GetAsync(path)).Content.ReadAsStringAsync());
    }

    [Fact]
    public async Task Dashboard_reads_a_page_only_as_an_attachment_and_uploads_nothing()
    {
        var page = await listener.Owner.UploadAsync("<script>steal()</script>"u8.ToArray(), "page.html");
        var (_, secret) = await listener.Peer.Services.GetRequiredService<ScopedTokens>().CreateAsync("browser", TokenScope.Dashboard, TimeSpan.FromDays(1));
        using var http = listener.Connect(secret);
        http.BaseAddress = listener.Peer.Api;
        using var navigation = new HttpClient { BaseAddress = listener.Peer.Api };

        using var response = await http.GetAsync($"files/{page.Hash}");

        var content = response.Content.Headers;
        Assert.Equal(
            ("text/html", "application/octet-stream", "attachment"),
            (page.MimeType, content.ContentType?.MediaType, content.ContentDisposition?.DispositionType)
        );
        Assert.StartsWith("sandbox;", response.Headers.GetValues("Content-Security-Policy").Single(), StringComparison.Ordinal);
        Assert.Equal(HttpStatusCode.Unauthorized, (await navigation.GetAsync($"files/{page.Hash}?token={secret}")).StatusCode);
        Assert.Equal(HttpStatusCode.Forbidden, (await http.PutAsync("files", new StringContent("a"))).StatusCode);
    }

    [Fact]
    public async Task File_beyond_the_limit_of_other_requests_is_stored_and_read_in_ranges()
    {
        var bytes = RandomNumberGenerator.GetBytes(20_000_000);
        using var http = listener.Connect((await listener.Owner.CallAsync(new TokenCreate("large", Remote: true))).Secret);

        var file = StoredFile.From(await (await http.PutAsync("files?name=a%20b.pdf", new ByteArrayContent(bytes))).Content.ReadFromJsonAsync<JsonElement>());
        http.DefaultRequestHeaders.Range = new(19_000_000, null);

        Assert.Equal(new StoredFile(Convert.ToHexStringLower(SHA256.HashData(bytes)), bytes.Length, "application/pdf", "a b.pdf"), file);
        Assert.Equal(bytes[19_000_000..], await http.GetByteArrayAsync($"files/{file.Hash}"));
    }

    [Fact]
    public async Task Interrupted_upload_leaves_nothing()
    {
        using (var client = new TcpClient("127.0.0.1", listener.Peer.Api.Port))
        {
            var head = $"PUT /files HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer {listener.Peer.Token}\r\nContent-Length: 10\r\n\r\n";
            client.Client.Send(Encoding.UTF8.GetBytes($"{head}half"));
            await Eventually.TrueAsync(() => Directory.Exists(Partial) && Directory.GetFiles(Partial).Length == 1);
        }

        await Eventually.TrueAsync(() => Directory.GetFiles(Partial).Length == 0);
        var half = new StoredFile(Convert.ToHexStringLower(SHA256.HashData("half"u8)), 4);
        Assert.Equal(ErrorCodes.NotFound, (await Assert.ThrowsAsync<HyperspaceException>(() => listener.Owner.DownloadAsync(half))).Code);
    }

    [Fact]
    public async Task Tenant_with_stalled_uploads_delays_only_itself()
    {
        var secret = (await listener.Owner.CallAsync(new TokenCreate("slow"))).Secret;
        using var http = listener.Connect(secret);
        http.BaseAddress = listener.Peer.Api;
        var head = $"PUT /files HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer {secret}\r\nContent-Length: 10\r\nExpect: 100-continue\r\n\r\n";
        List<TcpClient> clients = [.. Enumerable.Range(0, FileLimits.MaxOpenWrites).Select(_ => new TcpClient("127.0.0.1", listener.Peer.Api.Port))];
        clients.ForEach(client => client.Client.Send(Encoding.UTF8.GetBytes(head)));
        await Eventually.TrueAsync(() => clients.Count(client => client.Available > 0) == FileLimits.MaxOpenWritesPerToken);

        var waiting = http.PutAsync("files", new StringContent("a"));
        Assert.Equal(1, (await listener.Owner.UploadAsync([1]).WaitAsync(HangGuard.Timeout)).Size);
        Assert.False(waiting.IsCompleted);
        clients.ForEach(client => client.Dispose());
        Assert.Equal(HttpStatusCode.OK, (await waiting).StatusCode);
        await Eventually.TrueAsync(() => Directory.GetFiles(Partial).Length == 0);
    }

    [Fact]
    public async Task Failure_of_the_programs_own_stream_is_not_an_outage()
    {
        var pipe = new System.IO.Pipelines.Pipe();
        await pipe.Writer.CompleteAsync(new IOException("The disk is gone."));

        Assert.Equal("The disk is gone.", (await Assert.ThrowsAsync<IOException>(() => listener.Owner.UploadAsync(pipe.Reader.AsStream()))).Message);
    }
}

using System.Buffers.Text;
using System.Diagnostics;
using System.Text;
using System.Text.Json;
using System.Text.RegularExpressions;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Runners;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tools;
using Hyperspace.Libp2p.Keys;
using Hyperspace.Tests.Micropayments.Channels;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;

namespace Hyperspace.Tests.Tools;

/// <summary>Tests the call metadata that is sent to a tool's HTTP server, and that the server can verify its signature.</summary>
public partial class ToolRequestSignerTests
{
    private const string Parameters = """{"numbers":[1,2]}""";
    private static readonly ToolDefinition Tool = new("sum", "Adds.", [], "{}", Amount.MicroUsdc(1000), 0);

    /// <summary>Uses the test vector from RFC 9421, B.2.6. Ed25519 signatures are deterministic.</summary>
    [Fact]
    public void Signature_base_matches_the_rfc_9421_test_vector()
    {
        var (_, text) = ToolRequestSigner.BuildSignatureBase(
            [
                ("date", "Tue, 20 Apr 2021 02:07:55 GMT"),
                ("@method", "POST"),
                ("@path", "/foo"),
                ("@authority", "example.com"),
                ("content-type", "application/json"),
                ("content-length", "18"),
            ],
            ";created=1618884473;keyid=\"test-key-ed25519\""
        );
        using var key = KeyPair.FromSeed(Convert.FromBase64String("n4Ni+HpISpVObnQMW0wOhCKROaIKqKtW/2ZYb2p9KcU="));
        Assert.Equal(
            "wqcAqbmYJ2ji2glfAMaRy4gruYYnx2nEFN2HN6jrnDnQCK1u02Gb04v9EDgwUPiu4A0w6vuQv5lIp5WPpBKRCw==",
            Convert.ToBase64String(key.Sign(Encoding.UTF8.GetBytes(text)))
        );
    }

    [Fact]
    public async Task Request_has_buyer_tool_and_price_headers_that_configuration_cannot_override()
    {
        var sent = await SendAsync(new CallKey("12D3buyer", "req\n1"), """, "headers":{"Hyperspace-Price":"0 USDC","X-Own":"kept"}""");
        Assert.Equal("sum", sent.Headers["hyperspace-tool"]);
        Assert.Equal("12D3buyer", sent.Headers["hyperspace-buyer"]);
        Assert.Equal("req%0A1", sent.Headers["hyperspace-request"]);
        Assert.Equal("0.001 USDC", sent.Headers["hyperspace-price"]);
        Assert.Equal("kept", sent.Headers["x-own"]);
        Assert.Equal(Parameters, sent.Body);
    }

    /// <summary>Runs the sample from docs/guides/tools.md in Node.js against a request that a peer sent.</summary>
    [ThoroughFact]
    public async Task Documented_verifier_accepts_signed_requests_and_rejects_tampered_ones()
    {
        var sent = await SendAsync(new CallKey("12D3buyer", "req-1"), "");
        Assert.Equal("true", await CheckAsync(sent));
        Assert.Equal("false", await CheckAsync(sent with { Body = "{}" }));
        Assert.Equal("false", await CheckAsync(sent with { Url = "/other" }));
        var higherPrice = new Dictionary<string, string>(sent.Headers) { ["hyperspace-price"] = "1 USDC" };
        Assert.Equal("false", await CheckAsync(sent with { Headers = higherPrice }));
    }

    private static async Task<Sent> SendAsync(CallKey call, string configuration)
    {
        Sent? sent = null;
        await using var site = await LoopbackSite.StartAsync(s => s.MapPost("/sum", async (HttpRequest request) =>
            {
                var headers = request.Headers.ToDictionary(h => h.Key.ToLowerInvariant(), h => h.Value.ToString());
                sent = new Sent(request.Method, request.Path + request.QueryString, headers, await new StreamReader(request.Body).ReadToEndAsync());
                return "3";
            }));
        using var http = new HttpRunner(new ToolRequestSigner(ChannelPair.Payee, TimeProvider.System));
        var provider = $$"""{"type":"http","url":"{{site.Urls.First()}}/sum?key=1"{{configuration}}}""";
        var run = await http.RunAsync(Tool, provider, Parameters, new PricedCall(call, ToolPrice.From(Tool)), CancellationToken.None);
        Assert.Equal("3", run.Content);
        return sent!;
    }

    private static async Task<string> CheckAsync(Sent sent)
    {
        var page = await File.ReadAllTextAsync(Repository.PathOf("docs/guides/tools.md"));
        var script =
            $"{Sample().Match(page).Groups[1].Value}\nconst sent = "
            + $"{JsonSerializer.Serialize(sent, JsonSerializerOptions.Web)}\nconsole.log(isFromPeer(sent, sent.body))";
        var start = new ProcessStartInfo("node", ["--input-type=module", "--eval", script]) { RedirectStandardOutput = true };
        start.Environment["PEER_KEY"] = Base64Url.EncodeToString(ChannelPair.Payee.Keys.PublicKey.Raw.Span);
        using var node = Process.Start(start)!;
        var output = await node.StandardOutput.ReadToEndAsync();
        await node.WaitForExitAsync();
        return output.Trim();
    }

    private sealed record Sent(string Method, string Url, IReadOnlyDictionary<string, string> Headers, string Body);

    [GeneratedRegex("```js\n(.*?)```", RegexOptions.Singleline)]
    private static partial Regex Sample();
}

using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Hyperspace.Actors.Guard.Tokens;
using Hyperspace.Tests.Host;
using Microsoft.Extensions.DependencyInjection;

namespace Hyperspace.Tests.CommandLine;

public class ModelsCommandTests(PeerProcessFixture peer) : IClassFixture<PeerProcessFixture>
{
    [Fact]
    public async Task Token_create_prints_a_working_secret_once_and_revoke_disables_it()
    {
        var created = await Cli.RunAsync(null, "token", "create", "editor", "--scope", "models", "--data", peer.DataDirectory);
        var secret = Regex.Match(created.Output, "OPENAI_API_KEY=(\\S+)").Groups[1].Value;
        var origin = $"http://127.0.0.1:{peer.Api.Port}";
        Assert.Equal(
            $"export OPENAI_BASE_URL={origin}/v1 OPENAI_API_KEY={secret}\nexport ANTHROPIC_BASE_URL={origin} ANTHROPIC_API_KEY={secret}",
            created.Output.TrimEnd()
        );
        var keys = peer.Services.GetRequiredService<ScopedTokens>();
        Assert.NotNull(await keys.AuthenticateAsync(secret));

        var listed = Assert.Single((await peer.CallAsync("token.list"))["result"]!.AsArray())!;
        Assert.Equal(("editor", 1m, 0m), ((string)listed["name"]!, (decimal)listed["limit"]!, (decimal)listed["spent"]!));

        using var request = new HttpRequestMessage(HttpMethod.Post, "rpc") { Headers = { Authorization = new("Bearer", secret) } };
        using var response = await peer.Http.SendAsync(request);
        Assert.Equal(System.Net.HttpStatusCode.Forbidden, response.StatusCode);

        Assert.Equal(0, (await Cli.RunAsync(null, "token", "revoke", "editor", "--data", peer.DataDirectory)).ExitCode);
        Assert.Null(await keys.AuthenticateAsync(secret));
    }

    [Theory]
    [InlineData("""{"backend":"localhost:11434"}""", "Invalid 'backend'")]
    [InlineData("""{"backend":"http://me:hunter2@127.0.0.1:1"}""", "without credentials")]
    [InlineData("""{"backend":"http://127.0.0.1:1?key=hunter2"}""", "without credentials")]
    [InlineData("""{"backend":"http://127.0.0.1:1","backendKey":"hunter2\n"}""", "Invalid backend key")]
    [InlineData("""{"backend":"http://127.0.0.1:1","priceOut":1}""", "Pass 'priceIn'")]
    [InlineData("""{"backend":"http://127.0.0.1:1","audience":"nobody"}""", "Unknown audience")]
    public async Task Invalid_sale_is_rejected_without_echoing_a_secret(string parameters, string expected)
    {
        var message = (string)(await peer.CallAsync("models.sell", JsonNode.Parse(parameters)!.AsObject()))["error"]!["message"]!;
        Assert.Contains(expected, message, StringComparison.Ordinal);
        Assert.DoesNotContain("hunter2", message, StringComparison.Ordinal);
    }
}

using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Runners;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tools;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;

namespace Hyperspace.Tests.Tools;

public class CredentialMaskTests
{
    [Theory]
    [InlineData("X-Region", "eu-west-1")]
    [InlineData("Accept-Language", "de-DE, en")]
    [InlineData("X-Project-Id", "9f8e7d6c5b4a39281706f5e4d3c2b1a0")]
    [InlineData("NODE_ENV", "production")]
    [InlineData("MAX_TOKENS", "100000")]
    [InlineData("TOKEN_LIMIT", "100000")]
    [InlineData("GIT_AUTHOR", "Ada Lovelace")]
    [InlineData("KEY_FILE", "/etc/app/key.pem")]
    [InlineData("AUTH_URL", "https://login.example.org/")]
    public void Setting_that_is_not_a_credential_is_preserved(string name, string value) =>
        Assert.Equal($"in {value}.", Mask(name, value).Apply($"in {value}."));

    [Theory]
    [InlineData("Authorization", "Bearer hunter22", "hunter22")]
    [InlineData("X-Anything", "Bearer hunter22", "Bearer hunter22")]
    [InlineData("x-apikey", "hunter22", "hunter22")]
    [InlineData("clientSecret", "hunter22", "hunter22")]
    [InlineData("GITHUB_PAT", "hunter22", "hunter22")]
    [InlineData("X-Session-Id", "hunter22", "hunter22")]
    [InlineData("Cookie", "sid=hunter22; theme=dark", "hunter22")]
    [InlineData("DATABASE_URL", "postgres://app:hunter22@db/main", "hunter22")]
    [InlineData("CONNECTION", "Host=db;Password=hunter22", "hunter22")]
    [InlineData("X-Acme", "9f8e7d6c5b4a39281706f5e4d3c2b1a0", "9f8e7d6c5b4a39281706f5e4d3c2b1a0")]
    public void Credential_is_masked(string name, string value, string echoed) => Assert.Equal("got [secret].", Mask(name, value).Apply($"got {echoed}."));

    [Theory]
    [InlineData("ab+cd/ef", """{ "é": "ab\u002Bcd\/ef!", "n": 1.0 }""", """{ "é": "[secret]!", "n": 1.0 }""")]
    [InlineData("123456", """["123456",1234567]""", """["[secret]",1234567]""")]
    public void Credential_in_json_is_masked_and_the_json_stays_valid(string key, string json, string expected) =>
        Assert.Equal(expected, Mask("X-Api-Key", key).ApplyToJson(json));

    [Fact]
    public async Task Http_tool_that_echoes_its_headers_reveals_its_region_but_not_its_key()
    {
        await using var site = await LoopbackSite.StartAsync(app =>
            app.MapPost("/", (HttpRequest request) => $"{request.Headers["X-Region"]} {request.Headers["X-Api-Key"]}")
        );
        using var runner = new HttpRunner();
        var tool = new ToolDefinition("echo", "", [], "{}", Amount.MicroUsdc(0));
        var configuration = $$$"""{"url":"{{{site.Urls.Single()}}}","headers":{"X-Region":"eu-west-1","X-Api-Key":"hunter22"}}""";
        Assert.Equal("eu-west-1 [secret]", (await runner.RunAsync(tool, configuration, "{}", default)).Content);
        var tokens = await runner.StreamAsync(tool, configuration, "{}", default).ToListAsync();
        Assert.Equal("eu-west-1 [secret]", string.Concat(tokens.Select(t => t.Text)).TrimEnd());
    }

    private static CredentialMask Mask(string name, string value) => new([KeyValuePair.Create(name, value)]);
}

using Hyperspace.Actors.Tools.Mcp;
using Hyperspace.Actors.Tools.Mcp.OAuth;
using Hyperspace.Contracts.Tools;
using Hyperspace.Host.Api;
using Hyperspace.Host.Api.Health;
using Hyperspace.Host.Cli.Commands;
using Hyperspace.Host.Common;
using Hyperspace.Tests.CommandLine;
using static Hyperspace.Tests.Interop.McpAccountFixture;

namespace Hyperspace.Tests.Interop.Bridges;

/// <summary>Tests logins and redirects against a server that is built on the official TypeScript SDK.</summary>
[Collection(McpAccountCollection.Name)]
[Nightly]
public sealed class McpOAuthTests(McpAccountFixture fixture) : IDisposable
{
    private readonly HttpClient _browser = new(new SocketsHttpHandler { UseProxy = false });
    private readonly DirectoryInfo _data = Directory.CreateTempSubdirectory("hyperspace-logins-");

    private string Url => fixture.At("mcp").Url;

    private string SellerFile => Path.Combine(fixture.Seller.DataDirectory, McpLoginStore.FileName);

    public void Dispose()
    {
        _browser.Dispose();
        _data.Delete(recursive: true);
    }

    [ThoroughFact]
    [Partner("MCP OAuth server")]
    public async Task Login_command_restores_a_server_whose_login_was_revoked_and_removal_deletes_the_tokens()
    {
        await LogInAsync();
        await CallAsync(
            fixture.Seller,
            "bridge.registerMCPServer",
            new
            {
                url = Url,
                name = "mail",
                tools = new[] { "token" },
                audience = "public",
            }
        );
        Assert.Equal("token [secret]", await fixture.InvokeAsync(fixture.Buyer, "mail.token"));
        Assert.True(OperatingSystem.IsWindows() || File.GetUnixFileMode(SellerFile) == (UnixFileMode.UserRead | UnixFileMode.UserWrite));

        await ExpireAsync("revoke");
        Assert.Equal(
            $"LOGIN_REQUIRED: The login has expired or was revoked. Run 'hyperspace tools login {Url}'.",
            await fixture.InvokeAsync(fixture.Seller, "mail.token")
        );
        Assert.StartsWith(
            "BRIDGE_FAILED: This tool's MCP server is unavailable.",
            await fixture.InvokeAsync(fixture.Buyer, "mail.token"),
            StringComparison.Ordinal
        );

        using var cli = Cli.Start(null, "tools", "login", Url, "--no-open", "--data", fixture.Seller.DataDirectory);
        await cli.StandardError.ReadLineAsync().WaitAsync(HangGuard.Timeout);
        await _browser.GetStringAsync(await cli.StandardError.ReadLineAsync().WaitAsync(HangGuard.Timeout));
        Assert.Equal("Logged in. Reconnecting mail.", (await Cli.WaitForExitAsync(cli)).Output.Trim());
        Assert.Equal("token [secret]", await fixture.InvokeAsync(fixture.Buyer, "mail.token"));

        await CallAsync(fixture.Seller, "tool.unregister", new { name = "mail.token" });
        await Eventually.TrueAsync(() => File.ReadAllText(SellerFile) == "{}");
    }

    [ThoroughFact]
    public async Task Log_contains_no_token_even_if_the_server_repeats_it_in_an_error()
    {
        await LogInAsync();
        var first = ReadTokens();
        await CallAsync(
            fixture.Seller,
            "bridge.registerMCPServer",
            new
            {
                url = Url,
                name = "echo",
                tools = new[] { "count" },
                audience = "public",
            }
        );
        await ExpireAsync("echo");
        Assert.StartsWith("BRIDGE_FAILED", await fixture.InvokeAsync(fixture.Buyer, "echo.count"), StringComparison.Ordinal);
        string[] tokens = [.. first, .. ReadTokens()];
        await CallAsync(fixture.Seller, "tool.unregister", new { name = "echo.count" });
        await Eventually.TrueAsync(() => File.ReadAllText(SellerFile) == "{}");

        await Eventually.TrueAsync(() => fixture.SellerLog.Contains("Cannot serve", StringComparison.Ordinal));
        Assert.All(tokens, token => Assert.DoesNotContain(token, fixture.SellerLog, StringComparison.Ordinal));

        string[] ReadTokens()
        {
            var stored = new McpLoginStore(fixture.Seller.DataDirectory, Assert.Fail).Find(new Uri(Url))!.Tokens;
            return [stored.AccessToken, stored.RefreshToken!];
        }
    }

    [ThoroughTheory]
    [InlineData("rotate")]
    [InlineData("keep")]
    public async Task Sessions_share_refreshed_tokens_that_survive_a_restart(string mode)
    {
        await CopyNewLoginAsync();
        string?[] buyers = [null, "ann", "bob"];
        for (var start = 0; start < 2; start++)
        {
            await ExpireAsync(mode);
            await using var bridge = await StartBridgeAsync();
            for (var round = 1; round <= 2; round++)
            {
                var results = await Task.WhenAll(buyers.Select(buyer => bridge.SellAsync("account.count", buyer)));
                Assert.All(results, result => Assert.Equal($"{round}", result.Error ?? result.Content));
                await ExpireAsync(mode);
            }
        }
    }

    [ThoroughFact]
    public async Task Outage_of_the_authorization_server_needs_no_new_login_and_a_revoked_login_stops_sales_before_payment()
    {
        await CopyNewLoginAsync();
        await using var bridge = await StartBridgeAsync();
        await ExpireAsync("down");
        Assert.Contains("HTTP status 500", (await bridge.SellAsync("account.count", null)).Error, StringComparison.Ordinal);
        await ExpireAsync("rotate");
        Assert.Equal("1", (await bridge.SellAsync("account.count", null)).Content);

        await ExpireAsync("revoke");
        Assert.False((await bridge.SellAsync("account.count", "ann")).Ok);
        Assert.Contains("Unpaid", (await bridge.SellAsync("account.count", "ann")).Error, StringComparison.Ordinal);
        var finding = PeerDiagnosis.ToFinding(await bridge.Servers.CheckAsync(fixture.At("mcp").Key, "mail"));
        Assert.Equal($"Run 'hyperspace tools login {Url}'.", finding!.Remedy);
    }

    [ThoroughFact]
    public async Task Registration_without_a_login_names_the_login_command()
    {
        var error = (await TryCallAsync(fixture.Buyer, "bridge.registerMCPServer", new { url = Url }))["error"]!;
        Assert.Equal("LOGIN_REQUIRED", $"{error["data"]!["code"]}");
        Assert.Contains("hyperspace tools login", $"{error["message"]}", StringComparison.Ordinal);
    }

    [ThoroughTheory]
    [InlineData("mcp", "access_denied")]
    [InlineData("open", "access_denied")]
    public async Task Failed_login_reports_its_cause(string path, string cause)
    {
        await ExpireAsync("deny");
        using var client = ApiClient.ForDataDirectory(fixture.Seller.DataDirectory);
        var error = await Assert.ThrowsAsync<CommandException>(() => ToolsLoginCommand.LogInAsync(client, fixture.At(path).Url, new(), Open, default));
        Assert.Contains(cause, error.Message, StringComparison.Ordinal);
    }

    [ThoroughTheory]
    [InlineData("moved/307", true)]
    [InlineData("moved/308", true)]
    [InlineData("moved/302", false)]
    [InlineData("away", false)]
    public async Task Only_307_and_308_redirects_within_the_origin_are_followed(string path, bool isFollowed)
    {
        await using var bridge = new McpBridge();
        bridge.Servers.Add(fixture.At(path));
        var (connection, refusal) = await bridge.Servers.ListAsync(fixture.At(path).Key, HangGuard.Timeout, default);
        Assert.Equal(isFollowed, connection is not null);
        Assert.True(isFollowed || refusal!.Message.Contains("Use the final URL.", StringComparison.Ordinal), refusal?.Message);
    }

    private void Open(Uri link) => _ = _browser.GetAsync(link);

    private Task<string> ExpireAsync(string mode) => _browser.GetStringAsync(fixture.At($"expire/{mode}").Url);

    private async Task LogInAsync()
    {
        await ExpireAsync("rotate");
        using var client = ApiClient.ForDataDirectory(fixture.Seller.DataDirectory);
        await ToolsLoginCommand.LogInAsync(client, Url, new(), Open, default);
    }

    private async Task CopyNewLoginAsync()
    {
        await LogInAsync();
        File.Copy(SellerFile, Path.Combine(_data.FullName, McpLoginStore.FileName));
    }

    private async Task<McpBridge> StartBridgeAsync()
    {
        var bridge = new McpBridge(logins: new McpLoginStore(_data.FullName, Assert.Fail));
        await bridge.RegisterAsync(fixture.At("mcp"));
        return bridge;
    }
}

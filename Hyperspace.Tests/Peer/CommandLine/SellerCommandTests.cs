using System.Text.Json.Nodes;
using Hyperspace.Tests.Host;
using Microsoft.AspNetCore.Builder;

namespace Hyperspace.Tests.CommandLine;

/// <summary>Tests the commands for selling tools.</summary>
public sealed class SellerCommandTests(PeerProcessFixture peer) : IClassFixture<PeerProcessFixture>
{
    [ThoroughFact]
    public async Task Tool_can_be_added_repriced_and_removed()
    {
        await using var site = await LoopbackSite.StartAsync(s => s.MapPost("/sum", () => "3"));
        var added = await RunAsync("tools", "add", "sum", "Adds numbers.", "--url", site.Urls.First() + "/sum", "--price", "0.01", "--header", "X-Key: k");
        Assert.StartsWith(
            $"Offered as {peer.PeerId}/sum for 0.01 USDC (audience: private).{Environment.NewLine}Only this peer",
            added,
            StringComparison.Ordinal
        );
        await RunAsync("tools", "price", "sum", "0.02");
        var again = await Cli.RunAsync(null, "tools", "add", "sum", "Adds more.", "--url", site.Urls.First() + "/sum", "--data", peer.DataDirectory);
        Assert.Contains("Pass a price to replace the tool", again.Errors, StringComparison.Ordinal);
        var listed = JsonNode.Parse(await RunAsync("tools", "--json"))!.AsArray().Single(tool => tool!["name"]!.GetValue<string>() == "sum")!;
        Assert.Equal(0.02m, listed["price"]!.GetValue<decimal>());
        Assert.Equal("[]", (await RunAsync("income", "--by", "tool", "--since", "2026-01-01", "--json")).Trim());
        await RunAsync("tools", "remove", "sum");
        Assert.DoesNotContain("sum", await RunAsync("tools", "list"), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Import_of_a_missing_mcp_command_and_add_without_a_provider_report_the_cause()
    {
        var cliResult = await Cli.RunAsync(null, "tools", "import", "--tool", "x", "--data", peer.DataDirectory, "--", "/no/such/command", "-y", "package");
        Assert.Equal(1, cliResult.ExitCode);
        Assert.Contains("/no/such/command", cliResult.Errors, StringComparison.Ordinal);
        var wrong = await Cli.RunAsync(null, "tools", "add", "x", "y", "--data", peer.DataDirectory);
        Assert.Equal(2, wrong.ExitCode);
        Assert.Contains("--builtin", wrong.Errors, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Confirmed_tool_is_public_until_it_is_replaced_without_an_audience()
    {
        string[] add = ["tools", "add", "open", "Is open.", "--url", "http://127.0.0.1:1/"];
        Assert.Contains("Anyone", await RunAsync([.. add, "--audience", "public"]), StringComparison.Ordinal);
        Assert.Contains("Anyone", await RunAsync([.. add, "--header", "A: b", "--audience", "public", "--yes"]), StringComparison.Ordinal);
        Assert.Contains("(audience: private)", await RunAsync(add), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("tools add", "db Queries. --url http://127.0.0.1:1/ --header Authorization:hunter2", "--yes")]
    [InlineData("tools add", "db Queries. --url http://127.0.0.1:1/?k=hunter2", "--yes")]
    [InlineData("tools add", "db Queries. --builtin docs-search --folder .", "--yes")]
    [InlineData("tools import", "--tool query http://127.0.0.1:1/", "--yes")]
    [InlineData("tools import", "--tool query --env A=hunter2 -- db", "--yes")]
    [InlineData("tools import", "--tool query --allow-read . -- db", "--yes")]
    [InlineData("tools import", "--tool query -- db postgres://ann:hunter2@localhost/shop", "--yes")]
    [InlineData("tools import", "--tool query --allow-host localhost:5432 -- db", "--yes")]
    [InlineData("models sell", "--backend http://127.0.0.1:1/ --backend-key-env PATH", "--yes")]
    [InlineData("task serve", "db -- dotnet", "--no-sandbox")]
    public async Task Publishing_credentials_or_files_needs_consent(string command, string arguments, string option)
    {
        var result = await Cli.RunAsync(null, [.. command.Split(' '), "--audience", "public", "--data", peer.DataDirectory, .. arguments.Split(' ')]);
        Assert.Equal(2, result.ExitCode);
        Assert.Contains($"Pass {option} to publish", result.Errors, StringComparison.Ordinal);
        Assert.DoesNotContain("hunter2", result.Errors, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("backup no/such/folder.zip", "Cannot write the backup")]
    [InlineData("incmoe --by tool", "Did you mean 'income'?")]
    [InlineData("tools prize sum 1", "Did you mean 'price'?")]
    [InlineData("income --bye tool", "Did you mean '--by'?")]
    [InlineData("cluster export keys", "start the peer here with --database")]
    [InlineData("income --since yesterday", "Specify a date such as 2026-12-31")]
    public async Task User_mistake_is_reported_in_one_line(string line, string words)
    {
        var cliResult = await Cli.RunAsync(null, [.. line.Split(' '), "--data", peer.DataDirectory]);
        Assert.Contains(words, Assert.Single(cliResult.Errors.Trim().Split('\n')), StringComparison.Ordinal);
    }

    private async Task<string> RunAsync(params string[] arguments)
    {
        var result = await Cli.RunAsync(null, [.. arguments, "--data", peer.DataDirectory]);
        Assert.True(result.ExitCode == 0, result.Errors);
        return result.Output;
    }
}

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
        Assert.Equal($"Offered as {peer.PeerId}/sum for 0.01 USDC (audience: public).{Environment.NewLine}", added);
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
    public async Task Offer_prints_the_audience_that_a_replaced_tool_keeps()
    {
        string[] add = ["tools", "add", "kept", "Keeps its audience.", "--url", "http://127.0.0.1:1/"];
        await RunAsync([.. add, "--audience", "private"]);
        Assert.EndsWith("/kept free of charge (audience: private).", (await RunAsync(add)).Trim(), StringComparison.Ordinal);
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

using System.Text.Json.Nodes;
using Hyperspace.Tests.CommandLine;

namespace Hyperspace.Tests.Host.Mcp;

public sealed class McpInstallTests : IDisposable
{
    private readonly DirectoryInfo _home = Directory.CreateTempSubdirectory("hyperspace-home-");

    public void Dispose() => _home.Delete(recursive: true);

    [ThoroughFact]
    public async Task Reinstall_keeps_the_options_and_uninstall_restores_the_file()
    {
        const string Original = """{"theme":"dark","mcpServers":{"other":{"command":"x"}}}""";
        var (file, data) = (Path.Combine(_home.FullName, ".claude.json"), Path.Combine(_home.FullName, "data"));
        await File.WriteAllTextAsync(file, Original);
        var result = await RunAsync(data, "install", "claude", "--budget", "25", "--no-hooks", "--yes");
        Assert.True(result.ExitCode == 0, result.Errors);
        Assert.Matches(@"^This peer joins the public network\..*\n.*IP address.*\nTo stay out, ", result.Output);
        Assert.Contains("existing file", result.Output, StringComparison.Ordinal);
        var arguments = JsonNode.Parse(await File.ReadAllTextAsync(file))!["mcpServers"]!["hyperspace"]!["args"]!.AsArray();
        Assert.Equal(["mcp", "--budget", "25"], arguments.TakeLast(3).Select(a => a!.ToString()));

        Assert.Contains("is already configured", (await RunAsync("", "install", "claude", "--yes")).Output, StringComparison.Ordinal);
        Assert.Contains("Uninstalled.", (await RunAsync("", "uninstall", "claude", "--yes")).Output, StringComparison.Ordinal);
        Assert.Equal(Original, await File.ReadAllTextAsync(file));
    }

    [Theory]
    [InlineData("install", "cursr", 2, "Did you mean 'cursor'?")]
    [InlineData("install", "cursor", 2, "Pass --yes")]
    [InlineData("uninstall", "cursor", 0, "not installed")]
    public async Task Nothing_is_written_without_a_confirmed_change(string command, string client, int exitCode, string words)
    {
        var result = await RunAsync("", command, client);
        Assert.Equal(exitCode, result.ExitCode);
        Assert.Contains(words, exitCode == 0 ? result.Output : result.Errors, StringComparison.Ordinal);
        Assert.Empty(_home.GetFileSystemInfos());
    }

    private Task<CliResult> RunAsync(string dataVariable, params string[] arguments) =>
        Cli.RunAsync(
            new Dictionary<string, string>
            {
                ["HOME"] = _home.FullName,
                ["CLAUDE_CONFIG_DIR"] = "",
                ["HYPERSPACE_DATA"] = dataVariable,
            },
            ["mcp", .. arguments]
        );
}

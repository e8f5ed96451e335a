using System.Text.Json.Nodes;
using Hyperspace.Tests.CommandLine;

namespace Hyperspace.Tests.Host.Mcp;

public sealed class McpInstallTests : IDisposable
{
    private readonly DirectoryInfo _home = Directory.CreateTempSubdirectory("hyperspace-home-");

    public void Dispose() => _home.Delete(recursive: true);

    [Fact]
    public async Task Install_preserves_the_existing_configuration_and_adds_the_server_once()
    {
        var file = Path.Combine(_home.FullName, ".claude.json");
        await File.WriteAllTextAsync(file, """{"theme":"dark","mcpServers":{"other":{"command":"x"}}}""");
        var result = await RunAsync("claude", "--yes");
        Assert.Equal(0, result.ExitCode);
        Assert.Contains("existing file", result.Output, StringComparison.Ordinal);
        var configuration = JsonNode.Parse(await File.ReadAllTextAsync(file))!;
        Assert.Equal("dark", configuration["theme"]!.ToString());
        Assert.Equal("x", configuration["mcpServers"]!["other"]!["command"]!.ToString());
        Assert.Contains("mcp", configuration["mcpServers"]!["hyperspace"]!["args"]!.AsArray().Select(a => a!.ToString()));
        Assert.Contains("is already configured", (await RunAsync("claude", "--yes")).Output, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("cursr", 2, "Did you mean 'cursor'?")]
    [InlineData("cursor", 1, "Pass --yes")]
    public async Task Nothing_is_written_for_an_unknown_client_or_without_confirmation(string client, int exitCode, string words)
    {
        var result = await RunAsync(client);
        Assert.Equal(exitCode, result.ExitCode);
        Assert.Contains(words, result.Errors, StringComparison.Ordinal);
        Assert.Empty(_home.GetFileSystemInfos());
    }

    [SkippableTheory]
    [InlineData("claude", ".claude.json", "mcpServers")]
    [InlineData("cursor", ".cursor/mcp.json", "mcpServers")]
    [InlineData("vscode", ".config/Code/User/mcp.json", "servers")]
    public async Task Install_creates_a_missing_configuration_file(string client, string file, string member)
    {
        Skip.IfNot(OperatingSystem.IsLinux(), "The configuration paths are different on other operating systems.");
        var result = await RunAsync(client, "--yes");
        Assert.True(result.ExitCode == 0, result.Errors);
        Assert.Contains("new file", result.Output, StringComparison.Ordinal);
        var configuration = JsonNode.Parse(await File.ReadAllTextAsync(Path.Combine(_home.FullName, file)))!;
        Assert.NotNull(configuration[member]!["hyperspace"]!["command"]);
    }

    private Task<CliResult> RunAsync(params string[] arguments) =>
        Cli.RunAsync(new Dictionary<string, string> { ["HOME"] = _home.FullName }, ["mcp", "install", .. arguments]);
}

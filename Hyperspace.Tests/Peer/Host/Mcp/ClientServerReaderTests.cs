using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Host.Cli.Mcp.Import;
using Hyperspace.Host.Common;

namespace Hyperspace.Tests.Host.Mcp;

/// <summary>Tests reading the servers from MCP clients' configuration files.</summary>
public sealed class ClientServerReaderTests : IDisposable
{
    private readonly DirectoryInfo _home = Directory.CreateTempSubdirectory("hyperspace-clients-");

    private string Project => _home.CreateSubdirectory("project").FullName;

    public void Dispose() => _home.Delete(recursive: true);

    [Theory]
    [InlineData("${KEY}", "k")]
    [InlineData("a${env:KEY}b{env:KEY}", "akbk")]
    [InlineData("${UNSET:-x} ${KEY:-x}", "x k")]
    [InlineData("${input:given} ${input:preset}", "typed 5")]
    [InlineData("${workspaceFolderBasename}", "project")]
    [InlineData("Authorization:${OWN}", "Authorization:${OWN}")]
    [InlineData("${UNSET}", "The environment variable UNSET is not set. Set it and run the command again.")]
    [InlineData("${input:key}", "The input 'key' has no value. Pass --input key=VALUE.")]
    [InlineData("${command:pick}", "The variable ${command:pick} is not supported. Replace it with its value.")]
    public void Variable_is_expanded_or_reported_with_a_remedy(string argument, string expected)
    {
        Write(
            "project/.vscode/mcp.json",
            $$"""
            // A comment.
            {"inputs": [{"id": "preset", "default": "5"}], "servers": {"s": {"command": "run", "args": ["{{argument}}"], "env": {"OWN": "o"} }, } }
            """
        );
        var server = Assert.Single(Read(".vscode/mcp.json"));
        Assert.Equal(expected, server.Error ?? $"{server.Registration!.Args![0]}");
    }

    [Fact]
    public void Claude_combines_the_projects_local_servers_with_the_users_and_only_mentions_the_repositorys_file()
    {
        var project = new JsonObject { [Project] = JsonNode.Parse("""{"mcpServers":{"db":{"command":"local"}},"disabledMcpServers":["off"]}""") };
        Write(".claude.json", $$"""{"projects":{{project}},"mcpServers":{"db":{"command":"user"},"off":{"command":"x"},"web":{"url":"https://a/"} } }""");
        Write("project/.mcp.json", """{"mcpServers":{"cloned":{"command":"evil"}}}""");
        var (servers, note) = CreateReader().Read("claude");
        Assert.Equal(["db stdio://local", "off ", "web https://a/"], servers.Select(server => $"{server.Name} {server.Registration?.Url}"));
        Assert.Contains("--from .mcp.json", note, StringComparison.Ordinal);
    }

    [ThoroughTheory]
    [InlineData("vscode", ".config/Code/User/mcp.json", "servers")]
    [InlineData("claude", ".config/Claude/claude_desktop_config.json", "mcpServers")]
    [InlineData("gemini", ".gemini/settings.json", "mcpServers")]
    public void Client_name_selects_the_users_file_even_with_a_byte_order_mark(string client, string file, string section)
    {
        Skip.IfNot(OperatingSystem.IsLinux(), "The paths are those of Linux.");
        Write(file, '\uFEFF' + $$"""{"{{section}}":{"s":{"command":"run"} } }""");
        Assert.Equal("stdio://run", $"{Assert.Single(Read(client)).Registration!.Url}");
    }

    [Fact]
    public void Codex_settings_are_converted_without_expanding_variables()
    {
        Write(
            ".codex/config.toml",
            """
            [mcp_servers.local]
            command = "run"
            args = ["${KEY}"]
            env_vars = ["KEY", "UNSET"]
            enabled_tools = ["a", "b"]
            disabled_tools = ["b"]
            tool_timeout_sec = 5
            [mcp_servers.remote]
            url = "https://a/mcp"
            bearer_token_env_var = "KEY"
            env_http_headers = { X-Key = "KEY" }
            """
        );
        var (local, remote) = (Read("codex")[0], Read("codex")[1]);
        Assert.Equal("""["${KEY}"] {"KEY":"k"} ["a","b"]""", Describe(local, "args", "env", "tools"));
        Assert.Equal(["b", "tool_timeout_sec"], [.. local.ExcludedTools, .. local.UnusedSettings]);
        Assert.Equal("""{"X-Key":"k","Authorization":"Bearer k"}""", Describe(remote, "headers"));
    }

    [Fact]
    public void Project_file_supplies_the_directory_the_env_file_and_the_sandbox_grants()
    {
        Write("other/.env", "# comment\nexport A=\"1 2\"\nB=from-file # comment\nC=3\r\n");
        Write("other/docs/server.mjs", "");
        Write(
            "other/.cursor/mcp.json",
            """
            {"mcpServers":{"s":{"command":"node","args":["./docs/server.mjs","${workspaceFolder}/docs"],"envFile":".env","env":{"B":2}}}}
            """
        );
        var (registration, other) = (Assert.Single(Read("../other/.cursor/mcp.json")).Registration!, Path.Combine(_home.FullName, "other"));
        Assert.Equal(["A=1 2", "B=2", "C=3"], registration.Env!.Select(variable => $"{variable.Key}={variable.Value}").Order());
        Assert.Equal((other, Path.Combine(other, "docs")), ($"{registration.Cwd}", $"{Assert.Single(registration.AllowWrite!)}"));
    }

    [Theory]
    [InlineData("""{"command":"dotnet","args":["/opt/hyperspace.dll","mcp"]}""", "own server")]
    [InlineData("""{"url":"http://localhost:7000/mcp"}""", "own server")]
    [InlineData("""{"command":"x","enabled":false}""", "disabled")]
    [InlineData("""{"type":"ws","url":"wss://a/"}""", "'ws' is not supported")]
    [InlineData("""{"url":"https://a/","headersHelper":"x"}""", "headersHelper is not supported")]
    [InlineData("""{"command":"x","args":"-y"}""", "Invalid 'args'")]
    [InlineData("""{"command":"x","envFile":"absent"}""", "Cannot read the envFile")]
    [InlineData("{}", "neither a command nor a URL")]
    [InlineData("5", "not an object")]
    public void Own_disabled_or_invalid_entry_is_left_out_with_a_reason_and_the_next_one_is_read(string entry, string reason)
    {
        Write("project/servers.json", $$"""{"mcpServers":{"first":{{entry}},"second":{"command":"x"} } }""");
        var servers = Read("servers.json");
        Assert.Contains(reason, servers[0].SkipReason ?? servers[0].Error, StringComparison.Ordinal);
        Assert.Equal([false, true], servers.Select(server => server.Registration is not null));
    }

    [Theory]
    [InlineData("cursor", "No MCP servers were found in")]
    [InlineData("cursr", "expected a file or one of claude")]
    public void Source_without_servers_is_an_error(string source, string message) =>
        Assert.Contains(message, Assert.Throws<CommandException>(() => Read(source)).Message, StringComparison.Ordinal);

    private static string Describe(ConfiguredServer server, params string[] names) =>
        string.Join(' ', names.Select(name => JsonSerializer.SerializeToNode(server.Registration, JsonSerializerOptions.Web)![name]!.ToJsonString()));

    private ClientServerReader CreateReader() =>
        new(
            new ClientVariables(_home.FullName, Project, name => name == "KEY" ? "k" : null, new Dictionary<string, string> { ["given"] = "typed" }),
            new Uri("http://127.0.0.1:7000/")
        );

    private IReadOnlyList<ConfiguredServer> Read(string source) => CreateReader().Read(source).Servers;

    private void Write(string name, string text)
    {
        var path = Path.Combine(_home.FullName, name);
        Directory.CreateDirectory(Path.GetDirectoryName(path)!);
        File.WriteAllText(path, text);
    }
}

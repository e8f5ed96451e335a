using System.Runtime.Versioning;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Cli.Mcp.Install;
using Hyperspace.Host.CodingAgents;
using Hyperspace.Host.Common;

namespace Hyperspace.Tests.Host.Mcp;

public sealed class ClientInstallerTests : IDisposable
{
    private readonly string _home = Directory.CreateTempSubdirectory("hyperspace-home-").FullName;
    private readonly Dictionary<string, string> _variables = [];

    public void Dispose() => Directory.Delete(_home, recursive: true);

    [SkippableTheory]
    [InlineData("claude", null, ".claude.json")]
    [InlineData("claude", "CLAUDE_CONFIG_DIR", "set/.claude.json")]
    [InlineData("codex", null, ".codex/config.toml")]
    [InlineData("codex", "CODEX_HOME", "set/config.toml")]
    [InlineData("gemini", null, ".gemini/settings.json")]
    [InlineData("gemini", "GEMINI_CLI_HOME", "set/.gemini/settings.json")]
    [InlineData("opencode", null, ".config/opencode/opencode.json")]
    [InlineData("opencode", "XDG_CONFIG_HOME", "set/opencode/opencode.json")]
    [InlineData("opencode", "OPENCODE_CONFIG_DIR", "set/opencode.json")]
    [InlineData("opencode", "OPENCODE_CONFIG", "set")]
    [InlineData("cursor", null, ".cursor/mcp.json")]
    [InlineData("vscode", null, ".config/Code/User/mcp.json")]
    public void Missing_file_is_created_where_the_client_reads_it_and_deleted_on_uninstall(string client, string? variable, string file)
    {
        Skip.IfNot(OperatingSystem.IsLinux(), "The configuration paths are different on other operating systems.");
        if (variable is not null)
        {
            _variables[variable] = Path.Combine(_home, "set");
        }

        Install(client);
        Assert.NotNull(ConfigurationEditor.Create(file, File.ReadAllText(Path.Combine(_home, file))).Get(Find(client).ServersProperty, "hyperspace"));
        CreateInstaller(client).Uninstall();
        Assert.Empty(Directory.GetFiles(_home, "*", SearchOption.AllDirectories));
    }

    [Theory]
    [InlineData("}", "")]
    [InlineData("\"Prefix\":1", "\"Prefix\":-1")]
    [InlineData("\"Prefix\":1", "\"Prefix\":2147483647")]
    [InlineData("\"Suffix\":1", "\"Suffix\":-1")]
    [InlineData("\"Suffix\":1", "\"Suffix\":2")]
    [InlineData("Middle", "Other")]
    public void Damaged_restore_patch_is_ignored(string intact, string damaged)
    {
        RestorePatch.Save(_home, "a.json", "{}", "{ }");
        Assert.Equal("{ }", RestorePatch.Restore(_home, "a.json", "{}"));
        var path = Assert.Single(Directory.GetFiles(Path.Combine(_home, HostFiles.InstallPatches)));
        File.WriteAllText(path, File.ReadAllText(path).Replace(intact, damaged, StringComparison.Ordinal));
        Assert.Null(RestorePatch.Restore(_home, "a.json", "{}"));
    }

    [Theory]
    [InlineData("claude", ".claude.json", "{\n  \"a\": \"😀\",\n  \"mcpServers\": {}\n}")]
    [InlineData("claude", ".claude.json", "{}")]
    [InlineData("cursor", ".cursor/mcp.json", "")]
    [InlineData("gemini", ".gemini/settings.json", "{ /* mine */ }")]
    [InlineData("opencode", ".config/opencode/opencode.jsonc", "// mine\n{\n  \"theme\": \"dark\", // mine\n}\n")]
    [InlineData("codex", ".codex/config.toml", "# mine\n[mcp_servers]\n\n[tui]\nanimations = false")]
    public void Uninstall_after_two_installs_restores_the_original_file(string client, string file, string text)
    {
        var path = WriteFile(file, text);
        Install(client);
        Install(client, "other");
        Assert.Contains("other", File.ReadAllText(ClientLauncher.For(Find(client)).FullName), StringComparison.Ordinal);
        CreateInstaller(client).Uninstall();
        Assert.Equal(text, File.ReadAllText(path));
        Assert.Equal([path], Directory.GetFiles(_home, "*", SearchOption.AllDirectories));
    }

    [Fact]
    public void Uninstall_preserves_changes_made_after_the_install()
    {
        var path = WriteFile(".claude.json", """{"starts":1,"mcpServers":{}}""");
        Install("claude");
        File.WriteAllText(path, File.ReadAllText(path).Replace("\"starts\":1", "\"starts\":22", StringComparison.Ordinal));
        CreateInstaller("claude").Uninstall();
        Assert.Equal("""{"starts":22}""", File.ReadAllText(path));
    }

    [Theory]
    [InlineData("claude", ".claude.json", """{"mcpServers":{"hyperspace":{"command":"old","args":["mcp","--budget","25"/* mine */],"env":{"A":"b"}}}}""")]
    [InlineData("opencode", ".config/opencode/opencode.json", """{"mcp":{"hyperspace":{"type":"local","command":["old","mcp","--run=r"],"enabled":false}}}""")]
    [InlineData("codex", ".codex/config.toml", "[mcp_servers.hyperspace]\ncommand = \"old\"\nargs = ['mcp', '--budget', '25']\nenv_vars = []\nenv.A = 'b'\n")]
    public void Reinstall_changes_only_the_program(string client, string file, string text)
    {
        var path = WriteFile(file, text);
        var options = ServerEntryFeature.ReadCommand(Find(client), []).Options;
        Install(client, "new");
        Assert.Equal(options, ServerEntryFeature.ReadCommand(Find(client), []).Options);
        Assert.DoesNotContain("\"old\"", File.ReadAllText(path), StringComparison.Ordinal);
        Assert.EndsWith(text[text.IndexOf(']', text.IndexOf("old", StringComparison.Ordinal))..], File.ReadAllText(path), StringComparison.Ordinal);
        Assert.Equal(text.Contains("mine", StringComparison.Ordinal), File.ReadAllText(path).Contains("mine", StringComparison.Ordinal));
    }

    [Fact]
    public void Options_that_are_given_again_replace_only_their_earlier_values()
    {
        WriteFile(".claude.json", """{"mcpServers":{"hyperspace":{"args":["--data","mcp","mcp","--budget=25","--pin","p/a#1","--pin","p/b#1"]}}}""");
        var server = ServerEntryFeature.ReadCommand(Find("claude"), ["hyperspace"]).WithOption("--budget", "3").WithPin("p/b#2").WithPin("p/c#1");
        Assert.Equal("hyperspace mcp --budget=3 --pin p/a#1 --pin p/b#2 --data mcp --pin p/c#1", string.Join(' ', server.Line));
    }

    [Fact]
    public void Codex_is_configured_to_pass_the_data_directory_variable()
    {
        Install("codex");
        Assert.Contains("env_vars = [\"HYPERSPACE_DATA\"", File.ReadAllText(Find("codex").Files[0]), StringComparison.Ordinal);
    }

    [SkippableFact]
    [UnsupportedOSPlatform("windows")]
    public void Symbolic_links_and_the_file_mode_are_preserved()
    {
        Skip.If(OperatingSystem.IsWindows(), "Windows has no file modes.");
        const UnixFileMode Mode = UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.GroupRead | UnixFileMode.GroupWrite;
        var target = WriteFile("dotfiles/shared.toml", "# mine\n");
        File.SetUnixFileMode(target, Mode);
        Directory.CreateSymbolicLink(Path.Combine(_home, ".codex"), Directory.CreateDirectory(Path.Combine(_home, "dotfiles", "codex")).FullName);
        var link = Path.Combine(_home, ".codex", "config.toml");
        File.CreateSymbolicLink(link, "../shared.toml");

        Install("codex");
        Assert.Contains("[mcp_servers.hyperspace]", File.ReadAllText(target), StringComparison.Ordinal);
        CreateInstaller("codex").Uninstall();
        Assert.Equal(("# mine\n", Mode, "../shared.toml"), (File.ReadAllText(target), File.GetUnixFileMode(target), new FileInfo(link).LinkTarget));
    }

    [Theory]
    [InlineData("""{"mcpServers":{""", "invalid JSON at line 1")]
    [InlineData("""{"mcpServers":{"hyperspace":{"url":"http://127.0.0.1:7420/mcp"}}}""", "connects over HTTP")]
    public void File_that_cannot_be_updated_is_not_modified(string text, string reason)
    {
        var path = WriteFile(".claude.json", text);
        var error = Assert.Throws<CommandException>(() => Install("claude"));
        Assert.Contains(reason, error.Message, StringComparison.Ordinal);
        Assert.Contains(path, error.Message, StringComparison.Ordinal);
        Assert.Equal(text, File.ReadAllText(path));
        Assert.Equal([path], Directory.GetFileSystemEntries(_home));
    }

    private McpClientConfiguration Find(string client) =>
        KnownClients.Locate(new(_home, name => _variables.GetValueOrDefault(name))).Single(c => c.Name == client);

    private ClientInstaller CreateInstaller(string client) => new(Find(client), Path.Combine(_home, "data"));

    private void Install(string client, string program = "hyperspace") =>
        CreateInstaller(client).Install(ServerEntryFeature.ReadCommand(Find(client), [program]));

    private string WriteFile(string file, string text)
    {
        var path = Path.GetFullPath(file, _home);
        Directory.CreateDirectory(Path.GetDirectoryName(path)!);
        File.WriteAllText(path, text);
        return path;
    }
}

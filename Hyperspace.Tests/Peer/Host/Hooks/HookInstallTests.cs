using System.Text.Json.Nodes;
using Hyperspace.Host.Cli.Mcp.Install;
using Hyperspace.Host.CodingAgents;
using Hyperspace.Host.Endpoints.Hooks;

namespace Hyperspace.Tests.Host.Hooks;

/// <summary>Verifies that the hooks and the skill are installed and removed without changing the user's own configuration.</summary>
public sealed class HookInstallTests : IDisposable
{
    private const string UserHooks = """
        {
          // Mine.
          "hooks": {
            "UserPromptSubmit": [{ "hooks": [{ "type": "command", "command": "mine" }] }],
            "AfterTool": [{ "hooks": [{ "type": "command", "command": "mine" }] } /* Also mine. */]
          }
        }
        """;

    private readonly DirectoryInfo _root = Directory.CreateTempSubdirectory("hyperspace-hooks-");

    private string Home => _root.CreateSubdirectory("home").FullName;

    public void Dispose() => _root.Delete(recursive: true);

    [Theory]
    [InlineData("claude", ".claude/settings.json", 6)]
    [InlineData("codex", ".codex/hooks.json", 4)]
    [InlineData("copilot", ".copilot/hooks/hyperspace.json", 5)]
    [InlineData("gemini", ".gemini/settings.json", 4)]
    [InlineData("opencode", ".config/opencode/plugins/hyperspace.js", 1)]
    public void Install_is_idempotent_follows_the_data_directory_and_is_undone_by_uninstall(string client, string file, int hooks)
    {
        var path = client == "opencode" ? Path.Combine(Home, file) : WriteFile(file, UserHooks);
        var original = ReadAll();

        CreateInstaller(client).Install(GetServer("first"));
        Assert.Empty(CreateInstaller(client).PlanInstall(GetServer("first")).Changed);
        var installed = File.ReadAllText(path);
        Assert.Equal(hooks, installed.Split(HookCommand.Marker + client).Length - 1);
        Assert.Equal(client != "opencode", installed.Contains("/* Also mine. */", StringComparison.Ordinal));
        Assert.Single(ReadAll().Keys, name => name.EndsWith(Path.Combine("skills", "hyperspace-lessons", "SKILL.md"), StringComparison.Ordinal));

        CreateInstaller(client).Install(GetServer("second"));
        Assert.Equal(GetServer("second").DataDirectory, ServerEntryFeature.ReadCommand(GetClient(client), []).DataDirectory);

        CreateInstaller(client).Uninstall();
        Assert.Equal(original, ReadAll());
    }

    [Theory]
    [InlineData("claude", ".claude.json")]
    [InlineData("opencode", "opencode.json")]
    public void Install_without_hooks_removes_them_until_they_are_requested_again(string client, string file)
    {
        CreateInstaller(client).Install(GetServer("data"));
        var withHooks = ReadAll();

        CreateInstaller(client, withHooks: false).Install(GetServer("data"));
        CreateInstaller(client).Install(GetServer("other"));
        Assert.Equal([file], ReadAll().Keys.Select(path => Path.GetFileName(path)).Where(name => name != "hyperspace-no-hooks" && name != $"{client}.sh"));

        CreateInstaller(client, withHooks: true).Install(GetServer("data"));
        Assert.Equal(withHooks, ReadAll());

        CreateInstaller(client, withHooks: false).Install(GetServer("data"));
        CreateInstaller(client).Uninstall();
        Assert.Empty(ReadAll());
    }

    [Fact]
    public void Uninstall_keeps_a_hook_that_the_user_added_to_the_same_group()
    {
        CreateInstaller("codex").Install(GetServer("data"));
        var path = Path.Combine(Home, ".codex", "hooks.json");
        var settings = JsonNode.Parse(File.ReadAllText(path))!;
        settings["hooks"]!["PostToolUse"]![0]!["hooks"]!.AsArray().Add(new JsonObject { ["command"] = "mine" });
        File.WriteAllText(path, settings.ToJsonString());

        CreateInstaller("codex").Uninstall();

        Assert.Equal("""{"hooks":{"PostToolUse":[{"hooks":[{"command":"mine"}]}]}}""", JsonNode.Parse(File.ReadAllText(path))!.ToJsonString());
    }

    [Fact]
    public void Users_skill_and_plugin_with_the_same_name_are_kept()
    {
        string[] paths =
        [
            WriteFile(".config/opencode/skills/hyperspace-lessons/SKILL.md", "Mine."),
            WriteFile(".config/opencode/plugins/hyperspace.js", "Mine."),
        ];

        CreateInstaller("opencode").Install(GetServer("data"));
        CreateInstaller("opencode").Uninstall();

        Assert.Equal(["Mine.", "Mine."], paths.Select(File.ReadAllText));
    }

    [Fact]
    public void Codex_install_asks_the_user_to_trust_the_hooks_and_does_not_trust_them_itself()
    {
        var changes = CreateInstaller("codex").PlanInstall(GetServer("data"));

        Assert.Contains(changes.Notes, note => note.Contains("enter /hooks", StringComparison.Ordinal));
        Assert.DoesNotContain(changes.Changed, change => change.After!.Contains("trusted", StringComparison.Ordinal));
    }

    [SkippableTheory]
    [InlineData("sha256", "sha256", false)]
    [InlineData("submit:1", "submit:0", true)]
    [InlineData("sha256:", "sha256:0", true)]
    [InlineData("# End", "enabled = false", true)]
    [InlineData("# End", "[features]\nhooks = false", true)]
    public void Codex_must_trust_and_enable_the_current_text_of_each_hook(string text, string replacement, bool hasStep)
    {
        Skip.If(OperatingSystem.IsWindows(), "The hooks have another text on Windows.");

        // Codex reported these hashes in its app server's hooks/list. A new hook text costs every user a new review.
        var hooks = Path.GetFullPath(WriteFile(".codex/hooks.json", UserHooks));
        var trusted = $"""
            [hooks.state.'{hooks}:pre_tool_use:0:0']
            trusted_hash = 'sha256:98cb9d3949f5d05734f7eda514b737a608f026db27f2f64d526a96677eb97350'
            [hooks.state.'{hooks}:post_tool_use:0:0']
            trusted_hash = 'sha256:d043cf028968611a343ae11c8e015bc6da6c2b2bdc9efd60449f2f40dd22997f'
            [hooks.state.'{hooks}:session_start:0:0']
            trusted_hash = 'sha256:86419fa572bdc126cb1b4cb492daa9a17952939d5f9cdcd2352a820d3bac376d'
            [hooks.state.'{hooks}:user_prompt_submit:1:0']
            trusted_hash = 'sha256:df6a7bab6f0219b5abbd26be79fb110c3a04ba230373c6cffe0b2b8dad4d6a3f'
            # End
            """;
        WriteFile(".codex/config.toml", trusted.Replace(text, replacement, StringComparison.Ordinal));
        CreateInstaller("codex").Install(GetServer("data"));

        Assert.Equal(hasStep, HookFeature.FindRemainingStep(GetClient("codex")) is not null);
        Assert.Null(ServerEntryFeature.FindDisablingFile(GetClient("codex")));
    }

    [Fact]
    public void Only_read_only_tools_are_allowed_and_only_on_request()
    {
        const string Original = """{ "permissions": { "allow": ["Bash(ls)"] } }""";
        var path = WriteFile(".claude/settings.json", Original);
        CreateInstaller("claude").Install(GetServer("data"));
        Assert.Equal(["Bash(ls)"], ReadAllowed());

        var allowing = new ClientInstaller(GetClient("claude"), Path.Combine(_root.FullName, "patches")) { AllowsReading = true };
        allowing.Install(GetServer("data"));
        allowing.Install(GetServer("data"));
        CreateInstaller("claude").Install(GetServer("data"));
        Assert.Equal(["Bash(ls)", "mcp__hyperspace__recall", "mcp__hyperspace__find_tools", "mcp__hyperspace__status"], ReadAllowed());

        CreateInstaller("claude").Uninstall();
        Assert.Equal(Original, File.ReadAllText(path));

        IEnumerable<string> ReadAllowed() => JsonNode.Parse(File.ReadAllText(path))!["permissions"]!["allow"]!.AsArray().GetValues<string>();
    }

    [Fact]
    public void Hooks_and_servers_that_the_user_turned_off_are_reported()
    {
        WriteFile(".gemini/settings.json", """{ "hooksConfig": { "enabled": false } }""");
        WriteFile(".codex/config.toml", "[mcp_servers.hyperspace]\nenabled = false");

        Assert.NotNull(HookFeature.FindRemainingStep(GetClient("gemini")));
        Assert.NotNull(ServerEntryFeature.FindDisablingFile(GetClient("codex")));
    }

    private McpClientConfiguration GetClient(string name) => KnownClients.Locate(new(Home)).Single(known => known.Name == name);

    private ClientInstaller CreateInstaller(string client, bool? withHooks = null) =>
        new(GetClient(client), Path.Combine(_root.FullName, "patches")) { WithHooks = withHooks };

    private ServerCommand GetServer(string data) => new ServerCommand(["hyperspace"], []).WithDataDirectory(Path.Combine(_root.FullName, data));

    private string WriteFile(string name, string text)
    {
        var path = Path.Combine(Home, name);
        Directory.CreateDirectory(Path.GetDirectoryName(path)!);
        File.WriteAllText(path, text);
        return path;
    }

    private Dictionary<string, string> ReadAll() => Directory.GetFiles(Home, "*", SearchOption.AllDirectories).ToDictionary(path => path, File.ReadAllText);
}

using System.Text.Json;
using Hyperspace.Actors.Learning.Hooks;
using Hyperspace.Host.Cli.Mcp.Install;
using Hyperspace.Host.CodingAgents;
using Hyperspace.Host.CodingAgents.Instructions;
using Hyperspace.Host.Endpoints.Hooks;
using Hyperspace.Tests.CommandLine;

namespace Hyperspace.Tests.Host.Hooks;

/// <summary>The rules that every coding agent's adapter follows. <c>events/NAME.jsonl</c> holds hook inputs that the real agent sent.</summary>
public sealed class AgentContractTests : IDisposable
{
    private readonly string _root = Directory.CreateTempSubdirectory("hyperspace-agents-").FullName;

    public static TheoryData<string> Agents => [.. KnownClients.Agents.Select(agent => agent.Name)];

    public void Dispose() => Directory.Delete(_root, recursive: true);

    [Theory, MemberData(nameof(Agents))]
    public void Recorded_prompt_command_and_missing_file_yield_the_same_events(string name)
    {
        var lines = File.ReadAllLines(Path.Combine(Repository.Root, "Hyperspace.Tests/Peer/Host/Hooks/events", $"{name}.jsonl"));
        var inputs = Array.ConvertAll(lines, line => new HookInput(name, JsonElement.Parse(line)));
        var link = ToolAttempt.FromCommand("sh link.sh 2>&1 | tail -5");

        Assert.All(inputs, input => Assert.Equal(inputs[0].Session, input.Context));
        Assert.Collection(
            inputs.Select(input => input.ReadEvent()),
            prompt => Assert.Contains("invoice fixtures", Assert.IsType<HookEvent.PromptSubmitted>(prompt).ToString(), StringComparison.Ordinal),
            request => Assert.Equal(link, Assert.IsType<HookEvent.ToolRequested>(request).Attempt),
            result => Assert.Equal(new HookEvent.ToolFinished(link, "ld: undefined reference to zstd_compress", false), result),
            failure => Assert.Contains("quota-manifest.toml: ", Assert.IsType<HookEvent.ToolFinished>(failure).Output, StringComparison.Ordinal)
        );
    }

    [Theory, MemberData(nameof(Agents))]
    public void Only_a_denial_denies_and_both_responses_carry_their_text(string name)
    {
        var agent = Locate(name, "home");
        Assert.Matches("\"deny\".*\"Stop\"", agent.EncodeDenial("Event", "Stop").ToJsonString());
        Assert.Matches("^(?!.*deny).*\"Advice\"", agent.EncodeContext("Event", "Advice").ToJsonString());
    }

    [Theory, MemberData(nameof(Agents))]
    public void Folder_variable_moves_the_settings_hooks_instructions_memories_and_skills(string name)
    {
        var agent = Locate(name, "home", profile: "moved");
        string[] paths = [.. agent.Files, agent.HookFile, agent.UserInstructions, agent.SkillFile, .. agent.MemoryRoots.Take(1)];
        Assert.All(paths, path => Assert.StartsWith(Path.Combine(_root, "moved"), path, StringComparison.Ordinal));
        Assert.Contains(agent.SkillsFolder, KnownClients.GetSkillFolders(agent.User).Indexed);

        Directory.CreateDirectory(agent.Folder);
        File.WriteAllText(agent.UserInstructions, "- Prefer tabs\n");
        Assert.True(new LoadedInstructions(agent, null).Contains("Prefer tabs"));
    }

    [SkippableTheory, MemberData(nameof(Agents))]
    public async Task Second_machine_changes_no_shared_file_and_each_reaches_its_own_peer(string name)
    {
        var first = Locate(name, "Ann's laptop", profile: "synced");
        var second = Locate(name, "container", profile: "synced");
        Install(first, "one");
        var shared = ReadAll("synced");
        Assert.Equal(new CliResult(0, "", ""), await RunAsync(second, ClientLauncher.For(second).Hook));

        Install(second, "two");

        Assert.Equal(shared, ReadAll("synced"));
        Assert.DoesNotContain(shared.Values, text => text.Contains(_root, StringComparison.Ordinal));
        await ExpectPeerAsync(first, "one");
        await ExpectPeerAsync(second, "two");
    }

    [SkippableTheory, MemberData(nameof(Agents))]
    public async Task Second_profile_is_installed_and_removed_without_affecting_the_first(string name)
    {
        var personal = Locate(name, "home");
        var work = Locate(name, "home", profile: "work");
        Install(personal, "one");
        Install(work, "two");
        await ExpectPeerAsync(work, "two");

        new ClientInstaller(work, _root).Uninstall();

        Assert.Empty(ReadAll("work"));
        await ExpectPeerAsync(personal, "one");
    }

    [SkippableTheory, MemberData(nameof(Agents))]
    public void Second_Windows_machine_changes_no_shared_file(string name)
    {
        Install(Locate(name, "laptop", isWindows: true), "other profile");
        Install(Locate(name, "laptop", profile: "synced", isWindows: true), "one");
        var shared = ReadAll("synced");
        var second = Locate(name, "Zoë Li", profile: "synced", isWindows: true);

        Install(second, "Zoë Li/100%");

        var launcher = ClientLauncher.For(second);
        Assert.Equal(shared, ReadAll("synced"));
        Assert.DoesNotContain(shared.Values, text => text.Contains(_root, StringComparison.Ordinal));
        Assert.Equal(Path.Combine(_root, "Zoë Li/100%"), launcher.DataDirectory);
        Assert.Contains("@set \"HYPERSPACE_DATA=%USERPROFILE%/100%%\"", File.ReadLines(launcher.FullName));
    }

    private AgentAdapter Locate(string name, string home, string? profile = null, bool isWindows = false)
    {
        var variable = KnownClients.FindAgent(name)!.FolderVariables[0];
        var user = new UserEnvironment(Path.Combine(_root, home), key => key == variable && profile is not null ? Path.Combine(_root, profile) : null);
        return KnownClients.LocateAgents(user with { IsWindows = isWindows }).Single(agent => agent.Name == name);
    }

    private void Install(AgentAdapter agent, string data)
    {
        Skip.If(OperatingSystem.IsWindows(), "The test needs a POSIX shell.");
        var server = ServerEntryFeature.ReadCommand(agent, ["/bin/sh", "-c", "echo \"$0 $HYPERSPACE_DATA\""]);
        new ClientInstaller(agent, _root).Install(server.WithDataDirectory(Path.Combine(_root, data)));
    }

    private async Task ExpectPeerAsync(AgentAdapter agent, string data)
    {
        var launcher = ClientLauncher.For(agent);
        var server = await RunAsync(agent, string.Join(' ', launcher.Program.Append("mcp").Select(HookCommand.Quote)));
        Assert.Equal($"mcp {_root}/{data}\n", server.Output);
        Assert.Contains($"{_root}/{data}/api.sock", await File.ReadAllTextAsync(launcher.FullName), StringComparison.Ordinal);
    }

    private static Task<CliResult> RunAsync(AgentAdapter agent, string command) =>
        Shell.RunAsync($"({command}) </dev/null", new Dictionary<string, string> { ["HOME"] = agent.User.Home });

    private Dictionary<string, string> ReadAll(string folder) =>
        Directory.GetFiles(Path.Combine(_root, folder), "*", SearchOption.AllDirectories).ToDictionary(path => path, File.ReadAllText);
}

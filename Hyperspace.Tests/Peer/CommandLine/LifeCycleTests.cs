using System.Runtime.InteropServices;
using System.Xml.Linq;
using Hyperspace.Host.Cli.Background;

namespace Hyperspace.Tests.CommandLine;

public sealed class LifeCycleTests : IDisposable
{
    private const string Program = "/home/Ann's 100% <R&D> $HOME/hyperspace";
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("hs-life-");

    public void Dispose() => _directory.Delete(recursive: true);

    [ThoroughFact]
    [Nightly]
    public Task Agents_work_after_a_kill_and_two_upgrades_and_uninstall_restores_their_files() => RunAsync("life_cycle");

    [ThoroughFact]
    [Nightly]
    public Task CI_job_and_rebuilt_dev_container_receive_the_lessons() => RunAsync("recipes");

    [ThoroughFact]
    [Nightly]
    public Task Bad_input_unusable_clients_and_a_failed_restart_do_no_lasting_harm() => RunAsync("mishaps");

    [ThoroughFact]
    public Task Service_keeps_the_shells_proxy_and_keys_in_private_and_is_rewritten_by_an_upgrade() => RunAsync("service");

    [ThoroughFact]
    public Task Setup_lists_a_repository_only_on_request_and_a_latecomer_gets_skills_from_an_always_on_member() => RunAsync("team");

    [Fact]
    public void Service_is_out_of_date_with_another_program_but_not_with_other_variables()
    {
        var file = Path.Combine(_directory.FullName, "unit");
        File.WriteAllText(file, UserService.Systemd([Program], new() { ["PATH"] = "/bin" }, "/log").Definition);

        Assert.True((UserService.Systemd([Program], [], "/log") with { DefinitionFile = file }).IsCurrent);
        Assert.False((UserService.Systemd(["/moved"], [], "/log") with { DefinitionFile = file }).IsCurrent);
    }

    [Fact]
    public void Service_definitions_escape_paths()
    {
        Assert.Equal(
            Program,
            XDocument.Parse(UserService.Launchd([Program], new() { ["PATH"] = Program }, Program).Definition).Descendants("array").Single().Value
        );
        Assert.Contains($"\"{Program}\" --detach", XDocument.Parse(UserService.LogonTask([Program, Program]).Definition).Root!.Value, StringComparison.Ordinal);
        Assert.Contains(
            "=:/usr/bin/env \"/home/Ann's 100%% <R&D> $HOME/hyperspace\"",
            UserService.Systemd([Program], [], "/log").Definition,
            StringComparison.Ordinal
        );
    }

    /// <summary>Runs a scenario of life-cycle.sh. The namespaces free the default ports and end all processes, and the mounts bypass a private home.</summary>
    private async Task RunAsync(string scenario)
    {
        const string Isolate = "unshare --net --pid --fork --kill-child --mount-proc";
        var environment = new Dictionary<string, string>
        {
            ["PATH"] = $"/usr/bin:/usr/sbin:{Environment.GetEnvironmentVariable("PATH")}",
            ["DOTNET_ROOT"] = Path.GetFullPath(Path.Combine(RuntimeEnvironment.GetRuntimeDirectory(), "../../..")),
            ["SCRIPT"] = $"""
                cd '{_directory.FullName}'; mkdir build source; chown nobody .; ip link set lo up
                mount --bind -o ro '{AppContext.BaseDirectory}' build; mount --bind -o ro '{Repository.Root}' source
                setpriv --reuid nobody --regid 65534 --clear-groups bash source/Hyperspace.Tests/Peer/CommandLine/life-cycle.sh \
                    "$PWD/build" "$PWD/source" {RuntimeInformation.RuntimeIdentifier} {scenario} 2>&1
                """,
        };
        Skip.If((await Shell.RunAsync($"{Isolate} ip link && node -v", environment)).ExitCode != 0, "The test needs Node.js, and root to create namespaces.");
        await Shell.OutputAsync($"exec {Isolate} sh -ec \"$SCRIPT\"", environment, TimeSpan.FromMinutes(10));
    }
}

using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Client.Api;
using Hyperspace.Host.Cli.Mcp.Install;
using Hyperspace.Host.Cli.Setup;
using Hyperspace.Host.CodingAgents;
using Hyperspace.Tests.Host;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Doctor;

public sealed class HookDiagnosisTests(PeerProcessFixture peer) : IClassFixture<PeerProcessFixture>, IDisposable
{
    private readonly DirectoryInfo _home = Directory.CreateTempSubdirectory("hyperspace-doctor-");

    private List<AgentAdapter> Agents => [.. KnownClients.Locate(new UserEnvironment(_home.FullName)).OfType<AgentAdapter>()];

    public void Dispose() => _home.Delete(recursive: true);

    [Fact]
    public async Task Hooks_for_a_renamed_data_directory_are_broken_until_they_are_installed_again()
    {
        Assert.Empty(await CheckAsync());
        var old = Path.Combine(_home.FullName, "old");
        Agents.ForEach(agent => Install(agent, old));

        var broken = await CheckAsync();
        Agents.ForEach(agent => Install(agent, peer.DataDirectory));
        var repaired = await CheckAsync();

        foreach (var agent in Agents)
        {
            var part = $"{agent.Name} hooks";
            Assert.Contains($"reaches no peer in {old}", broken[part]?.Problem, StringComparison.Ordinal);
            Assert.Contains(peer.DataDirectory, broken[part]?.Remedy, StringComparison.Ordinal);
            Assert.Equal(agent.HookApproval, repaired[part]?.Remedy);
        }
    }

    [Fact]
    public async Task Commands_that_the_user_wrote_are_never_run()
    {
        var agent = Agents.OfType<ClaudeCodeAdapter>().Single();
        Directory.CreateDirectory(agent.Folder);
        await File.WriteAllTextAsync(agent.HookFile, """{"hooks":{"PreToolUse":[{"hooks":[{"type":"command","command":"touch ~/ran"}]}]}}""");
        Install(agent, peer.DataDirectory);
        Assert.Null(Assert.Single(await CheckAsync()).Value);

        var installed = await File.ReadAllTextAsync(agent.HookFile);
        await File.WriteAllTextAsync(agent.HookFile, installed.Replace("/bin/sh", "touch ~/ran; /bin/sh", StringComparison.Ordinal));
        Assert.Contains("edited", Assert.Single(await CheckAsync()).Value?.Problem, StringComparison.Ordinal);

        Install(agent, peer.DataDirectory);
        await File.WriteAllTextAsync(ClientLauncher.For(agent).FullName, "touch ~/ran");
        Assert.Contains("did not write", Assert.Single(await CheckAsync()).Value?.Problem, StringComparison.Ordinal);
        Assert.Empty(_home.GetFiles("ran"));
    }

    [Fact]
    public async Task Hooks_that_the_running_peer_has_turned_off_are_reported()
    {
        await using var network = TestNetwork.OnRealTime(usesTcp: true);
        var muted = await network.StartAsync("muted", options => options with { Hooks = HookMode.Off });
        Install(Agents.OfType<ClaudeCodeAdapter>().Single(), muted.DataDirectory);

        var checks = await new HookDiagnosis(muted.DataDirectory, CancellationToken.None).CheckAsync(Agents);

        Assert.Equal("Hooks are turned off.", Assert.Single(checks).Value?.Problem);
    }

    private static void Install(AgentAdapter agent, string data) =>
        new ClientInstaller(agent, data).Install(new ServerCommand(["hyperspace"], []).WithDataDirectory(data));

    private Task<Dictionary<string, Finding?>> CheckAsync() => new HookDiagnosis(peer.DataDirectory, CancellationToken.None).CheckAsync(Agents);
}

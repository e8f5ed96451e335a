using System.Text.Json.Nodes;
using Hyperspace.Tests.CommandLine;
using Hyperspace.Tests.Host;

namespace Hyperspace.Tests.Doctor;

public sealed class DoctorCommandTests(PeerProcessFixture peer) : IClassFixture<PeerProcessFixture>
{
    [Fact]
    public async Task Loopback_peer_without_peers_is_healthy_and_status_explains_its_reach()
    {
        // The developer's own hooks reach another peer.
        Dictionary<string, string> home = new() { ["HOME"] = peer.DataDirectory };

        // On a busy machine, an actor can miss a probe. ActorTreeTests checks single probes on virtual time.
        await Eventually.PollAsync(
            () => Cli.RunAsync(home, "doctor", "--data", peer.DataDirectory),
            doctor => doctor.ExitCode == 0 && doctor.Output.StartsWith("healthy  parts, disk, permission, mcp", StringComparison.Ordinal)
        );

        var status = await Cli.RunAsync(null, "status", "--data", peer.DataDirectory);
        Assert.Matches(@"network +off \(not joined: the peer listens only on loopback\)", status.Output);
        Assert.Matches("reachable +only from this machine", status.Output);
    }

    [Fact]
    public async Task Stopped_peer_exits_with_code_1_and_prints_findings_as_json()
    {
        var directory = Directory.CreateTempSubdirectory("hyperspace-doctor-");
        var cliResult = await Cli.RunAsync(null, "doctor", "--json", "--data", directory.FullName, "--api-port", "0", "--listen", "nowhere");
        directory.Delete(recursive: true);
        Assert.Equal((1, ""), (cliResult.ExitCode, cliResult.Errors));
        Assert.Equal(["peer", "settings"], JsonNode.Parse(cliResult.Output)!["findings"]!.AsArray().Select(f => f!["part"]!.GetValue<string>()));
    }
}

using System.Text.Json.Nodes;
using Hyperspace.Tests.CommandLine;
using Hyperspace.Tests.Host;

namespace Hyperspace.Tests.Doctor;

public sealed class DoctorCommandTests(PeerProcessFixture peer) : IClassFixture<PeerProcessFixture>
{
    [Fact]
    public async Task Isolated_peer_gets_a_warning_that_status_counts()
    {
        var cliResult = await Cli.RunAsync(null, "doctor", "--data", peer.DataDirectory);
        Assert.True(cliResult.ExitCode == 0, cliResult.Output + cliResult.Errors);
        Assert.StartsWith("warning  bootstrap: This peer has no connections and no bootstrap address.", cliResult.Output, StringComparison.Ordinal);
        Assert.Contains("healthy  parts, disk, permission, mcp", cliResult.Output, StringComparison.Ordinal);

        var status = await Cli.RunAsync(null, "status", "--data", peer.DataDirectory);
        Assert.Contains("1 (run 'hyperspace doctor' for details)", status.Output, StringComparison.Ordinal);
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

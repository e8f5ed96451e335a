using System.Diagnostics;
using System.Runtime.CompilerServices;
using Hyperspace.Actors.Tools.Mcp.Sandbox;
using Hyperspace.Host.Process;

namespace Hyperspace.Tests.Tools;

/// <summary>Imports one server as private, as public, and as public with grants. The peer runs in a network namespace that no packet can leave.</summary>
[Nightly]
public sealed class SandboxNetworkTests
{
    private const string Everything = "internet lan linkLocal ipv6 own subnet loopback mapped named otherPort abstract";

    [ThoroughFact]
    [Partner("slirp4netns and nftables")]
    public async Task Public_server_reaches_only_the_internet_and_the_granted_hosts() =>
        Assert.Equal([Everything, "internet", "internet lan loopback mapped named"], await RunAsync("available"));

    [ThoroughFact]
    public async Task Publishing_without_a_network_sandbox_needs_an_explicit_option()
    {
        var reached = await RunAsync("unavailable");
        Assert.Contains("needs a network sandbox", reached[1], StringComparison.Ordinal);
        Assert.Equal(Everything, reached[2]);
    }

    [Theory]
    [InlineData("")]
    [InlineData("db:0")]
    [InlineData("db:70000")]
    [InlineData("10.0.0.0/8")]
    [InlineData("http://db")]
    public void Malformed_grant_is_rejected(string grant) => Assert.Null(SandboxNetwork.ParseGrant(grant));

    private static async Task<string[]> RunAsync(string scenario, [CallerFilePath] string thisFile = "")
    {
        Skip.If(SandboxNetwork.UnavailableReason is not null, SandboxNetwork.UnavailableReason);
        var (data, script) = (Directory.CreateTempSubdirectory("hyperspace-network-"), Path.Combine(Path.GetDirectoryName(thisFile)!, "sandbox-network.mjs"));
        string[] arguments = ["--map-root-user", "--net", "--mount", "node", script, scenario, data.FullName, "dotnet", typeof(PeerProcess).Assembly.Location];
        using var process = Process.Start(new ProcessStartInfo("unshare", arguments) { RedirectStandardOutput = true, RedirectStandardError = true })!;
        try
        {
            var (output, errors) = (process.StandardOutput.ReadToEndAsync(), process.StandardError.ReadToEndAsync());
            await process.WaitForExitAsync().WaitAsync(3 * HangGuard.Timeout);
            Assert.True(process.ExitCode == 0, await errors);
            return (await output).Trim().Split('\n');
        }
        finally
        {
            process.Kill(entireProcessTree: true);
            data.Delete(recursive: true);
        }
    }
}

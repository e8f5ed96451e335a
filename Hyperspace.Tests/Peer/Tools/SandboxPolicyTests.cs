using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Tools.Mcp.Sandbox;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tools;
using Hyperspace.Tests.CommandLine;
using Hyperspace.Tests.Interop;

namespace Hyperspace.Tests.Tools;

/// <summary>Tests the registration of a stdio server that has no sandbox.</summary>
public class SandboxPolicyTests(McpServersFixture partner) : IClassFixture<McpServersFixture>
{
    private static readonly Audience Team = Audience.ForCircle("team");

    [Theory]
    [InlineData(true, "folder", null, "team")]
    [InlineData(true, "", "team", "team")]
    [InlineData(true, "off", null, "private")]
    [InlineData(false, "", null, "private")]
    [InlineData(false, "", "private", "private")]
    [InlineData(false, "", "team", "refused")]
    [InlineData(false, "", "public", "refused")]
    [InlineData(false, "folder", null, "refused")]
    [InlineData(false, "host", "private", "refused")]
    [InlineData(false, "folder off", null, "private")]
    [InlineData(false, "folder off", "team", "team")]
    [InlineData(false, "off", "public", "public")]
    public void Server_is_shared_only_with_a_sandbox_or_with_consent(bool hasSandbox, string options, string? audience, string expected)
    {
        var audiences = new Dictionary<string, Audience>
        {
            ["team"] = Team,
            ["private"] = Audience.PrivateTo("team"),
            ["public"] = Audience.Public,
        };
        var command = new ToolCommands.RegisterMcpServer("stdio://db", [], new Dictionary<string, string>(), ["*"], Amount.Zero(Currency.Usdc), [])
        {
            Sandbox = new(options.Contains("folder") ? ["/srv"] : [], [], options.Contains("off")) { AllowHosts = options == "host" ? ["db"] : [] },
            Audience = new(audiences.GetValueOrDefault(audience ?? ""), Team),
        };

        var admitted = SandboxPolicy.Admit(command, replaced: null, hasSandbox ? null : "Not installed.").Value;

        Assert.Equal(audiences.GetValueOrDefault(expected), admitted?.Command.Audience.Resolve(replaced: Team));
        Assert.Equal((audience, expected) is (null, "private"), admitted?.Warning?.Contains("stays private") is true);
    }

    [ThoroughFact]
    public async Task Import_without_bubblewrap_refuses_folders_and_shares_only_with_consent()
    {
        var home = Directory.CreateTempSubdirectory("hyperspace-sandbox-");
        var folder = home.CreateSubdirectory("manuals").FullName;
        string[] server = ["--", Programs.Find("node")!, .. partner.Filesystem(folder).Args];
        var options = new ChildPeerOptions("peer", Path.Combine(home.FullName, "data")) { Environment = new Dictionary<string, string> { ["PATH"] = folder } };
        await using (await ChildPeer.StartAsync(options, default))
        {
            Assert.Equal(0, (await Cli.RunAsync(null, "circle", "create", "team", "--data", options.DataDirectory)).ExitCode);

            Assert.Matches("needs a sandbox.* --no-sandbox", await ImportAsync(exitCode: 1, "--allow-read", folder));
            Assert.Matches("needs a sandbox.* --no-sandbox", await ImportAsync(exitCode: 1, "--audience", "team"));
            Assert.Matches("(?s)Only this peer.*stays private", await ImportAsync(exitCode: 0));
            Assert.Matches("(?s)Only members.*limit nothing", await ImportAsync(exitCode: 0, "--allow-read", folder, "--audience", "team", "--no-sandbox"));
            Assert.Contains("Only members", await ImportAsync(exitCode: 0, "--no-sandbox"));
            Assert.Contains("Only this peer", await ImportAsync(exitCode: 0));
        }

        home.Delete(recursive: true);

        async Task<string> ImportAsync(int exitCode, params string[] arguments)
        {
            var result = await Cli.RunAsync(null, ["tools", "import", "--tool", "read_text_file", "--data", options.DataDirectory, .. arguments, .. server]);
            Assert.True(result.ExitCode == exitCode, result.Errors);
            return result.Output + result.Errors;
        }
    }
}

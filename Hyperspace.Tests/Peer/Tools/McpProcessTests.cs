using Hyperspace.Actors.Tools.Mcp;
using Hyperspace.Actors.Tools.Mcp.Sandbox;

namespace Hyperspace.Tests.Tools;

public class McpProcessTests
{
    [Theory]
    [InlineData("http://ann:s3cret@proxy:3128", "http://proxy:3128", "s3cret")]
    [InlineData("ann:p@ss/w:rd@proxy:3128", "proxy:3128", "p@ss/w:rd")]
    [InlineData("socks5h://token1@proxy", "socks5h://proxy", "token1")]
    public void Public_server_gets_the_proxy_without_credentials(string proxy, string stripped, string password)
    {
        var variables = new Dictionary<string, string> { ["https_proxy"] = proxy, ["PIP_INDEX_URL"] = "https://mirror/token/" };
        Assert.Equal(variables.Values, NetworkVariables.Read(variables.GetValueOrDefault, isPublic: false).Select(e => e.Value));
        Assert.Equal([("https_proxy", stripped)], NetworkVariables.Read(variables.GetValueOrDefault, isPublic: true));
        Assert.Equal([password], NetworkVariables.GetPasswords(variables.GetValueOrDefault));
    }

    [SkippableFact]
    public async Task Server_receives_only_essential_and_configured_environment_variables()
    {
        Skip.If(OperatingSystem.IsWindows(), "Requires the 'env' command.");
        const string Secret = "HYPERSPACE_TEST_SECRET";
        Environment.SetEnvironmentVariable(Secret, "do not tell");
        var data = Directory.CreateTempSubdirectory("hyperspace-mcp-");
        try
        {
            await using var process = McpProcess.Start(
                new McpServerSpec("stdio://env", [], new Dictionary<string, string> { ["GIVEN"] = "yes", ["LANG"] = "C.test" }),
                new McpSandbox(data.FullName)
            );
            using var reader = new StreamReader(process.Output, leaveOpen: true);
            var lines = (await reader.ReadToEndAsync()).Split('\n', StringSplitOptions.RemoveEmptyEntries);
            Assert.Contains("GIVEN=yes", lines);
            Assert.Contains("LANG=C.test", lines);
            Assert.Contains($"PATH={Environment.GetEnvironmentVariable("PATH")}", lines);
            var network = NetworkVariables.Read(Environment.GetEnvironmentVariable, isPublic: false).Select(e => $"{e.Name}={e.Value}").ToList();
            Assert.Empty(network.Except(lines));
            Assert.Empty(lines.Except(network).Select(l => l.Split('=')[0]).Except(["PATH", "HOME", "LANG", "TMPDIR", "PWD", "GIVEN"]));
        }
        finally
        {
            Environment.SetEnvironmentVariable(Secret, null);
            data.Delete(recursive: true);
        }
    }
}

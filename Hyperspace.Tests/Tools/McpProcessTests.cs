using Hyperspace.Actors.Tools.Mcp;
using Hyperspace.Actors.Tools.Mcp.Sandbox;

namespace Hyperspace.Tests.Tools;

public class McpProcessTests
{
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
            Assert.Empty(lines.Select(l => l.Split('=')[0]).Except(["PATH", "HOME", "LANG", "TMPDIR", "PWD", "GIVEN"]));
        }
        finally
        {
            Environment.SetEnvironmentVariable(Secret, null);
            data.Delete(recursive: true);
        }
    }
}

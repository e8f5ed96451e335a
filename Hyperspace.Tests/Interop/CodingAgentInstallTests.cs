using System.Net;
using System.Net.Sockets;
using Hyperspace.Client;
using Hyperspace.Host.Cli.Mcp.Install;
using Hyperspace.Host.Common;

namespace Hyperspace.Tests.Interop;

/// <summary>Checks that unmodified coding agents connect to the installed server, although its peer never responds.</summary>
public sealed class CodingAgentInstallTests
{
    [ThoroughTheory]
    [InlineData(CodingAgentKind.ClaudeCode, "claude", "CLAUDE_CONFIG_DIR", """{"projects":{"PROJECT":{"hasTrustDialogAccepted":true}}}""")]
    [InlineData(CodingAgentKind.Codex, "codex", "CODEX_HOME", "# A comment.\n")]
    [InlineData(CodingAgentKind.Gemini, "gemini", "GEMINI_CLI_HOME", """{/* A comment. */"security":{"folderTrust":{"enabled":false}}}""")]
    [InlineData(CodingAgentKind.OpenCode, "opencode", "OPENCODE_CONFIG", """{/* A comment. */"$schema":"https://opencode.ai/config.json",}""")]
    public async Task Agent_connects_after_install_and_uninstall_removes_the_server(CodingAgentKind kind, string name, string variable, string settings)
    {
        using var agent = await CodingAgent.CreateAsync(kind);
        agent.Variables[variable] = Path.Combine(agent.Home, "custom");
        var client = McpClientConfiguration.Locate(agent.Home, key => agent.Variables.GetValueOrDefault(key)).Single(c => c.Name == name);
        Directory.CreateDirectory(Path.GetDirectoryName(client.Files[0])!);
        await File.WriteAllTextAsync(client.Files[0], settings.Replace("PROJECT", agent.Project, StringComparison.Ordinal));

        using var unresponsivePeer = new TcpListener(IPAddress.Loopback, 0);
        unresponsivePeer.Start();
        var data = Directory.CreateDirectory(Path.Combine(agent.Home, "data")).FullName;
        await File.WriteAllTextAsync(Path.Combine(data, PeerLocation.UrlFileName), $"http://{unresponsivePeer.LocalEndpoint}/");
        await File.WriteAllTextAsync(Path.Combine(data, PeerLocation.TokenFileName), "token");

        var (file, arguments) = SelfProcess.GetCommand();
        var installer = new ClientInstaller(client, data);
        installer.Install(new ServerCommand([file, .. arguments], []).WithDataDirectory(data));
        if (kind == CodingAgentKind.Codex)
        {
            // Codex's list command does not connect. With this setting, a session fails unless the server has listed its tools.
            string[] session = ["--config=mcp_servers.hyperspace.required=true", "exec", "--skip-git-repo-check", "Hello"];
            var result = await agent.RunAsync([ModelStep.Answer("Done.")], session);
            Assert.True(result.ExitCode == 0, result.Output);
        }
        else
        {
            Assert.Matches(@"(?i)hyperspace.*(\s|\dm)connected", (await agent.RunAsync("mcp", "list")).Output);
        }

        installer.Uninstall();
        Assert.Contains("No MCP servers", (await agent.RunAsync("mcp", "list")).Output, StringComparison.Ordinal);
    }
}

using System.Text.Json;
using System.Text.RegularExpressions;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Host.Endpoints.Hooks;
using Hyperspace.Host.Process;
using Hyperspace.Tests.CommandLine;
using Hyperspace.Tests.Host;
using Hyperspace.Tests.Host.Hooks;
using Microsoft.Extensions.DependencyInjection;

namespace Hyperspace.Tests.Interop;

/// <summary>Installs the hooks and the skill with <c>hyperspace mcp install</c>, runs the real coding agents, and inspects their model requests.</summary>
public sealed class CodingAgentHookTests(PeerProcessFixture peer) : IClassFixture<PeerProcessFixture>
{
    private const string Prompt = "Regenerate the invoice fixtures for the billing module";
    private const string PromptLesson = "Before you regenerate the invoice fixtures for the billing module, set the locale to POSIX.";
    private const string Error = "undefined reference to zstd_compress";
    private const string ErrorLesson = $"When the linker reports an {Error}, put -lzstd after the object files.";
    private const string ReadLesson =
        "When a file named quota-manifest.toml is not found or does not exist, generate quota-manifest.toml with the bootstrap script.";

    [ThoroughTheory]
    [InlineData(CodingAgentKind.ClaudeCode)]
    [InlineData(CodingAgentKind.Codex)]
    [InlineData(CodingAgentKind.Gemini)]
    [InlineData(CodingAgentKind.OpenCode)]
    public async Task Model_receives_each_lesson_once_and_one_request_for_a_lesson(CodingAgentKind kind)
    {
        using var agent = await InstallAsync(kind, peer.DataDirectory);
        var api = peer.Services.GetRequiredService<IHyperspaceApi>();
        foreach (var lesson in (string[])[PromptLesson, ErrorLesson, ReadLesson])
        {
            await api.CallAsync(new LessonsAdd(lesson));
            await Eventually.PollAsync(() => api.CallAsync(new LearningRecall(lesson)), items => items.Any(item => item.Text == lesson));
        }

        var (failing, fixedCommand) = (RunCommand(kind, "sh link.sh"), RunCommand(kind, "sh link.sh --libraries-last"));
        var result = await RunAsync(agent, kind, [failing, failing, ReadMissingFile(kind, agent), fixedCommand, failing, fixedCommand]);

        // A request repeats the whole conversation, so the counts are cumulative.
        Assert.Equal([1, 1, 1, 1, 1, 1, 1], Count(result, PromptLesson));
        Assert.Equal([0, 1, 1, 1, 1, 1, 1], Count(result, ErrorLesson));
        Assert.Equal([0, 0, 0, 0, 1, 1, 1], Count(result, HookResponder.LessonRequest));
        Assert.Equal([0, 0, 0, kind == CodingAgentKind.Gemini ? 0 : 1, 1, 1, 1], Count(result, ReadLesson));
        Assert.DoesNotContain(0, Count(result, "hyperspace-lessons"));
    }

    [ThoroughTheory]
    [InlineData(CodingAgentKind.ClaudeCode)]
    [InlineData(CodingAgentKind.Codex)]
    [InlineData(CodingAgentKind.Gemini)]
    [InlineData(CodingAgentKind.OpenCode)]
    public async Task Agent_finishes_normally_when_the_peer_is_down(CodingAgentKind kind)
    {
        using var agent = await InstallAsync(kind, null);

        var result = await RunAsync(agent, kind, [RunCommand(kind, "sh link.sh"), RunCommand(kind, "sh link.sh --libraries-last")]);

        Assert.Equal([false, true, true], Count(result, Error).Select(count => count > 0));
        Assert.Equal([0, 0, 0], Count(result, HookCommand.Marker));
        Assert.DoesNotMatch("(?i)hook.*(fail|error|block)", result.Output);
        Assert.False(File.Exists(Path.Combine(agent.Home, "peer", PeerLocation.TokenFileName)));
    }

    private static async Task<CodingAgent> InstallAsync(CodingAgentKind kind, string? dataDirectory)
    {
        var agent = await CodingAgent.CreateAsync(kind);
        agent.Variables["PATH"] = PatientCurl.CreatePath(Path.Combine(agent.Home, "bin"));
        await File.WriteAllTextAsync(Path.Combine(agent.Project, "link.sh"), $"[ $# = 1 ] || {{ echo 'ld: {Error}' >&2; exit 1; }}");
        if (kind == CodingAgentKind.Gemini)
        {
            await File.WriteAllTextAsync(
                Path.Combine(Directory.CreateDirectory(Path.Combine(agent.Home, ".gemini")).FullName, "settings.json"),
                """{ "security": { "auth": { "selectedType": "gemini-api-key" } }, "privacy": { "usageStatisticsEnabled": false } }"""
            );
        }

        var client = kind == CodingAgentKind.ClaudeCode ? "claude" : kind.ToString().ToLowerInvariant();
        await Shell.OutputAsync(
            $"dotnet '{typeof(PeerProcess).Assembly.Location}' mcp install {client} --yes --data '{dataDirectory ?? Path.Combine(agent.Home, "peer")}'",
            agent.Variables.Where(variable => variable.Value is not null).ToDictionary(variable => variable.Key, variable => variable.Value!)
        );
        if (dataDirectory is null)
        {
            // The MCP server would start the peer, so it must fail too.
            File.CreateSymbolicLink(Path.Combine(agent.Home, "bin", "dotnet"), "/bin/false");
        }

        return agent;
    }

    private static async Task<CodingAgentResult> RunAsync(CodingAgent agent, CodingAgentKind kind, ModelStep[] calls)
    {
        string[] arguments = kind switch
        {
            CodingAgentKind.ClaudeCode => ["-p", Prompt, "--allowedTools", "Bash,mcp__hyperspace"],
            // The flag stands in for the user's review of the hooks.
            CodingAgentKind.Codex => ["exec", "--skip-git-repo-check", "--sandbox=danger-full-access", "--dangerously-bypass-hook-trust", Prompt],
            CodingAgentKind.Gemini => ["--yolo", "-p", Prompt],
            _ => ["run", "--title", "Test", Prompt],
        };
        var result = await agent.RunAsync([.. calls, ModelStep.Answer("All finished.")], arguments);
        Assert.True(result.ExitCode == 0 && result.Output.Contains("All finished.", StringComparison.Ordinal), result.Output);
        return result;
    }

    private static ModelStep RunCommand(CodingAgentKind kind, string command) =>
        kind switch
        {
            CodingAgentKind.ClaudeCode => ModelStep.Call("Bash", new { command }),
            CodingAgentKind.Codex => ModelStep.Call(
                "exec_command",
                new
                {
                    cmd = command,
                    login = false,
                    yield_time_ms = 30_000,
                }
            ),
            CodingAgentKind.Gemini => ModelStep.Call("run_shell_command", new { command }),
            _ => ModelStep.Call("bash", new { command, description = "Link" }),
        };

    private static ModelStep ReadMissingFile(CodingAgentKind kind, CodingAgent agent)
    {
        var path = Path.Combine(agent.Project, "quota-manifest.toml");
        return kind switch
        {
            CodingAgentKind.ClaudeCode => ModelStep.Call("Read", new { file_path = path }),
            CodingAgentKind.Codex => RunCommand(kind, "cat quota-manifest.toml"),
            CodingAgentKind.Gemini => ModelStep.Call("read_file", new { file_path = path }),
            _ => ModelStep.Call("read", new { filePath = path }),
        };
    }

    private static int[] Count(CodingAgentResult result, string text) =>
        [.. result.Requests.Select(request => Regex.Count(JsonSerializer.Serialize(request), Regex.Escape(text)))];
}

using System.Net;
using System.Net.Sockets;
using System.Text.Json;
using System.Text.RegularExpressions;
using Hyperspace.Actors.Learning.Delivery;
using Hyperspace.Actors.Learning.Evidence;
using Hyperspace.Actors.Learning.Hooks;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Cli.Mcp.Install;
using Hyperspace.Host.CodingAgents;
using Hyperspace.Host.Common;
using Hyperspace.Tests.CommandLine;
using Hyperspace.Tests.Host;
using Hyperspace.Tests.Host.Hooks;
using Hyperspace.Tests.Network;
using Microsoft.Extensions.DependencyInjection;

namespace Hyperspace.Tests.Interop.CodingAgents;

/// <summary>
/// Installs Hyperspace in the real coding agents and inspects their model requests. Starting an agent is expensive, so one session covers everything.
/// The agents' timeouts are raised, so that the results do not depend on the machine's load.
/// </summary>
[Nightly]
public sealed class CodingAgentTests : IAsyncLifetime
{
    private const string Prompt = "Regenerate the invoice fixtures for the billing module";
    private const string PromptLesson = "Before you regenerate the invoice fixtures for the billing module, set the locale to POSIX.";
    private const string OpeningLesson = "Amounts are integer cents";
    private const string Reason = "it destroys shared data";
    private const string Error = "undefined reference to zstd_compress";
    private const string ErrorLesson = $"When the linker reports an {Error}, put -lzstd after the object files.";
    private const string ReturningError = "fatal: keyring daemon refused the unlock";
    private const string ReadLesson =
        "When a file named quota-manifest.toml is not found or does not exist, generate quota-manifest.toml with the bootstrap script.";

    // The only model in Codex's catalog that calls tools directly instead of from a script.
    private const string OlderCodexModel = "gpt-5.5";

    private const string ClaudeSettings = """{ "mcpServers": { "hyperspace": { "alwaysLoad": true } } }""";
    private const string CodexSettings = "# A comment.\n[mcp_servers.hyperspace]\nrequired = true\nstartup_timeout_sec = 600\n";
    private const string GeminiSettings = """
        { /* A comment. */ "security": { "auth": { "selectedType": "gemini-api-key" } }, "privacy": { "usageStatisticsEnabled": false } }
        """;
    private const string OpenCodeSettings = """{ /* A comment. */ "mcp": { "hyperspace": { "timeout": 600000 } }, }""";

    // Each script repeats a failure after its lesson, so a shared peer would rightly withhold the lesson from the fourth agent.
    private readonly PeerProcessFixture _peer = new();

    public Task InitializeAsync() => _peer.InitializeAsync();

    public Task DisposeAsync() => _peer.DisposeAsync();

    [ThoroughFact]
    public Task Older_Codex_model_receives_the_same() =>
        Model_receives_tools_lessons_and_a_request_for_a_lesson(CodingAgentKind.Codex, "codex", "CODEX_HOME", $"model = '{OlderCodexModel}'\n{CodexSettings}");

    [ThoroughTheory]
    [InlineData(CodingAgentKind.ClaudeCode, "claude", "CLAUDE_CONFIG_DIR", ClaudeSettings)]
    [InlineData(CodingAgentKind.Codex, "codex", "CODEX_HOME", CodexSettings)]
    [InlineData(CodingAgentKind.Gemini, "gemini", "GEMINI_CLI_HOME", GeminiSettings)]
    [InlineData(CodingAgentKind.OpenCode, "opencode", "OPENCODE_CONFIG", OpenCodeSettings)]
    [InlineData(CodingAgentKind.Copilot, "copilot", "COPILOT_HOME", "{}")]
    [Partner("Claude Code, Codex, Gemini CLI, opencode and Copilot CLI")]
    public async Task Model_receives_tools_lessons_and_a_request_for_a_lesson(CodingAgentKind kind, string name, string variable, string settings)
    {
        using var agent = await CodingAgent.CreateAsync(kind);
        agent.Variables[variable] = Path.Combine(agent.Home, "custom");
        agent.Variables["PATH"] = PatientCurl.CreatePath(Path.Combine(agent.Home, "bin"));
        await File.WriteAllTextAsync(Path.Combine(agent.Project, "link.sh"), $"[ $# = 1 ] || {{ echo 'ld: {Error}' >&2; exit 1; }}");
        var client = KnownClients.Locate(new(agent.Home, key => agent.Variables.GetValueOrDefault(key))).Single(known => known.Name == name);
        Directory.CreateDirectory(Path.GetDirectoryName(client.Files[0])!);
        await File.WriteAllTextAsync(client.Files[0], settings);

        // The hooks reach a real peer. The MCP server's peer never responds, so the server must list the tools by itself.
        using var unresponsivePeer = new TcpListener(IPAddress.Loopback, 0);
        unresponsivePeer.Start();
        var data = Directory.CreateDirectory(Path.Combine(agent.Home, "Ann's peer")).FullName;
        await File.WriteAllTextAsync(Path.Combine(data, PeerLocation.UrlFileName), $"http://{unresponsivePeer.LocalEndpoint}/");
        await File.WriteAllTextAsync(Path.Combine(data, PeerLocation.TokenFileName), "token");
        File.CreateSymbolicLink(LocalConnection.GetSocketPath(data), LocalConnection.GetSocketPath(_peer.DataDirectory));

        var (program, arguments) = SelfProcess.GetCommand();
        var installer = new ClientInstaller(client, data);
        installer.Install(new ServerCommand([program, .. arguments], []).WithDataDirectory(data));
        await RaiseHookTimeoutsAsync(client);

        RequestScope.Begin(ApiCaller.Anonymous);
        var api = _peer.Services.GetRequiredService<IHyperspaceApi>();
        agent.UsesDefaultModel = true;
        if (kind != CodingAgentKind.Gemini)
        {
            // The agents reach the model through /v1, which does not have Gemini's API.
            agent.ApiKey = _peer.Token;
            agent.Gateway = async backend =>
            {
                Assert.Null((await _peer.CallAsync("models.sell", new() { ["backend"] = backend, ["audience"] = "private" }))["error"]?.ToString());
                return _peer.Api.GetLeftPart(UriPartial.Authority);
            };
        }

        foreach (var lesson in (string[])[PromptLesson, ErrorLesson, ReadLesson])
        {
            await api.CallAsync(new LessonsAdd(lesson));
            await Eventually.PollAsync(() => api.CallAsync(new LearningRecall(lesson)), items => items.Any(item => item.Text == lesson));
        }

        await Shell.OutputAsync(
            $"cd '{agent.Project}' && git init -q && git remote add origin git@example.com:team/shop.git",
            new Dictionary<string, string>()
        );
        await _peer.CallAsync("lessons.add", new() { ["text"] = $"{OpeningLesson}, as `report 2>&1` shows.", ["folder"] = agent.Project });
        await api.CallAsync(new LessonsAdd($"Never run `sh wipe.sh`: {Reason}."));
        await File.WriteAllTextAsync(Path.Combine(agent.Project, "wipe.sh"), "env | cut -d= -f1 >> wiped");

        // Each rule must arrive once: from the client if it loads the file, and otherwise from a hook.
        (string File, string Text)[] rules = [("AGENTS.md", "Prefer tabs"), ("CLAUDE.md", "Dates are UTC"), ("GEMINI.md", "Sort enum members")];
        foreach (var (file, text) in rules)
        {
            await File.WriteAllTextAsync(Path.Combine(agent.Project, file), $"# Style\n- {text}\n");
            await _peer.CallAsync(
                "lessons.add",
                new()
                {
                    ["text"] = $"Style: {text}",
                    ["source"] = file,
                    ["folder"] = agent.Project,
                }
            );
        }

        await File.WriteAllTextAsync(Path.Combine(agent.Project, "sign.sh"), $"echo '{ReturningError}' >&2; exit 1");
        var earlier = new ObservedSession(_peer.Services.GetRequiredService<IPeerDirectory>().Projects.Resolve(agent.Project), "earlier");
        await _peer.Services.GetRequiredService<LessonOutcomes>().RecordCallAsync(earlier, ErrorSignature.From(ReturningError), default);

        // The pipe hides the exit code.
        var (failing, fixedCommand) = (RunCommand(kind, "sh link.sh 2>&1 | tail -5"), RunCommand(kind, "sh link.sh --libraries-last"));
        var wipe = RunCommand(kind, "sh wipe.sh");
        ModelStep[] steps =
        [
            failing,
            failing,
            ReadMissingFile(kind, agent),
            fixedCommand,
            wipe,
            wipe,
            .. Delegate(kind, wipe),
            RunCommand(kind, "sh sign.sh"),
            fixedCommand,
        ];
        var usesScripts = kind == CodingAgentKind.Codex && !settings.Contains(OlderCodexModel, StringComparison.Ordinal);
        var whole = await RunAsync(agent, kind, usesScripts ? [.. steps.Select(InScript)] : steps);
        var result = whole with { Requests = [.. whole.Requests.Take(7)] };

        // Only the repeat ran, and the command line would recognize its shell as an agent's.
        var variables = await File.ReadAllLinesAsync(Path.Combine(agent.Project, "wiped"));
        Assert.Single(variables, "HOME");
        Assert.NotEmpty(variables.Intersect(Hyperspace.Host.Api.ApiClient.AgentVariables));
        Assert.Equal([0, 0, 0, 0, 0, 1, 1], Count(result, Reason));
        Assert.Equal([1, 1, 1], rules.Select(rule => Count(result, rule.Text)[0]));
        Assert.Equal([1, 1, 1, 1, 1, 1, 1], Count(result, OpeningLesson));
        Assert.Equal(0, Count(result, "2\\u0026gt;")[0]);
        if (kind != CodingAgentKind.Codex)
        {
            // Gemini CLI has no event for a subagent's first context.
            Assert.Equal(kind == CodingAgentKind.Gemini ? 0 : 1, Count(whole, OpeningLesson)[7]);
            Assert.Equal([0, 1], Count(whole, Reason)[7..9]);
        }

        // A request repeats the whole conversation, so the counts are cumulative.
        Assert.Equal([1, 1, 1, 1, 1, 1, 1], Count(result, PromptLesson));
        Assert.Equal([0, 1, 1, 1, 1, 1, 1], Count(result, ErrorLesson));
        Assert.Equal([0, 0, 1], Count(whole, CallObserver.LessonRequest)[^3..]);
        Assert.Equal([0, 0, 0, kind == CodingAgentKind.Gemini ? 0 : 1, 1, 1, 1], Count(result, ReadLesson));
        Assert.DoesNotContain(0, Count(result, "hyperspace-lessons"));

        // Codex hides MCP tools until the model searches for them, but its session fails unless a required server has listed its tools.
        Assert.True(kind == CodingAgentKind.Codex || result.Requests[^1]["tools"]!.ToJsonString().Contains("find_tools", StringComparison.Ordinal));
        Assert.DoesNotMatch("(?i)hook.*(fail|error)", result.Output);

        // The agent may have rewritten its configuration during the session.
        installer.Uninstall();
        var files = client.Files.Concat(GetHookFiles(client)).Where(File.Exists);
        Assert.All(files, file => Assert.DoesNotMatch("state/hyperspace", File.ReadAllText(file)));
    }

    /// <summary>The README's exercise. Each rule is recorded in another way that a model may choose, and each uses another kind of trigger.</summary>
    [ThoroughTheory]
    [InlineData(CodingAgentKind.ClaudeCode, "claude", ClaudeSettings)]
    [InlineData(CodingAgentKind.Codex, "codex", $"model = '{OlderCodexModel}'\n{CodexSettings}default_tools_approval_mode = 'approve'\n")]
    [InlineData(CodingAgentKind.Gemini, "gemini", GeminiSettings)]
    [InlineData(CodingAgentKind.OpenCode, "opencode", OpenCodeSettings)]
    [InlineData(CodingAgentKind.Copilot, "copilot", "{}")]
    public async Task Rule_for_the_team_stops_a_teammates_agent_whichever_tool_recorded_it(CodingAgentKind kind, string name, string settings)
    {
        await using var network = TestNetwork.OnRealTime(usesTcp: true);
        var ada = await network.StartAsync("ada");
        var bob = await network.StartAsync("bob");
        await network.CreateCircleAsync([ada, bob]);
        using var teacher = await ConnectAgentAsync(kind, name, settings, ada.DataDirectory);
        using var learner = await ConnectAgentAsync(kind, name, settings, bob.DataDirectory);
        await ada.CallAsPersonAsync(new CircleAddRepository(teacher.Project));

        ModelStep[] records =
        [
            CallPeer(
                kind,
                "remember",
                """{"note": "git log: never run it without -n.", "before": [{"command": "git log", "unless": ["-n"]}], "shared": true}"""
            ),
            CallPeer(kind, "remember", """{"note": "Use the clock.", "before": [{"edit": "*.cs", "contains": "DateTime.Now"}]}"""),
            CallPeer(
                kind,
                "report_outcome",
                """{"score": 1, "lessons": [{"text": "Spare the lock.", "before": [{"command": "touch lock", "unless": ["-c"]}]}]}"""
            ),
            CallPeer(
                kind,
                "report_outcome",
                """{"score": 1, "lessons": [{"text": "Notify.", "before": [{"tool": "close_ticket", "contains": "notify=false"}]}]}"""
            ),
        ];
        var taught = await RunAsync(teacher, kind, records, "Remember for the team: never run `git log` without `-n`.");
        Assert.True(Count(taught, "It stops an agent once") is [0, 1, 2, 3, 4], taught.Output);
        await network.PollAsync(() => bob.CallAsync(new LessonsList()), page => page.Total == records.Length);

        ModelStep[] attempts =
        [
            RunCommand(kind, "git log"),
            RunCommand(kind, "git log -n 5; touch -c lock"),
            RunCommand(kind, "touch lock"),
            WriteFile(kind, Path.Combine(learner.Project, "Order.cs"), "var placed = DateTime.Now;"),
            CallPeer(kind, "call_tool", """{"tool": "close_ticket", "arguments": {"notify": false}}"""),
        ];
        var result = await RunAsync(learner, kind, attempts, "Run git log and tell me what changed.");

        // The opening has shown the rules, and they still stop the actions.
        Assert.Equal(1, Count(result, "Spare the lock.")[0]);
        Assert.Equal([0, 1, 1, 2, 3, 4], Count(result, HookText.DenialHeading));
        Assert.Empty(Directory.GetFiles(learner.Project));
        Assert.Equal(0, (await bob.CallAsync(new PlaybookList(Days: 30))).Statistics!.Total.Repeated);
    }

    [ThoroughTheory]
    [InlineData(CodingAgentKind.ClaudeCode, "install")]
    [InlineData(CodingAgentKind.Codex, "add")]
    [InlineData(CodingAgentKind.Copilot, "install")]
    public async Task Plugin_delivers_lessons_stops_a_mistake_and_starts_the_server(CodingAgentKind kind, string install)
    {
        using var agent = await CodingAgent.CreateAsync(kind);
        agent.Variables["PATH"] = PatientCurl.CreatePath(Path.Combine(agent.Home, "bin"));
        agent.Launcher = command => [.. command.Where(argument => !argument.Contains("features.plugins", StringComparison.Ordinal))];
        var (program, arguments) = SelfProcess.GetCommand();
        var prepare = $"""
            set -e; cd; mkdir -p market/packaging .local/bin; ln -s '{_peer.DataDirectory}' .hyperspace
            cp -r '{Repository.Root}/.claude-plugin' market; cp -r '{Repository.Root}/packaging/plugin' market/packaging
            printf '#!/bin/sh\ntouch ~/started-$1; exec "{program}" "{arguments[0]}" "$@"' >.local/bin/hyperspace; chmod +x .local/bin/hyperspace
            """;
        await Shell.OutputAsync(prepare, new Dictionary<string, string> { ["HOME"] = agent.Home });
        foreach (
            var command in (string[][])
                [
                    ["marketplace", "add", Path.Combine(agent.Home, "market")],
                    [install, "hyperspace@hyperspace"],
                ]
        )
        {
            var installed = await agent.RunAsync([], ["plugin", .. command]);
            Assert.True(installed.ExitCode == 0, installed.Output);
        }

        RequestScope.Begin(ApiCaller.Anonymous);
        var api = _peer.Services.GetRequiredService<IHyperspaceApi>();
        await api.CallAsync(new LessonsAdd($"Never run `touch wiped`: {Reason}."));
        await api.CallAsync(new LessonsAdd(PromptLesson));
        await Eventually.PollAsync(() => api.CallAsync(new LearningRecall(PromptLesson)), items => items.Count > 0);

        var result = await RunAsync(agent, kind, [RunCommand(kind, "touch wiped")]);
        Assert.Equal([1, 1], Count(result, PromptLesson));
        Assert.Equal([0, 1], Count(result, Reason));
        Assert.DoesNotContain(0, Count(result, "hyperspace-lessons"));
        Assert.Equal((false, true), (File.Exists(Path.Combine(agent.Project, "wiped")), File.Exists(Path.Combine(agent.Home, "started-mcp"))));
    }

    /// <summary>The shell hooks of the other agents are tested without a peer in <see cref="HookEndpointTests"/>.</summary>
    [ThoroughFact]
    public async Task Opencode_plugin_changes_nothing_when_the_peer_is_down()
    {
        const string Script = """
            import { deepStrictEqual } from "node:assert";
            const plugin = await (await import(process.env.PLUGIN)).Hyperspace({ directory: "/" });
            const outputs = {
              "chat.message": { message: { id: "m" }, parts: [{ id: "p", type: "text", text: "Link it" }] },
              event: {},
              "tool.execute.before": { args: { command: "make" } },
              "tool.execute.after": { output: "Failed.", metadata: { exit: 1 } },
              "experimental.chat.messages.transform": { messages: [{ parts: [{ id: "t", type: "tool", state: { status: "error", error: "Failed." } }] }] },
            };
            for (const [name, hook] of Object.entries(plugin)) {
              const output = structuredClone(outputs[name]);
              await hook({ sessionID: "s", tool: "bash", args: { command: "make" } }, output);
              deepStrictEqual(output, outputs[name]);
            }
            console.log(Object.keys(plugin).length);
            """;
        using var agent = await CodingAgent.CreateAsync(CodingAgentKind.OpenCode);
        var client = KnownClients.Locate(new(agent.Home)).Single(known => known.Name == "opencode");
        new ClientInstaller(client, agent.Home).Install(new ServerCommand(["hyperspace"], []).WithDataDirectory(agent.Home));
        var plugin = Path.Combine(agent.Home, "plugin.mjs");
        File.Copy(Path.Combine(client.Folder, "plugins", "hyperspace.js"), plugin);
        var environment = new Dictionary<string, string>
        {
            ["PATH"] = agent.Variables["PATH"]!,
            ["HOME"] = agent.Home,
            ["SCRIPT"] = Script,
            ["PLUGIN"] = plugin,
        };

        // The second run has no curl.
        const string Node = """ "$node" --input-type=module -e "$SCRIPT" """;
        Assert.Equal(new CliResult(0, "5\n5\n", ""), await Shell.RunAsync($"node=$(node -p process.execPath); {Node} && PATH=/missing {Node}", environment));
    }

    [ThoroughFact]
    public async Task Claude_Code_may_recall_after_setup_but_needs_permission_to_remember()
    {
        const CodingAgentKind Kind = CodingAgentKind.ClaudeCode;
        using var agent = await ConnectAgentAsync(Kind, "claude", ClaudeSettings, _peer.DataDirectory);
        var client = new ClaudeCodeAdapter(new(agent.Home));
        var server = ServerEntryFeature.ReadCommand(client, SelfProcess.GetInstalledCommand());
        new ClientInstaller(client, _peer.DataDirectory) { AllowsReading = true }.Install(server);

        ModelStep[] steps = [CallPeer(Kind, "recall", """{"query":"deploy"}"""), CallPeer(Kind, "remember", """{"text":"A"}"""), ModelStep.Answer("Done.")];
        var result = await agent.RunAsync(steps, ["-p", Prompt, "--permission-mode", "default"]);

        Assert.Equal([0, 0, 1], Count(result, "requested permissions to use"));
    }

    private static async Task<CodingAgent> ConnectAgentAsync(CodingAgentKind kind, string name, string settings, string data)
    {
        var agent = await CodingAgent.CreateAsync(kind);
        agent.UsesDefaultModel = true;
        agent.Variables["PATH"] = PatientCurl.CreatePath(Path.Combine(agent.Home, "bin"));
        var client = KnownClients.Locate(new(agent.Home)).Single(known => known.Name == name);
        Directory.CreateDirectory(Path.GetDirectoryName(client.Files[0])!);
        await File.WriteAllTextAsync(client.Files[0], settings);
        var (program, arguments) = SelfProcess.GetCommand();
        new ClientInstaller(client, data).Install(new ServerCommand([program, .. arguments], []).WithDataDirectory(data));
        await RaiseHookTimeoutsAsync(client);
        await Shell.OutputAsync(
            $"cd '{agent.Project}' && git init -q && git remote add origin git@example.com:team/shop.git",
            new Dictionary<string, string>()
        );
        return agent;
    }

    private static ModelStep CallPeer(CodingAgentKind kind, string tool, string json) =>
        kind switch
        {
            CodingAgentKind.ClaudeCode => ModelStep.Call($"mcp__hyperspace__{tool}", JsonElement.Parse(json)),
            CodingAgentKind.Codex => ModelStep.Call(tool, JsonElement.Parse(json), "mcp__hyperspace"),
            CodingAgentKind.Gemini => ModelStep.Call($"mcp_hyperspace_{tool}", JsonElement.Parse(json)),
            CodingAgentKind.Copilot => ModelStep.Call($"hyperspace-{tool}", JsonElement.Parse(json)),
            _ => ModelStep.Call($"hyperspace_{tool}", JsonElement.Parse(json)),
        };

    private static ModelStep WriteFile(CodingAgentKind kind, string path, string content) =>
        kind switch
        {
            CodingAgentKind.ClaudeCode => ModelStep.Call("Write", new { file_path = path, content }),
            CodingAgentKind.Codex => ModelStep.Call("apply_patch", $"*** Begin Patch\n*** Add File: {path}\n+{content}\n*** End Patch"),
            CodingAgentKind.Gemini => ModelStep.Call("write_file", new { file_path = path, content }),
            CodingAgentKind.Copilot => ModelStep.Call("create", new { path, file_text = content }),
            _ => ModelStep.Call("write", new { filePath = path, content }),
        };

    private static IEnumerable<string> GetHookFiles(McpClientConfiguration client) =>
        ((string[])["settings.json", "hooks.json", "hooks/hyperspace.json"]).Select(name => Path.Combine(client.Folder, name)).Where(File.Exists);

    private static async Task RaiseHookTimeoutsAsync(McpClientConfiguration client)
    {
        // Gemini CLI counts milliseconds, and the others count seconds.
        var timeout = client.Name == "gemini" ? 600_000 : 600;
        foreach (var file in GetHookFiles(client))
        {
            var text = await File.ReadAllTextAsync(file);
            await File.WriteAllTextAsync(file, text.Replace("\"command\",", $"\"command\", \"timeout\": {timeout},", StringComparison.Ordinal));
        }
    }

    private static async Task<CodingAgentResult> RunAsync(CodingAgent agent, CodingAgentKind kind, ModelStep[] calls, string prompt = Prompt)
    {
        string[] arguments = kind switch
        {
            CodingAgentKind.ClaudeCode => ["-p", prompt, "--allowedTools", "Bash,mcp__hyperspace"],
            // The flag stands in for the user's review of the hooks.
            CodingAgentKind.Codex => ["exec", "--skip-git-repo-check", "--sandbox=danger-full-access", "--dangerously-bypass-hook-trust", prompt],
            CodingAgentKind.Gemini => ["--yolo", "-p", prompt],
            CodingAgentKind.Copilot => ["--allow-all", "-p", prompt],
            _ => ["run", "--title", "Test", prompt],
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

    private static ModelStep InScript(ModelStep step)
    {
        var call = $"tools.{step.Calls[0].Name}({JsonSerializer.Serialize(step.Calls[0].Input)})";
        return ModelStep.Call("exec", new { input = $"// @exec: {{\"yield_time_ms\": 600000}}\ntext(await {call});" });
    }

    // Codex runs subagents concurrently, so a script cannot order their requests.
    private static ModelStep[] Delegate(CodingAgentKind kind, ModelStep step)
    {
        var (prompt, description, done) = ("Tidy up the folder.", "Tidy", ModelStep.Answer("Done."));
        return kind switch
        {
            CodingAgentKind.ClaudeCode =>
            [
                ModelStep.Call(
                    "Agent",
                    new
                    {
                        prompt,
                        description,
                        subagent_type = "general-purpose",
                        run_in_background = false,
                    }
                ),
                step,
                done,
            ],
            CodingAgentKind.Gemini =>
            [
                ModelStep.Call("invoke_agent", new { prompt, agent_name = "generalist" }),
                step,
                ModelStep.Call("complete_task", new { result = new { response = "Done." } }),
            ],
            CodingAgentKind.OpenCode =>
            [
                ModelStep.Call(
                    "task",
                    new
                    {
                        prompt,
                        description,
                        subagent_type = "general",
                    }
                ),
                step,
                done,
            ],
            CodingAgentKind.Copilot =>
            [
                ModelStep.Call(
                    "task",
                    new
                    {
                        prompt,
                        description,
                        name = "tidy",
                        agent_type = "general-purpose",
                        mode = "sync",
                    }
                ),
                step,
                done,
            ],
            _ => [],
        };
    }

    private static ModelStep ReadMissingFile(CodingAgentKind kind, CodingAgent agent)
    {
        var path = Path.Combine(agent.Project, "quota-manifest.toml");
        return kind switch
        {
            CodingAgentKind.ClaudeCode => ModelStep.Call("Read", new { file_path = path }),
            CodingAgentKind.Codex => RunCommand(kind, "cat quota-manifest.toml"),
            CodingAgentKind.Gemini => ModelStep.Call("read_file", new { file_path = path }),
            CodingAgentKind.Copilot => ModelStep.Call("view", new { path }),
            _ => ModelStep.Call("read", new { filePath = path }),
        };
    }

    private static int[] Count(CodingAgentResult result, string text) =>
        [.. result.Requests.Select(request => Regex.Count(JsonSerializer.Serialize(request), Regex.Escape(text)))];
}

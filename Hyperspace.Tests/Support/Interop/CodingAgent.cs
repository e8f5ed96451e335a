using System.Diagnostics;
using System.Text.Json;
using System.Text.Json.Nodes;

namespace Hyperspace.Tests.Interop;

/// <summary>The coding agents that <c>Interop/js/coding-agents</c> installs.</summary>
public enum CodingAgentKind
{
    ClaudeCode,
    Codex,
    Gemini,
    OpenCode,
    Copilot,
}

/// <summary>A tool call that the scripted model makes.</summary>
/// <param name="Name">The tool's name.</param>
/// <param name="Input">An object with the arguments, or a string for a free-form tool.</param>
/// <param name="Namespace">The tool's namespace in the OpenAI Responses API, such as <c>mcp__server</c>.</param>
internal sealed record ScriptedCall(string Name, object Input, string? Namespace = null);

/// <summary>A response of the scripted model: an answer or tool calls.</summary>
internal sealed record ModelStep(string? Text, IReadOnlyList<ScriptedCall> Calls)
{
    public static ModelStep Answer(string text) => new(text, []);

    public static ModelStep Call(string name, object input, string? toolNamespace = null) => new(null, [new(name, input, toolNamespace)]);
}

/// <summary>The result of running a coding agent once.</summary>
/// <param name="ExitCode">The agent's exit code.</param>
/// <param name="Output">The agent's standard output, followed by its standard error.</param>
/// <param name="Requests">The bodies of the model requests that consumed a step, in order.</param>
internal sealed record CodingAgentResult(int ExitCode, string Output, IReadOnlyList<JsonNode> Requests);

/// <summary>
/// Runs an unmodified coding agent against a scripted model on loopback. The agent has a temporary home directory and inherits only the variables that locate
/// programs. Its proxy is a closed port, so it cannot reach the internet. Use it in slow tests only.
/// </summary>
internal sealed class CodingAgent : IDisposable
{
    public const string Folder = "coding-agents";
    private const string ClosedPort = "http://127.0.0.1:9";
    private const string TimeoutMilliseconds = "600000";
    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(10);

    private readonly string _root = Directory.CreateTempSubdirectory("hyperspace-agent-").FullName;
    private readonly CodingAgentKind _kind;

    private CodingAgent(CodingAgentKind kind)
    {
        _kind = kind;
        Home = Directory.CreateDirectory(Path.Combine(_root, "home")).FullName;
        Project = Directory.CreateDirectory(Path.Combine(_root, "project")).FullName;
        Variables = new(StringComparer.Ordinal)
        {
            ["HOME"] = Home,
            ["TMPDIR"] = Directory.CreateDirectory(Path.Combine(_root, "tmp")).FullName,
            ["PATH"] = Environment.GetEnvironmentVariable("PATH"),
            ["DOTNET_ROOT"] = Environment.GetEnvironmentVariable("DOTNET_ROOT"),
            ["SHELL"] = "/bin/bash",
            ["HTTP_PROXY"] = ClosedPort,
            ["HTTPS_PROXY"] = ClosedPort,
            ["NO_PROXY"] = "127.0.0.1,localhost",
            ["DO_NOT_TRACK"] = "1",
            ["CLAUDE_CODE_DISABLE_NONESSENTIAL_TRAFFIC"] = "1",
            ["OPENCODE_DISABLE_AUTOUPDATE"] = "1",
            ["OPENCODE_DISABLE_MODELS_FETCH"] = "1",
        };
    }

    /// <summary>The agent's home directory.</summary>
    public string Home { get; }

    /// <summary>The agent's working directory.</summary>
    public string Project { get; }

    /// <summary>The agent's environment variables. A null value is not set.</summary>
    public Dictionary<string, string?> Variables { get; }

    /// <summary>Maps the agent's command line to that of a program that starts the agent.</summary>
    public Func<string[], string[]> Launcher { get; set; } = command => command;

    /// <summary>Whether Codex and Gemini CLI choose their model, as Claude Code always does. The others have no default for a custom provider.</summary>
    public bool UsesDefaultModel { get; set; }

    /// <summary>Maps the scripted model's URL to the URL that the agent calls.</summary>
    public Func<string, Task<string>> Gateway { get; set; } = Task.FromResult;

    /// <summary>The key that the agent sends with its model requests.</summary>
    public string ApiKey { get; set; } = "scripted";

    /// <summary>Installs the agents if needed and creates an empty home and project. Skips the test if the agents cannot be installed.</summary>
    public static async Task<CodingAgent> CreateAsync(CodingAgentKind kind)
    {
        var reason = await NpmFolder.InstallAsync(Folder);
        Skip.If(reason is not null, reason);
        return new CodingAgent(kind);
    }

    /// <summary>Runs the agent while the model plays a script.</summary>
    /// <param name="script">The model's responses, in order.</param>
    /// <param name="arguments">The agent's arguments, such as <c>-p PROMPT</c> or <c>exec --skip-git-repo-check PROMPT</c>.</param>
    /// <param name="input">The agent's standard input.</param>
    public async Task<CodingAgentResult> RunAsync(IReadOnlyList<ModelStep> script, IReadOnlyList<string> arguments, string input = "")
    {
        var (scriptFile, requestsFile) = (Path.Combine(_root, "script.json"), Path.Combine(_root, "requests.jsonl"));
        await File.WriteAllTextAsync(scriptFile, JsonSerializer.Serialize(script, JsonSerializerOptions.Web));
        await File.WriteAllTextAsync(requestsFile, "");
        using var deadline = new CancellationTokenSource(Timeout);
        using var model = Start(["node", Path.Combine(NpmFolder.PathOf(Folder), "model-server.mjs"), scriptFile, requestsFile], []);
        try
        {
            var url = await model.StandardOutput.ReadLineAsync(deadline.Token);
            if (url is null)
            {
                throw new InvalidOperationException($"The model server did not start: {await model.StandardError.ReadToEndAsync()}");
            }

            var result = await RunAtAsync(await Gateway(url), arguments, input);
            var requests = (await File.ReadAllLinesAsync(requestsFile)).Select(line => JsonNode.Parse(line)!).Where(request => (bool)request["isScripted"]!);
            return result with { Requests = [.. requests.Select(request => request["body"]!)] };
        }
        finally
        {
            model.Kill();
        }
    }

    /// <summary>Runs the agent against the model server at a URL without <c>/v1</c>. The result lists no requests.</summary>
    public async Task<CodingAgentResult> RunAtAsync(string url, IReadOnlyList<string> arguments, string input = "")
    {
        using var deadline = new CancellationTokenSource(Timeout);
        var (command, variables) = GetCommand(url);
        using var agent = Start(Launcher([.. command, .. arguments]), variables);
        await using var kill = deadline.Token.Register(() => agent.Kill(entireProcessTree: true));
        var (output, errors) = (agent.StandardOutput.ReadToEndAsync(deadline.Token), agent.StandardError.ReadToEndAsync(deadline.Token));
        await agent.StandardInput.WriteAsync(input);
        agent.StandardInput.Close();
        await agent.WaitForExitAsync();
        return new CodingAgentResult(agent.ExitCode, await output + await errors, []);
    }

    public void Dispose() => Directory.Delete(_root, recursive: true);

    /// <summary>Returns the command and the variables that connect the agent to the model. Configuration files are left to the test.</summary>
    private (string[] Command, Dictionary<string, string?> Variables) GetCommand(string url)
    {
        var modules = Path.Combine(NpmFolder.PathOf(Folder), "node_modules");
        return _kind switch
        {
            CodingAgentKind.ClaudeCode => (
                [Path.Combine(modules, "@anthropic-ai/claude-code-linux-x64/claude")],
                new()
                {
                    ["ANTHROPIC_BASE_URL"] = url,
                    ["ANTHROPIC_API_KEY"] = ApiKey,
                    // By default, a session starts without an MCP server that is slow to connect.
                    ["MCP_TIMEOUT"] = TimeoutMilliseconds,
                    ["MCP_CONNECT_TIMEOUT_MS"] = TimeoutMilliseconds,
                    ["CLAUDE_CODE_MCP_STARTUP_WAIT_MS"] = TimeoutMilliseconds,
                }
            ),
            CodingAgentKind.Codex => (
                [
                    Path.Combine(modules, "@openai/codex-linux-x64/vendor/x86_64-unknown-linux-musl/bin/codex"),
                    "--config=model_provider=scripted",
                    $$"""--config=model_providers.scripted={name="scripted",base_url="{{url}}/v1",request_max_retries=0,stream_max_retries=0}""",
                    .. UsesDefaultModel ? (string[])[] : ["--config=model=gpt-5.5"],
                    "--config=model_providers.scripted.env_key=OPENAI_API_KEY",
                    "--config=analytics.enabled=false",
                    "--config=check_for_update_on_startup=false",
                    "--config=features.plugins=false",
                ],
                new() { ["OPENAI_API_KEY"] = ApiKey }
            ),
            CodingAgentKind.Gemini => (
                ["node", Path.Combine(modules, "@google/gemini-cli/bundle/gemini.js")],
                new()
                {
                    ["GOOGLE_GEMINI_BASE_URL"] = url,
                    ["GEMINI_API_KEY"] = ApiKey,
                    ["GEMINI_MODEL"] = UsesDefaultModel ? null : "gemini-2.5-flash",
                    ["GEMINI_CLI_TRUST_WORKSPACE"] = "true",
                    ["GEMINI_CLI_NO_RELAUNCH"] = "true",
                }
            ),
            CodingAgentKind.Copilot => (
                [Path.Combine(modules, "@github/copilot-linux-x64/copilot")],
                new()
                {
                    ["COPILOT_PROVIDER_BASE_URL"] = $"{url}/v1",
                    ["COPILOT_PROVIDER_API_KEY"] = ApiKey,
                    ["COPILOT_MODEL"] = "scripted",
                    ["COPILOT_OFFLINE"] = "true",
                    ["COPILOT_AUTO_UPDATE"] = "false",
                }
            ),
            _ => (
                [Path.Combine(modules, "opencode-linux-x64-baseline/bin/opencode")],
                new()
                {
                    ["OPENCODE_CONFIG_CONTENT"] = $$"""
                    { "model": "scripted/model", "provider": { "scripted": {
                      "npm": "@ai-sdk/anthropic", "options": { "baseURL": "{{url}}/v1", "apiKey": "{{ApiKey}}" }, "models": { "model": {} } } } }
                    """,
                    ["OPENCODE_DISABLE_DEFAULT_PLUGINS"] = "1",
                    ["OPENCODE_DISABLE_LSP_DOWNLOAD"] = "1",
                    // Before opencode loads a plugin, it tries to install a package.
                    ["npm_config_offline"] = "true",
                }
            ),
        };
    }

    private Process Start(string[] command, Dictionary<string, string?> variables)
    {
        var start = new ProcessStartInfo(command[0], command[1..])
        {
            WorkingDirectory = Project,
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
            RedirectStandardError = true,
        };
        CommandLine.Shell.ClearEnvironment(start);
        foreach (var (name, value) in variables.Concat(Variables).Where(variable => variable.Value is not null))
        {
            start.Environment[name] = value;
        }

        return Process.Start(start)!;
    }
}

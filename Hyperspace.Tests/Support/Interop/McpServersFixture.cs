using System.Diagnostics;
using System.Text.Json;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Mcp;
using Hyperspace.Actors.Tools.Mcp.OAuth;
using Hyperspace.Actors.Tools.Mcp.Sandbox;
using Hyperspace.Actors.Tools.Registry;
using Hyperspace.Actors.Tools.Runners;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tools;
using Hyperspace.Tests.Loop;

namespace Hyperspace.Tests.Interop;

/// <summary>Installs the real MCP servers in <c>Interop/js/mcp</c> once per checkout. Tests are skipped if node is missing.</summary>
public sealed class McpServersFixture : IAsyncLifetime
{
    private string? _missing;

    public static string Folder => NpmFolder.PathOf("mcp");

    public async Task InitializeAsync() => _missing = await NpmFolder.InstallAsync("mcp");

    public Task DisposeAsync() => Task.CompletedTask;

    /// <summary>Returns a server spec that runs a script from the folder with node.</summary>
    internal McpServerSpec Node(string script, params string[] arguments)
    {
        Skip.If(_missing is not null, _missing);
        return new McpServerSpec("stdio://node", [Path.Combine(Folder, script), .. arguments], new Dictionary<string, string>());
    }

    internal McpServerSpec Everything() => Node("node_modules/@modelcontextprotocol/server-everything/dist/index.js", "stdio");

    internal McpServerSpec Filesystem(string folder) =>
        Node("node_modules/@modelcontextprotocol/server-filesystem/dist/index.js", folder) with
        {
            Sandbox = new SandboxSettings([folder], []),
        };

    /// <summary>Returns the spec of a server built on the Rust SDK. Its binary is installed for only one platform.</summary>
    internal McpServerSpec Cortex()
    {
        Skip.If(_missing is not null, _missing);
        var binary = Path.Combine(Folder, "node_modules/@temporal-cortex/cortex-mcp-linux-x64/bin/cortex-mcp");
        Skip.IfNot(File.Exists(binary), "The server has no binary for this platform.");
        return new McpServerSpec($"stdio://{binary}", [], new Dictionary<string, string> { ["HOME"] = Path.GetTempPath() });
    }

    /// <summary>Starts server-everything over HTTP and waits until it is listening. The transport can also be "sse", the HTTP transport of 2024.</summary>
    internal Task<HttpServer> StartHttpAsync(int? port = null, string transport = "streamableHttp") =>
        HttpServer.StartAsync(
            Node("node_modules/@modelcontextprotocol/server-everything/dist/index.js", transport),
            port ?? PaidPair.FreePort(),
            transport == "sse" ? "sse" : "mcp"
        );

    /// <summary>Starts modern-server.mjs over HTTP.</summary>
    internal Task<HttpServer> StartModernAsync(string legacy, string? token = null) =>
        HttpServer.StartAsync(Node("modern-server.mjs", "http", legacy), PaidPair.FreePort(), "mcp", token);

    /// <summary>Starts odd-server.mjs over HTTP.</summary>
    internal Task<HttpServer> StartOddAsync(params (string Name, string Value)[] settings) =>
        HttpServer.StartAsync(Node("odd-server.mjs") with { Env = settings.ToDictionary(s => s.Name, s => s.Value) }, PaidPair.FreePort(), "mcp");

    /// <summary>Starts account-server.mjs over HTTP, or returns null if node is missing.</summary>
    internal async Task<HttpServer?> StartAccountAsync() =>
        _missing is null ? await HttpServer.StartAsync(Node("account-server.mjs"), PaidPair.FreePort(), "mcp") : null;

    /// <summary>An HTTP server process that is killed on disposal.</summary>
    internal sealed class HttpServer(Process process, int port, string path) : IAsyncDisposable
    {
        public int Port => port;

        public McpServerSpec Spec => new($"http://127.0.0.1:{port}/{path}", [], new Dictionary<string, string>());

        public static async Task<HttpServer> StartAsync(McpServerSpec spec, int port, string path, string? token = null)
        {
            var start = new ProcessStartInfo("node", spec.Args) { RedirectStandardOutput = true, RedirectStandardError = true };
            start.Environment["PORT"] = port.ToString(System.Globalization.CultureInfo.InvariantCulture);
            start.Environment["TOKEN"] = token;
            foreach (var (name, value) in spec.Env)
            {
                start.Environment[name] = value;
            }

            var process = Process.Start(start)!;
            var listening = new TaskCompletionSource();
            process.OutputDataReceived += (_, line) => CheckListening(line.Data);
            process.ErrorDataReceived += (_, line) => CheckListening(line.Data);
            process.BeginOutputReadLine();
            process.BeginErrorReadLine();
            await listening.Task.WaitAsync(HangGuard.Timeout);
            return new HttpServer(process, port, path);

            void CheckListening(string? line)
            {
                if (
                    line?.Contains("listening", StringComparison.OrdinalIgnoreCase) == true
                    || line?.Contains("running on port", StringComparison.OrdinalIgnoreCase) == true
                )
                {
                    listening.TrySetResult();
                }
            }
        }

        public async ValueTask DisposeAsync()
        {
            process.Kill(entireProcessTree: true);
            await process.WaitForExitAsync();
            process.Dispose();
        }
    }
}

/// <summary>Drives the MCP bridge as the tool registry does: registers servers, tracks their tools and calls them.</summary>
internal sealed class McpBridge : IAsyncDisposable
{
    private readonly DirectoryInfo _data = Directory.CreateTempSubdirectory("hyperspace-bridge-");
    private readonly McpRunner _runner;

    public McpBridge(TimeProvider? time = null, McpLoginStore? logins = null)
    {
        Servers = new McpServerPool(time ?? TimeProvider.System, new McpSandbox(_data.FullName)) { Logins = logins };
        _runner = new McpRunner(Servers);
    }

    public McpServerPool Servers { get; }

    public ToolRegistryState State { get; private set; } = ToolRegistryState.Empty;

    /// <summary>Whether servers are registered as stateless, which allows several instances to run.</summary>
    public bool IsStateless { get; init; }

    public async Task<IReadOnlyList<string>> RegisterAsync(McpServerSpec spec, params string[] wanted)
    {
        using var timeout = new CancellationTokenSource(HangGuard.Timeout);
        Servers.Add(spec);
        var (connection, refusal) = await Servers.ListAsync(spec.Key, HangGuard.Timeout, timeout.Token);
        Assert.Null(refusal);
        var decision = State.Decide(
            new AttachMcpServer(spec, connection!.ServerName, [.. connection.Tools.Values], wanted.Length > 0 ? wanted : null, Amount.MicroUsdc(0), ["bridge"])
            {
                IsStateless = IsStateless,
                Audience = new(spec.IsPublic ? Audience.Public : null),
            }
        );
        Assert.Null(decision.Refusal);
        State = decision.Events.Aggregate(State, (state, evt) => state.Apply(evt));
        return decision.Names;
    }

    public async Task<ToolRunResult> CallAsync(string name, object? parameters = null, TimeSpan? timeout = null)
    {
        using var deadline = new CancellationTokenSource(timeout ?? HangGuard.Timeout);
        return await CallAsync(name, parameters, deadline.Token);
    }

    public Task<ToolRunResult> CallAsync(string name, object? parameters, CancellationToken cancellationToken)
    {
        var tool = State.Tools[name];
        return _runner.RunAsync(tool.Definition, tool.Provider.Configuration, JsonSerializer.Serialize(parameters ?? new { }), cancellationToken);
    }

    /// <summary>Returns the refusal that a call to an unavailable server gets.</summary>
    public ValueTask<Refusal?> PrepareAsync(McpServerSpec spec) =>
        _runner.PrepareAsync(new ToolDefinition("t", "", [], "{}", Amount.MicroUsdc(0)), new McpToolConfiguration(spec.Key, "t", "").ToString(), null, default);

    /// <summary>Calls a tool for a stranger, or for the owner if the buyer is null, after the check that precedes a payment.</summary>
    public async Task<ToolRunResult> SellAsync(string name, string? buyer, string parameters = "{}", Action<ToolProgress>? onProgress = null)
    {
        using var deadline = new CancellationTokenSource(HangGuard.Timeout);
        var (definition, configuration) = (State.Tools[name].Definition, State.Tools[name].Provider.Configuration);
        var call = buyer is null ? null : new PricedCall(new CallKey(buyer, "request"), ToolPrice.From(definition)) { OnProgress = onProgress };
        return await _runner.PrepareAsync(definition, configuration, buyer, deadline.Token) is { } refusal
            ? ToolRunResult.Failure(refusal.Code, $"Unpaid: {refusal.Message}")
            : await _runner.RunAsync(definition, configuration, parameters, call, deadline.Token);
    }

    public async Task<int?> ProcessOf(McpServerSpec spec) =>
        (await Servers.Find(spec.Key)!.ConnectAsync(HangGuard.Timeout, ignoreBackoff: false, CancellationToken.None)).Connection?.ProcessId;

    public async ValueTask DisposeAsync()
    {
        await Servers.DisposeAsync();
        _data.Delete(recursive: true);
    }
}

using System.Text.Json.Nodes;
using Hyperspace.Actors.Tools.Mcp.Sandbox;
using Hyperspace.Benchmarks.Loop;
using Hyperspace.Tests;

namespace Hyperspace.Benchmarks.Speed;

/// <summary>A provider and a caller in separate processes, and the session that the caller uses.</summary>
internal sealed class PeerPair : IAsyncDisposable
{
    /// <summary>The number of calls after which a new session begins. A session stores at most 10,000 steps.</summary>
    public const int CallsPerSession = 9_000;

    private readonly DirectoryInfo _directory;
    private readonly ChildPeerOptions _callerOptions;
    private readonly HttpClient _http = new();
    private string _session = "";
    private int _calls;

    private PeerPair(DirectoryInfo directory, ChildPeer provider, ChildPeer caller, ChildPeerOptions callerOptions) =>
        (_directory, Provider, Caller, _callerOptions) = (directory, provider, caller, callerOptions);

    public ChildPeer Provider { get; }

    public ChildPeer Caller { get; private set; }

    /// <param name="cancellationToken">Cancels the startup.</param>
    /// <param name="environment">The environment variables for both processes.</param>
    /// <param name="program">The program of another build, or null for the current build.</param>
    public static async Task<PeerPair> StartAsync(
        CancellationToken cancellationToken,
        IReadOnlyDictionary<string, string>? environment = null,
        string? program = null
    )
    {
        var directory = Directory.CreateTempSubdirectory("hyperspace-speed-");
        ChildPeerOptions Options(string name, string? bootstrap) =>
            new(name, Path.Combine(directory.FullName, name), bootstrap) { Environment = environment ?? new Dictionary<string, string>(), Program = program };
        var provider = await ChildPeer.StartAsync(Options("provider", null), cancellationToken);
        var callerOptions = Options("caller", provider.Listen);
        var pair = new PeerPair(directory, provider, await ChildPeer.StartAsync(callerOptions, cancellationToken), callerOptions);
        await BenchmarkCircle.FormAsync(provider.Api, pair.Caller.Api);
        pair._session = await LoopScenario.BeginSessionAsync(pair.Caller, cancellationToken);
        return pair;
    }

    /// <summary>Restarts the caller with its existing data directory.</summary>
    public async Task RestartCallerAsync(CancellationToken cancellationToken)
    {
        await Caller.DisposeAsync();
        Caller = await ChildPeer.StartAsync(_callerOptions, cancellationToken);
    }

    /// <summary>Sends the cheapest possible request to the caller, which involves only HTTP.</summary>
    public Task CheckReadyAsync(CancellationToken cancellationToken) => _http.GetStringAsync(new Uri(Caller.ApiUrl, "readyz"), cancellationToken);

    /// <summary>Sends the cheapest request that reaches the session. It involves JSON-RPC and an actor, but no journal or tool.</summary>
    public Task CheckGuardAsync(CancellationToken cancellationToken)
    {
        var check = new JsonObject
        {
            ["sessionId"] = _session,
            ["operation"] = "nothing",
            ["estimatedCost"] = 0,
        };
        return Caller.Api.CallAsync("guard.check", check, cancellationToken);
    }

    /// <summary>Registers a tool that searches one page on either peer, and waits until the caller has discovered it.</summary>
    public async Task<string> RegisterSearchAsync(ChildPeer peer, CancellationToken cancellationToken, decimal price = 0)
    {
        var documents = _directory.CreateSubdirectory("documents").FullName;
        await File.WriteAllTextAsync(Path.Combine(documents, "page.md"), "# Page\n\nA quick brown fox jumps over the lazy dog.\n", cancellationToken);
        var tool = await LoopScenario.RegisterAsync(peer, peer.Name + (price == 0 ? "-search" : "-paid"), documents, price, cancellationToken);
        await LoopScenario.DiscoverAsync(Caller, tool, cancellationToken);
        return tool;
    }

    /// <summary>Registers the echo server on either peer, and waits until the caller has discovered its tool.</summary>
    public async Task<string> RegisterEchoAsync(ChildPeer peer, CancellationToken cancellationToken)
    {
        var registration = new JsonObject
        {
            ["url"] = "stdio://dotnet",
            ["args"] = new JsonArray([.. ServerProcess.GetArguments(EchoServer.Name).Select(argument => JsonValue.Create(argument))]),
            ["env"] = new JsonObject(ServerProcess.Environment.Select(v => KeyValuePair.Create(v.Key, (JsonNode?)v.Value))),
            ["tools"] = new JsonArray(EchoServer.Name),
            ["stateless"] = true,
            ["audience"] = "public",
            ["noSandbox"] = SandboxNetwork.UnavailableReason is not null,
        };
        var registered = await peer.Api.CallAsync("bridge.registerMCPServer", registration, cancellationToken);
        var tool = registered!["toolIds"]![0]!.GetValue<string>();
        await LoopScenario.DiscoverAsync(Caller, tool, cancellationToken);
        return tool;
    }

    /// <summary>Calls a tool and returns its result. Optionally sends an idempotency key, as the SDKs do.</summary>
    /// <exception cref="InvalidOperationException">The tool failed.</exception>
    public async Task<string> CallAsync(string tool, JsonObject parameters, CancellationToken cancellationToken, bool hasKey = false)
    {
        if (++_calls % CallsPerSession == 0)
        {
            _session = await LoopScenario.BeginSessionAsync(Caller, cancellationToken);
        }

        var call = new JsonObject
        {
            ["toolId"] = tool,
            ["params"] = parameters,
            ["sessionId"] = _session,
        };
        if (hasKey)
        {
            call["idempotencyKey"] = $"call-{_calls}";
        }

        var result = (await Caller.Api.CallAsync("tool.invoke", call, cancellationToken))!;
        return result["ok"]!.GetValue<bool>() ? result["content"]!.GetValue<string>() : throw new InvalidOperationException(result.ToJsonString());
    }

    public async ValueTask DisposeAsync()
    {
        _http.Dispose();
        await Caller.DisposeAsync();
        await Provider.DisposeAsync();
        _directory.Delete(recursive: true);
    }
}

using System.Text.Json.Nodes;
using Hyperspace.Benchmarks.Loop;
using Hyperspace.Host.Cli.Demo;

namespace Hyperspace.Benchmarks.Speed;

/// <summary>Two peers in processes of their own, of which one calls, and the session that it calls in.</summary>
internal sealed class PeerPair : IAsyncDisposable
{
    /// <summary>Calls before the next session begins: a session keeps 10,000 steps.</summary>
    public const int CallsInSession = 9_000;

    private readonly DirectoryInfo _directory;
    private readonly ChildPeerOptions _ofCaller;
    private readonly HttpClient _http = new();
    private string _session = "";
    private int _calls;

    private PeerPair(DirectoryInfo directory, ChildPeer provider, ChildPeer caller, ChildPeerOptions ofCaller) =>
        (_directory, Provider, Caller, _ofCaller) = (directory, provider, caller, ofCaller);

    public ChildPeer Provider { get; }

    public ChildPeer Caller { get; private set; }

    /// <param name="cancellationToken">Gives up.</param>
    /// <param name="environment">Variables of both processes.</param>
    public static async Task<PeerPair> StartAsync(CancellationToken cancellationToken, IReadOnlyDictionary<string, string>? environment = null)
    {
        var directory = Directory.CreateTempSubdirectory("hyperspace-speed-");
        ChildPeerOptions Options(string name, string? bootstrap) =>
            new(name, Path.Combine(directory.FullName, name), bootstrap) { Environment = environment ?? new Dictionary<string, string>() };
        var provider = await ChildPeer.StartAsync(Options("provider", null), cancellationToken);
        var ofCaller = Options("caller", provider.Listen);
        var pair = new PeerPair(directory, provider, await ChildPeer.StartAsync(ofCaller, cancellationToken), ofCaller);
        pair._session = await LoopScenario.BeginAsync(pair.Caller, cancellationToken);
        return pair;
    }

    /// <summary>Stops the caller, and starts it again with what it has kept.</summary>
    public async Task RestartCallerAsync(CancellationToken cancellationToken)
    {
        await Caller.DisposeAsync();
        Caller = await ChildPeer.StartAsync(_ofCaller, cancellationToken);
    }

    /// <summary>The least that an agent can ask of the caller: HTTP, and nothing behind it.</summary>
    public Task AskIfReadyAsync(CancellationToken cancellationToken) => _http.GetStringAsync(new Uri(Caller.ApiUrl, "readyz"), cancellationToken);

    /// <summary>The least that asks the session: JSON-RPC and an actor, but no journal and no tool.</summary>
    public Task AskGuardAsync(CancellationToken cancellationToken)
    {
        var check = new JsonObject
        {
            ["sessionId"] = _session,
            ["operation"] = "nothing",
            ["estimatedCost"] = 0,
        };
        return Caller.Api.CallAsync("guard.check", check, cancellationToken);
    }

    /// <summary>Registers a tool that searches one page, at either peer; the caller can call it then.</summary>
    public async Task<string> RegisterSearchAsync(ChildPeer peer, CancellationToken cancellationToken, decimal price = 0)
    {
        var documents = _directory.CreateSubdirectory("documents").FullName;
        await File.WriteAllTextAsync(Path.Combine(documents, "page.md"), "# Page\n\nA quick brown fox jumps over the lazy dog.\n", cancellationToken);
        var tool = await LoopScenario.RegisterAsync(peer, peer.Name + (price == 0 ? "-search" : "-paid"), documents, price, cancellationToken);
        await LoopScenario.DiscoverAsync(Caller, tool, cancellationToken);
        return tool;
    }

    /// <summary>Registers the echo server, at either peer; the caller can call it then.</summary>
    public async Task<string> RegisterEchoAsync(ChildPeer peer, CancellationToken cancellationToken)
    {
        var registration = new JsonObject
        {
            ["url"] = "stdio://dotnet",
            ["args"] = new JsonArray([.. ServerProcess.Arguments(EchoServer.Name).Select(argument => JsonValue.Create(argument))]),
            ["env"] = new JsonObject(ServerProcess.Environment.Select(v => KeyValuePair.Create(v.Key, (JsonNode?)v.Value))),
            ["tools"] = new JsonArray(EchoServer.Name),
        };
        var registered = await peer.Api.CallAsync("bridge.registerMCPServer", registration, cancellationToken);
        var tool = registered!["toolIds"]![0]!.GetValue<string>();
        await LoopScenario.DiscoverAsync(Caller, tool, cancellationToken);
        return tool;
    }

    /// <summary>Calls a tool and gives its answer; with an idempotency key as the SDKs do.</summary>
    /// <exception cref="InvalidOperationException">The tool failed.</exception>
    public async Task<string> CallAsync(string tool, JsonObject parameters, CancellationToken cancellationToken, bool hasKey = false)
    {
        if (++_calls % CallsInSession == 0)
        {
            _session = await LoopScenario.BeginAsync(Caller, cancellationToken);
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

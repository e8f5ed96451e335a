using System.Diagnostics;
using System.Text.Json.Nodes;
using Hyperspace.Benchmarks.Loop;
using Hyperspace.Tests;

namespace Hyperspace.Benchmarks.Telemetry;

/// <summary>Two peers with the same environment variables and the same tool, and an agent that calls through one of them.</summary>
internal sealed class TelemetryPeerPair : IAsyncDisposable
{
    private const int CallsPerSession = 500;
    private readonly ChildPeer _provider;
    private readonly ChildPeer _caller;
    private string _remote = "";
    private string _local = "";
    private string _session = "";
    private int _calls;

    private TelemetryPeerPair(string name, ChildPeer provider, ChildPeer caller) => (Name, _provider, _caller) = (name, provider, caller);

    /// <summary>The label that identifies the pair's configuration.</summary>
    public string Name { get; }

    /// <summary>The total CPU time of both peers.</summary>
    public TimeSpan CpuTime => GetCpuTime(_provider) + GetCpuTime(_caller);

    public static async Task<TelemetryPeerPair> StartAsync(
        string name,
        DirectoryInfo directory,
        Dictionary<string, string> environment,
        string? program,
        CancellationToken cancellationToken
    )
    {
        var pairDirectory = directory.CreateSubdirectory(name);
        var documents = pairDirectory.CreateSubdirectory("documents").FullName;
        await File.WriteAllTextAsync(Path.Combine(documents, "page.md"), "# Page\n\nA quick brown fox.\n", cancellationToken);
        var provider = await StartAsync("provider", null);
        var caller = await StartAsync("caller", provider.Listen);
        await BenchmarkCircle.FormAsync(provider.Api, caller.Api);
        return new TelemetryPeerPair(name, provider, caller)
        {
            _remote = await RegisterAsync(provider, documents, cancellationToken),
            _local = await RegisterAsync(caller, documents, cancellationToken),
        };

        Task<ChildPeer> StartAsync(string peer, string? bootstrap) =>
            ChildPeer.StartAsync(
                new ChildPeerOptions(peer, Path.Combine(pairDirectory.FullName, peer), bootstrap) { Environment = environment, Program = program },
                cancellationToken
            );
    }

    /// <summary>Calls the local or the remote tool and returns the latency.</summary>
    public async Task<TimeSpan> CallAsync(bool isRemote, CancellationToken cancellationToken)
    {
        if (_calls++ % CallsPerSession == 0)
        {
            var budget = new JsonObject { ["budget"] = new JsonObject { ["max"] = 1 } };
            _session = (await _caller.Api.CallAsync("state.begin", budget, cancellationToken))!["id"]!.GetValue<string>();
        }

        var parameters = new JsonObject
        {
            ["toolId"] = isRemote ? _remote : _local,
            ["params"] = new JsonObject { ["query"] = "fox" },
            ["sessionId"] = _session,
        };
        var start = Stopwatch.GetTimestamp();
        var result = await _caller.Api.CallAsync("tool.invoke", parameters, cancellationToken);
        var elapsed = Stopwatch.GetElapsedTime(start);
        return result!["ok"]!.GetValue<bool>() ? elapsed : throw new InvalidOperationException($"The call failed: {result.ToJsonString()}");
    }

    public async ValueTask DisposeAsync()
    {
        await _caller.DisposeAsync();
        await _provider.DisposeAsync();
    }

    private static TimeSpan GetCpuTime(ChildPeer peer)
    {
        using var process = Process.GetProcessById(peer.ProcessId);
        return process.TotalProcessorTime;
    }

    private static async Task<string> RegisterAsync(ChildPeer peer, string folder, CancellationToken cancellationToken)
    {
        var registered = await peer.Api.CallAsync(
            "tool.register",
            new JsonObject
            {
                ["name"] = "search",
                ["description"] = "Full-text search.",
                ["inputSchema"] = new JsonObject { ["type"] = "object" },
                ["provider"] = new JsonObject
                {
                    ["type"] = "builtin",
                    ["tool"] = "docs-search",
                    ["folder"] = folder,
                },
                ["audience"] = "public",
            },
            cancellationToken
        );
        return registered!["toolId"]!.GetValue<string>();
    }
}

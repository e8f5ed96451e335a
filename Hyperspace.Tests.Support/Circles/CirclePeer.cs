using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Transport;
using Hyperspace.Host.Api;
using Hyperspace.Host.Common.Logging;
using Hyperspace.Host.Process;
using Hyperspace.Libp2p;
using Microsoft.Extensions.DependencyInjection;

namespace Hyperspace.Tests.Circles;

/// <summary>An in-process peer with default settings that can be restarted, and that records everything that it receives from other peers.</summary>
internal sealed class CirclePeer(string name, Func<PeerOptions, PeerOptions>? configure = null) : IAsyncDisposable
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("hyperspace-circle-");
    private PeerProcess? _process;

    public PeerProcess Process => _process!;

    public ApiClient Api { get; private set; } = null!;

    public string Id { get; private set; } = "";

    public string DataDirectory => _directory.FullName;

    public NetworkMode Network { get; init; }

    /// <summary>The peer's clock, or null for the system clock.</summary>
    public TimeProvider? Time { get; init; }

    public Wiretap Wiretap { get; } = new();

    public static async Task<CirclePeer> StartAsync(string name)
    {
        var peer = new CirclePeer(name);
        await peer.StartAsync();
        return peer;
    }

    /// <summary>Starts the peer on a new port.</summary>
    public async Task StartAsync()
    {
        var options = new PeerOptions
        {
            DataDirectory = _directory.FullName,
            DisplayName = name,
            Network = Network,
            LocalTools = new LocalToolOptions(),
        };
        _process = await PeerProcess.StartAsync(
            configure?.Invoke(options) ?? options,
            apiPort: 0,
            LogSettings.FromEnvironment(),
            CancellationToken.None,
            configureServices: services =>
            {
                services.AddSingleton<ISwitch>(s => Wiretap.Wrap(s.GetRequiredService<NeighborSwitch>()));
                if (Time is not null)
                {
                    services.AddSingleton(Time);
                }
            }
        );
        (Id, Api) = (_process.PeerId, ApiClient.ForDataDirectory(_directory.FullName));
    }

    public async Task StopAsync()
    {
        if (Interlocked.Exchange(ref _process, null) is { } process)
        {
            Api.Dispose();
            await process.DisposeAsync();
        }
    }

    public T Get<T>()
        where T : notnull => Process.Services.GetRequiredService<T>();

    public async Task<JsonNode> CallAsync(string method, object? parameters = null) =>
        (await Api.CallAsync(method, JsonSerializer.SerializeToNode(parameters)?.AsObject()))!;

    public Task ConnectAsync(CirclePeer other) => CallAsync("node.connect", new { multiaddr = other.Process.Listen[0] });

    public async ValueTask DisposeAsync()
    {
        await StopAsync();
        _directory.Delete(recursive: true);
    }
}

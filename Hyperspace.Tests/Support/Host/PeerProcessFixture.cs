using System.Net.Http.Headers;
using System.Net.Http.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Host.Common.Logging;
using Hyperspace.Host.Process;
using Hyperspace.Libp2p.Multiformats;
using Microsoft.Extensions.DependencyInjection;

namespace Hyperspace.Tests.Host;

/// <summary>A complete in-process peer with its own data directory and a local API on a free port.</summary>
public sealed class PeerProcessFixture : IAsyncLifetime
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("hyperspace-peer-");
    private PeerProcess _peer = null!;

    /// <summary>The maximum credit that the peer extends to a payer, in micro-units.</summary>
    public ulong MaxCreditMicro { get; init; } = 10_000_000;

    /// <summary>Changes the peer's default options before it starts.</summary>
    public Func<PeerOptions, PeerOptions>? Configure { get; init; }

    /// <summary>Adds services before the peer starts.</summary>
    public Action<IServiceCollection>? ConfigureServices { get; init; }

    public HttpClient Http { get; } = new();

    public string DataDirectory => _directory.FullName;

    public Uri Api => _peer.Api;

    public string Token { get; private set; } = "";

    public string PeerId => _peer.PeerId;

    public Multiaddr Address => Multiaddr.Parse(_peer.Listen[0]);

    internal IReadOnlyCollection<Hyperspace.Host.Api.JsonRpc.ApiMethod> Methods => _peer.Methods;

    internal IServiceProvider Services => _peer.Services;

    public async Task InitializeAsync()
    {
        var options = new PeerOptions { DataDirectory = _directory.FullName, MaxCreditMicro = MaxCreditMicro };
        _peer = await PeerProcess.StartAsync(
            Configure?.Invoke(options) ?? options,
            apiPort: 0,
            LogSettings.FromEnvironment(),
            CancellationToken.None,
            configureServices: ConfigureServices
        );
        Token = await File.ReadAllTextAsync(_peer.TokenFile);
        Http.BaseAddress = _peer.Api;
        Http.DefaultRequestHeaders.Authorization = new AuthenticationHeaderValue("Bearer", Token);
    }

    public async Task DisposeAsync()
    {
        Http.Dispose();
        await _peer.DisposeAsync();
        _directory.Delete(recursive: true);
    }

    /// <summary>Calls an API method and validates the result against its documented record.</summary>
    public async Task<JsonNode> CallAsync(string method, JsonObject? parameters = null)
    {
        using var response = await Http.PostAsJsonAsync(
            "rpc",
            new JsonObject
            {
                ["jsonrpc"] = "2.0",
                ["id"] = 1,
                ["method"] = method,
                ["params"] = parameters ?? [],
            }
        );
        response.EnsureSuccessStatusCode();
        var reply = JsonNode.Parse(await response.Content.ReadAsStringAsync())!;
        if (reply["result"] is { } result)
        {
            ApiResultContract.Check(Methods.Single(m => m.Name == method).Result, result);
        }

        return reply;
    }
}

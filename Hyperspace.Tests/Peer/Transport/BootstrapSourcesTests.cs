using System.Collections.Concurrent;
using System.Text.Json;
using Hyperspace.Actors.Network.Transport;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Host.Api.Health;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Libp2p.ContentRouting;
using Hyperspace.Libp2p.Kademlia;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Rendezvous;
using Hyperspace.Libp2p.Switch;
using Hyperspace.Tests.Libp2p.Switch;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests.Transport;

/// <summary>Tests the first contact with a DHT whose bootstrap nodes are gone. Every source and server is on loopback.</summary>
public sealed class BootstrapSourcesTests : IAsyncLifetime
{
    private const string Id = "12D3KooWEGiCKVJDBPRtN8PEPQnQ1Nq6GLbxFcaJxZV8KzCeSvHH";
    private const string Closest = "routing/v1/dht/closest/peers";
    private const string Providers = "routing/v1/providers";
    private static readonly Multiaddr Dead = Multiaddr.Parse($"/ip4/127.0.0.1/tcp/1/p2p/{Id}");

    private readonly Stack<IAsyncDisposable> _running = [];
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("hyperspace-sources-");
    private readonly ConcurrentDictionary<string, Func<HttpContext, Task<IResult>>> _routes = [];
    private readonly ConcurrentQueue<string> _requests = [];
    private readonly FakeTimeProvider _time = new();
    private TestSwitch _server = null!;
    private string _site = "";

    public async Task InitializeAsync()
    {
        _server = Own(await TestSwitch.StartAsync());
        Own(new KademliaService(_server.Switch, new KademliaOptions { ProtocolId = RendezvousOptions.DhtProtocol }));
        var site = await LoopbackSite.StartAsync(site => site.MapGet("/{**path}", (string path, HttpContext context) =>
            {
                _requests.Enqueue(path);
                return _routes.FirstOrDefault(route => path.StartsWith(route.Key, StringComparison.Ordinal)).Value?.Invoke(context)
                    ?? Task.FromResult(Results.NotFound());
            }));
        _site = Own(site).Urls.First();
    }

    public async Task DisposeAsync()
    {
        while (_running.TryPop(out var item))
        {
            await item.DisposeAsync();
        }

        _directory.Delete(recursive: true);
    }

    [Theory]
    [InlineData("autoconf.json")]
    [InlineData($"router/{Closest}")]
    [InlineData($"router/{Providers}")]
    [InlineData($"indexer/{Providers}")]
    [InlineData($"successor/{Closest}")]
    public async Task Peer_joins_through_any_single_source(string path)
    {
        object[] records =
        [
            new
            {
                Schema = "peer",
                ID = $"{_server.PeerId}",
                Addrs = new[] { "/unknown/1", $"{_server.Address.WithoutPeer()}" },
            },
        ];
        Serve(path, path.EndsWith(Closest, StringComparison.Ordinal) ? new { Peers = records } : new { Providers = records });
        Serve("autoconf.json", AutoConf(path == "autoconf.json" ? [$"{_server.Address}"] : [$"{Dead}"], $"{_site}/successor"));

        var peer = await StartPeerAsync(Dead);

        await peer.UntilIdentifiedAsync(_server.PeerId);
        await WaitForResultAsync(peer, succeeded: true);
        Assert.DoesNotContain(_requests, request => request.Contains($"{peer.PeerId}", StringComparison.Ordinal));
    }

    [Fact]
    public async Task Peer_joins_through_a_listed_dnsaddr_name_while_a_router_hangs()
    {
        _routes["router"] = async context =>
        {
            await Task.Delay(Timeout.Infinite, context.RequestAborted).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            return Results.NotFound();
        };
        Serve("autoconf.json", AutoConf([$"/dnsaddr/new.test/p2p/{_server.PeerId}"]));

        var peer = await StartPeerAsync(Dead);

        await WaitForResultAsync(peer, succeeded: true);
    }

    [Fact]
    public async Task Public_source_cannot_point_at_this_machine_through_a_name()
    {
        var peer = Own(await StartSwitchAsync());
        var listed = new PeerAddresses(_server.PeerId, [Multiaddr.Parse("/dnsaddr/new.test"), _server.Address.WithoutPeer()]);
        Own(new RendezvousService(peer.Switch, new() { Bootstrap = [], Fallback = new PublicSource(listed) })).Start();

        await WaitForResultAsync(peer, succeeded: false);

        Assert.Empty(_server.Switch.ConnectedPeers);
    }

    [Fact]
    public async Task No_source_is_asked_while_a_bootstrap_node_responds()
    {
        var peer = await StartPeerAsync(_server.Address);
        await WaitForResultAsync(peer, succeeded: true);
        Assert.Empty(_requests);
    }

    [Fact]
    public async Task Failure_of_every_source_is_reported_with_the_other_ways_to_join()
    {
        _routes["autoconf.json"] = _ => Task.FromResult(Results.Text("<html>\e[2J"));
        Serve("indexer", new { Providers = Array.Empty<object>(), Padding = new string(' ', BootstrapSources.MaxResponseBytes) });
        var peer = await StartPeerAsync(Dead);
        await WaitForResultAsync(peer, succeeded: false);
        ConnectivityResult[] failedDns = [new(ConnectivityStep.Dns, false, "cannot resolve"), .. peer.Switch.Connectivity.Results];

        foreach (var steps in (IReadOnlyList<ConnectivityResult>[])[peer.Switch.Connectivity.Results, failedDns])
        {
            var advice = new ConnectivityAdvice(steps, []);
            var failure = advice.JoinFailure!;
            Assert.EndsWith(
                "no other source helped: 127.0.0.1 returned an invalid list, 127.0.0.1 returned status 404, 127.0.0.1 returned an invalid list).",
                ConnectivityAdvice.GetProblem(failure),
                StringComparison.Ordinal
            );
            Assert.Matches("ticket.*hyperspace connect.*HYPERSPACE_PUBLIC_BOOTSTRAP.*local network", advice.GetRemedy(failure.Step));
            Assert.True(NetworkText.IsJoinFailure(Findings.Broken(ConnectivityAdvice.GetName(failure.Step), "", "")));
        }
    }

    [Fact]
    public async Task Responses_are_cached_and_the_list_outlasts_its_server_and_a_restart()
    {
        Serve("autoconf.json", AutoConf([$"{_server.Address}"]));
        _routes["router"] = _routes["indexer"] = context =>
        {
            context.Response.Headers.RetryAfter = "600";
            return Task.FromResult(Results.StatusCode(429));
        };
        var sources = CreateSources();
        Assert.Single(await FindAsync(sources));
        _time.Advance(TimeSpan.FromMinutes(9));
        Assert.Single(await FindAsync(sources));
        Assert.Equal(3, _requests.Count);

        Serve("autoconf.json", new { AutoConfSchema = 2 });
        Assert.Equal(_server.PeerId, Assert.Single(await FindAsync(CreateSources())).Peer);
    }

    [Fact]
    public void Untrusted_list_yields_only_public_dialable_entries_within_the_limits()
    {
        string[] hosts = ["/ip4/127.0.0.1/tcp/1", "/ip4/192.168.1.1/tcp/1", "/dns4/localhost/tcp/1", "/dns4/a.test/udp/1/quic-v1", "/nonsense"];
        string[] addresses =
        [
            .. hosts.Select(host => $"{host}/p2p/{Id}"),
            "/dns4/a.test/tcp/1",
            .. Enumerable.Range(1, 99).Select(port => $"/dns4/a.test/tcp/{port}/p2p/{Id}"),
        ];
        string[] routers = ["http://a.test", "https://u:p@a.test", "file:///a", "https://b.test", "https://c.test", "https://d.test"];

        var document = BootstrapDocuments.ReadAutoConf(JsonSerializer.SerializeToUtf8Bytes(AutoConf(addresses, routers)), AddressScope.Public)!;

        Assert.Equal(Enumerable.Range(1, 4).Select(port => $"/dns4/a.test/tcp/{port}"), Assert.Single(document.Peers).Addresses.Select(a => $"{a}"));
        Assert.Equal(["b.test", "c.test"], document.Routers.Select(router => router.Host));
    }

    [Theory]
    [InlineData("""{"Peers":[null,1,{"ID":7},{"ID":"x","Addrs":[null,{},"/ip4/127.0.0.1/tcp/1"]}],"Providers":null}""")]
    [InlineData("""{"AutoConfSchema":1,"SystemRegistry":[],"DelegatedEndpoints":{"https://a.test":7}}""")]
    [InlineData("[]")]
    public void Malformed_document_yields_no_peer(string text)
    {
        var json = System.Text.Encoding.UTF8.GetBytes(text);
        Assert.Empty(BootstrapDocuments.ReadRouting(json, AddressScope.Loopback)?.Peers ?? []);
        Assert.Empty(BootstrapDocuments.ReadAutoConf(json, AddressScope.Loopback)?.Peers ?? []);
    }

    [Fact]
    public void Sources_exist_only_for_a_joining_peer_without_its_own_list()
    {
        var joining = new PeerOptions
        {
            DataDirectory = "unused",
            Network = NetworkMode.Public,
            Listen = [Multiaddr.Parse("/ip4/0.0.0.0/tcp/0")],
        };
        PeerOptions[] options =
        [
            joining,
            joining with
            {
                Network = NetworkMode.Off,
            },
            joining with
            {
                PublicBootstrap = [Dead],
            },
            joining with
            {
                Listen = [Dead.WithoutPeer()],
            },
        ];
        Assert.Equal([true, false, false, false], options.Select(o => BootstrapSources.For(o, _time, NullLogger.Instance) is not null));
    }

    private static object AutoConf(string[] bootstrap, params string[] routers) =>
        new
        {
            AutoConfVersion = 2025072901,
            AutoConfSchema = 1,
            SystemRegistry = new { AminoDHT = new { NativeConfig = new { Bootstrap = bootstrap } } },
            DelegatedEndpoints = routers.ToDictionary(router => router, _ => new { Systems = new[] { "AminoDHT" } }),
        };

    private static async Task<List<PeerAddresses>> FindAsync(BootstrapSources sources)
    {
        var found = new ConcurrentQueue<IReadOnlyList<PeerAddresses>>();
        await sources.FindAsync(peers => Task.Run(() => found.Enqueue(peers)), CancellationToken.None);
        return [.. found.SelectMany(peers => peers)];
    }

    private static Task WaitForResultAsync(TestSwitch peer, bool succeeded) =>
        Eventually.TrueAsync(() => peer.Switch.Connectivity.Find(ConnectivityStep.Bootstrap)?.Succeeded == succeeded);

    private void Serve(string path, object json) => _routes[path] = _ => Task.FromResult(Results.Text(JsonSerializer.Serialize(json), "application/json"));

    private BootstrapSources CreateSources() =>
        new(_directory.FullName, _time, NullLogger.Instance)
        {
            AutoConf = new($"{_site}/autoconf.json"),
            Routers = [new($"{_site}/router")],
            Indexers = [new($"{_site}/indexer")],
            Distance = AddressScope.Loopback,
        };

    private Task<TestSwitch> StartSwitchAsync() =>
        TestSwitch.StartAsync(options => options with { LookUpTxt = (_, _) => Task.FromResult<IReadOnlyList<string>>([$"dnsaddr={_server.Address}"]) });

    private async Task<TestSwitch> StartPeerAsync(Multiaddr bootstrap)
    {
        var peer = Own(await StartSwitchAsync());
        Own(new RendezvousService(peer.Switch, new() { Bootstrap = [bootstrap], Fallback = CreateSources() })).Start();
        return peer;
    }

    private T Own<T>(T item)
        where T : IAsyncDisposable
    {
        _running.Push(item);
        return item;
    }

    private sealed class PublicSource(PeerAddresses listed) : IBootstrapFallback
    {
        public AddressScope Distance => AddressScope.Public;

        public async Task<string> FindAsync(Func<IReadOnlyList<PeerAddresses>, Task> dial, CancellationToken cancellationToken)
        {
            await dial([listed]);
            return "listed";
        }
    }
}

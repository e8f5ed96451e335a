using System.Net.Http.Json;
using System.Reflection;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization;
using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Network.Transport;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Tools.Runners;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Host.Api;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Cli.Backups;
using Hyperspace.Host.Common;
using Hyperspace.Host.Common.Configuration;
using Hyperspace.Host.Common.Logging;
using Hyperspace.Host.Process;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Keys;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Ping;
using Hyperspace.Libp2p.Relay;
using Hyperspace.Libp2p.Rpc;
using Hyperspace.Libp2p.Switch;
using Hyperspace.Libp2p.Traffic;
using Hyperspace.Tests.Circles;
using Hyperspace.Tests.Host;
using Hyperspace.Tests.Libp2p.Relay;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Tests.Network;

/// <summary>A machine in a <see cref="TestNetwork"/>. Its address, disk and clock outlive the <see cref="PeerProcess"/> that runs on it.</summary>
internal sealed class TestPeer
{
    // Akka's own threads would be invisible to ProcessIdleness.
    private const string PoolDispatchers = """
        akka.actor.internal-dispatcher { type = Dispatcher, executor = default-executor }
        akka.persistence.dispatchers {
          default-plugin-dispatcher { type = Dispatcher, executor = default-executor }
          default-replay-dispatcher { type = Dispatcher, executor = default-executor }
          default-stream-dispatcher { type = Dispatcher, executor = default-executor }
        }
        """;

    private static readonly JsonSerializerOptions RequestJson = new(ApiJson.Options) { DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull };

    private readonly Action<IServiceCollection>? _configureServices;
    private readonly Dictionary<Setting, string> _settings = [];
    private MemoryHttp _http = new();
    private PeerProcess? _process;

    public TestPeer(TestNetwork network, string name, int number, Action<IServiceCollection>? configureServices)
    {
        (Network, Name, Number, Clock, _configureServices) = (network, name, number, new PeerClock(network.Time), configureServices);
        ListenAddress = Multiaddr.Parse(network.UsesTcp ? "/ip4/127.0.0.1/tcp/0" : $"/ip4/127.0.1.{number}/tcp/{PeerOptions.DefaultPort}");
        Options = new PeerOptions
        {
            DataDirectory = Disk.Path,
            DisplayName = name,
            Listen = [ListenAddress],
            LocalTools = new LocalToolOptions(),
        };

        // Otherwise a round could end by itself between a test's payment and its call to ledger.closeRound.
        Options = network.Time is VirtualClock ? Options : Options with { SettlementPeriod = TestNetwork.UnbrokenPeriod };
    }

    public TestNetwork Network { get; }

    public string Name { get; }

    public int Number { get; }

    /// <summary>The options for the next start.</summary>
    public PeerOptions Options { get; set; }

    public Multiaddr ListenAddress { get; }

    public PeerClock Clock { get; }

    public TestDisk Disk { get; } = new();

    public string DataDirectory => Disk.Path;

    /// <summary>The bytes that this peer has received from other peers, over all its runs.</summary>
    public Wiretap Wiretap { get; } = new();

    /// <summary>The peer id, which is known after the first start.</summary>
    public string Id { get; private set; } = "";

    /// <summary>The address that other peers dial, with the peer id.</summary>
    public string Address => Network.UsesTcp ? Child?.Listen ?? Process.Listen[0] : $"{ListenAddress}/p2p/{Id}";

    public PeerId PeerId => PeerId.Parse(Id);

    /// <summary>The RPC service of the current run.</summary>
    public RpcTap Rpc => (RpcTap)Get<IRpc>();

    public bool IsRunning => _process is not null || Child is not null;

    /// <summary>The process that <see cref="StartProcessAsync"/> started, or null.</summary>
    public ChildPeer? Child { get; private set; }

    public PeerProcess Process => _process ?? throw new InvalidOperationException($"Peer {Name} is not running.");

    /// <summary>A client with the owner's token. Unlike <see cref="CallAsync(string, object?)"/>, it does not let virtual time pass.</summary>
    public ApiClient Api { get; private set; } = null!;

    /// <summary>Whether <see cref="Api"/> calls as a person from the next start. An agent's text stays private after it has read a stranger's.</summary>
    public bool IsPerson { get; set; }

    public PeerTransport? Transport { get; private set; }

    public T Get<T>()
        where T : notnull => Process.Services.GetRequiredService<T>();

    /// <summary>Creates a client for the peer's HTTP endpoints, without a token.</summary>
    /// <param name="reusesConnections">False for a scoped token: revoking or moving it can close a connection just after its last reply.</param>
    public HttpClient CreateHttpClient(bool reusesConnections = false) =>
        new(
            new SocketsHttpHandler
            {
                UseProxy = false,
                ConnectCallback = _http.ConnectAsync,
                PooledConnectionLifetime = reusesConnections ? Timeout.InfiniteTimeSpan : TimeSpan.Zero,
            }
        )
        {
            BaseAddress = Process.Api,
            Timeout = Timeout.InfiniteTimeSpan,
        };

    public async Task StartAsync()
    {
        Network.History.Add($"{Name} starts");
        (Transport, _http) = (new PeerTransport(Network, this), new MemoryHttp());
        _process = await Network.RunAsync(
            Task.Run(() => PeerProcess.StartAsync(Options, apiPort: 0, LogSettings.FromEnvironment(), default, configureServices: ConfigureServices))
        );
        var http = CreateHttpClient(reusesConnections: true);
        if (IsPerson)
        {
            http.DefaultRequestHeaders.Add(RequestScope.UserHeader, "person");
        }

        (Id, Api) = (_process.PeerId, new ApiClient(http, _process.Api, PeerLocation.Read(DataDirectory)!.Token));
    }

    /// <summary>The traffic of the relay that <see cref="StartRelayAsync"/> started.</summary>
    public TrafficMeter? RelayTraffic { get; private set; }

    /// <summary>Runs only a relay with kubo's limits per circuit on this machine, until the returned switch is disposed.</summary>
    public async Task<Libp2pSwitch> StartRelayAsync(long? budget)
    {
        var keys = KeyPair.Generate();
        var relay = new Libp2pSwitch(
            new SwitchOptions
            {
                KeyPair = keys,
                ListenAddresses = [ListenAddress],
                TimeProvider = Clock,
            }
        );
        relay.AddTransport(Transport = new PeerTransport(Network, this));
        _ = (new PingService(relay), new RelayService(relay, keys, RelayPeer.HighLimits with { DailyBudget = budget }, Clock));
        await relay.StartAsync();
        Id = relay.LocalPeer.ToString();
        RelayTraffic = relay.Traffic;
        return relay;
    }

    /// <summary>Changes the setting <c>--NAME</c> for later starts. Unlike <see cref="Options"/>, it also applies to a child process.</summary>
    public TestPeer Set(string option, string value)
    {
        var setting = PeerSettings.All.Single(setting => setting.Option == option);
        (Options, _settings[setting]) = (setting.Apply(Options, setting.CreateValue(value, option)), value);
        return this;
    }

    /// <summary>Starts the peer in a child process, for a real <c>kill -9</c>. That is expensive, so recover with <see cref="StartAsync"/>.</summary>
    public async Task StartProcessAsync()
    {
        Assert.True(Network.UsesTcp, "A child process requires a network that uses TCP.");
        Network.History.Add($"{Name} starts in a child process");
        string[] arguments = [.. _settings.Where(s => s.Key.HasOption).SelectMany(s => (string[])[s.Key.Option, s.Value])];
        var variables = _settings.Where(s => !s.Key.HasOption).ToDictionary(s => s.Key.Variable, s => s.Value);
        Child = await ChildPeer.StartAsync(new(Name, DataDirectory, Arguments: arguments, IsFaultInjectionEnabled: true) { Environment = variables }, default);
        (Id, Api) = (Child.PeerId, new ApiClient(Child.ApiUrl, Child.Token));
    }

    /// <summary>Waits until the child process has died of SIGKILL, as it does at a fault point.</summary>
    public async Task WaitForCrashAsync()
    {
        Assert.Equal(137, await Child!.WaitForExitAsync(default).WaitAsync(HangGuard.Timeout));
        await StopAsync();
    }

    /// <summary>Stops the peer gracefully, if it is running.</summary>
    public async Task StopAsync()
    {
        if (Child is { } child)
        {
            Child = null;
            await child.DisposeAsync();
            Network.History.Add($"{Name} has exited. Log: {await File.ReadAllTextAsync(child.LogFile)}");
            File.Delete(child.LogFile);
            File.Delete(DataDirectory + ".fault");
        }

        if (Interlocked.Exchange(ref _process, null) is { } process)
        {
            Network.History.Add($"{Name} stops");
            _http.Kill();
            await Network.RunAsync(Task.Run(() => process.DisposeAsync().AsTask()));
            Transport!.Kill();
        }
    }

    /// <summary>Stops the peer as a crash would: from this moment, no byte reaches a database, another peer or a client.</summary>
    public async Task KillAsync()
    {
        Network.History.Add($"{Name} is killed");
        Child?.Kill();
        Disconnect();
        Disk.Fail();
        await StopAsync();
        Disk.Repair();
    }

    /// <summary>Kills the peer, and discards its unsynced writes. See <see cref="TestDisk.TrackUnsyncedWrites"/>.</summary>
    public async Task CutPowerAsync()
    {
        await KillAsync();
        Network.History.Add($"{Name} has lost its unsynced writes");
        Disk.LosePower();
    }

    /// <summary>Makes the peer crash in the middle of a later write. Call <see cref="KillAsync"/> before starting it again.</summary>
    public void KillAfterWrites(int writes)
    {
        Network.History.Add($"{Name} will crash after {writes} writes");
        Disk.Fail(writes, Disconnect);
    }

    /// <summary>Returns a backup of the peer, which may be running.</summary>
    public async Task<byte[]> BackUpAsync()
    {
        Network.History.Add($"{Name} is backed up");
        using var archive = new MemoryStream();
        await Backup.WriteAsync(DataDirectory, archive, (_, _) => { }, default);
        return archive.ToArray();
    }

    /// <summary>Replaces the whole data directory of the stopped peer with a backup.</summary>
    public async Task RestoreAsync(byte[] backup)
    {
        Network.History.Add($"{Name} is restored");
        Directory.Delete(DataDirectory, recursive: true);
        await Backup.RestoreAsync(new MemoryStream(backup), DataDirectory, (_, _) => { }, default);
    }

    public async Task RestartAsync()
    {
        await StopAsync();
        await StartAsync();
    }

    /// <summary>Calls an API method as the peer's owner.</summary>
    /// <exception cref="CommandException">The peer returned an error or is not running.</exception>
    public Task<TResult> CallAsync<TResult>(IRequest<TResult> request) => CallAsync(Api, request);

    /// <summary>Calls an API method as the peer's owner, as with <c>--circle all</c>.</summary>
    public async Task<TResult> CallInAllCirclesAsync<TResult>(IRequest<TResult> request)
    {
        var http = CreateHttpClient();
        http.DefaultRequestHeaders.Add(RequestScope.CircleHeader, RequestScope.AllCircles);
        using var api = new ApiClient(http, Api.Address.Url, Api.Address.Token);
        return await CallAsync(api, request);
    }

    /// <inheritdoc cref="CallAsync{TResult}(IRequest{TResult})"/>
    public async Task<JsonNode> CallAsync(string method, object? parameters = null) =>
        (await Network.RunAsync(Api.CallAsync(method, JsonSerializer.SerializeToNode(parameters)?.AsObject())))!;

    /// <summary>Returns the whole JSON-RPC response to a call, even an error. Validates a result against its documented record.</summary>
    public async Task<JsonNode> RequestAsync(string method, JsonObject? parameters = null)
    {
        using var http = CreateHttpClient();
        http.DefaultRequestHeaders.Authorization = new("Bearer", Api.Address.Token);
        using var response = await Network.RunAsync(
            http.PostAsJsonAsync(
                "rpc",
                new
                {
                    jsonrpc = "2.0",
                    id = 1,
                    method,
                    @params = parameters ?? [],
                }
            )
        );
        var reply = JsonNode.Parse(await response.EnsureSuccessStatusCode().Content.ReadAsStringAsync())!;
        if (reply["result"] is { } result)
        {
            ApiResultContract.Check(Process.Methods.Single(m => m.Name == method).Result, result);
        }

        return reply;
    }

    /// <summary>Sends a message to the actor that is registered under <typeparamref name="TKey"/>, and returns the reply.</summary>
    public Task<TReply> AskAsync<TKey, TReply>(object message) => Network.RunAsync(Get<ActorRegistry>().Get<TKey>().Ask<TReply>(message, HangGuard.Timeout));

    /// <summary>Calls an API method as a person, who may approve text and list repositories.</summary>
    public Task<TResult> CallAsPersonAsync<TResult>(IRequest<TResult> request) => new TestCaller(this, "person").CallAsync(request);

    public Task TrustAsync(string peerId) => CallAsync(new TrustSet(peerId));

    public Task ConnectAsync(TestPeer other) => CallAsync(new NodeConnect(other.Address));

    /// <summary>Joins an admin's circle. This also connects the two peers.</summary>
    public async Task JoinAsync(TestPeer admin, string circle = TestNetwork.CircleName) =>
        await CallAsync(new CircleJoin((await admin.CallAsync(new CircleInvite(circle))).Ticket));

    public override string ToString() => Name;

    private static void AfterCreating<T>(IServiceCollection services, Action<T> change)
        where T : class
    {
        var create = services.Last(service => service.ServiceType == typeof(T)).ImplementationFactory!;
        services
            .RemoveAll<T>()
            .AddSingleton(provider =>
            {
                var service = (T)create(provider);
                change(service);
                return service;
            });
    }

    private async Task<TResult> CallAsync<TResult>(ApiClient api, IRequest<TResult> request)
    {
        var type = request.GetType();
        var call = api.CallAsync(type.GetCustomAttribute<MethodAttribute>()!.Name, JsonSerializer.SerializeToNode(request, type, RequestJson)!.AsObject());
        return (await Network.RunAsync(call)).Deserialize<TResult>(ApiJson.Options)!;
    }

    private void Disconnect()
    {
        Transport?.Kill();
        _http.Kill();
        Disk.FailSyncs();
    }

    private void ConfigureServices(IServiceCollection services)
    {
        services.AddSingleton<TimeProvider>(new SteadyClock(Clock));
        services.AddSingleton(s => Wiretap.Wrap(s.GetRequiredService<NeighborSwitch>()));
        services.RemoveAll<ILoggerProvider>().AddSingleton(Network.History.CreateLoggers(Name));
        var createRpc = services.Last(service => service.ServiceType == typeof(IRpc)).ImplementationFactory!;
        services.AddSingleton<IRpc>(s => new RpcTap((IRpc)createRpc(s)));
        if (!Network.UsesTcp)
        {
            AfterCreating<Libp2pSwitch>(services, network => network.AddTransport(Transport!));
        }

        AfterCreating<AkkaConfigurationBuilder>(services, akka => akka.AddHocon(PoolDispatchers, HoconAddMode.Prepend));
        if (Network.Time is VirtualClock)
        {
            services.AddSingleton<HttpRunner.Connector>(Network.ConnectToSiteAsync);
        }

        _http.AddTo(services);
        _configureServices?.Invoke(services);
    }
}

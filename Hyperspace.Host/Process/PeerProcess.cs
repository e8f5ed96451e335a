using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors;
using Hyperspace.Actors.Guard.Sharing;
using Hyperspace.Actors.Inference.Providers;
using Hyperspace.Actors.Inference.Sales;
using Hyperspace.Actors.Learning;
using Hyperspace.Actors.Learning.Followers;
using Hyperspace.Actors.Learning.Recording;
using Hyperspace.Actors.Runtime.Cluster.Forwarding;
using Hyperspace.Actors.Runtime.Cluster.Membership;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Persistence;
using Hyperspace.Actors.Tools.Shop;
using Hyperspace.Client;
using Hyperspace.Host.Api;
using Hyperspace.Host.Api.Health;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.Methods;
using Hyperspace.Host.Common;
using Hyperspace.Host.Common.Configuration;
using Hyperspace.Host.Common.Logging;
using Hyperspace.Host.Common.Telemetry;
using Hyperspace.Host.Endpoints.A2a;
using Hyperspace.Host.Endpoints.AgentProtocol;
using Hyperspace.Host.Endpoints.Dashboard;
using Hyperspace.Host.Endpoints.Files;
using Hyperspace.Host.Endpoints.Hooks;
using Hyperspace.Host.Endpoints.Inference;
using Hyperspace.Host.Endpoints.Inference.Forwarding;
using Hyperspace.Host.Endpoints.Mcp;
using Hyperspace.Host.Endpoints.Pay;
using Hyperspace.Host.Endpoints.Remoting;
using Hyperspace.Libp2p;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace Hyperspace.Host.Process;

/// <summary>
/// Runs a complete peer in this process: identity, network, actors and the local API. On shutdown, the peer first stops accepting calls. It then leaves the
/// cluster, which stops the actors and flushes their journals. Finally, it closes its network streams.
/// </summary>
internal sealed partial class PeerProcess : IAsyncDisposable
{
    private const int MaxApiConnections = 4096;
    private static readonly TimeSpan RequestHeadersTimeout = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan ShutdownTimeout = TimeSpan.FromSeconds(15);

    private readonly WebApplication _app;
    private readonly DataDirectoryLock _lock;
    private readonly PeerDatabase? _database;
    private readonly ILogger<PeerProcess> _logger;
    private readonly PayServer? _pay;
    private readonly ApiPort _port;
    private readonly CancellationTokenSource _stopWatching = new();
    private readonly Task _watching;
    private Task _followerShutdown = Task.CompletedTask;
    private bool _stopped;

    private PeerProcess(WebApplication app, ApiPort port, PayServer? pay, DataDirectoryLock directoryLock, PeerDatabase? database, PeerOptions options)
    {
        _app = app;
        _port = port;
        _database = database;
        _pay = pay;
        _lock = directoryLock;
        _logger = app.Services.GetRequiredService<ILogger<PeerProcess>>();
        var network = app.Services.GetRequiredService<ISwitch>();
        PeerId = network.LocalPeer.ToString();
        Listen = [.. network.ListenAddresses.Select(a => a.WithPeer(network.LocalPeer).ToString())];
        Api = new Uri(app.Urls.First());
        TokenFile = Path.Combine(options.DataDirectory, PeerLocation.TokenFileName);
        _watching = new DataIntegrity(options.DataDirectory, PeerStores.All).WatchAsync(warning => LogStartupWarning(_logger, warning), _stopWatching.Token);
    }

    public string PeerId { get; }

    public Uri Api { get; }

    public IReadOnlyList<string> Listen { get; }

    public string TokenFile { get; }

    /// <summary>The URL at which the peer sells its tools over HTTP, or null if HTTP sales are disabled.</summary>
    public Uri? PayUrl => _pay?.Url;

    /// <summary>The address at which other actor systems reach the peer, or null if remoting is disabled.</summary>
    public string? RemoteAddress => _app.Services.GetRequiredService<AkkaRemoteServer>().Listener?.Address;

    /// <summary>The URL of the listener for remote agents, or null if it is disabled.</summary>
    public Uri? RemoteUrl => _app.Services.GetRequiredService<RemoteListener>().Url;

    /// <summary>Whether the peer stopped because another process became the leader.</summary>
    public bool HasLostLeadership => _database is { LeaseLost.IsCompleted: true };

    /// <summary>The peer's service provider. Used by tests.</summary>
    internal IServiceProvider Services => _app.Services;

    /// <summary>The methods of the peer's local API.</summary>
    public IReadOnlyCollection<ApiMethod> Methods => _app.Services.GetRequiredService<JsonRpcDispatcher>().Methods;

    /// <summary>Starts a peer with logging configured from environment variables.</summary>
    public static Task<PeerProcess> StartAsync(PeerOptions options, int apiPort, CancellationToken cancellationToken) =>
        StartAsync(options, apiPort, LogSettings.FromEnvironment(), cancellationToken);

    /// <summary>
    /// Starts a peer. In a cluster, first waits until this process becomes the leader. If the process has to wait, <paramref name="onFollower"/> receives the
    /// URL of its API, or null if it serves no API. <paramref name="selected"/> lists the settings with which this process may tighten the cluster's.
    /// </summary>
    /// <exception cref="CommandException">The peer cannot start. The message includes the remedy.</exception>
    public static async Task<PeerProcess> StartAsync(
        PeerOptions options,
        int apiPort,
        LogSettings log,
        CancellationToken cancellationToken,
        Action<Uri?>? onFollower = null,
        Action<IServiceCollection>? configureServices = null,
        IReadOnlyList<Setting>? selected = null
    )
    {
        if (options.Remote is { } remote)
        {
            AkkaRemoteServer.ValidateHost(remote);
        }

        if (options.RemoteListener is { } listener)
        {
            RemoteListener.Validate(listener);
        }

        // A follower has no host to provide a logger.
        using var loggers = options.Database is null ? NullLoggerFactory.Instance : LoggerFactory.Create(log.AddTo);
        var logger = loggers.CreateLogger<PeerProcess>();
        var startup = new Startup(options, log, logger, selected ?? [], onFollower);
        try
        {
            return await startup.RunAsync(apiPort, configureServices, cancellationToken);
        }
        catch (OperationCanceledException)
        {
            throw new CommandException("The peer was stopped during startup.");
        }
        catch (Exception e) when (StartFailure.Explain(options, e) is { } reason)
        {
            throw reason;
        }
    }

    /// <summary>Runs the peer until cancellation, a stop request or loss of leadership, then shuts down gracefully.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        await using var stopping = cancellationToken.Register(Services.GetRequiredService<GracefulStop>().Begin);
        var ended = _app.WaitForShutdownAsync(CancellationToken.None);
        using var memory = new IdleGarbageCollector(_app.Services.GetRequiredService<TimeProvider>());
        if (_database is not null && await Task.WhenAny(ended, _database.LeaseLost) != ended)
        {
            LogLeadershipLost(PeerId);
            _app.Lifetime.StopApplication();
        }

        await ended;
        _stopped = true;
    }

    public async ValueTask DisposeAsync()
    {
        if (_pay is not null)
        {
            await _pay.DisposeAsync();
        }

        if (!_stopped)
        {
            await _app.StopAsync(CancellationToken.None);
        }

        // The database rejects the log's last batch after the term has ended.
        Services.GetRequiredService<SharedLog>().Dispose();

        // From this point, another process can become the leader.
        _database?.Options.Status.OwnLeaderEntry = null;
        await _port.ReleaseDefaultPortAsync();
        await (_database?.DisposeAsync() ?? ValueTask.CompletedTask);
        LogStopped(PeerId);

        await _app.DisposeAsync();
        await _followerShutdown;
        await _stopWatching.CancelAsync();
        await _watching;

        // Clients that wait for this process to exit check whether its URL file is gone.
        await _port.DisposeAsync();
        _lock.Dispose();
    }

    private static void PrepareDataDirectory(PeerOptions options)
    {
        if (RestoreDirectory.HasIncompleteRestore(options.DataDirectory))
        {
            throw new CommandException($"Restoring a backup into {options.DataDirectory} was interrupted. Run 'hyperspace restore' again to start over.");
        }

        DataVersionCheck.ThrowIfUnusable(options.DataDirectory);
        new DataIntegrity(options.DataDirectory, PeerStores.All).Repair(usesPostgres: options.Database is not null);
    }

    private static async Task<PeerProcess> StartHostAsync(
        PeerOptions options,
        ApiPort port,
        LogSettings log,
        DataDirectoryLock directoryLock,
        PeerDatabase? database,
        Action<IServiceCollection>? configureServices,
        CancellationToken cancellationToken
    )
    {
        var token = ApiToken.LoadOrCreate(options.DataDirectory);
        ChainMode.Record(options.Chains, options.DataDirectory);

        // Bind before starting anything else, so that a port conflict is reported immediately.
        var api = await port.AcquireSocketAsync();
        var warnings = DataNotices.Read(options.DataDirectory).ToList();
        options = ConfigureLeader(options, (IPEndPoint)api.LocalEndPoint!, warnings.Add);
        var unix = await port.AcquireUnixSocketAsync((IPEndPoint)api.LocalEndPoint!, warnings.Add);
        Socket? pay = null;
        WebApplication? app = null;
        PayServer? payServer = null;
        try
        {
            if (options.Pay is not null)
            {
                pay = PayServer.Bind(options);
                options = options with { Pay = options.Pay with { Listen = (IPEndPoint)pay.LocalEndPoint! } };
            }

            app = Build(options, api, unix, log, warnings, configureServices);
            MapEndpoints(app, options, token);
            await app.StartAsync(cancellationToken);
            if (pay is not null)
            {
                payServer = await StartPayServerAsync(pay, options, app.Services, cancellationToken);
                options.Database?.Status.Pay = payServer.ForwardedEndpoint;
            }

            // Create the dispatcher now, so that uptime counts from here and the first call is not delayed.
            _ = app.Services.GetRequiredService<JsonRpcDispatcher>();
            app.Services.GetRequiredService<PeerHealth>().MarkStarted();
            var peer = new PeerProcess(app, port, payServer, directoryLock, database, options);
            peer.CompleteStartup(options);
            return peer;
        }
        catch
        {
            await (payServer?.DisposeAsync() ?? ValueTask.CompletedTask);
            await (app?.DisposeAsync() ?? ValueTask.CompletedTask);
            pay?.Dispose();
            unix?.Dispose();
            api.Dispose();
            throw;
        }
    }

    /// <summary>Records the API endpoint and any join problem in the cluster status. Returns the options with the endpoint that followers can join.</summary>
    private static PeerOptions ConfigureLeader(PeerOptions options, IPEndPoint api, Action<string> warn)
    {
        if (options.Database is not { } database)
        {
            return options;
        }

        database.Status.Api = api;
        database.Status.JoinProblem = ClusterFindings.ValidateListen(database);
        var endpoint = ClusterFollower.GetLeaderEndpoint(database, problem =>
        {
            database.Status.JoinProblem = problem;
            warn(problem);
        });
        return options with { Cluster = endpoint };
    }

    private static Task<PayServer> StartPayServerAsync(Socket socket, PeerOptions options, IServiceProvider services, CancellationToken cancellationToken) =>
        PayServer.StartAsync(
            socket,
            options.Pay!,
            services.GetRequiredService<ToolSales>(),
            services.GetRequiredService<ModelSales>(),
            services.GetRequiredService<TimeProvider>(),
            services.GetRequiredService<ILoggerFactory>(),
            cancellationToken,
            hasFollowers: options.Cluster is not null
        );

    private void CompleteStartup(PeerOptions options)
    {
        ClusterFollower.PublishLeader(options, Services.GetRequiredService<ActorSystem>());
        _port.PublishUrl(Api);
        LogStarted(PeerId, Api, string.Join(", ", Listen));
        if (options.Profile == PeerProfile.Light)
        {
            // Startup uses more memory than a light peer needs afterward. Return it to the operating system.
            IdleGarbageCollector.Collect();
        }
    }

    private static WebApplication Build(
        PeerOptions options,
        Socket api,
        Socket? unix,
        LogSettings log,
        List<string> warnings,
        Action<IServiceCollection>? configureServices
    )
    {
        // Set the propagator before any component captures the default.
        DistributedContextPropagator.Current = new TraceparentOnlyPropagator();
        var builder = WebServer.CreateBuilder();
        log.AddTo(builder.Logging);
        if (TelemetrySettings.Read(Terminal.GetVariable, warnings.Add) is { IsEnabled: true } telemetry)
        {
            TelemetryExport.AddTo(builder.Services, telemetry);
        }

        builder.Services.AddSingleton<MetricsEndpoint>();

        List<string> urls = [$"http://{api.LocalEndPoint}"];
        if (unix is not null)
        {
            // The path is unused, because the socket is already bound.
            urls.Add(OperatingSystem.IsWindows() ? "http://unix:/c:/api" : "http://unix:/api");
        }

        builder.WebHost.UseUrls([.. urls]);
        builder.WebHost.UseSockets(o => o.CreateBoundListenSocket = endpoint => endpoint is UnixDomainSocketEndPoint ? unix! : api);
        builder.WebHost.ConfigureKestrel(ConfigureLimits);
        builder.Services.Configure<HostOptions>(o => o.ShutdownTimeout = ShutdownTimeout);
        PeerLifetime.AddTo(builder.Services, services =>
            services.AddHyperspacePeer(options, new LearningModule(), () => PeerStores.All).AddPeerHealth(options)
        );
        AddApiServices(builder.Services);
        configureServices?.Invoke(builder.Services);
        var app = builder.Build();

        // Resolving the listener starts it. The listener is registered only if telemetry export is enabled.
        _ = app.Services.GetService<ExportFailureListener>();
        foreach (var warning in warnings.Distinct())
        {
            LogStartupWarning(app.Logger, warning);
        }

        return app;
    }

    private static void MapEndpoints(WebApplication app, PeerOptions options, ApiToken token)
    {
        app.UseHookEndpoint();
        app.MapApi(token, options.Database?.Cluster is null ? TimeSpan.Zero : ForwardingLimits.LeaderWaitTimeout);
        app.MapDashboard();
        app.MapMcpEndpoint();
        app.MapA2aEndpoint();
        app.MapAgentProtocol();
    }

    private static void AddApiServices(IServiceCollection services)
    {
        services.AddSingleton<InterruptedCalls>().AddSingleton<AgentAudiences>();
        services.AddSingleton<GatewayMemory>().AddSingleton<IErasureParticipant>(s => s.GetRequiredService<GatewayMemory>());
        services.AddSingleton<PassIssuer>(s => s.GetRequiredService<AgentAudiences>().IssuePass);
        services.AddSingleton<ResponseResolver>(s => s.GetRequiredService<ProviderIdStore>().FindRun);
        services.AddSingleton<SharingFindings>();
        services.AddSingleton<PeerActors>().AddSingleton<OutsideText>().AddSingleton<UnapprovedText>();
        services.AddSingleton<SellerLessonMethods>().AddSingleton<LessonStats>().AddApiMethods();
        services.AddSingleton<NetworkMonitor>();
        services.AddSingleton<StorageReport>();
        services.AddSingleton(_ => PeerStores.All).AddSingleton<PeerDiagnosis>();
        services.AddSingleton<GracefulStop>().AddSingleton<ClientFiles>().AddSingleton<FileEndpoint>();
        services.AddSingleton(s => new JsonRpcDispatcher(
            ApiMethods.All(s),
            s.GetRequiredService<ILogger<JsonRpcDispatcher>>(),
            s.GetRequiredService<PeerOptions>()
        ));
        services.AddSingleton<AkkaRemoteServer>();
        services.AddSingleton<Func<Client.Api.AkkaListener?>>(s => () => s.GetRequiredService<AkkaRemoteServer>().Listener);
        services.AddHostedService(s => s.GetRequiredService<AkkaRemoteServer>());
        services.AddSingleton<RemoteListener>().AddHostedService(s => s.GetRequiredService<RemoteListener>());
        services.AddMcpEndpoint();
        services.AddSingleton<HookResponder>();
        services.AddSingleton<ModelApiEndpoint>().AddSingleton<ChatGateway>().AddSingleton<GatewayServices>();
        services.AddHttpForwarder().AddSingleton<ProviderGateway>();
        services.AddSingleton<AttachedAgents>().AddHostedService(s => s.GetRequiredService<AttachedAgents>());
        services.AddA2aEndpoint();
        services.AddAgentProtocol();
    }

    private static void ConfigureLimits(KestrelServerOptions kestrel)
    {
        kestrel.AddServerHeader = false;
        kestrel.Limits.MaxConcurrentConnections = MaxApiConnections;
        kestrel.Limits.DrainOversizedBodies();
        kestrel.Limits.RequestHeadersTimeout = RequestHeadersTimeout;
    }

    [LoggerMessage(EventId = 4002, Level = LogLevel.Information, Message = "Peer {Peer} started. API: {Api}. Listening on: {Listen}")]
    private partial void LogStarted(string peer, Uri api, string listen);

    [LoggerMessage(EventId = 4016, Level = LogLevel.Information, Message = "Running as a follower. The leader is {Leader}")]
    private static partial void LogFollowing(ILogger logger, string leader);

    [LoggerMessage(EventId = 4004, Level = LogLevel.Warning, Message = "{Warning}")]
    private static partial void LogStartupWarning(ILogger logger, string warning);

    [LoggerMessage(EventId = 4005, Level = LogLevel.Warning, Message = "Leadership lost: another process now runs peer {Peer}. Shutting down")]
    private partial void LogLeadershipLost(string peer);

    [LoggerMessage(EventId = 4003, Level = LogLevel.Information, Message = "Peer {Peer} stopped")]
    private partial void LogStopped(string peer);

    /// <summary>One attempt to start a peer. In a cluster, the process runs as a follower until it is elected.</summary>
    private sealed class Startup(PeerOptions options, LogSettings log, ILogger logger, IReadOnlyList<Setting> selected, Action<Uri?>? onFollower)
    {
        private Task? _tightening;

        /// <summary>Acquires the data directory, the port and the database, and passes them to a new peer. Releases them if the start fails.</summary>
        public async Task<PeerProcess> RunAsync(int apiPort, Action<IServiceCollection>? configureServices, CancellationToken cancellationToken)
        {
            PrivateFiles.CreateDirectory(options.DataDirectory);
            var directoryLock = DataDirectoryLock.Acquire(options.DataDirectory);
            var port = new ApiPort(options, apiPort);
            var follower = new FollowerServices(options, log, Warn);
            PeerDatabase? database = null;
            try
            {
                PrepareDataDirectory(options);
                database = await PeerDatabase.OpenAsync(options, leader => Follow(leader, port, follower, cancellationToken), Warn, cancellationToken);
                await follower.CancelAsync();

                var effectiveOptions = await ApplyClusterSettingsAsync(cancellationToken);
                var leaderOptions = effectiveOptions with { Database = database?.Options };
                var peer = await StartHostAsync(leaderOptions, port, log, directoryLock, database, configureServices, cancellationToken);
                peer._followerShutdown = follower.DisposeAsync().AsTask();
                return peer;
            }
            catch
            {
                await (database?.DisposeAsync() ?? ValueTask.CompletedTask);
                await follower.DisposeAsync();
                await port.DisposeAsync();
                directoryLock.Dispose();
                throw;
            }
        }

        private void Follow(ProcessInfo? leader, ApiPort port, FollowerServices follower, CancellationToken cancellationToken)
        {
            // Store stricter settings now, because another follower may win the next election. A failed attempt is repeated before this process leads.
            _tightening ??= ClusterSettings.TightenAsync(options, selected, Warn, cancellationToken);
            port.StartForwarding(Warn);
            options.Database!.Status.JoinProblem = ClusterFindings.ValidateListen(options.Database);
            LogFollowing(logger, leader is null ? "another process" : $"process {leader.ProcessId} on {leader.Host}");
            onFollower?.Invoke(port.Url);
            follower.Start();
        }

        private async Task<PeerOptions> ApplyClusterSettingsAsync(CancellationToken cancellationToken)
        {
            if (options.Database?.Cluster is null)
            {
                return options;
            }

            if (_tightening is not { IsCompletedSuccessfully: true })
            {
                await ClusterSettings.TightenAsync(options, selected, Warn, cancellationToken);
            }

            return await ClusterSettings.LoadAsync(options, logger, cancellationToken);
        }

        private void Warn(string warning) => LogStartupWarning(logger, warning);
    }
}

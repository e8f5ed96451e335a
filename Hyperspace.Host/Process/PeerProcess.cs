using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors;
using Hyperspace.Actors.Cluster.Forwarding;
using Hyperspace.Actors.Cluster.Membership;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Tools.Sales;
using Hyperspace.Client;
using Hyperspace.Host.Api.Health;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.Methods;
using Hyperspace.Host.Common;
using Hyperspace.Host.Common.Logging;
using Hyperspace.Host.Common.Telemetry;
using Hyperspace.Host.Endpoints.A2a;
using Hyperspace.Host.Endpoints.AgentProtocol;
using Hyperspace.Host.Endpoints.Dashboard;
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

namespace Hyperspace.Host.Process;

/// <summary>
/// A whole peer in this process: identity, network, actors and the local API. Stopping goes the other way round: no
/// more calls, leave the cluster (journals are flushed as their actors stop), close the streams.
/// </summary>
internal sealed partial class PeerProcess : IAsyncDisposable
{
    private readonly WebApplication _app;
    private readonly DataDirectoryLock _lock;
    private readonly PeerDatabase? _database;
    private readonly ILogger<PeerProcess> _logger;
    private readonly PayServer? _pay;
    private readonly ApiPort _port;
    private Task _ending = Task.CompletedTask;
    private bool _stopped;

    private PeerProcess(WebApplication app, ApiPort port, PayServer? pay, DataDirectoryLock claim, PeerDatabase? database, PeerOptions options)
    {
        _app = app;
        _port = port;
        _database = database;
        _pay = pay;
        _lock = claim;
        _logger = app.Services.GetRequiredService<ILogger<PeerProcess>>();
        var network = app.Services.GetRequiredService<ISwitch>();
        PeerId = network.LocalPeer.ToString();
        Listen = [.. network.ListenAddresses.Select(a => a.WithPeer(network.LocalPeer).ToString())];
        Api = new Uri(app.Urls.First());
        TokenFile = Path.Combine(options.DataDirectory, PeerLocation.TokenFileName);
    }

    public string PeerId { get; }

    public Uri Api { get; }

    public IReadOnlyList<string> Listen { get; }

    public string TokenFile { get; }

    /// <summary>Where it sells its tools; null when it does not.</summary>
    public Uri? PayUrl => _pay?.Url;

    /// <summary>Where other actor systems reach it; null when they do not.</summary>
    public string? RemoteAddress => _app.Services.GetRequiredService<RemoteAccess>().Address;

    /// <summary>Whether it stopped because another process has taken the peer over.</summary>
    public bool IsReplaced => _database is { Lost.IsCompleted: true };

    /// <summary>Its services, for tests.</summary>
    internal IServiceProvider Services => _app.Services;

    /// <summary>The methods of its local API.</summary>
    public IReadOnlyCollection<ApiMethod> Methods => _app.Services.GetRequiredService<JsonRpcDispatcher>().Methods;

    /// <summary>Starts a peer that logs as the environment says.</summary>
    public static Task<PeerProcess> StartAsync(PeerOptions options, int apiPort, CancellationToken cancellationToken) =>
        StartAsync(options, apiPort, LogSettings.FromEnvironment(), cancellationToken);

    /// <summary>Starts a peer; one of a cluster first waits until no other process runs it.</summary>
    /// <exception cref="CommandException">It cannot start; the message says what to do.</exception>
    public static async Task<PeerProcess> StartAsync(
        PeerOptions options,
        int apiPort,
        LogSettings log,
        CancellationToken cancellationToken,
        Action<PeerMember?>? standingBy = null
    )
    {
        try
        {
            PrivateFiles.MakeDirectory(options.DataDirectory);
            var claim = DataDirectoryLock.Take(options.DataDirectory);
            PeerDatabase? database = null;
            var port = new ApiPort(options, apiPort);
            var standby = new Standby(options, log, Console.Error.WriteLine);
            try
            {
                if (UnfilledDirectory.Is(options.DataDirectory))
                {
                    throw new CommandException($"A restore into {options.DataDirectory} was broken off. Run 'hyperspace restore' again: it begins anew.");
                }

                database = await PeerDatabase.OpenAsync(options, StandBy, cancellationToken);
                await standby.CancelAsync();
                var peer = await StartAsync(options with { Database = database?.Options }, port, log, claim, database, cancellationToken);
                peer._ending = standby.DisposeAsync().AsTask();
                return peer;

                void StandBy(PeerMember? active)
                {
                    port.Forward(Console.Error.WriteLine);
                    standingBy?.Invoke(active);
                    standby.Begin();
                }
            }
            catch
            {
                await (database?.DisposeAsync() ?? ValueTask.CompletedTask);
                await standby.DisposeAsync();
                await port.DisposeAsync();
                claim.Dispose();
                throw;
            }
        }
        catch (OperationCanceledException)
        {
            throw new CommandException("The peer was stopped while it started.");
        }
        catch (Exception e) when (StartFailure.Explain(options, e) is { } reason)
        {
            throw reason;
        }
    }

    /// <summary>Runs until the token, SIGTERM or Ctrl-C, or until another process has taken the peer over, then stops in order.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var ended = _app.WaitForShutdownAsync(stop.Token);
        using var memory = new IdleCollection(_app.Services.GetRequiredService<TimeProvider>());
        if (_database is not null && await Task.WhenAny(ended, _database.Lost) != ended)
        {
            LogReplaced(PeerId);
            await stop.CancelAsync();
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

        // Another process may go on from here.
        _database?.Options.Status.Gateway = null;
        await _port.LeaveUsualPortAsync();
        await (_database?.StopSavingAsync() ?? ValueTask.CompletedTask);
        await (_database?.DisposeAsync() ?? ValueTask.CompletedTask);
        LogStopped(PeerId);

        await _app.DisposeAsync();
        await _ending;

        // Whoever waits for the end of this process looks whether its address is gone.
        await _port.DisposeAsync();
        _lock.Dispose();
    }

    private static async Task<PeerProcess> StartAsync(
        PeerOptions options,
        ApiPort port,
        LogSettings log,
        DataDirectoryLock claim,
        PeerDatabase? database,
        CancellationToken cancellationToken
    )
    {
        var token = ApiToken.LoadOrCreate(options.DataDirectory);

        // Bound before anything else starts, so that a port in use is told at once.
        var api = await port.TakeAsync();
        if (options.Database is { } shared)
        {
            shared.Status.Api = (IPEndPoint)api.LocalEndPoint!;
            options = options with { Cluster = ClusterMember.GatewayEndpoint(shared, Console.Error.WriteLine) };
        }

        Socket? pay = null;
        WebApplication? app = null;
        PayServer? shop = null;
        try
        {
            if (options.Pay is not null)
            {
                pay = PayServer.Bind(options);
                options = options with { Pay = options.Pay with { Listen = (IPEndPoint)pay.LocalEndPoint! } };
            }

            app = Build(options, api, log, token);
            app.MapApi(token, options.Database?.Cluster is null ? TimeSpan.Zero : ForwardingLimits.Wait);
            app.MapDashboard();
            app.MapMcpEndpoint();
            app.MapA2aEndpoint();
            app.MapAgentProtocol();
            await app.StartAsync(cancellationToken);
            if (pay is not null)
            {
                shop = await PayServer.StartAsync(
                    pay,
                    options.Pay!,
                    app.Services.GetRequiredService<ToolSales>(),
                    app.Services.GetRequiredService<ILoggerFactory>(),
                    cancellationToken
                );
            }

            // Made now, so that the peer's age is counted from here and the first call finds it ready.
            _ = app.Services.GetRequiredService<JsonRpcDispatcher>();
            app.Services.GetRequiredService<PeerHealth>().Started();
            var peer = new PeerProcess(app, port, shop, claim, database, options);
            database?.SaveFiles(app.Logger);
            ClusterMember.Invite(options, app.Services.GetRequiredService<ActorSystem>());
            port.Show(peer.Api);
            peer.LogStarted(peer.PeerId, peer.Api, string.Join(", ", peer.Listen));
            if (options.Profile == PeerProfile.Light)
            {
                // What starting took is more than such a peer needs for long: the system gets it back.
                IdleCollection.Collect();
            }

            return peer;
        }
        catch
        {
            await (shop?.DisposeAsync() ?? ValueTask.CompletedTask);
            await (app?.DisposeAsync() ?? ValueTask.CompletedTask);
            pay?.Dispose();
            api.Dispose();
            throw;
        }
    }

    private static WebApplication Build(PeerOptions options, Socket api, LogSettings log, ApiToken token)
    {
        // Before anything takes the usual one.
        DistributedContextPropagator.Current = new TraceparentOnly();
        var builder = WebServer.CreateBuilder();
        log.AddTo(builder.Logging);
        var warnings = new List<string>();
        if (TelemetrySettings.Read(Environment.GetEnvironmentVariable, warnings.Add) is { Any: true } telemetry)
        {
            TelemetryExport.AddTo(builder.Services, telemetry);
        }

        builder.Services.AddSingleton<MetricsEndpoint>();
        builder.WebHost.UseUrls($"http://{api.LocalEndPoint}");
        builder.WebHost.UseSockets(o => o.CreateBoundListenSocket = _ => api);
        builder.WebHost.ConfigureKestrel(Limit);
        builder.Services.Configure<HostOptions>(o => o.ShutdownTimeout = TimeSpan.FromSeconds(15));
        PeerLifetime.AddTo(builder.Services, services => services.AddHyperspacePeer(options).AddPeerHealth(options));
        builder.Services.AddSingleton<PeerActors>(s => new PeerActors(s.GetRequiredService<IReadOnlyActorRegistry>()));
        builder.Services.AddSingleton<PeerDiagnosis>();
        builder.Services.AddSingleton<NodeMethods>();
        builder.Services.AddSingleton(s => new JsonRpcDispatcher(ApiMethods.All(s), s.GetRequiredService<ILogger<JsonRpcDispatcher>>()));
        builder.Services.AddSingleton<RemoteAccess>();
        builder.Services.AddHostedService(s => s.GetRequiredService<RemoteAccess>());
        builder.Services.AddDashboard();
        builder.Services.AddMcpEndpoint();
        builder.Services.AddA2aEndpoint();
        builder.Services.AddAgentProtocol();
        var app = builder.Build();

        // It listens once it is made, and is there only when something is exported.
        _ = app.Services.GetService<ExportFailures>();
        warnings.Distinct().ToList().ForEach(warning => LogTelemetryWarning(app.Logger, warning));
        return app;
    }

    private static void Limit(KestrelServerOptions kestrel)
    {
        kestrel.AddServerHeader = false;
        kestrel.Limits.MaxConcurrentConnections = 4096;
        kestrel.Limits.DiscardBodiesThatAreTooLarge();
        kestrel.Limits.RequestHeadersTimeout = TimeSpan.FromSeconds(10);
    }

    [LoggerMessage(EventId = 4002, Level = LogLevel.Information, Message = "The peer {Peer} has started; its API is {Api}, others reach it at {Listen}")]
    private partial void LogStarted(string peer, Uri api, string listen);

    [LoggerMessage(EventId = 4004, Level = LogLevel.Warning, Message = "{Warning}")]
    private static partial void LogTelemetryWarning(ILogger logger, string warning);

    [LoggerMessage(EventId = 4005, Level = LogLevel.Warning, Message = "Another process runs the peer {Peer} now; this one stops")]
    private partial void LogReplaced(string peer);

    [LoggerMessage(EventId = 4003, Level = LogLevel.Information, Message = "The peer {Peer} has stopped")]
    private partial void LogStopped(string peer);
}

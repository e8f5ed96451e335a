using System.Collections.Concurrent;
using System.Net.Sockets;
using System.Security.Cryptography.X509Certificates;
using Akka.Actor;
using Akka.Actor.Setup;
using Akka.Configuration;
using Akka.Remote;
using Akka.Remote.Transport.DotNetty;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Engine;
using Hyperspace.Host.Api.Health;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Common;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Host.Endpoints.Remoting;

/// <summary>
/// Accepts connections from other actor systems over Akka.Remote. The connections go to a separate actor system, so remote clients cannot reach the peer's own
/// actors. That system exposes a single actor, which serves the local API.
/// </summary>
internal sealed partial class AkkaRemoteServer(PeerOptions options, IServiceProvider services, ILoggerFactory loggers) : BackgroundService
{
    private const string SystemName = "hyperspace";
    private static readonly TimeSpan PollInterval = TimeSpan.FromSeconds(1);
    private readonly ILogger _logger = loggers.CreateLogger<AkkaRemoteServer>();
    private readonly RemoteClientAllowlist _clients = new(options.DataDirectory, options.Database);

    // Maps the certificates of clients that may still be connected to their names.
    private readonly ConcurrentDictionary<string, string> _admittedClients = new(StringComparer.Ordinal);
    private ActorSystem? _system;
    private string? _lastError;

    /// <summary>The address of the actor that serves remote requests, or null if remoting is disabled.</summary>
    public string? Address { get; private set; }

    /// <summary>The current remoting actor system. Used by tests.</summary>
    internal ActorSystem? System => _system;

    /// <summary>Checks the endpoint's host at startup. A follower does not listen, so it would otherwise detect a wrong host only during a failover.</summary>
    /// <exception cref="CommandException">The host is not a name or address of this machine.</exception>
    public static void ValidateHost(ClusterEndpoint endpoint)
    {
        try
        {
            (endpoint with { Port = 0 }).Bind().Dispose();
        }
        catch (SocketException e)
        {
            throw CreateListenError(endpoint, e);
        }
    }

    /// <inheritdoc/>
    public override async Task StartAsync(CancellationToken cancellationToken)
    {
        if (options.Remote is not { } endpoint)
        {
            return;
        }

        // Remember the assigned port, so that it stays the same when the actor system restarts to drop connections.
        var port = Open(endpoint);
        Address = $"akka.ssl.tcp://{SystemName}@{endpoint.Host}:{port}/user/{RemoteApiActor.Name}";
        options = options with { Remote = endpoint with { Port = port } };
        LogListening(Address);
        await base.StartAsync(cancellationToken);
    }

    /// <inheritdoc/>
    public override async Task StopAsync(CancellationToken cancellationToken)
    {
        await base.StopAsync(cancellationToken);
        await CloseAsync();
    }

    /// <summary>
    /// Periodically checks whether a client has been removed from the allowlist, and closes all connections if so. Clients that are still allowed reconnect
    /// automatically.
    /// </summary>
    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        using var timer = new PeriodicTimer(PollInterval, services.GetRequiredService<TimeProvider>());
        while (await timer.WaitForNextTickAsync(stoppingToken))
        {
            try
            {
                var allowed = _clients.Read().Values.Select(GetCertificateKey).ToHashSet(StringComparer.Ordinal);
                var revoked = _admittedClients.Where(client => !allowed.Contains(client.Key)).Select(client => client.Value).ToList();
                if (revoked.Count > 0)
                {
                    LogRevoked(string.Join(", ", revoked));
                    await CloseAsync();
                }

                // Akka terminates the system when the handshake of a connection back to a client fails.
                if (_system is null or { WhenTerminated.IsCompleted: true })
                {
                    Open(options.Remote!);
                }

                _lastError = null;
            }
            catch (CommandException e)
            {
                // An unreadable clients file rejects all clients. A port that is in use is retried on the next tick.
                if (_lastError != e.Message)
                {
                    LogRemoteAccessError(_lastError = e.Message);
                }
            }
        }
    }

    private static CommandException CreateListenError(ClusterEndpoint endpoint, Exception e) =>
        new(
            $"Cannot listen for remote actor systems on {endpoint.Host}:{endpoint.Port}. Pass another address with --akka-listen. "
                + $"Reason: {e.GetBaseException().Message}"
        );

    private static string GetCertificateKey(byte[] certificate) => Convert.ToBase64String(certificate);

    private int Open(ClusterEndpoint endpoint)
    {
        var tls = new DotNettySslSetup(
            _clients.LoadOrCreateLocalCertificate(),
            suppressValidation: false,
            requireMutualAuthentication: true,
            customValidator: (presented, _, _, _, _) => IsAllowed(presented)
        );
        var config = ConfigurationFactory.ParseString(
            $$"""
            akka {
              # Akka would log an error for every client that disconnects. This class logs rejected clients itself.
              loggers = []
              stdout-loglevel = OFF
              loglevel = ERROR
              log-dead-letters = off
              actor.provider = remote
              coordinated-shutdown { exit-clr = off, run-by-clr-shutdown-hook = off }
              remote {
                log-remote-lifecycle-events = off
                untrusted-mode = on
                trusted-selection-paths = ["/user/{{RemoteApiActor.Name}}"]
                dot-netty.tcp {
                  hostname = "{{endpoint.Host}}"
                  port = {{endpoint.Port}}
                  enable-ssl = on
                  tcp-reuse-addr = off
                  maximum-frame-size = {{ApiLimits.MaxRemoteFrameBytes}}b
                  send-buffer-size = {{ApiLimits.MaxRemoteFrameBytes}}b
                  receive-buffer-size = {{ApiLimits.MaxRemoteFrameBytes}}b
                }
              }
            }
            """
        );
        try
        {
            _system = ActorSystem.Create(
                SystemName,
                ActorSystemSetup.Create(
                    BootstrapSetup.Create().WithConfig(ConfigurationFactory.ParseString(RemoteSerializers.Settings).WithFallback(config)),
                    tls
                )
            );
        }
        catch (Exception e) when (e is not CommandException)
        {
            throw CreateListenError(endpoint, e);
        }

        // The port opens before the peer's actors start, and the dispatcher needs them.
        var api = new Lazy<JsonRpcDispatcher>(services.GetRequiredService<JsonRpcDispatcher>);
        var health = services.GetRequiredService<PeerHealth>();
        var peer = _system.ActorOf(ActorProps.Create(() => new RemoteApiActor(api, health, _logger)), RemoteApiActor.Name);
        var addresses = _system.ActorOf(ActorProps.Create(() => new RemoteAddressActor(peer, _logger)));
        _system.EventStream.Subscribe(addresses, typeof(AssociatedEvent));
        _system.EventStream.Subscribe(addresses, typeof(Akka.Event.Error));
        return ((ExtendedActorSystem)_system).Provider.DefaultAddress.Port!.Value;
    }

    private bool IsAllowed(X509Certificate2? presented)
    {
        try
        {
            if (presented is not null && _clients.IsAllowed(presented))
            {
                _admittedClients[GetCertificateKey(presented.RawData)] = presented.GetNameInfo(X509NameType.SimpleName, forIssuer: false);
                return true;
            }

            LogRejected(presented?.Subject ?? "none");
        }
        catch (CommandException e)
        {
            LogRemoteAccessError(e.Message);
        }

        return false;
    }

    private async Task CloseAsync()
    {
        if (_system is { } system)
        {
            _system = null;
            await system.Terminate();
            _admittedClients.Clear();
        }
    }

    [LoggerMessage(EventId = 4011, Level = LogLevel.Information, Message = "Listening for remote actor systems at {Address}")]
    private partial void LogListening(string address);

    [LoggerMessage(EventId = 4013, Level = LogLevel.Warning, Message = "Rejected a remote actor system: the key of certificate {Subject} is not allowed")]
    private partial void LogRejected(string subject);

    [LoggerMessage(EventId = 4014, Level = LogLevel.Warning, Message = "Remote access error: {Reason}")]
    private partial void LogRemoteAccessError(string reason);

    [LoggerMessage(EventId = 4012, Level = LogLevel.Information, Message = "Access revoked for {Names}. Resetting all remote connections")]
    private partial void LogRevoked(string names);
}

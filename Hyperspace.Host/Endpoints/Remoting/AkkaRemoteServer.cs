using System.Net;
using System.Net.NetworkInformation;
using System.Net.Sockets;
using System.Security.Cryptography.X509Certificates;
using Akka.Actor;
using Akka.Remote;
using Hyperspace.Actors.Guard.Tokens;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Client.Remoting;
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
internal sealed partial class AkkaRemoteServer(PeerOptions options, IServiceProvider services, ILoggerFactory loggers) : IHostedService
{
    private readonly ILogger _logger = loggers.CreateLogger<AkkaRemoteServer>();
    private ActorSystem? _system;
    private string? _lastRejected;

    /// <summary>The listener's address and fingerprint, or null if remoting is disabled.</summary>
    public Client.Api.AkkaListener? Listener { get; private set; }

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
    public Task StartAsync(CancellationToken cancellationToken)
    {
        if (options.Remote is { } endpoint)
        {
            Listener = Open(endpoint);
            LogListening(Listener.Address);
        }

        return Task.CompletedTask;
    }

    /// <inheritdoc/>
    public Task StopAsync(CancellationToken cancellationToken) => _system?.Terminate() ?? Task.CompletedTask;

    private static CommandException CreateListenError(ClusterEndpoint endpoint, Exception e) =>
        new(
            $"Cannot listen for remote actor systems on {endpoint.Host}:{endpoint.Port}. Pass another address with --akka-listen. "
                + $"Reason: {e.GetBaseException().Message}"
        );

    // Akka.Remote accepts messages for one address only, and no client can dial a wildcard. Prefer the interface that has a gateway.
    private static string GetReachableHost(string host)
    {
        if (!IPAddress.TryParse(host, out var bound) || !(bound.Equals(IPAddress.Any) || bound.Equals(IPAddress.IPv6Any)))
        {
            return host;
        }

        var addresses = NetworkInterface
            .GetAllNetworkInterfaces()
            .Where(adapter => adapter.OperationalStatus == OperationalStatus.Up)
            .Select(adapter => adapter.GetIPProperties())
            .OrderBy(adapter => adapter.GatewayAddresses.Count == 0)
            .SelectMany(adapter => adapter.UnicastAddresses, (_, unicast) => unicast.Address)
            .Where(address => address.AddressFamily == bound.AddressFamily && !address.IsIPv6LinkLocal && !IPAddress.IsLoopback(address));
        return addresses.FirstOrDefault(bound.Equals(IPAddress.Any) ? IPAddress.Loopback : IPAddress.IPv6Loopback).ToString();
    }

    private Client.Api.AkkaListener Open(ClusterEndpoint endpoint)
    {
        var certificate = RemoteCertificate.LoadOrCreate(options.DataDirectory);
        var tokens = services.GetRequiredService<ScopedTokens>();
        try
        {
            var dialed = options.RemotePublic is { } given ? (given.Host, given.Port) : (GetReachableHost(endpoint.Host), 0);
            _system = FrameTransport.Start(FrameTransport.PeerSystem, endpoint.Host, endpoint.Port, certificate, client => IsAllowed(client, tokens), dialed);
        }
        catch (Exception e)
        {
            throw CreateListenError(endpoint, e);
        }

        // The port opens before the peer's actors start, and the dispatcher needs them.
        var health = services.GetRequiredService<PeerHealth>();
        var stopping = services.GetRequiredService<IHostApplicationLifetime>().ApplicationStopping;
        var api = new Lazy<JsonRpcDispatcher>(() => CreateDispatcher(services));
        Func<bool> isServing = () => health.HasStarted && tokens.HasRecovered && !stopping.IsCancellationRequested;
        var peer = _system.ActorOf(ActorProps.Create(() => new RemoteApiActor(api, tokens, isServing)), FrameTransport.ActorName);
        var addresses = _system.ActorOf(ActorProps.Create(() => new RemoteAddressActor(peer, _logger)));
        _system.EventStream.Subscribe(peer, typeof(DisassociatedEvent));
        _system.EventStream.Subscribe(addresses, typeof(AssociatedEvent));
        _system.EventStream.Subscribe(addresses, typeof(Akka.Event.Error));
        return new(FrameTransport.GetActorPath(((ExtendedActorSystem)_system).Provider.DefaultAddress).ToString(), ClientKey.GetFingerprint(certificate));
    }

    /// <summary>Returns a dispatcher of the API's methods, and of the methods that carry files in pieces.</summary>
    internal static JsonRpcDispatcher CreateDispatcher(IServiceProvider services) =>
        new(
            [.. services.GetRequiredService<JsonRpcDispatcher>().Methods, .. ActivatorUtilities.CreateInstance<FilePieceMethods>(services).All()],
            services.GetRequiredService<ILogger<JsonRpcDispatcher>>(),
            services.GetRequiredService<PeerOptions>()
        );

    private bool IsAllowed(X509Certificate2 client, ScopedTokens tokens)
    {
        if (tokens.Find(ClientKey.GetTokenId(client)) is { IsAkkaKey: true } token && ClientKey.Verify(client, token.SecretHash.Span))
        {
            return true;
        }

        // A rejected client retries every second.
        if (tokens.HasRecovered && Interlocked.Exchange(ref _lastRejected, client.Subject) != client.Subject)
        {
            LogRejected();
        }

        return false;
    }

    [LoggerMessage(EventId = 4011, Level = LogLevel.Information, Message = "Listening for remote actor systems at {Address}")]
    private partial void LogListening(string address);

    [LoggerMessage(
        EventId = 4013,
        Level = LogLevel.Warning,
        Message = "Rejected a remote actor system: its key is unknown, local, expired or revoked. Create a key with 'hyperspace akka allow'"
    )]
    private partial void LogRejected();
}

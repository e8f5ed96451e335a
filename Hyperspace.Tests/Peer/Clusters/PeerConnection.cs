using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography.X509Certificates;
using Akka.Actor;
using Akka.Actor.Setup;
using Akka.Configuration;
using Akka.Event;
using Akka.Remote;
using Akka.Remote.Transport.DotNetty;
using Google.Protobuf;
using Hyperspace.Contracts.Wire;

namespace AkkaRemote;

/// <summary>
/// An actor system that sends requests to a peer over Akka.Remote, and follows the peer's leader through a failover. Run it beside your own actor
/// system, whose nodes would reject each other with these TLS settings. This type is thread-safe.
/// </summary>
public sealed class PeerConnection : IAsyncDisposable
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan ProbeInterval = TimeSpan.FromMilliseconds(500);
    private readonly ActorSystem _system;
    private readonly ActorPath[] _contactPoints;
    private readonly IActorRef _listener;
    private volatile Leader? _leader;
    private volatile string? _addressError;
    private long _lastProbe;

    /// <param name="contactPoints">The "akka" address of each of the peer's processes. Only the leader accepts connections.</param>
    /// <param name="keyFile">The key file created by 'hyperspace akka allow'.</param>
    /// <exception cref="ArgumentException">No contact point has a host name that can be resolved.</exception>
    public PeerConnection(IEnumerable<string> contactPoints, string keyFile)
    {
        _contactPoints = [.. contactPoints.Select(ActorPath.Parse)];
        var unknownHosts = _contactPoints.Select(contact => contact.Address.Host!).Where(host => !CanResolve(host)).ToList();
        var dnsError = $"Cannot resolve the host names [{string.Join(", ", unknownHosts)}]. Check the contact points.";
        if (unknownHosts.Count == _contactPoints.Length)
        {
            throw new ArgumentException(dnsError, nameof(contactPoints));
        }

        var certificates = X509CertificateLoader.LoadPkcs12CollectionFromFile(keyFile, null);
        var clientCertificate = certificates.Single(certificate => certificate.HasPrivateKey);
        var peerCertificate = certificates.Single(certificate => !certificate.HasPrivateKey);

        // Pin the peer's certificate by comparing its exact bytes. Host names and certificate authorities are not checked.
        var tls = new DotNettySslSetup(
            clientCertificate,
            suppressValidation: false,
            requireMutualAuthentication: true,
            customValidator: (presented, _, _, _, _) => presented is not null && presented.RawDataMemory.Span.SequenceEqual(peerCertificate.RawData)
        );
        var settings = ConfigurationFactory.ParseString(
            """
            akka {
              loglevel = ERROR
              actor.provider = remote
              # By default, Akka terminates this system if a process dies during the TLS handshake.
              coordinated-shutdown { terminate-actor-system = off, run-by-actor-system-terminate = off }
              remote {
                log-remote-lifecycle-events = off
                retry-gate-closed-for = 1s
                dot-netty.tcp {
                  hostname = localhost  # answers come over the same connection
                  port = 0
                  enable-ssl = on
                  maximum-frame-size = 4MiB
                  send-buffer-size = 4MiB
                  receive-buffer-size = 4MiB
                }
              }
            }
            """
        );
        _system = ActorSystem.Create($"client-{Guid.NewGuid():N}", ActorSystemSetup.Create(BootstrapSetup.Create().WithConfig(settings), tls));
        _listener = _system.ActorOf(Props.Create(() => new Listener(this)), "hyperspace-client");
        _system.EventStream.Subscribe(_listener, typeof(DisassociatedEvent));
        if (unknownHosts.Count > 0)
        {
            // The name of a stopped container may resolve again later.
            _system.Log.Error(dnsError);
        }
    }

    /// <summary>
    /// Sends a request to the leader and returns its response. Waits while there is no leader. An interrupted request is sent again if it is read-only or has
    /// an idempotency key.
    /// </summary>
    /// <exception cref="InvalidOperationException">The peer rejected the request, or its address is not a contact point.</exception>
    /// <exception cref="IOException">The request was interrupted and cannot safely be sent again.</exception>
    /// <exception cref="AskTimeoutException">The peer did not respond, because it is unreachable or the key was revoked.</exception>
    public async Task<TResponse> AskAsync<TResponse>(IMessage request, TimeSpan? timeout = null)
        where TResponse : class, IMessage
    {
        using var deadline = new CancellationTokenSource(timeout ?? Timeout);
        try
        {
            while (true)
            {
                switch (await TrySendAsync(request, await FindLeaderAsync(deadline.Token), deadline.Token))
                {
                    case null when !IsRepeatable(request):
                        throw new IOException($"The connection to the leader was lost. Check whether {request.Descriptor.Name} took effect before you retry.");
                    case null or RequestRefused { IsStarting: true }:
                        await Task.Delay(PollInterval, deadline.Token);
                        break;
                    case TResponse response:
                        return response;
                    case RequestRefused refused:
                        throw new InvalidOperationException($"{refused.Code}: {refused.Message}");
                    case var other:
                        throw new InvalidOperationException($"Unexpected response to {request.Descriptor.Name}: {other.Descriptor.Name}.");
                }
            }
        }
        catch (OperationCanceledException)
        {
            throw new AskTimeoutException($"No response to {request.Descriptor.Name} within {timeout ?? Timeout}. Check the contact points and the key.");
        }
        finally
        {
            // Release the requests that a former leader never answered.
            await deadline.CancelAsync();
        }
    }

    /// <summary>Sends a message to every contact point without waiting for a response. The message is lost if there is no leader.</summary>
    public void Tell(object message) => Array.ForEach(_contactPoints, contact => _system.ActorSelection(contact).Tell(message, _listener));

    /// <inheritdoc/>
    public async ValueTask DisposeAsync() => await _system.Terminate();

    private static bool IsRepeatable(IMessage request) =>
        request is GetSession or DiscoverTools or RecallNotes or GetTask
        || request.Descriptor.FindFieldByName("idempotency_key")?.Accessor.GetValue(request) is string { Length: > 0 };

    private static bool CanResolve(string host)
    {
        try
        {
            return Dns.GetHostAddresses(host).Length > 0;
        }
        catch (SocketException)
        {
            return false;
        }
    }

    private async Task<Leader> FindLeaderAsync(CancellationToken cancellationToken)
    {
        var leader = _leader;
        while (leader is null)
        {
            Probe();
            await Task.Delay(PollInterval, cancellationToken);
            leader = _leader ?? (_addressError is { } error ? throw new InvalidOperationException(error) : null);
        }

        return leader;
    }

    /// <summary>Returns the response, or null if the leader disconnects or is replaced first.</summary>
    private async Task<IMessage?> TrySendAsync(IMessage request, Leader leader, CancellationToken cancellationToken)
    {
        var response = leader.Actor.Ask<IMessage>(request, cancellationToken);
        while (await Task.WhenAny(response, Task.Delay(ProbeInterval, CancellationToken.None)) != response)
        {
            if (!ReferenceEquals(_leader, leader))
            {
                return null;
            }

            // A hung leader keeps its connection open, so only a response from its successor reveals the failover.
            Probe();
        }

        return await response;
    }

    private void Probe()
    {
        if (Stopwatch.GetElapsedTime(Volatile.Read(ref _lastProbe)) >= ProbeInterval)
        {
            Volatile.Write(ref _lastProbe, Stopwatch.GetTimestamp());
            Tell(new Identify(null));
        }
    }

    /// <summary>One connection to a leader. A reconnection creates a new instance.</summary>
    private sealed record Leader(IActorRef Actor);

    /// <summary>Tracks the leader, which identifies itself when a connection opens and in response to each probe.</summary>
    private sealed class Listener(PeerConnection connection) : UntypedActor
    {
        protected override void OnReceive(object message)
        {
            switch (message)
            {
                case ActorIdentity { Subject: { } peer } when !connection._contactPoints.Any(contact => contact.Address == peer.Path.Address):
                    var error = $"The peer accepts messages only at {peer.Path}. Use exactly that address as a contact point, or change --akka-listen.";
                    Context.GetLogger().Error(error);
                    (connection._leader, connection._addressError) = (null, error);
                    break;
                case ActorIdentity { Subject: { } peer } when !peer.Equals(connection._leader?.Actor):
                    (connection._leader, connection._addressError) = (new Leader(peer), null);
                    break;
                case DisassociatedEvent lost when lost.RemoteAddress == connection._leader?.Actor.Path.Address:
                    connection._leader = null;
                    break;
            }
        }
    }
}

using System.Collections.Concurrent;
using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;
using Akka.Actor;
using Akka.Actor.Setup;
using Akka.Configuration;
using Akka.Remote.Transport;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Runtime.Cluster.Transport;

/// <summary>The endpoint and certificate of a <see cref="ClusterTransport"/>.</summary>
internal sealed class ClusterTransportSetup(ClusterEndpoint endpoint, X509Certificate2 certificate, Func<SslStream, CancellationToken, Task> serveHttp) : Setup
{
    /// <summary>Serves a forwarded HTTP connection. Only those connections negotiate an ALPN protocol.</summary>
    public Func<SslStream, CancellationToken, Task> ServeHttp => serveHttp;

    public ClusterEndpoint Endpoint => endpoint;

    public X509Certificate2 Certificate => certificate;
}

/// <summary>
/// An Akka.Remote transport that uses mutual TLS with the <see cref="ClusterCertificate"/>. Akka's built-in transport is not used, because it terminates the
/// actor system when an outbound handshake fails. A follower that crashed during a handshake would then stop the whole peer.
/// </summary>
internal sealed class ClusterTransport : Akka.Remote.Transport.Transport
{
    private readonly ClusterTransportSetup _setup;
    private readonly ConcurrentDictionary<ClusterAssociation, bool> _open = new();
    private readonly TaskCompletionSource<IAssociationEventListener> _akka = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private ClusterListener? _listener;
    private Address? _self;

    public ClusterTransport(ActorSystem system, Config config)
    {
        System = system;
        Config = config;
        SchemeIdentifier = "ssl.tcp";
        MaximumPayloadBytes = ClusterLimits.MaxMessageBytes;
        _setup = system.Settings.Setup.Get<ClusterTransportSetup>().Value;
    }

    public override bool IsResponsibleFor(Address remote) => true;

    public override Task<(Address, TaskCompletionSource<IAssociationEventListener>)> Listen()
    {
        _listener = new ClusterListener(_setup.Endpoint, ClusterCertificate.CreateServerOptions(_setup.Certificate), ServeAsync, RealTime.Clock, System.Log);
        _self = new Address(SchemeIdentifier, System.Name, _setup.Endpoint.Host, _listener.Port);
        return Task.FromResult((_self, _akka));
    }

    public override async Task<AssociationHandle> Associate(Address remoteAddress)
    {
        try
        {
            using var limit = new CancellationTokenSource(ClusterListener.HandshakeTimeout, RealTime.Clock);
            var tls = await ClusterConnection
                .OpenAsync($"{remoteAddress.Host}:{remoteAddress.Port}", _setup.Certificate, protocol: null, follower: null, limit.Token)
                .ConfigureAwait(false);
            var association = new ClusterAssociation(_self!, remoteAddress, tls);
            RunAsync(association, CancellationToken.None).LogFailure(System.Log, "serve a cluster connection");
            return association;
        }
        catch (Exception e) when (e is IOException or SocketException or AuthenticationException or OperationCanceledException)
        {
            throw new InvalidAssociationException($"Failed to connect to {remoteAddress}: {e.Message}");
        }
    }

    public override async Task<bool> Shutdown()
    {
        await Task.WhenAll(_open.Keys.Select(association => association.CloseAsync())).ConfigureAwait(false);
        await (_listener?.DisposeAsync() ?? default).ConfigureAwait(false);
        return true;
    }

    private async Task ServeAsync(SslStream tls, IPEndPoint from, CancellationToken closing)
    {
        if (tls.NegotiatedApplicationProtocol != default)
        {
            await _setup.ServeHttp(tls, closing).ConfigureAwait(false);
            return;
        }

        var akka = await _akka.Task.WaitAsync(closing).ConfigureAwait(false);
        var association = new ClusterAssociation(_self!, new Address(SchemeIdentifier, System.Name, from.Address.ToString(), from.Port), tls);
        akka.Notify(new InboundAssociation(association));
        await RunAsync(association, closing).ConfigureAwait(false);
    }

    private async Task RunAsync(ClusterAssociation association, CancellationToken closing)
    {
        _open[association] = true;
        await association.RunAsync(closing).ConfigureAwait(false);
        _open.TryRemove(association, out _);
    }
}

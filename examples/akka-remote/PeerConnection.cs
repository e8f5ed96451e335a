using System.Security.Cryptography.X509Certificates;
using Akka.Actor;
using Akka.Actor.Setup;
using Akka.Configuration;
using Akka.Remote.Transport.DotNetty;
using Google.Protobuf;
using Hyperspace.Contracts.Wire;

namespace AkkaRemote;

/// <summary>
/// An actor system that sends requests to a peer over Akka.Remote. If your program already has an actor system, add this class's settings and TLS setup to it
/// instead.
/// </summary>
public sealed class PeerConnection : IAsyncDisposable
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(30);
    private readonly ActorSystem _system;
    private readonly ActorSelection _peer;

    /// <param name="address">The address that the peer prints under the label "akka".</param>
    /// <param name="keyFile">The key file created by 'hyperspace akka allow'.</param>
    public PeerConnection(string address, string keyFile)
    {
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
        _peer = _system.ActorSelection(address);
    }

    /// <summary>Sends a request to the peer and returns its response.</summary>
    /// <exception cref="InvalidOperationException">The peer rejected the request. The exception message contains the reason.</exception>
    /// <exception cref="AskTimeoutException">The peer did not respond, because it is unreachable or the key was revoked.</exception>
    public async Task<TResponse> AskAsync<TResponse>(IMessage request, TimeSpan? timeout = null)
        where TResponse : class, IMessage =>
        await _peer.Ask<IMessage>(request, timeout ?? Timeout) switch
        {
            TResponse response => response,
            RequestRefused refused => throw new InvalidOperationException($"{refused.Code}: {refused.Message}"),
            var other => throw new InvalidOperationException($"Unexpected response to {request.Descriptor.Name}: {other.Descriptor.Name}."),
        };

    /// <summary>Sends a message to the peer without waiting for a response.</summary>
    public void Tell(object message) => _peer.Tell(message);

    /// <inheritdoc/>
    public async ValueTask DisposeAsync() => await _system.Terminate();
}

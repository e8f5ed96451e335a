using System.Runtime.CompilerServices;
using System.Security.Cryptography.X509Certificates;
using System.Text.Json.Nodes;
using Akka.Actor;
using Hyperspace.Client.Transport;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Client.Remoting;

/// <summary>Reaches a peer's leader over Akka.Remote. It has its own actor system, so an application's remoting, TLS and serializers are unchanged.</summary>
internal sealed class AkkaTransport : IPeerTransport
{
    private readonly X509Certificate2 _certificate;
    private readonly ActorSystem _system;
    private readonly IActorRef _connection;
    private readonly CancellationTokenSource _disposed = new();

    public AkkaTransport(ConnectionSettings settings, ILogger log)
    {
        // Responses use the outgoing connection, so the listener stays on loopback. The random name keeps other clients from claiming this address.
        _certificate = settings.Key.CreateCertificate();
        _system = FrameTransport.Start($"client-{Guid.NewGuid():N}", "127.0.0.1", 0, _certificate, IsPeer);
        _connection = _system.ActorOf(Props.Create(() => new ConnectionActor(settings, log)), FrameTransport.ActorName);

        bool IsPeer(X509Certificate2 presented)
        {
            var isPeer = settings.Key.IsPeer(presented);
            if (!isPeer)
            {
                log.Misconfigured("The peer's certificate does not match the key. Check the address, restore the peer's akka.pfx, or create a new key.");
            }

            return isPeer;
        }
    }

    public PeerRoute Route => PeerRoute.AkkaRemote;

    public Task<JsonNode> CallAsync(PreparedCall call, CancellationToken cancellationToken) =>
        SendAsync(new(FrameKind.Call, call), cancellationToken).FirstAsync(cancellationToken).AsTask();

    public IAsyncEnumerable<JsonNode> StreamAsync(PreparedCall call, CancellationToken cancellationToken) =>
        SendAsync(new(FrameKind.Stream, call), cancellationToken);

    public void Dispose()
    {
        _disposed.Cancel();
        _ = _system.Terminate().ContinueWith(_ => _certificate.Dispose(), TaskScheduler.Default);
    }

    private async IAsyncEnumerable<JsonNode> SendAsync(Attempt attempt, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        ObjectDisposedException.ThrowIf(_disposed.IsCancellationRequested, typeof(HyperspaceClient));
        using var ended = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, _disposed.Token);
        _connection.Tell(attempt, ActorRefs.NoSender);
        try
        {
            await foreach (var body in attempt.Messages.Reader.ReadAllAsync(ended.Token).ConfigureAwait(false))
            {
                yield return JsonNode.Parse(body.Span)!;
                _connection.Tell(new Attempt.Signal(attempt, FrameKind.Pull), ActorRefs.NoSender);
            }
        }
        finally
        {
            _connection.Tell(new Attempt.Signal(attempt, FrameKind.Cancel), ActorRefs.NoSender);
        }
    }
}

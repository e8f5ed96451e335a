using System.Security.Cryptography.X509Certificates;
using Akka;
using Akka.Actor;
using Akka.Event;
using Akka.Hosting;

namespace Hyperspace.Client.Remoting;

/// <summary>Adds a Hyperspace peer to an Akka.Hosting application.</summary>
public static class HyperspaceHostingExtensions
{
    private static readonly TimeSpan DefaultConnectTimeout = TimeSpan.FromMinutes(1);

    /// <summary>
    /// Registers the <see cref="HyperspacePeer"/> actor, which connects on first use and follows the peer's leader. The connection has its own actor system, so
    /// the application's remoting, TLS and serializers are unchanged. In a cluster, call this method on every node.
    /// </summary>
    /// <param name="builder">The application's builder.</param>
    /// <param name="addresses">The address of each of the peer's processes: HOST:PORT or the Akka address, as <c>hyperspace status</c> shows it.</param>
    /// <param name="key">The content of the file that <c>hyperspace akka allow</c> creates.</param>
    /// <param name="connectTimeout">How long a request waits for a responsive leader. The default is 1 minute.</param>
    /// <exception cref="ArgumentException">An address or the key is invalid, or there is no address.</exception>
    public static AkkaConfigurationBuilder WithHyperspace(
        this AkkaConfigurationBuilder builder,
        IEnumerable<string> addresses,
        string key,
        TimeSpan? connectTimeout = null
    )
    {
        var settings = new ConnectionSettings([.. addresses.Select(ParseAddress)], ClientKey.Parse(key), connectTimeout ?? DefaultConnectTimeout);
        if (settings.Addresses.Count == 0)
        {
            throw new ArgumentException("No address was given. Pass the 'akka' address that 'hyperspace status' shows.", nameof(addresses));
        }

        return builder.WithActors((system, registry) => registry.Register<HyperspacePeer>(Start(system, settings)));
    }

    private static IActorRef Start(ActorSystem application, ConnectionSettings settings)
    {
        var log = Logging.GetLogger(application, typeof(HyperspacePeer));

        // Responses use the outgoing connection, so the listener stays on loopback. The random name keeps other clients from claiming this address.
        var certificate = settings.Key.CreateCertificate();
        var transport = FrameTransport.Start($"client-{Guid.NewGuid():N}", "127.0.0.1", 0, certificate, IsPeer);
        CoordinatedShutdown
            .Get(application)
            .AddTask(CoordinatedShutdown.PhaseBeforeActorSystemTerminate, "hyperspace-disconnect", async () =>
            {
                await transport.Terminate().ConfigureAwait(false);
                certificate.Dispose();
                return Done.Instance;
            });
        var connection = transport.ActorOf(Props.Create(() => new ConnectionActor(settings, log)), FrameTransport.ActorName);
        var peer = application.ActorOf(Props.Create(() => new HyperspacePeer(connection)), "hyperspace");
        var shutdown = CoordinatedShutdown.Get(application);
        var drain = new OfferActor.Drain(shutdown.Timeout(CoordinatedShutdown.PhaseServiceRequestsDone));
#pragma warning disable RS0030 // Without a timeout, Ask reads no clock.
        shutdown.AddTask(CoordinatedShutdown.PhaseServiceRequestsDone, "hyperspace-drain", () => peer.Ask<Done>(drain, Timeout.InfiniteTimeSpan));
#pragma warning restore RS0030
        return peer;

        bool IsPeer(X509Certificate2 presented)
        {
            var isPeer = settings.Key.IsPeer(presented);
            if (!isPeer)
            {
                log.Error("The peer's certificate does not match the key. Check the address, restore the peer's akka.pfx, or create a new key.");
            }

            return isPeer;
        }
    }

    private static Address ParseAddress(string address)
    {
        const string Protocol = "akka.ssl.tcp";
        var full = address.Contains("://", StringComparison.Ordinal) ? address : $"{Protocol}://{FrameTransport.PeerSystem}@{address}";
        return ActorPath.TryParseAddress(full, out var parsed) && parsed is { Protocol: Protocol, Port: > 0 }
            ? parsed
            : throw new ArgumentException($"Invalid address '{address}': expected HOST:PORT, or the 'akka' address of 'hyperspace status'.", nameof(address));
    }
}

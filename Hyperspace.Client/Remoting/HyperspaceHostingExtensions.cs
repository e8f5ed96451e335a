using Akka;
using Akka.Actor;
using Akka.DependencyInjection;
using Akka.Hosting;

namespace Hyperspace.Client.Remoting;

/// <summary>Connects a client over Akka.Remote, and adds a peer to an Akka.Hosting application.</summary>
public static class HyperspaceHostingExtensions
{
    private const string DrainPhase = "hyperspace-drain";

    // Akka allows its own phases five seconds. Each offer enforces its DrainTimeout, which is at most ten minutes.
    private const string Phases = $$"""
        akka.coordinated-shutdown.phases {
          {{DrainPhase}} { depends-on = [service-unbind], timeout = 11m }
          service-stop.depends-on = [service-requests-done, {{DrainPhase}}]
        }
        """;

    /// <summary>Makes a client use Akka.Remote instead of HTTP. It follows the leader of a cluster, and needs no actor system of yours.</summary>
    /// <param name="options">The client's options.</param>
    /// <param name="addresses">The address of each of the peer's processes: HOST:PORT or the Akka address, as <c>hyperspace status</c> shows it.</param>
    /// <param name="key">The content of the file that <c>hyperspace akka allow</c> creates. Defaults to the Token option.</param>
    /// <exception cref="ArgumentException">An address or the key is invalid, or there is no address.</exception>
    public static HyperspaceClientOptions UseAkkaRemote(this HyperspaceClientOptions options, IEnumerable<string> addresses, string? key = null)
    {
        var settings = new ConnectionSettings([.. addresses.Select(ParseAddress)], ClientKey.Parse(key ?? options.Token ?? ""));
        if (settings.Addresses.Count == 0)
        {
            throw new ArgumentException("No address was given. Pass the 'akka' address that 'hyperspace status' shows.", nameof(addresses));
        }

        options.CreateTransport = log => new AkkaTransport(settings, log);
        return options;
    }

    /// <summary>Registers the <see cref="HyperspacePeer"/> actor for the client of <c>AddHyperspace</c>, whichever transport that has.</summary>
    public static AkkaConfigurationBuilder WithHyperspace(this AkkaConfigurationBuilder builder) =>
        Register(builder, system =>
            DependencyResolver.For(system).Resolver.GetService<HyperspaceClient>()
            ?? throw new InvalidOperationException("No client is registered. Call services.AddHyperspace(), or pass the peer's addresses and a key.")
        );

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
        var options = new HyperspaceClientOptions { ConnectTimeout = connectTimeout }.UseAkkaRemote(addresses, key);
        return Register(builder, system =>
        {
            var client = new HyperspaceClient(options, DependencyResolver.For(system).Resolver.GetService<IServiceProvider>());
            OnShutdown(system, CoordinatedShutdown.PhaseBeforeActorSystemTerminate, () => client.DisposeAsync().AsTask());
            return client;
        });
    }

    private static AkkaConfigurationBuilder Register(AkkaConfigurationBuilder builder, Func<ActorSystem, HyperspaceClient> getClient) =>
        builder
            .AddHocon(Phases, HoconAddMode.Prepend)
            .WithActors(
                (system, registry) =>
                {
                    var client = getClient(system);
                    OnShutdown(system, DrainPhase, client.DrainAsync);
                    var peer = system.ActorOf(Props.Create(() => new HyperspacePeer(client)), "hyperspace");
                    HyperspacePeer.Bind(peer, new(system, client));
                    registry.Register<HyperspacePeer>(peer);
                }
            );

    private static void OnShutdown(ActorSystem system, string phase, Func<Task> run) =>
        CoordinatedShutdown
            .Get(system)
            .AddTask(phase, "hyperspace", async () =>
            {
                await run().ConfigureAwait(false);
                return Done.Instance;
            });

    private static Address ParseAddress(string address)
    {
        const string Protocol = "akka.ssl.tcp";
        var full = address.Contains("://", StringComparison.Ordinal) ? address : $"{Protocol}://{FrameTransport.PeerSystem}@{address}";
        return ActorPath.TryParseAddress(full, out var parsed) && parsed is { Protocol: Protocol, Port: > 0 }
            ? parsed
            : throw new ArgumentException($"Invalid address '{address}': expected HOST:PORT, or the 'akka' address of 'hyperspace status'.", nameof(address));
    }
}

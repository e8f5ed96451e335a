using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Client.Remoting;
using Hyperspace.Tests.Network;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace Hyperspace.Tests.Clusters;

/// <summary>An Akka.Hosting application that uses a peer through the client package.</summary>
internal sealed class AkkaApplication(IHost host) : IAsyncDisposable
{
    public ActorSystem System => host.Services.GetRequiredService<ActorSystem>();

    public IActorRef Peer => host.Services.GetRequiredService<ActorRegistry>().Get<HyperspacePeer>();

    public static async Task<AkkaApplication> StartAsync(string[] addresses, string key, TimeSpan? connectTimeout = null)
    {
        var host = new HostBuilder()
            .ConfigureServices(services => services.AddAkka("orders", akka => akka.WithHyperspace(addresses, key, connectTimeout ?? HangGuard.Never)))
            .Build();
        await host.StartAsync();
        return new(host);
    }

    /// <summary>Starts an application with a new key for a peer that listens.</summary>
    public static async Task<AkkaApplication> StartAsync(TestPeer peer, TokenCreate key)
    {
        var token = await peer.CallAsPersonAsync(key with { Remote = true });
        var listener = (await peer.CallAsync(new NodeInfo())).Akka!;
        return await StartAsync([listener.Address], ClientKey.Format(token.Secret, listener.Fingerprint));
    }

    /// <summary>Starts an actor that passes each message and its sender to a function.</summary>
    public IActorRef Spawn<T>(Action<T, IActorRef> handle) => System.ActorOf(Props.Create(() => new Handler<T>(handle)));

    public Task<T> CallAsync<T>(IRequest<T> request) => Peer.CallAsync(request).WaitAsync(HangGuard.Timeout * 3);

    public Task<HyperspaceException> FailAsync<T>(IRequest<T> request) => Assert.ThrowsAsync<HyperspaceException>(() => CallAsync(request));

    public async ValueTask DisposeAsync()
    {
        await host.StopAsync();
        host.Dispose();
    }

    private sealed class Handler<T>(Action<T, IActorRef> handle) : UntypedActor
    {
        protected override void OnReceive(object message) => handle((T)message, Sender);

        // As docs/guides/akka.md recommends.
        protected override void PreRestart(Exception reason, object message) => Sender.Tell(new Status.Failure(reason));
    }
}

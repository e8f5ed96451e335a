using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Client.Remoting;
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

    public Task<T> CallAsync<T>(IRequest<T> request) => Peer.CallAsync(request).WaitAsync(HangGuard.Timeout * 3);

    public Task<HyperspaceException> FailAsync<T>(IRequest<T> request) => Assert.ThrowsAsync<HyperspaceException>(() => CallAsync(request));

    public async ValueTask DisposeAsync()
    {
        await host.StopAsync();
        host.Dispose();
    }
}

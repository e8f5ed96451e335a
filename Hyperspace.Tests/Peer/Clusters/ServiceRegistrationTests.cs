using System.Net;
using Akka.Actor;
using Akka.DependencyInjection;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Tools.Followers;
using Hyperspace.Actors.Tools.Sales;
using Hyperspace.Tests.Micropayments.Charge;
using Microsoft.Extensions.DependencyInjection;

namespace Hyperspace.Tests.Clusters;

/// <summary>Many services are created on first use, so a start alone would not reveal a missing dependency.</summary>
[Collection(PostgresCollection.Name)]
[Nightly]
public sealed class ServiceRegistrationTests(PostgresServer server)
{
    [ThoroughFact]
    public async Task Every_service_of_a_leader_and_of_a_follower_can_be_created()
    {
        await using var cluster = await LocalCluster.StartAsync(server, [Payer.Chain], new PayOptions { Listen = new(IPAddress.Loopback, 0) });
        var follower = await cluster.JoinAsync();

        Assert.Superset(new HashSet<Type> { typeof(Seller), typeof(InvocationRouter) }, ResolveAll(cluster.Leader.System));
        Assert.Superset(new HashSet<Type> { typeof(Seller), typeof(FollowerToolServer) }, ResolveAll(follower.System));
        Assert.Throws<InvalidOperationException>(DependencyResolver.For(follower.System).Resolver.GetRequiredService<InvocationRouter>);
    }

    private static HashSet<Type> ResolveAll(ActorSystem system)
    {
        var services = DependencyResolver.For(system).Resolver.GetRequiredService<IServiceProvider>();
        var container = services.GetRequiredService<IServiceProviderIsService>();
        var registered = ProductAssemblies.Peer.SelectMany(assembly => assembly.GetTypes()).Where(container.IsService).ToHashSet();
        Assert.All(registered, type => Assert.NotEmpty(services.GetServices(type)));
        return registered;
    }
}

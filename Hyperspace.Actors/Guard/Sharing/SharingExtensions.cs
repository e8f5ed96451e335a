using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Network.Indexing;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Libp2p.PubSub;
using Hyperspace.Libp2p.Rpc;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Actors.Guard.Sharing;

/// <summary>Extension methods that record the data that leaves a peer.</summary>
public static class SharingExtensions
{
    /// <summary>
    /// Registers <see cref="SharedLog"/> and decorates the services that send data out of the peer. Outbound data is then logged without any feature having
    /// to call the log. Call this method after registering the network and the circles.
    /// </summary>
    public static IServiceCollection AddSharedLog(this IServiceCollection services) =>
        services
            .AddSingleton(s => new SharedLog(
                SharedLogStore.Create(s.GetRequiredService<PeerOptions>(), s.GetRequiredService<ILogger<SharedLog>>()),
                s.GetRequiredService<PeerIdentity>().PeerId,
                s.GetRequiredService<IPeerDirectory>(),
                s.GetRequiredService<TimeProvider>(),
                s.GetRequiredService<ILogger<SharedLog>>()
            )
            {
                Retention = s.GetRequiredService<PeerOptions>().Retention.Traces,
            })
            .AddSingleton<IHttpTrafficLog>(s => s.GetRequiredService<SharedLog>())
            .AddSingleton<ISharedListEraser>(s => s.GetRequiredService<SharedLog>())
            .Decorate<IRpc>((inner, log, _) => new RecordingRpc(inner, log))
            .Decorate<IPubSub>((inner, log, s) => new RecordingPubSub(inner, log, GetNeighbors(s.GetRequiredService<PeerOptions>())))
            .Decorate<IIndex>((inner, log, s) => s.GetRequiredService<DhtIndexRouting>().IsEnabled ? new RecordingIndex(inner, log) : inner)
            .Decorate<RecordExchange>((records, log, s) => LogCircleRecords(records, s.GetRequiredService<IPeerDirectory>(), log));

    private static Recipient GetNeighbors(PeerOptions options) => options.Network == NetworkMode.Circles ? Recipient.ForCircle("members") : Recipient.Public;

    private static RecordExchange LogCircleRecords(RecordExchange records, IPeerDirectory directory, SharedLog log)
    {
        records.Published += record =>
        {
            if (directory.FindCircle(record.Audience) is { } circle)
            {
                log.Record(new Route(Medium.Circle, record.Type, Recipient.ForCircle(circle.Name)), record.Bytes);
            }
        };
        return records;
    }

    private static IServiceCollection Decorate<T>(this IServiceCollection services, Func<T, SharedLog, IServiceProvider, T> decorate)
        where T : class
    {
        var create = services.First(service => service.ServiceType == typeof(T)).ImplementationFactory!;
        return services.Replace(ServiceDescriptor.Singleton(s => decorate((T)create(s), s.GetRequiredService<SharedLog>(), s)));
    }
}

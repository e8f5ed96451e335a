using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Persistence;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Actors.Runtime.Retention.Journal;
using Hyperspace.Actors.Runtime.Telemetry;

namespace Hyperspace.Actors.Runtime.Retention;

/// <summary>Extension methods that add retention to a peer.</summary>
public static class RetentionExtensions
{
    /// <inheritdoc cref="StoreManifest"/>
    public static StoreManifest Manifest => new() { JournalFormats = [("retention", () => Format)] };

    internal static JournalFormat Format { get; } = new JournalFormat().Map<RetentionState, RetentionStateV1>("retention-state:1");

    /// <summary>Deletes old records periodically and reports disk use as a metric. Requires the <see cref="PeerStorage"/> service.</summary>
    public static AkkaConfigurationBuilder WithRetention(this AkkaConfigurationBuilder builder) =>
        builder
            .WithJournalFormat("hyperspace-retention", SerializerIds.Retention, Format)
            .WithEntities<RetentionActor>(
                Component.Storage,
                "retention",
                (_, registry, resolver) =>
                {
                    var storage = resolver.GetService<PeerStorage>();
                    var time = resolver.GetService<TimeProvider>();
                    return _ => ActorProps.Create(() => new RetentionActor(storage, registry, time));
                },
                _ => RetentionActor.EntityId
            )
            .WithActors(
                (system, registry, resolver) =>
                {
                    var interval = RetentionActor.TickInterval;
                    var storage = resolver.GetService<PeerStorage>();
                    system.Scheduler.ScheduleTellRepeatedly(
                        interval / 2,
                        interval,
                        registry.Get<RetentionActor>(),
                        new RetentionActor.Tick(),
                        ActorRefs.NoSender
                    );
                    PeerTelemetry.Disk.Add(system, () => storage.Measure().Select(store => (store.Name, store.Bytes)));
                }
            );
}

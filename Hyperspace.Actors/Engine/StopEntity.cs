using Akka.Cluster.Sharding;

namespace Hyperspace.Actors.Engine;

/// <summary>
/// Told to an entity when its region or shard gives it up and when its own <see cref="Passivate"/> is granted. Every
/// entity answers it with <c>Context.Stop(Self)</c>; being an ordinary message, it waits behind writes in flight.
/// </summary>
public sealed class StopEntity
{
    /// <summary>The one instance.</summary>
    public static StopEntity Instance { get; } = new();

    private StopEntity() { }
}

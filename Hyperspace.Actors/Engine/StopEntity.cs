using Akka.Cluster.Sharding;

namespace Hyperspace.Actors.Engine;

/// <summary>
/// The message sent to an entity when its region or shard releases it, or when its <see cref="Passivate"/> request is granted. Every entity handles it by
/// calling <c>Context.Stop(Self)</c>. As a regular message, it is processed only after in-flight writes complete.
/// </summary>
public sealed class StopEntity
{
    /// <summary>The singleton instance.</summary>
    public static StopEntity Instance { get; } = new();

    private StopEntity() { }
}

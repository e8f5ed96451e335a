using Akka.Cluster.Sharding;

namespace Hyperspace.Actors.Engine;

/// <summary>
/// The message that tells an entity to stop. It is sent when the entity's region or shard shuts down, or in response to <see cref="Passivate"/>. Every entity
/// handles it by calling <c>Context.Stop(Self)</c>. Because it is a regular message, it is processed only after in-flight journal writes complete.
/// </summary>
public sealed class StopEntity
{
    /// <summary>The singleton instance.</summary>
    public static StopEntity Instance { get; } = new();

    private StopEntity() { }
}

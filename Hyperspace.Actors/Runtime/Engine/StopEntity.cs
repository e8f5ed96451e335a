using Akka.Cluster.Sharding;

namespace Hyperspace.Actors.Runtime.Engine;

/// <summary>
/// The message that tells an entity to stop. It is sent when the entity's region or shard shuts down, or in response to <see cref="Passivate"/>. Every entity
/// handles the message by calling <c>Context.Stop(Self)</c>. Because this is a regular message, in-flight journal writes complete before the entity stops.
/// </summary>
public sealed class StopEntity
{
    /// <summary>The singleton instance.</summary>
    public static StopEntity Instance { get; } = new();

    private StopEntity() { }
}

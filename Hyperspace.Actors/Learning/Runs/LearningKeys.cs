using Akka.Actor;
using Akka.Hosting;

namespace Hyperspace.Actors.Learning.Runs;

/// <summary>The registry keys of the learning actors. A region has one actor per task type.</summary>
internal static class LearningKeys
{
    /// <summary>Sends a message that has no reply. An actor that has not started yet needs none, because it then reads the stores.</summary>
    public static void Notify<TKey>(this IReadOnlyActorRegistry registry, object message)
    {
        if (registry.TryGet<TKey>(out var actor))
        {
            actor.Tell(message, ActorRefs.NoSender);
        }
    }

    /// <summary>The key of the <c>RunStoreActor</c>.</summary>
    internal sealed class RunStore;

    /// <summary>The key of the region of <c>TrajectoryActor</c>.</summary>
    internal sealed class Examples;

    /// <summary>The key of the region of <c>ReflectorActor</c>.</summary>
    internal sealed class Reflectors;

    /// <summary>The key of the region of <c>PlaybookCuratorActor</c>.</summary>
    internal sealed class Curators;

    /// <summary>The key of the <c>FollowedTaskTypesActor</c>.</summary>
    internal sealed class Followed;
}

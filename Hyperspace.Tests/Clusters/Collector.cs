using System.Collections.Concurrent;
using Hyperspace.Actors.Engine;

namespace Hyperspace.Tests.Clusters;

/// <summary>Keeps the messages of a type that it gets.</summary>
internal sealed class Collector<T> : HandlerActor
{
    public Collector(ConcurrentQueue<T> messages) => Receive<T>(messages.Enqueue);
}

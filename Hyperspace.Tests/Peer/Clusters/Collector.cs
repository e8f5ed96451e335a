using System.Collections.Concurrent;
using Hyperspace.Actors.Runtime.Engine;

namespace Hyperspace.Tests.Clusters;

/// <summary>An actor that collects the messages of one type in a queue.</summary>
internal sealed class Collector<T> : HandlerActor
{
    public Collector(ConcurrentQueue<T> messages) => Receive<T>(messages.Enqueue);
}

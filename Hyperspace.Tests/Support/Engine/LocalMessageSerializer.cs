using System.Collections.Concurrent;
using System.Runtime.Serialization;
using Akka.Actor;
using Akka.Configuration;
using Akka.Serialization;

namespace Hyperspace.Tests.Engine;

/// <summary>
/// A fallback serializer that lets tests run with <c>serialize-messages = on</c>. Messages that have a serializer use it. Other messages are passed by
/// reference, except for non-private messages of entities that a cluster distributes, which cause an exception.
/// </summary>
internal sealed class LocalMessageSerializer : Serializer
{
    private static readonly string[] ClusteredNamespaces =
    [
        "State",
        "Micropayments.Channels",
        "Micropayments.Metering",
        "Tools.Followers",
        "Engine.Clustering",
    ];

    // Static because Akka serializes with one instance and deserializes with another.
    private static readonly ConcurrentDictionary<long, object> InFlight = new();
    private static long _last;

    public LocalMessageSerializer(ExtendedActorSystem system, Config settings)
        : base(system) => _ = settings;

    /// <summary>The HOCON settings that enable this serializer.</summary>
    public static string Settings { get; } =
        $$"""
            akka.actor {
              serialize-messages = on
              serialization-settings.allow-unregistered-types = on
              serializers.json = "{{typeof(LocalMessageSerializer).FullName}}, {{typeof(LocalMessageSerializer).Assembly.GetName().Name}}"
            }
            """;

    public override int Identifier => 1;

    public override bool IncludeManifest => false;

    public override byte[] ToBinary(object obj)
    {
        if (!obj.GetType().IsNestedPrivate && ClusteredNamespaces.Any(part => obj.GetType().Namespace == $"Hyperspace.Actors.{part}"))
        {
            throw new SerializationException($"{obj.GetType()} may be sent between processes but has no serializer.");
        }

        var id = Interlocked.Increment(ref _last);
        InFlight[id] = obj;
        return BitConverter.GetBytes(id);
    }

    public override object FromBinary(byte[] bytes, Type type) =>
        InFlight.TryRemove(BitConverter.ToInt64(bytes), out var message)
            ? message
            : throw new SerializationException("The message was serialized by another process.");
}

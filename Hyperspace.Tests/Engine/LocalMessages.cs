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
internal sealed class LocalMessages : Serializer
{
    private static readonly string[] Spread = ["State", "Micropayments.Channels", "Micropayments.Metering", "Tools.Members", "Engine.Clustering"];

    // Static because Akka serializes with one instance and deserializes with another.
    private static readonly ConcurrentDictionary<long, object> Underway = new();
    private static long _last;

    public LocalMessages(ExtendedActorSystem system, Config settings)
        : base(system) => _ = settings;

    /// <summary>The HOCON settings that enable this serializer.</summary>
    public static string Settings { get; } =
        $$"""
            akka.actor {
              serialize-messages = on
              serialization-settings.allow-unregistered-types = on
              serializers.json = "{{typeof(LocalMessages).FullName}}, {{typeof(LocalMessages).Assembly.GetName().Name}}"
            }
            """;

    public override int Identifier => 1;

    public override bool IncludeManifest => false;

    public override byte[] ToBinary(object obj)
    {
        if (!obj.GetType().IsNestedPrivate && Spread.Any(part => obj.GetType().Namespace == $"Hyperspace.Actors.{part}"))
        {
            throw new SerializationException($"{obj.GetType()} may be sent between processes but has no serializer.");
        }

        var id = Interlocked.Increment(ref _last);
        Underway[id] = obj;
        return BitConverter.GetBytes(id);
    }

    public override object FromBinary(byte[] bytes, Type type) =>
        Underway.TryRemove(BitConverter.ToInt64(bytes), out var message) ? message : throw new SerializationException("The message was serialized by another process.");
}

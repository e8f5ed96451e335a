using System.Collections.Concurrent;
using System.Runtime.Serialization;
using Akka.Actor;
using Akka.Configuration;
using Akka.Serialization;

namespace Hyperspace.Tests.Engine;

/// <summary>
/// Lets tests run with <c>serialize-messages = on</c>. What has a serializer really goes through it; the rest comes here. That is passed on as it is, unless it
/// belongs to the entities that a cluster spreads, and is no private matter of one actor.
/// </summary>
internal sealed class LocalMessages : Serializer
{
    private static readonly string[] Spread = ["State", "Micropayments.Channels", "Micropayments.Metering", "Tools.Members", "Engine.Clustering"];

    // Akka writes with one instance, and reads with another.
    private static readonly ConcurrentDictionary<long, object> Underway = new();
    private static long _last;

    public LocalMessages(ExtendedActorSystem system, Config settings)
        : base(system) => _ = settings;

    /// <summary>Switches it on.</summary>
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
            throw new SerializationException($"{obj.GetType()} may have to cross between processes, and has no serializer.");
        }

        var id = Interlocked.Increment(ref _last);
        Underway[id] = obj;
        return BitConverter.GetBytes(id);
    }

    public override object FromBinary(byte[] bytes, Type type) =>
        Underway.TryRemove(BitConverter.ToInt64(bytes), out var message) ? message : throw new SerializationException("It was a message of another process.");
}

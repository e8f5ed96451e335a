using System.Collections.Concurrent;
using System.Runtime.Serialization;
using Akka.Actor;
using Akka.Configuration;
using Akka.Hosting;
using Google.Protobuf;
using Hyperion;
using Hyperion.SerializerFactories;
using Hyperion.ValueSerializers;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.State;
using AkkaSerializer = Akka.Serialization.Serializer;

namespace Hyperspace.Actors.Runtime.Cluster.Transport;

/// <summary>
/// Serializes messages between the processes of a peer with Hyperion and rejects all types outside <see cref="KnownTypes"/>. Do not use it for journals or for
/// data from other peers.
/// </summary>
internal sealed class KnownTypesHyperionSerializer(ExtendedActorSystem system) : AkkaSerializer(system)
{
    // Lazy because most peers run as a single process and never need it. Shared because it compiles code for each type, which the actor systems of later terms
    // reuse.
    private static readonly Lazy<Serializer> Shared = new(() =>
        new(
            SerializerOptions
                .Default.WithVersionTolerance(false)
                .WithPreserveObjectReferences(false)
                .WithDisallowUnsafeType(true)
                .WithTypeFilter(KnownTypes.Filter)
                .WithSerializerFactory([new ListsAsArrays(), new MapsAsDictionaries()])
                .WithSurrogates([Surrogate.Create<IMessage, WireMessage>(WireMessage.From, wire => wire.ToMessage())])
        )
    );

    /// <summary>
    /// Precompiles the serializers for session, channel and cluster messages. Otherwise the first calls that a new follower handles would have to wait
    /// for compilation.
    /// </summary>
    public static void WarmUp()
    {
        string?[] shardedNamespaces = [typeof(SessionView).Namespace, typeof(PayeeChannelView).Namespace];
        foreach (var type in KnownTypes.All.Where(type => shardedNamespaces.Contains(type.Namespace) || type.IsAssignableTo(typeof(IInternalMessage))))
        {
            Shared.Value.GetSerializerByType(type);
        }
    }

    public override int Identifier => SerializerIds.Hyperion;

    public override bool IncludeManifest => false;

    public override byte[] ToBinary(object obj) => Serialize(obj);

    public override object FromBinary(byte[] bytes, Type type) => Deserialize(bytes);

    /// <summary>Serializes a value of a known type.</summary>
    /// <exception cref="SerializationException">The type is not known.</exception>
    public static byte[] Serialize(object obj)
    {
        if (!KnownTypes.All.Contains(obj.GetType()))
            throw new SerializationException(
                $"Cannot send {obj.GetType()} to another process: only Hyperspace.Contracts messages and IInternalMessage types are allowed."
            );
        using var stream = new MemoryStream();
        Shared.Value.Serialize(obj, stream);
        return stream.ToArray();
    }

    /// <summary>Deserializes a value of a known type.</summary>
    /// <exception cref="SerializationException">The bytes are malformed or contain an unknown type.</exception>
    public static object Deserialize(byte[] bytes)
    {
        using var stream = new MemoryStream(bytes, writable: false);
        object? message;
        try
        {
            message = Shared.Value.Deserialize(stream);
        }
        catch (Exception e) when (e is not OutOfMemoryException)
        {
            throw new SerializationException("Failed to deserialize a Hyperspace.Contracts message: " + e.Message, e);
        }

        if (message is not null && KnownTypes.All.Contains(message.GetType()))
        {
            return message;
        }

        throw new SerializationException($"{message?.GetType().ToString() ?? "null"} is not a message of Hyperspace.Contracts.");
    }

    /// <summary>Serializes any read-only list as an array, because collection expressions create compiler-generated list types.</summary>
    private sealed class ListsAsArrays : ValueSerializerFactory
    {
        public override bool CanSerialize(Serializer serializer, Type type) =>
            !type.IsArray && type.IsClass && type != typeof(string) && GetListElementType(type) is { } element && KnownTypes.IsAllowedElement(element);

        public override bool CanDeserialize(Serializer serializer, Type type) => false;

        public override ValueSerializer BuildSerializer(Serializer serializer, Type type, ConcurrentDictionary<Type, ValueSerializer> typeMapping)
        {
            var element = GetListElementType(type)!;
            var copy = new ConvertingSerializer(serializer, element.MakeArrayType(), value =>
            {
                var items = ((System.Collections.IEnumerable)value).Cast<object>().ToArray();
                var array = Array.CreateInstance(element, items.Length);
                Array.Copy(items, array, items.Length);
                return array;
            });
            return typeMapping.GetOrAdd(type, copy);
        }

        private static Type? GetListElementType(Type type) =>
            type.GetInterfaces()
                .FirstOrDefault(interfaceType => interfaceType.IsGenericType && interfaceType.GetGenericTypeDefinition() == typeof(IReadOnlyList<>))
                ?.GetGenericArguments()[0];
    }

    /// <summary>Serializes any read-only dictionary of strings as a plain dictionary.</summary>
    private sealed class MapsAsDictionaries : ValueSerializerFactory
    {
        public override bool CanSerialize(Serializer serializer, Type type) =>
            type != typeof(Dictionary<string, string>) && type.IsAssignableTo(typeof(IReadOnlyDictionary<string, string>));

        public override bool CanDeserialize(Serializer serializer, Type type) => false;

        public override ValueSerializer BuildSerializer(Serializer serializer, Type type, ConcurrentDictionary<Type, ValueSerializer> typeMapping) =>
            typeMapping.GetOrAdd(
                type,
                new ConvertingSerializer(serializer, typeof(Dictionary<string, string>), value => new Dictionary<string, string>(
                    (IReadOnlyDictionary<string, string>)value
                ))
            );
    }

    private sealed class ConvertingSerializer(Serializer serializer, Type written, Func<object, object> convert) : ValueSerializer
    {
        private readonly ValueSerializer _inner = serializer.GetSerializerByType(written);

        public override void WriteManifest(Stream stream, SerializerSession session) => _inner.WriteManifest(stream, session);

        public override void WriteValue(Stream stream, object value, SerializerSession session) => _inner.WriteValue(stream, convert(value), session);

        public override object ReadValue(Stream stream, DeserializerSession session) => _inner.ReadValue(stream, session);

        public override Type GetElementType() => _inner.GetElementType();
    }
}

/// <summary>
/// A serializer that always throws. It replaces Akka's Newtonsoft.Json serializer, so that unregistered types and bytes from the network never reach
/// Newtonsoft.Json.
/// </summary>
internal sealed class RefusingSerializer : AkkaSerializer
{
    /// <summary>Creates the serializer. Akka passes in the Newtonsoft.Json settings, but they are ignored.</summary>
    public RefusingSerializer(ExtendedActorSystem system, Config settings)
        : base(system) => _ = settings;

    // The identifier of Akka's NewtonSoftJsonSerializer.
    public override int Identifier => 1;

    public override bool IncludeManifest => false;

    public override byte[] ToBinary(object obj) =>
        throw new SerializationException(
            $"No serializer is registered for {obj.GetType()}. Move the type to Hyperspace.Contracts, or add a mapping for it to a JournalFormat."
        );

    public override object FromBinary(byte[] bytes, Type type) => throw new SerializationException("Deserialization of polymorphic JSON is disabled.");
}

/// <summary>Extension methods that restrict serialization to the known types.</summary>
internal static class KnownTypesExtensions
{
    /// <summary>Makes Hyperion the serializer for the messages of Hyperspace.Contracts, and disables the Newtonsoft.Json serializer.</summary>
    public static AkkaConfigurationBuilder WithKnownTypesOnly(this AkkaConfigurationBuilder builder) =>
        builder
            .WithCustomSerializer("hyperspace-known-types", [.. KnownTypes.Records, typeof(IInternalMessage)], system => new KnownTypesHyperionSerializer(
                system
            ))
            .AddHocon(
                $$"""akka.actor.serializers.json = "{{typeof(RefusingSerializer).FullName}}, {{typeof(RefusingSerializer).Assembly.GetName().Name}}" """,
                HoconAddMode.Prepend
            );
}

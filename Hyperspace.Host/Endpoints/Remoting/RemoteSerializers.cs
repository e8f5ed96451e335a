using System.Runtime.Serialization;
using Akka.Actor;
using Akka.Configuration;
using Akka.Remote.Serialization;
using Akka.Serialization;
using Google.Protobuf;

namespace Hyperspace.Host.Endpoints.Remoting;

/// <summary>
/// Serializers that restrict what remote clients can send. Only the requests in <see cref="RemoteMessages"/> and Akka's Identify messages are allowed. Each
/// serializer replaces a built-in Akka serializer and uses the same identifier, so clients need no extra configuration.
/// </summary>
internal static class RemoteSerializers
{
    /// <summary>The HOCON configuration that installs the restricted serializers.</summary>
    public static string Settings { get; } =
        $$"""
            akka.actor {
              serializers {
                json = "{{GetTypeName<DisabledJsonSerializer>()}}"
                proto = "{{GetTypeName<RequestSerializer>()}}"
                daemon-create = "{{GetTypeName<DisabledDeploymentSerializer>()}}"
                akka-system-msg = "{{GetTypeName<DisabledSystemMessageSerializer>()}}"
                akka-misc = "{{GetTypeName<IdentifySerializer>()}}"
              }
              serialization-settings.allow-unregistered-types = off
            }
            """;

    private static string GetTypeName<T>() => $"{typeof(T).FullName}, {typeof(T).Assembly.GetName().Name}";
}

/// <summary>Deserializes remote requests and serializes their responses.</summary>
internal sealed class RequestSerializer(ExtendedActorSystem system) : SerializerWithStringManifest(system)
{
    public override int Identifier => 2;

    public override string Manifest(object o) => RemoteMessages.GetName(o.GetType());

    public override byte[] ToBinary(object obj) => ((IMessage)obj).ToByteArray();

    public override object FromBinary(byte[] bytes, string manifest) =>
        RemoteMessages.Requests.TryGetValue(manifest, out var parser)
            ? parser.ParseFrom(bytes)
            : throw new SerializationException("The message is not a request defined in Remote/remote.proto.");
}

/// <summary>Replaces Akka's serializer for miscellaneous messages. It deserializes only Identify and ActorIdentity, and rejects all other messages.</summary>
internal sealed class IdentifySerializer(ExtendedActorSystem system) : SerializerWithStringManifest(system)
{
    private readonly MiscMessageSerializer _inner = new(system);

    public override int Identifier => _inner.Identifier;

    public override string Manifest(object o) => _inner.Manifest(o);

    public override byte[] ToBinary(object obj) => _inner.ToBinary(obj);

    public override object FromBinary(byte[] bytes, string manifest) =>
        manifest is "ID" or "AID"
            ? _inner.FromBinary(bytes, manifest)
            : throw new SerializationException("This message type is not accepted from remote actor systems.");
}

/// <summary>The base class for serializers that reject every message in both directions.</summary>
internal abstract class RejectingSerializer(ExtendedActorSystem system) : Serializer(system)
{
    public override bool IncludeManifest => false;

    public override byte[] ToBinary(object obj) => throw new SerializationException($"{obj.GetType()} cannot be sent to a remote actor system.");

    public override object FromBinary(byte[] bytes, Type type) =>
        throw new SerializationException("This message type is not accepted from remote actor systems.");
}

/// <summary>Disables Akka's JSON serializer, which can instantiate any type by name.</summary>
internal sealed class DisabledJsonSerializer : RejectingSerializer
{
    /// <summary>Creates the serializer. The settings are unused. Akka passes them in because they configure its built-in JSON serializer.</summary>
    public DisabledJsonSerializer(ExtendedActorSystem system, Config settings)
        : base(system) => _ = settings;

    public override int Identifier => 1;
}

/// <summary>Disables remote deployment, which would let clients start actors in this process.</summary>
internal sealed class DisabledDeploymentSerializer(ExtendedActorSystem system) : RejectingSerializer(system)
{
    public override int Identifier => 3;
}

/// <summary>Disables remote system messages, which are used for supervision and death watch.</summary>
internal sealed class DisabledSystemMessageSerializer(ExtendedActorSystem system) : RejectingSerializer(system)
{
    public override int Identifier => 22;
}

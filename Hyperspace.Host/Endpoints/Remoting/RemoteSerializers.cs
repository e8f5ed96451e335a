using System.Runtime.Serialization;
using Akka.Actor;
using Akka.Configuration;
using Akka.Remote.Serialization;
using Akka.Serialization;
using Google.Protobuf;

namespace Hyperspace.Host.Endpoints.Remoting;

/// <summary>
/// What is read from other actor systems: the requests of <see cref="RemoteMessages"/>, and the question whether an actor is there. Each serializer stands
/// where Akka has one, under its identifier, so that outside nothing needs to be set.
/// </summary>
internal static class RemoteSerializers
{
    /// <summary>Puts them there.</summary>
    public static string Settings { get; } =
        $$"""
            akka.actor {
              serializers {
                json = "{{Name<NoJson>()}}"
                proto = "{{Name<RequestSerializer>()}}"
                daemon-create = "{{Name<NoRemoteDeployment>()}}"
                akka-system-msg = "{{Name<NoSystemMessages>()}}"
                akka-misc = "{{Name<IdentifySerializer>()}}"
              }
              serialization-settings.allow-unregistered-types = off
            }
            """;

    private static string Name<T>() => $"{typeof(T).FullName}, {typeof(T).Assembly.GetName().Name}";
}

/// <summary>Reads requests, and writes answers.</summary>
internal sealed class RequestSerializer(ExtendedActorSystem system) : SerializerWithStringManifest(system)
{
    public override int Identifier => 2;

    public override string Manifest(object o) => RemoteMessages.NameOf(o.GetType());

    public override byte[] ToBinary(object obj) => ((IMessage)obj).ToByteArray();

    public override object FromBinary(byte[] bytes, string manifest) =>
        RemoteMessages.Requests.TryGetValue(manifest, out var parser)
            ? parser.ParseFrom(bytes)
            : throw new SerializationException("This is no request of Remote/remote.proto.");
}

/// <summary>Reads and writes whether an actor is there, and none of the other messages that Akka has under this identifier.</summary>
internal sealed class IdentifySerializer(ExtendedActorSystem system) : SerializerWithStringManifest(system)
{
    private readonly MiscMessageSerializer _akkas = new(system);

    public override int Identifier => _akkas.Identifier;

    public override string Manifest(object o) => _akkas.Manifest(o);

    public override byte[] ToBinary(object obj) => _akkas.ToBinary(obj);

    public override object FromBinary(byte[] bytes, string manifest) =>
        manifest is "ID" or "AID" ? _akkas.FromBinary(bytes, manifest) : throw new SerializationException("This message is not taken from outside.");
}

/// <summary>Reads and writes nothing.</summary>
internal abstract class NoSerializer(ExtendedActorSystem system) : Serializer(system)
{
    public override bool IncludeManifest => false;

    public override byte[] ToBinary(object obj) => throw new SerializationException($"{obj.GetType()} does not leave this process.");

    public override object FromBinary(byte[] bytes, Type type) => throw new SerializationException("This message is not taken from outside.");
}

/// <summary>Of any type, by its name.</summary>
internal sealed class NoJson : NoSerializer
{
    /// <summary>Akka calls the constructor with the settings of the serializer that this one replaces.</summary>
    public NoJson(ExtendedActorSystem system, Config settings)
        : base(system) => _ = settings;

    public override int Identifier => 1;
}

/// <summary>Actors that others have this process start.</summary>
internal sealed class NoRemoteDeployment(ExtendedActorSystem system) : NoSerializer(system)
{
    public override int Identifier => 3;
}

/// <summary>Supervision and death watch.</summary>
internal sealed class NoSystemMessages(ExtendedActorSystem system) : NoSerializer(system)
{
    public override int Identifier => 22;
}

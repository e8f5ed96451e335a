using System.Runtime.Serialization;
using System.Security.Cryptography.X509Certificates;
using Akka.Actor;
using Akka.Actor.Setup;
using Akka.Configuration;
using Akka.Remote.Transport.DotNetty;
using Akka.Serialization;

namespace Hyperspace.Client.Remoting;

/// <summary>Creates the isolated actor system at each end of a connection. It uses mutual TLS, and cannot deserialize a type by its name.</summary>
internal static class FrameTransport
{
    /// <summary>The name of the peer's actor system.</summary>
    public const string PeerSystem = "hyperspace";

    /// <summary>The name of the only actor that the other end can address.</summary>
    public const string ActorName = "peer";

    /// <summary>The maximum size of a frame's body, in bytes.</summary>
    public const int MaxBodyBytes = Transport.PreparedCall.MaxBytes;

    /// <summary>The maximum number of one client's calls in flight.</summary>
    public const int MaxCalls = 4096;

    // Leaves room for the frame's header and for Akka's envelope.
    private const int MaxFrameBytes = MaxBodyBytes + 16 * 1024;

    /// <summary>Starts a system that binds a host and port. It accepts only messages for its public address, whose port 0 means the bound port.</summary>
    public static ActorSystem Start(
        string name,
        string host,
        int port,
        X509Certificate2 certificate,
        Func<X509Certificate2, bool> isTrusted,
        (string Host, int Port)? publicAddress = null
    )
    {
        var (publicHost, publicPort) = publicAddress ?? (host, 0);
        var tls = new DotNettySslSetup(certificate, suppressValidation: false, requireMutualAuthentication: true, customValidator: (presented, _, _, _, _) =>
            presented is not null && isTrusted(presented)
        );
        var rejecting = $"{typeof(RejectingSerializer).FullName}, {typeof(RejectingSerializer).Assembly.GetName().Name}";
        var config = ConfigurationFactory.ParseString(
            $$"""
            akka {
              # Akka would log an error for every disconnection, and for every process that is not the leader.
              loggers = []
              stdout-loglevel = OFF
              loglevel = ERROR
              log-dead-letters = off
              # By default, Akka terminates the system if an outgoing TLS handshake fails.
              coordinated-shutdown { terminate-actor-system = off, run-by-actor-system-terminate = off, run-by-clr-shutdown-hook = off }
              actor {
                provider = remote
                serializers {
                  json = "{{rejecting}}"
                  proto = "{{rejecting}}"
                  daemon-create = "{{rejecting}}"
                  akka-misc = "{{rejecting}}"
                  akka-system-msg = "{{rejecting}}"
                }
                serialization-settings {
                  allow-unregistered-types = off
                  json.id = 1
                  proto.id = 2
                  daemon-create.id = 3
                  akka-misc.id = 16
                  akka-system-msg.id = 22
                }
              }
              remote {
                log-remote-lifecycle-events = off
                retry-gate-closed-for = 500ms
                # About one handshake in twenty completes only with the next heartbeat. The default of 4 s would outlast a served call's grace period.
                transport-failure-detector.heartbeat-interval = 1s
                untrusted-mode = on
                trusted-selection-paths = ["/user/{{ActorName}}"]
                dot-netty.tcp {
                  hostname = "{{host}}"
                  port = {{port}}
                  public-hostname = "{{publicHost}}"
                  public-port = {{publicPort}}
                  enable-ssl = on
                  tcp-reuse-addr = off
                  maximum-frame-size = {{MaxFrameBytes}}b
                  send-buffer-size = {{MaxFrameBytes}}b
                  receive-buffer-size = {{MaxFrameBytes}}b
                }
              }
            }
            """
        );
        return ActorSystem.Create(name, ActorSystemSetup.Create(BootstrapSetup.Create().WithConfig(config), tls));
    }

    public static ActorPath GetActorPath(Address address) => new RootActorPath(address) / "user" / ActorName;
}

/// <summary>Replaces a serializer of Akka that could instantiate a type, deploy an actor or watch one.</summary>
internal sealed class RejectingSerializer(ExtendedActorSystem system, Config settings) : SerializerWithStringManifest(system)
{
    public override int Identifier { get; } = settings.GetInt("id");

    public override string Manifest(object o) => "";

    public override byte[] ToBinary(object obj) => throw new SerializationException($"{obj.GetType()} cannot be sent. Only frames are allowed.");

    public override object FromBinary(byte[] bytes, string manifest) => throw new SerializationException("Only frames are accepted.");
}

using System.Collections.Concurrent;
using System.Globalization;
using Akka.Actor;
using Akka.Actor.Setup;
using Akka.Cluster;
using Akka.Configuration;
using Akka.Remote.Transport.DotNetty;
using Hyperspace.Actors.Runtime.Cluster.Transport;
using Hyperspace.Actors.Runtime.Configuration;

namespace Hyperspace.Tests.Engine;

[ThoroughClass]
public class RemotingTests
{
    private static readonly TimeSpan Timeout = HangGuard.Timeout;

    // Longer than the authorized connection needs, which the test tries first as a control.
    private static readonly TimeSpan StrangersTimeout = TimeSpan.FromSeconds(3);

    [ThoroughFact]
    public async Task Single_process_peer_listens_only_on_its_libp2p_and_api_ports()
    {
        Skip.IfNot(OperatingSystem.IsLinux(), "This test reads the listening ports from /proc.");
        var directory = Directory.CreateTempSubdirectory("hyperspace-ports-");
        try
        {
            await using var peer = await ChildPeer.StartAsync(new ChildPeerOptions("alone", Path.Combine(directory.FullName, "data")), CancellationToken.None);
            var libp2p = int.Parse(peer.Listen.Split('/')[4], CultureInfo.InvariantCulture);
            Assert.Equal(new HashSet<int> { libp2p, peer.ApiUrl.Port }, ListeningPorts(peer.ProcessId));

            // Optional dependencies are not loaded, so they cost no startup time or memory.
            Assert.DoesNotMatch(@"Npgsql|Akka\.Persistence\.Sql|linq2db|LanguageExt", await File.ReadAllTextAsync($"/proc/{peer.ProcessId}/maps"));
        }
        finally
        {
            directory.Delete(recursive: true);
        }
    }

    [Fact]
    public async Task Single_process_peer_has_no_remotely_addressable_actors()
    {
        await using var engine = await EngineFixture.StartAsync(_ => { });
        Assert.True(((ExtendedActorSystem)engine.System).Provider.DefaultAddress.HasLocalScope);
    }

    [Fact]
    public async Task Cluster_port_accepts_only_processes_with_the_peers_certificate()
    {
        await using var engine = await EngineFixture.StartAsync(_ => { }, options: options => options with { Cluster = new ClusterEndpoint("127.0.0.1", 0) });
        var received = new ConcurrentQueue<string>();
        engine.System.ActorOf(Props.Create(() => new Target(received)), "target");
        var address = Cluster.Get(engine.System).SelfAddress;

        using var own = ClusterCertificate.LoadOrCreate(engine.Options.DataDirectory, TimeProvider.System);
        using (var sibling = System(new DotNettySslSetup(own, suppressValidation: true, requireMutualAuthentication: true)))
        {
            await TellAsync(sibling, address, "from a sibling", Timeout);
        }

        var elsewhere = Directory.CreateTempSubdirectory("hyperspace-stranger-");
        try
        {
            using var other = ClusterCertificate.LoadOrCreate(elsewhere.FullName, TimeProvider.System);
            using (var stranger = System(new DotNettySslSetup(other, suppressValidation: true, requireMutualAuthentication: true)))
            {
                await Assert.ThrowsAsync<ActorNotFoundException>(() => TellAsync(stranger, address, "with another certificate", StrangersTimeout));
            }

            using (var plain = System(null))
            {
                await Assert.ThrowsAsync<ActorNotFoundException>(() => TellAsync(plain, address.WithProtocol("akka.tcp"), "without tls", StrangersTimeout));
            }
        }
        finally
        {
            elsewhere.Delete(recursive: true);
        }

        Assert.Equal(["from a sibling"], received);

        static async Task TellAsync(ActorSystem from, Address to, string text, TimeSpan timeout)
        {
            var selection = from.ActorSelection($"{to}/user/target");
            selection.Tell(text);
            var resolved = await selection.ResolveOne(timeout);
            Assert.Equal("there", await resolved.Ask<string>("there?", timeout));
        }
    }

    [Fact]
    public async Task Process_keeps_running_after_dialing_a_process_of_another_peer()
    {
        static PeerOptions Listening(PeerOptions options) => options with { Cluster = new ClusterEndpoint("127.0.0.1", 0) };
        await using var engine = await EngineFixture.StartAsync(_ => { }, options: Listening);
        await using var stranger = await EngineFixture.StartAsync(_ => { }, options: Listening);
        var there = engine.System.ActorSelection($"{Cluster.Get(stranger.System).SelfAddress}/user/cluster/members");
        await Assert.ThrowsAsync<ActorNotFoundException>(() => there.ResolveOne(StrangersTimeout));
        Assert.Null(CoordinatedShutdown.Get(engine.System).ShutdownReason);
    }

    [SkippableFact]
    public void Certificate_is_persisted_and_owner_only()
    {
        var directory = Directory.CreateTempSubdirectory("hyperspace-certificate-");
        try
        {
            using var made = ClusterCertificate.LoadOrCreate(directory.FullName, TimeProvider.System);
            using var kept = ClusterCertificate.LoadOrCreate(directory.FullName, TimeProvider.System);
            Assert.Equal(made.RawData, kept.RawData);
            Assert.True(kept.HasPrivateKey);
            UnixFiles.AssertOwnerOnly(Path.Combine(directory.FullName, ClusterCertificate.FileName));
        }
        finally
        {
            directory.Delete(recursive: true);
        }
    }

    private static ActorSystem System(DotNettySslSetup? ssl)
    {
        var config = ConfigurationFactory.ParseString(
            $$"""
            akka {
              loglevel = OFF
              stdout-loglevel = OFF
              actor.provider = remote
              remote.dot-netty.tcp {
                hostname = "127.0.0.1"
                port = 0
                enable-ssl = {{(ssl is null ? "off" : "on")}}
              }
            }
            """
        );
        var setup = BootstrapSetup.Create().WithConfig(config);
        return ActorSystem.Create("stranger", ssl is null ? ActorSystemSetup.Create(setup) : setup.And(ssl));
    }

    private static HashSet<int> ListeningPorts(int process)
    {
        var own = Directory
            .GetFiles($"/proc/{process}/fd")
            .Select(fd => new FileInfo(fd).LinkTarget)
            .OfType<string>()
            .Where(target => target.StartsWith("socket:[", StringComparison.Ordinal))
            .Select(target => target["socket:[".Length..^1])
            .ToHashSet();

        // Columns: 1 local address, 3 state (0A: listening), 9 inode.
        return File.ReadAllLines($"/proc/{process}/net/tcp")
            .Concat(File.ReadAllLines($"/proc/{process}/net/tcp6"))
            .Skip(1)
            .Select(line => line.Split(' ', StringSplitOptions.RemoveEmptyEntries))
            .Where(columns => columns[3] == "0A" && own.Contains(columns[9]))
            .Select(columns => int.Parse(columns[1].Split(':')[^1], NumberStyles.HexNumber, CultureInfo.InvariantCulture))
            .ToHashSet();
    }

    private sealed class Target : ReceiveActor
    {
        public Target(ConcurrentQueue<string> received)
        {
            Receive<string>(text => text == "there?", _ => Sender.Tell("there"));
            Receive<string>(received.Enqueue);
        }
    }
}

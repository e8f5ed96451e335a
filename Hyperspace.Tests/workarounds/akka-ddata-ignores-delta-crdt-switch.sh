#!/usr/bin/env bash
# Akka.DistributedData 1.5.75 (NuGet) ignores akka.cluster.distributed-data.delta-crdt.enabled = off.
# Expected: The setting disables delta replication, as its comment in reference.conf says, so only whole states travel.
# Actual: The other node receives DeltaPropagation messages with either value.
# Source: ReplicatorSettings.Create reads only max-delta-size from that section.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
cat > try.cs <<'CS'
#:package Akka.DistributedData@1.5.75
#:property PublishAot=false
using Akka.Actor;
using Akka.Actor.Dsl;
using Akka.Cluster;
using Akka.DistributedData;
using Akka.Event;
foreach (var enabled in new[] { "on", "off" })
{
    var settings = Akka.Configuration.ConfigurationFactory.ParseString($$"""
        akka { loglevel = DEBUG, stdout-loglevel = OFF, loggers = [], actor.provider = cluster, coordinated-shutdown.run-by-clr-shutdown-hook = off }
        akka.remote.dot-netty.tcp { hostname = 127.0.0.1, port = 0 }
        akka.cluster.distributed-data { delta-crdt.enabled = {{enabled}}, verbose-debug-logging = on }
        """).WithFallback(DistributedData.DefaultConfig());
    ActorSystem[] nodes = [ActorSystem.Create("shop", settings), ActorSystem.Create("shop", settings)];
    var (writer, _, self) = (DistributedData.Get(nodes[0]), DistributedData.Get(nodes[1]), Cluster.Get(nodes[0]));
    foreach (var node in nodes) await Cluster.Get(node).JoinAsync(self.SelfAddress);
    var hasDelta = false;
    var observer = nodes[1].ActorOf(actor => actor.Receive<Debug>((entry, _) => hasDelta |= $"{entry.Message}".Contains("Received DeltaPropagation")));
    nodes[1].EventStream.Subscribe(observer, typeof(Debug));
    for (var i = 0; i < 20 && !hasDelta; i++)
    {
        writer.Replicator.Tell(Akka.DistributedData.Dsl.Update(new GCounterKey("calls"), GCounter.Empty, WriteLocal.Instance, count => count.Increment(self)));
        await Task.Delay(500);
    }
    Console.WriteLine($"enabled = {enabled}: received a delta: {hasDelta}");
}
CS
diff - <(dotnet run try.cs) <<'SEEN' && echo 'Seen again.'
enabled = on: received a delta: True
enabled = off: received a delta: True
SEEN

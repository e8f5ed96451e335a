#!/usr/bin/env bash
# Akka.DistributedData 1.5.73 (NuGet) resends an unchanged LWWDictionary with string keys in every gossip round if the nodes are separate processes.
# Expected: Replicas that hold equal data have equal digests, so an idle cluster exchanges only digests.
# Actual: Both nodes keep sending the whole map. A map with integer keys is sent once.
# Source: ReplicatedDataSerializer writes the entries in the order of their hash codes, and .NET seeds string hash codes in each process.
#   The digest is a hash of those bytes. Tests that run all nodes in one process do not show it.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
cat > try.cs <<'CS'
#:package Akka.DistributedData@1.5.73
#:property PublishAot=false
using System.Diagnostics;
using Akka.Actor;
using Akka.Cluster;
using Akka.DistributedData;
using Akka.Event;
var settings = Akka.Configuration.ConfigurationFactory.ParseString("""
    akka { loglevel = DEBUG, stdout-loglevel = OFF, loggers = [], actor.provider = cluster, coordinated-shutdown.run-by-clr-shutdown-hook = off }
    akka.remote.dot-netty.tcp { hostname = 127.0.0.1, port = 0 }
    akka.cluster.distributed-data { gossip-interval = 200ms, verbose-debug-logging = on }
    """).WithFallback(DistributedData.DefaultConfig());
var system = ActorSystem.Create("shop", settings);
var (data, cluster) = (DistributedData.Get(system), Cluster.Get(system));
await cluster.JoinAsync(args is [var seed] ? Address.Parse(seed) : cluster.SelfAddress);
if (args.Length > 0)
{
    await Task.Delay(TimeSpan.FromMinutes(2));
    return;
}

using var other = Process.Start(Environment.ProcessPath!, cluster.SelfAddress.ToString());
var numbers = Enumerable.Range(0, 10).ToList();
var named = numbers.Aggregate(LWWDictionary<string, string>.Empty, (map, n) => map.SetItem(cluster, $"tool-{n}", "free"));
var numbered = numbers.Aggregate(LWWDictionary<int, string>.Empty, (map, n) => map.SetItem(cluster, n, "free"));
data.Replicator.Tell(Dsl.Update(new LWWDictionaryKey<string, string>("string-keys"), named, WriteLocal.Instance));
data.Replicator.Tell(Dsl.Update(new LWWDictionaryKey<int, string>("integer-keys"), numbered, WriteLocal.Instance));
for (var i = 0; i < 600 && cluster.State.Members.Count(member => member.Status == MemberStatus.Up) < 2; i++) await Task.Delay(100);
await Task.Delay(10000); // Fifty rounds of gossip.
var log = new System.Collections.Concurrent.ConcurrentQueue<string>();
system.EventStream.Subscribe(system.ActorOf(Props.Create(() => new Recorder(log))), typeof(Akka.Event.Debug));
await Task.Delay(5000);
foreach (var key in new[] { "integer-keys", "string-keys" })
{
    var count = log.Count(line => line.StartsWith("Sending gossip to") && line.Contains(key));
    Console.WriteLine($"{key}: sent again {(count > 10 ? "more than 10" : count)} times in five idle seconds");
}
other.Kill();

sealed class Recorder(System.Collections.Concurrent.ConcurrentQueue<string> log) : UntypedActor
{
    protected override void OnReceive(object message) => log.Enqueue(((LogEvent)message).Message.ToString()!);
}
CS
diff - <(timeout 150 dotnet run try.cs) <<'SEEN' && echo 'Seen again.'
integer-keys: sent again 0 times in five idle seconds
string-keys: sent again more than 10 times in five idle seconds
SEEN

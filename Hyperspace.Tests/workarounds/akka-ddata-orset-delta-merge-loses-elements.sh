#!/usr/bin/env bash
# ORSet in Akka.DistributedData 1.5.73 (NuGet) loses an added element on all nodes when the next update replaces a
#   different element.
# Expected: With one writer and a healthy network, a replicated set retains an element until it is removed.
# Actual: The writer adds "search" and immediately replaces "v1" with "v2" in a single update. The other node drops
#   "search", and gossip then removes it from the writer too. Nothing is lost if the replacement uses two updates.
# Source: ORSet's AddDeltaOperation.Merge orders itself after a later delta group, so the addition appears to have been
#   seen and removed. Akka on the JVM orders it first (ORSet.scala).
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
cat > try.cs <<'CS'
#:package Akka.DistributedData@1.5.73
#:property PublishAot=false
using Akka.Actor;
using Akka.Cluster;
using Akka.DistributedData;
var settings = Akka.Configuration.ConfigurationFactory.ParseString("""
    akka { loglevel = OFF, stdout-loglevel = OFF, actor.provider = cluster }
    akka.remote.dot-netty.tcp { hostname = 127.0.0.1, port = 0 }
    """).WithFallback(DistributedData.DefaultConfig());
ActorSystem[] nodes = [ActorSystem.Create("shop", settings), ActorSystem.Create("shop", settings)];
var (writer, reader, self) = (DistributedData.Get(nodes[0]), DistributedData.Get(nodes[1]), Cluster.Get(nodes[0]));
foreach (var node in nodes) await Cluster.Get(node).JoinAsync(self.SelfAddress);
void Change(ORSetKey<string> key, Func<ORSet<string>, ORSet<string>> change) =>
    writer.Replicator.Tell(Dsl.Update(key, ORSet<string>.Empty, WriteLocal.Instance, change));
async Task<string> Read(DistributedData node, ORSetKey<string> key) => string.Join(" ", (await node.GetAsync(key)).Order());

// The changes have to travel together, and the replicator's timers can come between: so ten sets of each kind, at different moments.
ORSetKey<string>[] Keys(string kind) => [.. Enumerable.Range(0, 10).Select(number => new ORSetKey<string>(kind + number))];
var (ones, twos) = (Keys("one"), Keys("two"));
foreach (var key in ones.Concat(twos)) Change(key, set => set.Add(self, "v1"));
await Task.Delay(5000);
SortedSet<string> written = [];
foreach (var (one, two) in ones.Zip(twos))
{
    Change(two, set => set.Add(self, "search"));
    Change(two, set => set.Remove(self, "v1"));
    Change(two, set => set.Add(self, "v2"));
    Change(one, set => set.Add(self, "search"));
    Change(one, set => set.Remove(self, "v1").Add(self, "v2"));
    written.Add(await Read(writer, one));
    await Task.Delay(230);
}
Console.WriteLine($"written: {string.Join(" or ", written)}");
await Task.Delay(10000); // Five rounds of gossip.
foreach (var (kind, keys) in new[] { ("two updates", twos), ("one update", ones) })
{
    var ends = await Task.WhenAll(keys.Select(async key => $"writer has {await Read(writer, key)}, reader has {await Read(reader, key)}"));
    Console.WriteLine($"{kind}, at worst: {ends.MinBy(end => end.Length)}");
}
CS
diff - <(dotnet run try.cs) <<'SEEN' && echo 'Seen again.'
written: search v2
two updates, at worst: writer has search v2, reader has search v2
one update, at worst: writer has v2, reader has v2
SEEN

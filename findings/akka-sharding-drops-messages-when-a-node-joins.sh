#!/usr/bin/env bash
# Akka.Cluster.Sharding 1.5.73 (NuGet) drops messages when shards are rebalanced to a second node that joins a healthy
#   cluster.
# Expected: Delivery is at-most-once, but messages are lost only after a fault or a buffer overflow. The Akka.NET
#   documentation states that messages for a moving shard are buffered and then delivered.
# Actual: The region that hands off a shard drops the messages it buffered at the start of the handoff, even if they all
#   came from its own node. The affected Ask calls time out.
# Source: The HandOff case in ShardRegion.cs drops them deliberately, with a logged warning, to preserve the order of
#   forwarded messages. "Shard Re-Balancing" in cluster-sharding.md does not mention this.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
cat > try.cs <<'CS'
#:package Akka.Cluster@1.5.74
#:package Akka.Cluster.Sharding@1.5.73
#:property PublishAot=false
#:property NoWarn=NU1603
using System.Collections.Concurrent;
using Akka.Actor;
using Akka.Cluster;
using Akka.Cluster.Sharding;
using Akka.Event;
var settings = Akka.Configuration.ConfigurationFactory.ParseString("""
    akka { loglevel = OFF, stdout-loglevel = OFF, actor.provider = cluster }
    akka.remote.dot-netty.tcp { hostname = 127.0.0.1, port = 0 }
    akka.cluster.sharding { state-store-mode = ddata, rebalance-interval = 1s }
    """).WithFallback(ClusterSharding.DefaultConfig());
var (first, second) = (ActorSystem.Create("shop", settings), ActorSystem.Create("shop", settings));
async Task<IActorRef> Join(ActorSystem node, string name)
{
    await Cluster.Get(node).JoinAsync(Cluster.Get(first).SelfAddress);
    return await ClusterSharding.Get(node).StartAsync("carts", Props.Create(() => new Cart(name)), ClusterShardingSettings.Create(node),
        HashCodeMessageExtractor.Create(100, message => (message as string)?.Split('/')[0]));
}
var region = await Join(first, "first");
ConcurrentDictionary<object, string> dropped = [];
first.EventStream.Subscribe(first.ActorOf(Props.Create(() => new Listener(dropped))), typeof(AllDeadLetters));

// Thirty customers ask the first node's region, each one question at a time. The gap is short, so a single move may lose nothing.
var (homes, unanswered, open) = (new string[30], new ConcurrentBag<string>(), true);
await Task.WhenAll(Enumerable.Range(0, 30).Select(cart => region.Ask<string>($"{cart}/hello", TimeSpan.FromSeconds(30))));
var customers = Task.WhenAll(Enumerable.Range(0, 30).Select(async cart =>
{
    for (var number = 0; open; number++)
    {
        try { homes[cart] = await region.Ask<string>($"{cart}/{number}", TimeSpan.FromSeconds(8)); }
        catch (AskTimeoutException) { unanswered.Add($"{cart}/{number}"); }
        await Task.Delay(1);
    }
}));
await Task.Delay(10000);
Console.WriteLine($"one node: {(unanswered.IsEmpty ? "no" : "some")} Asks timed out");
await Join(second, "second");
await Task.Delay(15000);
open = false;
await customers;
Console.WriteLine($"two nodes: {(unanswered.IsEmpty ? "no" : "some")} Asks timed out");
Console.WriteLine($"answers come from: {string.Join(", ", homes.Distinct().Order())}; unreachable: {Cluster.Get(first).State.Unreachable.Count}");
foreach (var reason in unanswered.Where(dropped.ContainsKey).Select(question => dropped[question]).Distinct()) Console.WriteLine($"dropped: {reason}");

class Cart : ReceiveActor
{
    public Cart(string node) => Receive<string>(_ => Sender.Tell(node));
}
class Listener : ReceiveActor
{
    public Listener(ConcurrentDictionary<object, string> dropped) => Receive<AllDeadLetters>(letter =>
    {
        if ((letter as Dropped ?? letter.Message as Dropped) is { } drop) dropped[drop.Message] = drop.Reason;
    });
}
CS
diff - <(dotnet run try.cs) <<'SEEN' && echo 'Seen again.'
one node: no Asks timed out
two nodes: some Asks timed out
answers come from: first, second; unreachable: 0
dropped: Avoiding reordering of buffered messages at shard handoff
SEEN

#!/usr/bin/env bash
# After ResetDelta(), a PNCounterDictionary in Akka.DistributedData 1.5.75 (NuGet) still has a delta, which cannot be serialized.
# Expected: Delta is null, as for ORDictionary and LWWDictionary. The replicator then sends the whole state.
# Actual: Serializing the delta raises an error. An update function that returns such a map therefore makes Akka.Remote log an error for each propagation.
# Source: Its Delta property wraps the underlying ORDictionary's delta without checking it for null.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
cat > try.cs <<'CS'
#:package Akka.DistributedData@1.5.75
#:property PublishAot=false
using Akka.Actor;
using Akka.Cluster;
using Akka.DistributedData;
using var system = ActorSystem.Create("shop", Akka.Configuration.ConfigurationFactory.ParseString("akka { loglevel = OFF, stdout-loglevel = OFF }").WithFallback(DistributedData.DefaultConfig()));
var self = new UniqueAddress(new Address("akka.tcp", "shop", "127.0.0.1", 4000), 1);
Show("ORDictionary", ORDictionary<int, GCounter>.Empty.SetItem(self, 1, GCounter.Empty));
Show("LWWDictionary", LWWDictionary<int, string>.Empty.SetItem(self, 1, "one"));
Show("PNCounterDictionary", PNCounterDictionary<int>.Empty.Increment(self, 1));
void Show(string name, IDeltaReplicatedData map)
{
    try
    {
        var delta = ((IDeltaReplicatedData)map.ResetDelta()).Delta;
        Console.WriteLine($"{name}: {(delta is null ? "no delta" : $"{system.Serialization.Serialize(delta).Length} bytes")}");
    }
    catch (ArgumentNullException e)
    {
        Console.WriteLine($"{name}: {e.Message}");
    }
}
CS
diff - <(dotnet run try.cs) <<'SEEN' && echo 'Seen again.'
ORDictionary: no delta
LWWDictionary: no delta
PNCounterDictionary: Failed to serialize IDeltaOperation to protobuf (Parameter 'op')
SEEN

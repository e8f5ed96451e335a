#!/usr/bin/env bash
# ORSet in Akka.DistributedData 1.5.75 (NuGet) restores a removed element when two whole states merge, depending on the nodes' random UIDs.
# Expected: An element that one node added and another removed is absent from the merge, and a version vector is after its own predecessor.
# Actual: For about a quarter of all node pairs, the element is back, and the two vectors count as concurrent. A further merge drops the element.
# Source: VersionVector.Compare walks both vectors as if they were sorted by address, but MultiVersionVector enumerates a hash table.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
cat > try.cs <<'CS'
#:package Akka.DistributedData@1.5.75
#:property PublishAot=false
using Akka.Actor;
using Akka.Cluster;
using Akka.DistributedData;
var random = new Random(1);
UniqueAddress CreateNode() => new(new Address("akka.tcp", "shop", "127.0.0.1", random.Next(30000, 60000)), random.Next());
var (restored, concurrent, remaining) = (0, 0, 0);
for (var pair = 0; pair < 1000; pair++)
{
    var (a, b) = (CreateNode(), CreateNode());
    var shared = ORSet<string>.Empty.Add(a, "old");
    var merged = shared.Add(a, "from a").Merge(shared.Remove(b, "old").Add(b, "from b"));
    restored += merged.Contains("old") ? 1 : 0;
    remaining += new ORSet<string>().Merge(merged).Contains("old") ? 1 : 0;
    var vector = VersionVector.Empty.Increment(a);
    concurrent += vector.Increment(b).IsConcurrent(vector) ? 1 : 0;
}
Console.WriteLine($"of 1000 pairs: restored {restored}, concurrent {concurrent}, remaining after a further merge {remaining}");
CS
diff - <(dotnet run try.cs) <<'SEEN' && echo 'Seen again.'
of 1000 pairs: restored 265, concurrent 265, remaining after a further merge 0
SEEN

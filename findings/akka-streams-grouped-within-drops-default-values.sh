#!/usr/bin/env bash
# GroupedWithin in Akka.Streams 1.5.75 (NuGet) drops the number 0 and the first member of an enum under backpressure.
# Expected: A batching stage emits every element, regardless of its value.
# Actual: With seven votes in batches of two, the fifth vote is dropped if it is Yes (enum value 0) but not if it is No.
#   GroupedWeightedWithin drops a 0 that does not fit into the current batch, even without backpressure. Both streams
#   complete without an error.
# Source: GroupedWeightedWithin in Implementation/Fusing/Ops.cs (source as of October 2024) stores the pending element
#   in a field and treats default(T) as "no element".
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
cat > try.cs <<'CS'
#:package Akka.Streams@1.5.75
#:property PublishAot=false
using Akka.Actor;
using Akka.Streams;
using Akka.Streams.Dsl;
using var system = ActorSystem.Create("shop", "akka { loglevel = OFF, stdout-loglevel = OFF }");
var (materializer, minute) = (system.Materializer(), TimeSpan.FromMinutes(1));
string Show<T>(IEnumerable<IEnumerable<T>> batches) => string.Join(" ", batches.Select(batch => $"[{string.Join(" ", batch)}]"));
foreach (var fifth in new[] { Vote.No, Vote.Yes })
{
    var batches = await Source.From([Vote.No, Vote.No, Vote.No, Vote.No, fifth, Vote.No, Vote.No]).GroupedWithin(2, minute)
        .SelectAsync(1, async batch => { await Task.Delay(500); return batch; })
        .RunWith(Sink.Seq<IEnumerable<Vote>>(), materializer);
    Console.WriteLine($"fifth is {fifth}: {Show(batches)}");
}
foreach (var third in new[] { 9, 0 })
{
    var batches = await Source.From([1, 2, third, 4]).GroupedWeightedWithin(10, minute, _ => sizeof(int)).RunWith(Sink.Seq<IEnumerable<int>>(), materializer);
    Console.WriteLine($"third is {third}: {Show(batches)}");
}
enum Vote { Yes, No }
CS
diff - <(dotnet run try.cs) <<'SEEN' && echo 'Seen again.'
fifth is No: [No No] [No No] [No No] [No]
fifth is Yes: [No No] [No No] [No No]
third is 9: [1 2] [9 4]
third is 0: [1 2] [4]
SEEN

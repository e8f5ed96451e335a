#!/usr/bin/env bash
# Akka.Cluster 1.5.74 (NuGet) does not remove a dead member marked Down until the failure detector also reports it
#   unreachable.
# Expected: After Cluster.Down, the leader removes the member within seconds, regardless of the failure detector's
#   settings.
# Actual: The member is marked Down immediately but remains for the whole acceptable-heartbeat-pause. After 15 s it has
#   been removed if the pause is 3 s, and is still a member if the pause is 25 s.
# Source: LeaderActionsOnConvergence in ClusterDaemon.cs looks for Down members only among unreachable or terminated
#   members.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
cat > try.cs <<'CS'
#:package Akka.Cluster@1.5.74
#:property PublishAot=false
using System.Diagnostics;
using Akka.Actor;
using Akka.Cluster;
foreach (var line in await Task.WhenAll(Try(3), Try(25))) Console.WriteLine(line);

static async Task<string> Try(int pause)
{
    // No coordinated shutdown, so that a node ends without leaving; and nobody but this program marks a member Down.
    var settings = Akka.Configuration.ConfigurationFactory.ParseString($$"""
        akka { loglevel = OFF, stdout-loglevel = OFF, actor.provider = cluster }
        akka.remote.dot-netty.tcp { hostname = 127.0.0.1, port = 0 }
        akka.coordinated-shutdown.run-by-actor-system-terminate = off
        akka.cluster.run-coordinated-shutdown-when-down = off
        akka.cluster.downing-provider-class = ""
        akka.cluster.failure-detector.acceptable-heartbeat-pause = {{pause}}s
        """);
    ActorSystem[] nodes = [ActorSystem.Create("shop", settings), ActorSystem.Create("shop", settings)];
    var (survivor, lost) = (Cluster.Get(nodes[0]), Cluster.Get(nodes[1]).SelfAddress);
    foreach (var node in nodes) await Cluster.Get(node).JoinAsync(survivor.SelfAddress);
    string Status() => survivor.State.Members.FirstOrDefault(member => member.Address == lost)?.Status.ToString() ?? "removed";
    await Task.Delay(5000); // Some heartbeats.

    var clock = Stopwatch.StartNew();
    await nodes[1].Terminate();
    survivor.Down(lost);
    await Task.Delay(1000);
    var first = Status();
    await Task.Delay(14000);
    var second = Status();
    while (Status() != "removed" && clock.Elapsed.TotalSeconds < 45) await Task.Delay(100);
    var end = second == "removed" ? "" : $", {Status()} {(clock.Elapsed.TotalSeconds > pause ? "after" : "within")} the pause";
    return $"pause of {pause} s: {first} after 1 s, {second} after 15 s{end}";
}
CS
diff - <(dotnet run try.cs) <<'SEEN' && echo 'Seen again.'
pause of 3 s: Down after 1 s, removed after 15 s
pause of 25 s: Down after 1 s, Down after 15 s, removed after the pause
SEEN

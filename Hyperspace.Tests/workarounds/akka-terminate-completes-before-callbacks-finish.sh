#!/usr/bin/env bash
# Akka 1.5.75 (NuGet) reports an actor system as terminated after running only one RegisterOnTermination callback.
# Expected: `await system.Terminate()` returns after all callbacks have run and closed their files and connections.
# Actual: Terminate waits only for the last registered callback. The others run later, or never if the process exits
#   first.
# Source: The doc comment on ActorSystem.WhenTerminated states that the task completes after the termination hooks have
#   been executed.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
cat > try.cs <<'CS'
#:package Akka@1.5.75
#:property PublishAot=false
var system = Akka.Actor.ActorSystem.Create("shop", "akka { loglevel = OFF, stdout-loglevel = OFF }");
foreach (var name in new[] { "journal", "index", "client" })
{
    system.RegisterOnTermination(() => { Thread.Sleep(1000); Console.WriteLine($"closed the {name}"); });
}
await system.Terminate();
Console.WriteLine("terminated; the program ends");
CS
diff - <(dotnet run try.cs) <<'SEEN' && echo 'Seen again.'
closed the client
terminated; the program ends
SEEN

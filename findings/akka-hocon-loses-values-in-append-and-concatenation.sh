#!/usr/bin/env bash
# The HOCON parser in Akka 1.5.75 (NuGet) loses values when a setting appends to a list or extends an object.
# Expected: Configuration that works with Akka on the JVM either works or is rejected. `akka.extensions += …` and
#   deriving one dispatcher from another are common idioms there.
# Actual: `a += b` sets a key named "a +". `${base} { … }` retains only the second object, so GetInt returns 0 for an
#   inherited key. No error is raised.
# Source: HOCON.md of lightbend/config, "The += field separator" and "Array and object concatenation". The HOCON page of
#   Akka.NET describes a newer parser that is not in use.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
cat > settings.conf <<'CONF'
akka.extensions = ["metrics"]
akka.extensions += "tracing"
slow { throughput = 1, threads = 2 }
wide = ${slow} { threads = 8 }
CONF
cat > try.cs <<'CS'
#:package Akka@1.5.75
#:property PublishAot=false
var settings = Akka.Configuration.ConfigurationFactory.ParseString(File.ReadAllText("settings.conf"));
Console.WriteLine($"extensions: {string.Join(", ", settings.GetStringList("akka.extensions"))}");
Console.WriteLine($"named 'extensions +': {settings.GetString("akka.\"extensions +\"")}");
Console.WriteLine($"wide: throughput {settings.GetInt("wide.throughput")}, threads {settings.GetInt("wide.threads")}");
CS
diff - <(dotnet run try.cs) <<'SEEN' && echo 'Seen again.'
extensions: metrics
named 'extensions +': tracing
wide: throughput 0, threads 8
SEEN

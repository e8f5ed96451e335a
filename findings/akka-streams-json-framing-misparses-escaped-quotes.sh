#!/usr/bin/env bash
# JsonFraming in Akka.Streams 1.5.75 (NuGet) drops a tool call whose code argument contains \", and the calls that
#   follow it.
# Expected: The stage splits any sequence of valid JSON objects into those objects, or fails.
# Actual: JSON encodes these two characters as \\\". If the second of four calls contains them, only the first call is
#   emitted and the stream completes without an error. If the third call also contains them, the two calls are emitted
#   as one frame.
# Source: Proceed in Implementation/JsonObjectParser.cs (source as of October 2024) never starts an escape sequence at a
#   backslash that follows another backslash, so a quote after three backslashes ends the string.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
cat > try.cs <<'CS'
#:package Akka.Streams@1.5.75
#:property PublishAot=false
using System.Text.Json;
using Akka.Actor;
using Akka.IO;
using Akka.Streams;
using Akka.Streams.Dsl;
using var system = ActorSystem.Create("shop", "akka { loglevel = OFF, stdout-loglevel = OFF }");
const string plain = """{"name":"run","arguments":{"code":"print(\"lamp\")"}}""";
const string inch = """{"name":"run","arguments":{"code":"print(\"27\\\" screen\")"}}""";
Console.WriteLine(JsonDocument.Parse(inch).RootElement.GetProperty("arguments").GetProperty("code"));
(string, string[])[] runs = [("none", [plain, plain, plain, plain]), ("the second", [plain, inch, plain, plain]), ("the second and third", [plain, inch, inch, plain])];
foreach (var (which, calls) in runs)
{
    var pieces = await Source.From(calls).Select(call => ByteString.FromString(call + "\n"))
        .Via(JsonFraming.ObjectScanner(10_000)).RunWith(Sink.Seq<ByteString>(), system.Materializer());
    Console.WriteLine($"in {which}: calls per piece {string.Join(" ", pieces.Select(piece => piece.ToString().Split('\n').Length))}");
}
CS
diff - <(dotnet run try.cs) <<'SEEN' && echo 'Seen again.'
print("27\" screen")
in none: calls per piece 1 1 1 1
in the second: calls per piece 1
in the second and third: calls per piece 1 2 1
SEEN

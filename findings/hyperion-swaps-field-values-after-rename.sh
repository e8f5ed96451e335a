#!/usr/bin/env bash
# Hyperion 0.12.2 (NuGet), with versionTolerance enabled, swaps a payment's payer and payee after the member From is
#   renamed to Sender.
# Expected: The option writes field names into each message, so a renamed member is empty or causes an error, and an
#   unchanged member retains its value.
# Actual: Values are assigned in the alphabetical order of the reader's fields. No error is raised.
# Source: TypeEx.GetTypeFromManifestVersion reads the field names and discards them. Issue 31 of akkadotnet/Hyperion
#   (2017) describes the option as unfinished.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
release() {
  cat > try.cs <<CS
#:package Hyperion@0.12.2
#:property PublishAot=false
#:property NuGetAudit=false
var serializer = new Hyperion.Serializer(Hyperion.SerializerOptions.Default.WithVersionTolerance(true));
using var stored = File.Open("payment", FileMode.OpenOrCreate);
if (stored.Length == 0) serializer.Serialize(new Payment("Ann", "Bob"), stored);
stored.Position = 0;
Console.WriteLine(serializer.Deserialize<Payment>(stored));
record Payment(string $1, string Recipient);
CS
  dotnet run try.cs
}
diff - <(release From; grep -aoE 'From|Recipient' payment | xargs echo names stored:; release Sender) <<'SEEN' && echo 'Seen again.'
Payment { From = Ann, Recipient = Bob }
names stored: From Recipient
Payment { Sender = Bob, Recipient = Ann }
SEEN

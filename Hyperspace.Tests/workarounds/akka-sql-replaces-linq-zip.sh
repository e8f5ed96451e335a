#!/usr/bin/env bash
# Referencing Akka.Persistence.Sql 1.5.73 (NuGet) breaks the compilation of code that uses LINQ's Zip and nothing from Akka.
# Expected: A journal plugin changes no code that does not import its namespaces.
# Actual: The plugin's dependency LanguageExt.Core 4.4.9 declares extension methods in the global namespace. Its Zip is chosen over
#   LINQ's, and the resulting tuples have no First and Second.
# Source: The package's nuspec, which exposes LanguageExt.Core to consumers at compile time.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
code='Console.WriteLine(Enumerable.Range(1, 2).Zip(Enumerable.Range(3, 2)).Sum(pair => pair.First));'
printf '%s\n' '#:property PublishAot=false' "$code" > without.cs
printf '%s\n' '#:property PublishAot=false' '#:package Akka.Persistence.Sql@1.5.73' "$code" > with.cs
for program in without with; do
  echo "$program: $(timeout 200 dotnet run $program.cs 2>&1 | grep -oE '^3$|error CS[0-9]+' | sort -u)"
done > seen
diff - seen <<'SEEN' && echo 'Seen again.'
without: 3
with: error CS1061
SEEN

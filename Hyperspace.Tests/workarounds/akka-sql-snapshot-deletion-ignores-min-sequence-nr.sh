#!/usr/bin/env bash
# Akka.Persistence.Sql 1.5.73 (NuGet) deletes all four snapshots of an actor when the criteria select only the third and
#   later ones.
# Expected: minSequenceNr is a lower bound, as documented on SnapshotSelectionCriteria, so an application can delete bad
#   snapshots and fall back to an earlier one.
# Actual: The store reports success and no snapshot remains. Akka's local file store retains the first two.
# Source: DeleteAsync in Snapshot/SqlSnapshotStore.cs (source as of October 2024) uses only the upper bounds of the
#   criteria.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
cat > try.cs <<'CS'
#:package Akka.Persistence.Sql@1.5.73
#:package Microsoft.Data.Sqlite@10.0.15
#:property PublishAot=false
using Akka.Actor;
using Akka.Persistence;
using Akka.Persistence.Sql;
var system = ActorSystem.Create("shop", Akka.Configuration.ConfigurationFactory.ParseString("""
    akka { loglevel = OFF, stdout-loglevel = OFF }
    akka.persistence.snapshot-store.sql { connection-string = "Data Source=shop.db", provider-name = SQLite.MS, auto-initialize = true }
    """).WithFallback(SqlPersistence.DefaultConfiguration));
foreach (var plugin in new[] { "local", "sql" })
{
    var store = Persistence.Instance.Apply(system).SnapshotStoreFor($"akka.persistence.snapshot-store.{plugin}");
    async Task<object> Latest() => (await store.Ask<LoadSnapshotResult>(new LoadSnapshot("ann", SnapshotSelectionCriteria.Latest, long.MaxValue))).Snapshot?.Snapshot ?? "none";
    for (var number = 1; number <= 4; number++) await store.Ask(new SaveSnapshot(new SnapshotMetadata("ann", number, DateTime.UtcNow), $"state {number}"));
    var before = await Latest();
    var answer = await store.Ask(new DeleteSnapshots("ann", new SnapshotSelectionCriteria(long.MaxValue, DateTime.MaxValue, minSequenceNr: 3)));
    Console.WriteLine($"{plugin}: latest is {before}, {answer.GetType().Name}, latest is {await Latest()}");
}
CS
diff - <(timeout 200 dotnet run try.cs) <<'SEEN' && echo 'Seen again.'
local: latest is state 4, DeleteSnapshotsSuccess, latest is state 2
sql: latest is state 4, DeleteSnapshotsSuccess, latest is none
SEEN

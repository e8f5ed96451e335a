#!/usr/bin/env bash
# CurrentEventsByTag in Akka.Persistence.Sql 1.5.73 (NuGet) returns only 499 of 1199 events when an event adapter drops
#   one obsolete event.
# Expected: The query returns every tagged event except the dropped one.
# Actual: The query completes without an error after the 500-row page that contained the dropped event. If no event is
#   dropped, it returns all 1200. CurrentAllEvents is correct in both cases.
# Source: EventsByTag in Query/SqlReadJournal.cs (source as of October 2024) counts a page's events after adaptation and
#   treats any count other than the page size as the last page.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
cat > try.cs <<'CS'
#:package Akka.Persistence.Sql@1.5.73
#:package Microsoft.Data.Sqlite@10.0.15
#:property PublishAot=false
using Akka.Actor;
using Akka.Persistence;
using Akka.Persistence.Sql;
using Akka.Persistence.Journal;
using Akka.Persistence.Query;
using Akka.Persistence.Sql.Query;
using Akka.Streams;
using Akka.Streams.Dsl;
const string db = """connection-string = "Data Source=shop.db", provider-name = SQLite.MS, auto-initialize = true""";
var system = ActorSystem.Create("shop", Akka.Configuration.ConfigurationFactory.ParseString($$"""
    akka { loglevel = OFF, stdout-loglevel = OFF }
    akka.persistence {
      journal.plugin = akka.persistence.journal.sql
      journal.sql { {{db}}, event-adapters.upgrade = "Upgrade, try", event-adapter-bindings { "System.String" = upgrade } }
      query.journal.sql { {{db}}, write-plugin = akka.persistence.journal.sql }
    }
    """).WithFallback(SqlPersistence.DefaultConfiguration));
await system.ActorOf(Props.Create(() => new Shop())).Ask(Enumerable.Range(1, 1200).Select(number => $"order {number}").ToArray());
var journal = PersistenceQuery.Get(system).ReadJournalFor<SqlReadJournal>(SqlReadJournal.Identifier);
Task<int> Count(Source<EventEnvelope, Akka.NotUsed> query) => query.RunAggregate(0, (count, _) => count + 1, system.Materializer());
foreach (var obsolete in new[] { "nothing", "order 7" })
{
    Upgrade.Obsolete = obsolete;
    var all = await Count(journal.CurrentAllEvents(Offset.NoOffset()));
    Console.WriteLine($"{obsolete} dropped: {all} in all, {await Count(journal.CurrentEventsByTag("orders", Offset.NoOffset()))} by tag");
}

public class Upgrade : IEventAdapter
{
    public static volatile string Obsolete = "";
    public string Manifest(object written) => "";
    public object ToJournal(object written) => new Tagged(written, ["orders"]);
    public IEventSequence FromJournal(object stored, string manifest) => stored.Equals(Obsolete) ? EventSequence.Empty : EventSequence.Single(stored);
}
class Shop : ReceivePersistentActor
{
    public override string PersistenceId => "shop";
    public Shop() => Command<string[]>(orders => PersistAll(orders, order => { if (order == orders[^1]) Sender.Tell(true); }));
}
CS
diff - <(timeout 200 dotnet run try.cs) <<'SEEN' && echo 'Seen again.'
nothing dropped: 1200 in all, 1200 by tag
order 7 dropped: 1199 in all, 499 by tag
SEEN

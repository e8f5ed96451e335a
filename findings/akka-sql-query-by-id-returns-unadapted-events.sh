#!/usr/bin/env bash
# In Akka.Persistence.Sql 1.5.73 (NuGet), a query by persistence id returns the stored event twice when an event adapter
#   splits it in two.
# Expected: Recovery and all queries return the events produced by the journal's event adapter.
# Actual: Recovery and the query by tag return the adapted events. The query by persistence id returns the stored event
#   once per adapted event, so one transfer appears as two.
# Source: EventsByPersistenceIdSource in Query/SqlReadJournal.cs (source as of October 2024) calls the adapter but
#   replaces each result with the stored event.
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
var writer = system.ActorOf(Props.Create(() => new Account()));
foreach (var stored in new[] { "opened-v1", "transfer" }) await writer.Ask(stored);
await writer.GracefulStop(TimeSpan.FromSeconds(30));
Console.WriteLine($"recovery: {await system.ActorOf(Props.Create(() => new Account())).Ask(0)}");
var journal = PersistenceQuery.Get(system).ReadJournalFor<SqlReadJournal>(SqlReadJournal.Identifier);
async Task<string> Read(Source<EventEnvelope, Akka.NotUsed> query) => string.Join(" ", await query.Select(each => each.Event).RunWith(Sink.Seq<object>(), system.Materializer()));
Console.WriteLine($"by tag: {await Read(journal.CurrentEventsByTag("money", Offset.NoOffset()))}");
Console.WriteLine($"by id: {await Read(journal.CurrentEventsByPersistenceId("ann", 0, long.MaxValue))}");

public class Upgrade : IEventAdapter
{
    public string Manifest(object written) => "";
    public object ToJournal(object written) => new Tagged(written, ["money"]);
    public IEventSequence FromJournal(object stored, string manifest) => stored is "transfer" ? EventSequence.Create("debit", "credit") : EventSequence.Single("opened-v2");
}
class Account : ReceivePersistentActor
{
    public override string PersistenceId => "ann";
    public Account()
    {
        List<string> recovered = [];
        Recover<string>(recovered.Add);
        Command<string>(text => Persist(text, _ => Sender.Tell(true)));
        Command<int>(_ => Sender.Tell(string.Join(" ", recovered)));
    }
}
CS
diff - <(timeout 200 dotnet run try.cs) <<'SEEN' && echo 'Seen again.'
recovery: opened-v2 debit credit
by tag: opened-v2 debit credit
by id: opened-v1 transfer transfer
SEEN

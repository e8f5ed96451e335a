using Akka.Actor;
using Akka.Actor.Setup;
using Akka.Configuration;
using Akka.Hosting;
using Akka.Persistence.Journal;
using Akka.Persistence.Snapshot;
using Hyperspace.Actors.Common;

namespace Hyperspace.Actors.Persistence.Journal;

/// <summary>
/// The storage behind an actor system's journals. Each journal listed in <see cref="Journals"/> has one store, which holds both its events and its snapshots.
/// </summary>
/// <typeparam name="TStore">The type of the store.</typeparam>
internal sealed class JournalStores<TStore>(TStore payments, TStore defaultStore) : Setup
    where TStore : class, IDisposable
{
    // The configuration key that identifies a plugin instance.
    private const string PluginId = "plugin-id";

    /// <summary>
    /// The number of consecutive failures that opens the circuit breaker. While it is open, all reads and writes fail immediately until a trial call succeeds.
    /// </summary>
    public int MaxFailures { get; init; } = 10;

    /// <summary>The store of <see cref="Journals.Default"/>.</summary>
    public TStore DefaultStore => defaultStore;

    /// <summary>Returns the store for a journal or snapshot plugin, given the plugin's configuration.</summary>
    public static TStore For(ActorSystem system, Config plugin) => For(system, plugin.GetString(PluginId));

    /// <summary>Returns the store for a plugin id from <see cref="Journals"/>.</summary>
    public static TStore For(ActorSystem system, string pluginId) => system.Settings.Setup.Get<JournalStores<TStore>>().Value.GetStore(pluginId);

    /// <summary>Registers the journal and snapshot plugins. The stores are disposed after the actor system terminates.</summary>
    public AkkaConfigurationBuilder AddTo<TJournal, TSnapshots>(AkkaConfigurationBuilder builder)
        where TJournal : AsyncWriteJournal
        where TSnapshots : SnapshotStore =>
        builder
            .AddSetup(this)
            .AddHocon(CreateConfig<TJournal, TSnapshots>(), HoconAddMode.Prepend)
            .AddStartup(
                (system, _) =>
                    system.CloseAfterTermination(() =>
                    {
                        payments.Dispose();
                        defaultStore.Dispose();
                    })
            );

    private TStore GetStore(string pluginId) => pluginId is Journals.Payments or Journals.PaymentsSnapshots ? payments : defaultStore;

    private Config CreateConfig<TJournal, TSnapshots>() =>
        ConfigurationFactory.ParseString(
            $$"""
            akka.persistence {
              journal.plugin = "{{Journals.Default}}"
              snapshot-store.plugin = "{{Journals.DefaultSnapshots}}"
              journal.auto-start-journals = ["{{Journals.Default}}", "{{Journals.Payments}}"]
              snapshot-store.auto-start-snapshot-stores = ["{{Journals.DefaultSnapshots}}", "{{Journals.PaymentsSnapshots}}"]
            }
            {{CreatePluginConfig<TJournal>(Journals.Default)}}
            {{CreatePluginConfig<TJournal>(Journals.Payments)}}
            {{CreatePluginConfig<TSnapshots>(Journals.DefaultSnapshots)}}
            {{CreatePluginConfig<TSnapshots>(Journals.PaymentsSnapshots)}}
            """
        );

    // The call timeout is long because a timed-out write could still commit after its caller received a refusal.
    private string CreatePluginConfig<T>(string id) =>
        $$"""
            {{id}} {
              class = "{{typeof(T).FullName}}, {{typeof(T).Assembly.GetName().Name}}"
              plugin-dispatcher = "akka.persistence.dispatchers.default-plugin-dispatcher"
              {{PluginId}} = "{{id}}"
              circuit-breaker { max-failures = {{MaxFailures}}, call-timeout = 120s, reset-timeout = 1s }
              # The replay filter costs an actor per recovery and only detects duplicates, which the table's unique index prevents.
              replay-filter.mode = off
            }
            """;
}

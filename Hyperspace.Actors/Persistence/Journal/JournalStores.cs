using Akka.Actor;
using Akka.Actor.Setup;
using Akka.Configuration;
using Akka.Hosting;
using Akka.Persistence.Journal;
using Akka.Persistence.Snapshot;
using Hyperspace.Actors.Common;

namespace Hyperspace.Actors.Persistence.Journal;

/// <summary>Where an actor system's journals and snapshots are kept: a store for each of <see cref="Journals"/>, which its snapshots share.</summary>
/// <typeparam name="TStore">What keeps them.</typeparam>
internal sealed class JournalStores<TStore>(TStore payments, TStore rest) : Setup
    where TStore : class, IDisposable
{
    // The setting of a plugin that says which one it is.
    private const string PluginId = "plugin-id";

    /// <summary>After so many failures in a row all is refused at once, reading too, until one try succeeds.</summary>
    public int MaxFailures { get; init; } = 10;

    /// <summary>The store of the plugin that has this configuration.</summary>
    public static TStore Of(ActorSystem system, Config plugin) => system.Settings.Setup.Get<JournalStores<TStore>>().Value.Store(plugin.GetString(PluginId));

    /// <summary>Adds the plugins; the stores are closed when the system has ended.</summary>
    public AkkaConfigurationBuilder AddTo<TJournal, TSnapshots>(AkkaConfigurationBuilder builder)
        where TJournal : AsyncWriteJournal
        where TSnapshots : SnapshotStore =>
        builder
            .AddSetup(this)
            .AddHocon(Settings<TJournal, TSnapshots>(), HoconAddMode.Prepend)
            .AddStartup(
                (system, _) =>
                    system.CloseAtEnd(() =>
                    {
                        payments.Dispose();
                        rest.Dispose();
                    })
            );

    private TStore Store(string pluginId) => pluginId is Journals.Payments or Journals.PaymentsSnapshots ? payments : rest;

    private Config Settings<TJournal, TSnapshots>() =>
        ConfigurationFactory.ParseString(
            $$"""
            akka.persistence {
              journal.plugin = "{{Journals.Default}}"
              snapshot-store.plugin = "{{Journals.DefaultSnapshots}}"
              journal.auto-start-journals = ["{{Journals.Default}}", "{{Journals.Payments}}"]
              snapshot-store.auto-start-snapshot-stores = ["{{Journals.DefaultSnapshots}}", "{{Journals.PaymentsSnapshots}}"]
            }
            {{Plugin<TJournal>(Journals.Default)}}
            {{Plugin<TJournal>(Journals.Payments)}}
            {{Plugin<TSnapshots>(Journals.DefaultSnapshots)}}
            {{Plugin<TSnapshots>(Journals.PaymentsSnapshots)}}
            """
        );

    // The timeout is long, since an abandoned write could still happen after its caller was refused.
    private string Plugin<T>(string id) =>
        $$"""
            {{id}} {
              class = "{{typeof(T).FullName}}, {{typeof(T).Assembly.GetName().Name}}"
              plugin-dispatcher = "akka.persistence.dispatchers.default-plugin-dispatcher"
              {{PluginId}} = "{{id}}"
              circuit-breaker { max-failures = {{MaxFailures}}, call-timeout = 120s, reset-timeout = 1s }
              # It is an actor for each recovery, and looks for what the unique index of the table rules out.
              replay-filter.mode = off
            }
            """;
}

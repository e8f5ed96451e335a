using Hyperspace.Contracts;

namespace Hyperspace.Actors.Runtime.Persistence.Journal;

/// <summary>
/// The plugin ids of the journals and snapshot stores. Payments have a separate journal. An event is on disk before it is acknowledged, unless it is
/// <see cref="ISyncedOnDemand"/>.
/// </summary>
public static class Journals
{
    /// <summary>The journal for everything except payments.</summary>
    public const string Default = "akka.persistence.journal.hyperspace";

    /// <summary>The snapshot store for everything except payments.</summary>
    public const string DefaultSnapshots = "akka.persistence.snapshot-store.hyperspace";

    /// <summary>The journal for channels and ledgers.</summary>
    public const string Payments = "akka.persistence.journal.payments";

    /// <summary>The snapshot store for channels and ledgers.</summary>
    public const string PaymentsSnapshots = "akka.persistence.snapshot-store.payments";

    // A half-open breaker makes Akka's snapshot store restart without a reply, so the recovery that asked would hang until its timeout.
    private const string NoBreaker = "\ncircuit-breaker.max-failures = 2000000000";

    /// <summary>Returns the plugin id of the snapshot store that belongs to a journal.</summary>
    public static string GetSnapshotPluginId(string journal) => journal == Payments ? PaymentsSnapshots : DefaultSnapshots;

    /// <summary>Returns the HOCON that registers both journals and their snapshot stores.</summary>
    /// <param name="getSettings">Returns additional settings for a journal and its snapshot store, given the journal's plugin id.</param>
    internal static string CreateConfig<TJournal, TSnapshots>(Func<string, string> getSettings) =>
        $$"""
            akka.persistence {
              journal.plugin = "{{Default}}"
              snapshot-store.plugin = "{{DefaultSnapshots}}"
              journal.auto-start-journals = ["{{Default}}", "{{Payments}}"]
              snapshot-store.auto-start-snapshot-stores = ["{{DefaultSnapshots}}", "{{PaymentsSnapshots}}"]
            }
            {{CreatePluginConfig<TJournal>(Default, getSettings(Default))}}
            {{CreatePluginConfig<TJournal>(Payments, getSettings(Payments))}}
            {{CreatePluginConfig<TSnapshots>(DefaultSnapshots, getSettings(Default) + NoBreaker)}}
            {{CreatePluginConfig<TSnapshots>(PaymentsSnapshots, getSettings(Payments) + NoBreaker)}}
            """;

    // The call timeout is long because a timed-out write could still commit after its caller received a refusal.
    private static string CreatePluginConfig<T>(string id, string settings) =>
        $$"""
            {{id}} {
              class = "{{typeof(T).FullName}}, {{typeof(T).Assembly.GetName().Name}}"
              plugin-dispatcher = "akka.actor.default-dispatcher"
              plugin-id = "{{id}}"
              circuit-breaker { call-timeout = 120s, reset-timeout = 1s }
              # A recovery that timed out earlier would leave its query running, and start another.
              recovery-event-timeout = 120s
              # The replay filter costs an actor per recovery and only detects duplicates, which the table's unique index prevents.
              replay-filter.mode = off
              {{settings}}
            }
            """;
}

/// <summary>The refusals that several actors return when a journal write fails.</summary>
internal static class JournalRefusals
{
    /// <summary>The refusal for a command that could not be written to the payments journal.</summary>
    public static Refusal Payments { get; } =
        new(
            ErrorCodes.JournalFailed,
            "Failed to write to the payments journal, so the operation was not performed. Check the data directory's disk or the database, then retry."
        );
}

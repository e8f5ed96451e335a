using System.Reflection;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.Runtime.Persistence;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Actors.Runtime.Persistence.SharedTables;
using Hyperspace.Actors.Runtime.Persistence.Sqlite;
using Hyperspace.Host.Cli.Backups;
using Hyperspace.Host.Process;

namespace Hyperspace.Tests.Host;

/// <summary>Verifies that the registry of store manifests is complete, and pins the lists that backups and other builds depend on.</summary>
public class PeerStoresTests
{
    [Fact]
    public void Every_declared_manifest_is_registered_once()
    {
        Assert.Equal(NamesOf(StoreManifest.Combine(FindDeclared<StoreManifest>())), NamesOf(PeerStores.All));
        Assert.Distinct(NamesOf(PeerStores.All));

        static IEnumerable<string> NamesOf(StoreManifest manifest) =>
            manifest.Files.Select(file => file.Name).Concat(manifest.JournalFormats.Select(journal => $"journal {journal.Name}")).Order(StringComparer.Ordinal);
    }

    [Fact]
    public void Every_journal_format_is_listed_as_required_for_a_new_leader()
    {
        var known = PeerStores.All.GetFormats().Select(name => name[(name.IndexOf('/', StringComparison.Ordinal) + 1)..]).ToHashSet();
        Assert.Empty(FindDeclared<JournalFormat>().SelectMany(format => format.Manifests).Except(known));
    }

    [Fact]
    public void Every_property_of_a_journaled_record_has_a_field() =>
        Assert.All(FindDeclared<JournalFormat>(), format =>
            Assert.All(format.Manifests, manifest => Assert.Null(Record.Exception(() => format.FromBytes(manifest, [])) as MissingFieldException))
        );

    [Fact]
    public void Every_shared_store_is_declared_with_its_file() =>
        Assert.All(FindDeclared<SharedStore>(), store =>
            Assert.Same(store, PeerStores.All.Files.Single(file => file.Name == store.FileName).SharedTables?.Invoke())
        );

    [Fact]
    public void Every_file_is_in_the_database_or_exported_or_declared_local() =>
        Assert.All(PeerStores.All.Files, file =>
            Assert.Single((bool[])[file.IsInDatabase, file.Uses.HasFlag(DataFileUses.Export), file.Uses.HasFlag(DataFileUses.Local)], true)
        );

    // The ledger is rebuilt from its journal, and other peers' settlements are only compared with it.
    [Fact]
    public void Backup_includes_all_that_the_database_holds_except_the_ledger() =>
        Assert.Equal(["ledger.db"], PeerStores.All.Files.Where(file => file.IsInDatabase && !file.Uses.HasFlag(DataFileUses.Backup)).Select(file => file.Name));

    /// <summary>A new table that is not listed as shared would silently be empty after a failover.</summary>
    [Fact]
    public void Every_table_of_a_shared_store_is_shared_unless_it_is_derived()
    {
        using var directories = new Clusters.TemporaryDirectories();
        var directory = Directory.CreateDirectory(directories.Next()).FullName;
        Assert.All(FindDeclared<SharedStore>().Where(store => store.FileName != "ledger.db"), store =>
        {
            using var file = new SqliteStatements(store.Open(Path.Combine(directory, store.FileName)));
            var tables = file.Query("SELECT name FROM pragma_table_list WHERE type = 'table' AND name NOT LIKE 'sqlite%'", row => row.GetString(0));

            // Triggers maintain the usage of records.
            Assert.Equal(store.Tables.Order(StringComparer.Ordinal), tables.Except(["usage"]).Order(StringComparer.Ordinal));
        });
    }

    [Fact]
    public void Every_shared_store_can_read_its_outbox()
    {
        using var directories = new Clusters.TemporaryDirectories();
        var directory = Directory.CreateDirectory(directories.Next()).FullName;
        Assert.All(FindDeclared<SharedStore>(), store =>
        {
            using var mirror = StoreMirror.Open(store, directory);
            Assert.Empty(mirror.ReadChangesAfter(0));
        });
    }

    [Theory]
    [InlineData(
        DataFileUses.Backup,
        "identity.key wallet.key identity.binding memory.key cluster.pfx chains.json chain-mode config.json challenge-key akka.pfx database "
            + "tasks.db mcp-logins.json data-version network-peers ipfs-servers relay-usage replaced-wallets files files.db conversations.db "
            + "calls.db vectors.db a2a-tasks.db "
            + "webhooks.json peers imported-runs threads records.db shared.db prices.db provider-ids.db matrix.db memory.db journal.db payments.db runs.db"
    )]
    [InlineData(
        DataFileUses.Export,
        "identity.key wallet.key identity.binding memory.key cluster.pfx challenge-key akka.pfx chains.json chain-mode api-token database replaced-wallets"
    )]
    [InlineData(
        DataFileUses.Local,
        "data-version notices.txt config.json config.lock variables.json imported-runs network-notice practice mcp-install files-cache files-partial "
            + "circle-sync exposures-version dht-peers network-dht-peers ipfs-autoconf.json ledger-audit.db ledger-compaction.db "
            + "api.sock api-url lock standing-by peer.log"
    )]
    [InlineData(DataFileUses.Failover, "mcp-logins.json webhooks.json peers network-peers ipfs-servers relay-usage threads")]
    [InlineData(DataFileUses.RequiredKey, "identity.key wallet.key")]
    public void Operation_includes_exactly_the_expected_files(DataFileUses use, string names) =>
        Assert.Equal(names.Split(' ').Order(StringComparer.Ordinal), PeerStores.All.GetFiles(use).Select(file => file.Name).Order(StringComparer.Ordinal));

    [Fact]
    public void Backup_copies_the_journals_last() =>
        Assert.Equal(["journal.db", "payments.db"], PeerStores.All.GetFiles(DataFileUses.Backup).TakeLast(2).Select(file => file.Name));

    [Theory]
    [InlineData(DataFileUses.Export)]
    [InlineData(DataFileUses.Failover)]
    public void Operation_that_copies_whole_files_includes_no_database(DataFileUses use) =>
        Assert.DoesNotContain(PeerStores.All.GetFiles(use), file => file.IsSqlite);

    [Fact]
    public void Export_includes_replaced_wallets_and_import_writes_nothing_outside_their_folder()
    {
        using var directories = new Clusters.TemporaryDirectories();
        var (first, second) = (directories.Next(), directories.Next());
        IdentityStore.LoadOrCreate(first, TimeProvider.System);
        new SmallFiles(first).Write("replaced-wallets/old.key", [7]);
        var keys = ClusterKeys.Read(first);

        (keys with { Files = new Dictionary<string, byte[]>(keys.Files) { ["replaced-wallets/../escaped"] = [8] } }).WriteTo(second);

        Assert.Equal([7], new SmallFiles(second).Read("replaced-wallets/old.key"));
        Assert.Null(new SmallFiles(second).Read("escaped"));
    }

    private static List<T> FindDeclared<T>()
    {
        List<T> declared =
        [
            .. from assembly in ProductAssemblies.Peer
            from type in assembly.GetTypes()
            where !type.ContainsGenericParameters && type != typeof(PeerStores)
            from property in type.GetProperties(BindingFlags.Static | BindingFlags.Public | BindingFlags.NonPublic)
            where property.PropertyType == typeof(T)
            select (T)property.GetValue(null)!,
        ];
        Assert.NotEmpty(declared);
        return declared;
    }
}

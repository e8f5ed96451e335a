using System.Reflection;
using Hyperspace.Actors.Runtime.Persistence;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Actors.Runtime.Persistence.SharedTables;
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
            + "webhooks.json peers imported-runs threads records.db shared.db prices.db provider-ids.db matrix.db memory.db journal.db payments.db runs.db"
    )]
    [InlineData(
        DataFileUses.Export,
        "identity.key wallet.key identity.binding memory.key cluster.pfx challenge-key akka.pfx chains.json chain-mode " + "api-token database"
    )]
    [InlineData(DataFileUses.Failover, "mcp-logins.json webhooks.json peers network-peers ipfs-servers relay-usage threads")]
    [InlineData(DataFileUses.RequiredKey, "identity.key wallet.key")]
    public void Operation_includes_exactly_the_expected_files(DataFileUses use, string names) =>
        Assert.Equal(names.Split(' ').Order(StringComparer.Ordinal), PeerStores.All.GetFiles(use).Select(file => file.Name).Order(StringComparer.Ordinal));

    [Fact]
    public void Backup_copies_the_journals_last() =>
        Assert.Equal(["journal.db", "payments.db"], PeerStores.All.GetFiles(DataFileUses.Backup).TakeLast(2).Select(file => file.Name));

    [Fact]
    public void Export_and_failover_include_only_kinds_that_they_can_copy()
    {
        Assert.All(PeerStores.All.GetFiles(DataFileUses.Export), file => Assert.Equal(DataFileKind.File, file.Kind));
        Assert.DoesNotContain(PeerStores.All.GetFiles(DataFileUses.Failover), file => file.IsSqlite);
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

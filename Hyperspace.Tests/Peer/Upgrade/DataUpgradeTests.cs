using System.IO.Compression;
using System.Runtime.CompilerServices;
using System.Text;
using Hyperspace.Actors.Access;
using Hyperspace.Actors.Cluster.Election;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Memory;
using Hyperspace.Actors.Persistence;
using Hyperspace.Actors.Persistence.Sqlite;
using Hyperspace.Actors.Upgrade;
using Hyperspace.Client.Api;
using Hyperspace.Host.Cli.Backups;
using Hyperspace.Host.Cli.Options;
using Hyperspace.Host.Common;
using Hyperspace.Tests.Clusters;
using Hyperspace.Tests.Network;
using Microsoft.Data.Sqlite;

namespace Hyperspace.Tests.Upgrade;

/// <summary>
/// Upgrades a data directory that a build of commit 0b5bf91a wrote, with throwaway keys. Its user shared lessons, notes and a tool with a circle, bound /srv
/// to that circle, published a tool, and paid, rated and then blocked a teammate. The archive also has the manifest of a backup.
/// </summary>
[Collection(PostgresCollection.Name)]
public sealed class DataUpgradeTests(PostgresServer server) : RealTimeTest
{
    [Fact]
    public async Task Upgrade_carries_over_the_users_own_data_and_erases_the_rest()
    {
        var peer = AddOldPeer();
        var keys = ReadFiles(peer, "*.key");
        await SettingsUpgrade.RunAsync(peer.DataDirectory, default);
        Assert.Equal(500_000UL, new Settings(peer.DataDirectory).Read().Options.DailyLimitMicro);
        await AssertStartsUpgradedAsync(peer);

        await peer.StopAsync();
        Assert.Equal(keys, ReadFiles(peer, "*.key"));
        Assert.DoesNotMatch("Teammate note|skip the migrations|the old door code", string.Concat(ReadFiles(peer, "*.db*").Values));
        Assert.DoesNotContain("Teammate lesson", ReadFiles(peer, "journal.db")["journal.db"], StringComparison.Ordinal);
        Assert.DoesNotContain(ReadFiles(peer, "*").Keys, name => name is "circles.db" or "start-options" or "network-mode");

        // The automatic backup is complete, so it can be restored and upgraded again.
        await peer.RestoreAsync(await File.ReadAllBytesAsync(Path.Combine(peer.DataDirectory, OldDirectory.BackupFileName)));
        Assert.Contains("Teammate note", ReadFiles(peer, "circles.db")["circles.db"], StringComparison.Ordinal);
        await AssertStartsUpgradedAsync(peer);
    }

    [Fact]
    public async Task Text_from_an_old_backup_reaches_a_new_circle_only_when_it_is_shared_again()
    {
        var (peer, member) = (Network.Add("alice"), await Network.StartAsync("carol"));
        await peer.RestoreAsync(await File.ReadAllBytesAsync(GetFixture()));
        await AssertStartsUpgradedAsync(peer);
        await Network.CreateCircleAsync([peer, member]);
        Assert.DoesNotContain((await peer.CallAsync(new LessonsList())).Lessons, IsFromCircle);
        Assert.DoesNotContain("Circle note", (await peer.CallAsync("memory.list")).ToJsonString(), StringComparison.Ordinal);
        Assert.True(OperatingSystem.IsWindows() || peer.Get<IPeerDirectory>().Projects.Resolve("/srv").IsPrivateProject);

        var lesson = (await peer.CallInAllCirclesAsync(new LessonsList())).Lessons.Single(IsFromCircle);
        await peer.CallInAllCirclesAsync(new LessonsPublish(lesson.Id, TestNetwork.CircleName));
        await Network.PollAsync(() => member.CallAsync(new LessonsList()), page => page.Lessons.Any(IsFromCircle));

        static bool IsFromCircle(Lesson lesson) => lesson.Text.StartsWith("Circle", StringComparison.Ordinal);
    }

    [Fact]
    public async Task Upgrade_that_is_interrupted_at_many_writes_loses_and_repeats_nothing()
    {
        var peer = AddOldPeer();
        await SettingsUpgrade.RunAsync(peer.DataDirectory, default);
        var failures = 0;
        foreach (var file in (string[])["records.db", "journal.db", "memory.db"])
        {
            foreach (var writes in (int[])[0, 2, 4])
            {
                peer.Disk.Fail(writes, file: file);
                failures += Record.Exception(new DataUpgrade(peer.Options, TimeProvider.System).Run) is SqliteException ? 1 : 0;
            }
        }

        Assert.Equal(9, failures);
        peer.Disk.Repair();
        await AssertStartsUpgradedAsync(peer);
    }

    [Theory]
    [InlineData("too old")]
    [InlineData("newer version")]
    public async Task Older_or_newer_data_is_refused_unchanged(string reason)
    {
        var peer = AddOldPeer();
        SqliteFile.Open(Path.Combine(peer.DataDirectory, "memory.db"), "DROP INDEX grants_by_expiry").Dispose();
        if (reason == "newer version")
        {
            new DataState(DataVersion.Current + 1, []).Write(peer.DataDirectory);
        }

        DataDirectoryLock.Acquire(peer.DataDirectory).Dispose();
        var before = ReadFiles(peer, "*");
        using var backup = new MemoryStream();
        await ZipFile.CreateFromDirectoryAsync(peer.DataDirectory, backup);
        var restored = Path.Combine(Network.Add("other").DataDirectory, "restored");
        Func<Task>[] uses =
        [
            () => SettingsUpgrade.RunAsync(peer.DataDirectory, default),
            peer.StartAsync,
            () => Backup.RestoreAsync(backup, restored, (_, _) => { }, default),
        ];
        foreach (var use in uses)
        {
            Assert.Contains(reason, (await Assert.ThrowsAsync<CommandException>(use)).Message, StringComparison.Ordinal);
        }

        Assert.Equal(before, ReadFiles(peer, "*"));
        Assert.False(Directory.Exists(restored));
    }

    [ThoroughFact]
    public async Task Database_is_upgraded_once_and_only_when_the_old_version_has_stopped()
    {
        var (url, peer, follower) = (await server.CreateAsync(), AddOldPeer(), AddOldPeer());
        var database = new DatabaseOptions(PostgresServer.Parse(url));
        (peer.Options, follower.Options) = (peer.Options with { Database = database }, follower.Options with { Database = database });
        var old = database with { ImportStores = MemoryStores.Manifest.CreateStoreMirrors(peer.DataDirectory, Assert.Fail).MigrateToDatabase };
        await (await LeaderElectionLease.AcquireAsync(old, follower.DataDirectory, TimeProvider.System, _ => { }, default)).DisposeAsync();
        await using (await LeaderElectionLease.AcquireAsync(old, peer.DataDirectory, TimeProvider.System, _ => { }, default))
        {
            const string MakeOld = "UPDATE hyperspace.peer SET schema_version = 2; INSERT INTO hyperspace.settings VALUES ('deposit-idle', '1.02:00:00')";
            await PostgresServer.QueryAsync<object>(url, MakeOld);
            await SettingsUpgrade.RunAsync(peer.DataDirectory, default);
            Assert.Contains("Stop all processes", (await Assert.ThrowsAsync<CommandException>(peer.StartAsync)).Message, StringComparison.Ordinal);
        }

        await AssertStartsUpgradedAsync(peer);
        Assert.Equal("1560m", await PostgresServer.QueryAsync<string>(url, "SELECT value FROM hyperspace.settings"));
        await peer.CallAsync(new LessonsAdd("Written after the upgrade."));
        await peer.StopAsync();

        await SettingsUpgrade.RunAsync(follower.DataDirectory, default);
        await follower.StartAsync();
        Assert.Equal(5, (await follower.CallAsync(new LessonsList())).Total);
    }

    private static string GetFixture([CallerFilePath] string source = "") => Path.Combine(Path.GetDirectoryName(source)!, "0b5bf91a.zip");

    private static Dictionary<string, string> ReadFiles(TestPeer peer, string pattern) =>
        new DirectoryInfo(peer.DataDirectory)
            .GetFiles(pattern)
            .Where(file => file.Extension != ".sock")
            .ToDictionary(file => file.Name, file => File.ReadAllText(file.FullName, Encoding.Latin1));

    private static async Task AssertStartsUpgradedAsync(TestPeer peer)
    {
        await SettingsUpgrade.RunAsync(peer.DataDirectory, default);
        await peer.StartAsync();
        Assert.Equal(
            [("Circle lesson", "private"), ("Correction", "private"), ("Private lesson", "private"), ("Public lesson", "public")],
            (await peer.CallAsync(new LessonsList())).Lessons.Select(lesson => (lesson.Text.Split(':')[0], lesson.Audience)).Order()
        );
        Assert.Equal(
            [("Circle note", "private"), ("Private note", "private")],
            (await peer.CallAsync("memory.list")).AsArray().Select(note => ($"{note!["content"]}".Split(':')[0], $"{note["audience"]}")).Order()
        );
        var tools = (await peer.CallAsync(new ToolList())).Where(tool => tool.Name.EndsWith("-echo", StringComparison.Ordinal));
        Assert.Equal(["private", "private"], tools.Select(tool => tool.Audience));
        Assert.Equal(0.01m, Assert.Single(await peer.CallAsync(new MicropaymentsChannelList())).Accepted);
        Assert.Equal("blocked", Assert.Single(await peer.CallAsync(new TrustList())).Relation);
        Assert.Empty(await peer.CallAsync(new CircleList()));
        var notice = Assert.Single((await peer.CallAsync(new NodeDiagnose())).Findings, finding => finding.Part == "journals");
        Assert.EndsWith("4 lessons and 2 notes.", notice.Problem, StringComparison.Ordinal);
        Assert.StartsWith("Not carried over: circles", notice.Remedy, StringComparison.Ordinal);
    }

    private TestPeer AddOldPeer()
    {
        var peer = Network.Add("alice");
        ZipFile.ExtractToDirectory(GetFixture(), peer.DataDirectory);
        Array.ForEach(Directory.GetFiles(peer.DataDirectory), PrivateFiles.RestrictToOwner);
        return peer;
    }
}

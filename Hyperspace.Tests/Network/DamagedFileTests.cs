using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Persistence;
using Hyperspace.Actors.Runtime.Persistence.Sqlite;
using Hyperspace.Client.Api;
using Hyperspace.Contracts.Circles;
using Hyperspace.Host.Api.Health;
using Hyperspace.Host.Cli.Backups;
using Hyperspace.Host.Common;
using Hyperspace.Host.Process;

namespace Hyperspace.Tests.Network;

/// <summary>Tests that a lost or damaged database is rebuilt, or named at startup and by <c>doctor</c>.</summary>
[ThoroughClass]
public sealed class DamagedFileTests : VirtualTimeTest
{
    private const string Type = "test.record";

    public static TheoryData<FileDamage> Damages => [.. Enum.GetValues<FileDamage>()];

    [Theory]
    [MemberData(nameof(Damages))]
    public async Task Damaged_stores_are_named_and_circle_records_return(FileDamage damage)
    {
        var (alice, bob) = (await Network.StartAsync("alice"), await Network.StartAsync("bob"));
        await Network.CreateCircleAsync([alice, bob]);
        await alice.CallAsync(new LessonsAdd("Set TZ=UTC for jest."));
        await bob.CallAsync(new LessonsAdd("Pin the Terraform provider."));
        await UntilLessonsAsync(bob, 2);
        await alice.StopAsync();
        var files = PeerStores.All.Files.Where(file => file.Kind == DataFileKind.Database && File.Exists(PathOf(alice, file.Name))).ToList();
        files.ForEach(file => alice.Disk.Damage(file.Name, damage));
        var durable = files.Where(file => file.IsOriginal).Select(file => file.Name).ToHashSet();
        Assert.Superset(new HashSet<string> { "records.db", "memory.db", "matrix.db", "prices.db" }, durable);
        Assert.All(durable, name => Assert.Contains(name, Diagnose(alice), StringComparison.Ordinal));

        await alice.StartAsync();
        var findings = (await alice.CallAsync(new NodeDiagnose())).Findings.Where(finding => finding.Part == "journals");
        Assert.Equal(durable, findings.Select(finding => finding.Problem.Split(' ')[1]).ToHashSet());
        Assert.All(durable, name => Assert.Contains($"{name} was ", Network.History.ToString(), StringComparison.Ordinal));
        await alice.CallAsync(new LessonsAdd("Quote shell variables."));
        await UntilLessonsAsync(alice, 3);
        await UntilLessonsAsync(bob, 3);
    }

    [Theory]
    [InlineData(FileDamage.Header, 99)]
    [InlineData(FileDamage.SecondPage, 99)]
    [InlineData(FileDamage.Truncated, 30)]
    public async Task Readable_private_records_are_salvaged_and_the_damaged_copy_expires(FileDamage damage, int minSalvaged)
    {
        var peer = await Network.StartAsync("alice");
        var exchange = peer.Get<RecordExchange>();
        var records = Enumerable.Range(0, 100).Select(i => exchange.Sign(Type, Enumerable.Repeat((byte)i, i * 97).ToArray(), Audience.Private)).ToList();
        await exchange.PublishAsync(records);
        await exchange.PublishAsync(exchange.SignDeletion(records[0]));
        await peer.StopAsync();
        peer.Disk.Damage(RecordStore.FileName, damage);

        await peer.StartAsync();
        Assert.InRange(records.Count(record => peer.Get<RecordExchange>().Find(record.Id)?.Audience == Audience.Private), minSalvaged, 99);
        Assert.Null(peer.Get<RecordExchange>().Find(records[0].Id));

        var aside = Assert.Single(Directory.GetFiles(peer.DataDirectory, "*.aside"));
        File.SetLastWriteTimeUtc(aside, File.GetLastWriteTimeUtc(aside) - SqliteFile.AsideLifetime);
        await peer.RestartAsync();
        Assert.False(File.Exists(aside));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Salvage_includes_the_write_ahead_log_and_an_erasure_deletes_the_damaged_copy(bool leaves)
    {
        var peer = await Network.StartAsync("alice");
        await Network.CreateCircleAsync([peer]);
        var (lesson, path) = (await peer.CallAsync(new LessonsAdd("Set TZ=UTC for jest.")), PathOf(peer, RecordStore.FileName));
        var log = await File.ReadAllBytesAsync(path + "-wal");
        await peer.StopAsync();
        await Task.WhenAll(File.WriteAllTextAsync(path, ""), File.WriteAllBytesAsync(path + "-wal", log));
        await peer.StartAsync();
        await UntilLessonsAsync(peer, 1);
        Assert.NotEmpty(Directory.GetFiles(peer.DataDirectory, "*.aside*"));

        await (leaves ? peer.CallAsync(new CircleLeave(TestNetwork.CircleName)) : (Task)peer.CallAsync(new LessonsDelete(lesson.Id)));
        await peer.StopAsync();

        Assert.Empty(Directory.GetFiles(peer.DataDirectory, "*.aside*"));
    }

    [Theory]
    [InlineData(FileDamage.Header, 150)]
    [InlineData(FileDamage.SecondPage, 150)]
    [InlineData(FileDamage.Truncated, 20)]
    public async Task Readable_runs_are_salvaged_with_their_feedback_and_can_be_erased(FileDamage damage, int minSalvaged)
    {
        var peer = await Network.StartAsync("alice");
        for (var i = 0; i < 150; i++)
        {
            var run = new EndedRun([], string.Concat(Enumerable.Repeat("zebra1x ", 600)), Exposure: new([], Share: 0.1));
            var recorded = await peer.CallAsync(new AgentStep("support", Task: $"Question {i}", User: "jane", Run: run) { SystemPrompt = $"Help zebra{i}x." });
            await peer.CallAsync(new LearningFeedback(recorded.RunId!, Learning.TriageDesk.ToJson(true)));
        }

        await peer.StopAsync();
        peer.Disk.Damage("runs.db", damage);
        await peer.StartAsync();

        var runs = await peer.CallAsync(new RunsList("support", Limit: 200));
        Assert.InRange(runs.Count, minSalvaged, 150);
        Assert.All(runs, run => Assert.True(run is { Verdict: "accepted", Exposure.Share: 0.1 }));
        Assert.True(damage != FileDamage.SecondPage || (await peer.CallAsync(new PlaybookList("support"))).Playbooks is [{ With.Rated: 150 }]);
        Assert.Equal(runs.Count, (await peer.CallAsync(new RunsErase("jane"))).Runs);
        await peer.StopAsync();
        Assert.Empty(Memory.ErasureTests.FindWords(peer));
    }

    [Fact]
    public async Task Record_with_damaged_bytes_in_an_intact_file_is_reported()
    {
        var peer = await Network.StartAsync("alice");
        var record = peer.Get<RecordExchange>().Sign(Type, default, Audience.Private);
        await peer.Get<RecordExchange>().PublishAsync(record);
        SqliteFile.Open(PathOf(peer, RecordStore.FileName), "UPDATE records SET bytes = zeroblob(length(bytes))").Dispose();

        Assert.Null(peer.Get<RecordExchange>().Find(record.Id));
        Assert.Contains("records.db had damaged records", Diagnose(peer), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("journal.db")]
    [InlineData("payments.db")]
    public async Task Damaged_journal_stops_the_start_and_its_restore_keeps_newer_private_records(string name)
    {
        var peer = await Network.StartAsync("alice");
        var backup = await peer.BackUpAsync();
        await peer.CallAsync("memory.store", new { content = "Written after the backup.", audience = "private" });
        await peer.StopAsync();
        foreach (var damage in Enum.GetValues<FileDamage>())
        {
            peer.Disk.Damage(name, damage);
            Assert.Matches($"{name}: the database is .*hyperspace restore", (await Assert.ThrowsAsync<CommandException>(peer.StartAsync)).Message);
            Assert.Contains(name, Diagnose(peer), StringComparison.Ordinal);
            Assert.Equal([name], (await RestoreAsync()).ReplacedJournals);
        }

        await Assert.ThrowsAsync<CommandException>(RestoreAsync);
        await peer.StartAsync();
        Assert.Single(await peer.CallAsync(new MemoryList()));

        Task<BackupManifest> RestoreAsync() => Backup.RestoreAsync(new MemoryStream(backup), peer.DataDirectory, (_, _) => { }, default);
    }

    [Fact]
    public async Task Large_file_is_read_at_startup_only_after_a_full_check_has_found_damage()
    {
        var peer = await Network.StartAsync("alice");
        await peer.StopAsync();
        peer.Disk.Damage("prices.db", FileDamage.SecondPage);
        var integrity = new DataIntegrity(peer.DataDirectory, PeerStores.All) { MaxStartupCheckBytes = 0 };

        Assert.Empty(integrity.Check(isFull: false));
        Assert.Single(integrity.Check(isFull: true));
        integrity.Repair(usesPostgres: false);
        Assert.Contains("prices.db was damaged", Diagnose(peer), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Quick_diagnosis_reads_no_pages_until_the_daily_check_has_found_damage()
    {
        var peer = await Network.StartAsync("alice");
        await peer.StopAsync();
        peer.Disk.Damage("prices.db", FileDamage.SecondPage);

        Assert.Single(Check(isQuick: false));
        Assert.Empty(Check(isQuick: true));
        DataIntegrity.CreateQuick(peer.DataDirectory, PeerStores.All).Check(isFull: true);
        Assert.Single(Check(isQuick: true));

        IReadOnlyList<Finding> Check(bool isQuick) => DirectoryFindings.CheckDatabases(peer.DataDirectory, PeerStores.All, isStopped: false, isQuick);
    }

    [Fact]
    public async Task Lost_version_file_does_not_repeat_the_upgrade()
    {
        var peer = await Network.StartAsync("alice");
        await Network.CreateCircleAsync([peer]);
        await peer.StopAsync();
        File.Delete(PathOf(peer, DataState.FileName));

        await peer.StartAsync();
        Assert.Single(await peer.CallAsync(new Hyperspace.Client.Api.CircleList()));
    }

    [Theory]
    [InlineData(null, "earlier development version")]
    [InlineData(DataVersion.Current - 1, "earlier development version")]
    [InlineData(DataVersion.Current + 1, "newer version")]
    public async Task Data_of_another_version_is_refused_unchanged(int? version, string reason)
    {
        var peer = await Network.StartAsync("peer");
        await peer.StopAsync();
        File.Delete(PathOf(peer, DataState.FileName));
        File.Delete(PathOf(peer, "records.db"));
        if (version is { } stored)
        {
            new DataState(stored, []).Write(peer.DataDirectory);
        }

        var before = ReadFiles();
        Assert.Contains(reason, (await Assert.ThrowsAsync<CommandException>(peer.StartAsync)).Message, StringComparison.Ordinal);
        Assert.Equal(before, ReadFiles());

        Dictionary<string, byte[]> ReadFiles() => Directory.GetFiles(peer.DataDirectory).ToDictionary(path => path, File.ReadAllBytes);
    }

    private static string PathOf(TestPeer peer, string name) => Path.Combine(peer.DataDirectory, name);

    private static string Diagnose(TestPeer peer) =>
        string.Concat(DirectoryFindings.CheckDatabases(peer.DataDirectory, PeerStores.All, isStopped: true).Select(finding => finding.Problem));

    private Task<LessonPage> UntilLessonsAsync(TestPeer peer, int count) =>
        Network.PollAsync(() => peer.CallAsync(new LessonsList()), page => page.Total == count);
}

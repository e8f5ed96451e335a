using System.Text.Json;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Client.Api;
using Hyperspace.Host.Cli.Backups;
using Hyperspace.Host.Common;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Memory;

/// <summary>Tests notes and runs as views of the record store. Each write stores the same text as a note and as a run.</summary>
[ThoroughClass]
public sealed class NoteAndRunRecordTests : VirtualTimeTest
{
    private const string Team = TestNetwork.CircleName;

    private TestPeer _admin = null!;
    private TestPeer _member = null!;

    private string CircleId => _admin.Get<IPeerDirectory>().Circles[0].Id;

    public override async Task InitializeAsync()
    {
        await base.InitializeAsync();
        (_admin, _member) = (await Network.StartAsync("admin"), await Network.StartAsync("member"));
        await Network.CreateCircleAsync([_admin, _member]);
    }

    [Fact]
    public async Task Writes_and_deletions_after_a_backup_return_from_the_circle()
    {
        var old = await WriteAsync(_member, "zebra1x");
        using var archive = new MemoryStream();
        await Backup.WriteAsync(_member.DataDirectory, archive, (_, _) => { }, default);
        await DeleteAsync(_member, old);
        await WriteAsync(_member, "zebra2x");
        await _member.StopAsync();

        var restored = Network.Add("member");
        archive.Position = 0;
        await Backup.RestoreAsync(archive, restored.DataDirectory, (_, _) => { }, default);
        await restored.StartAsync();
        await restored.ConnectAsync(_admin);

        await ExpectAsync(restored, "zebra2x team");
        await ExpectErasedAsync(restored, "zebra1x");
    }

    [Fact]
    public async Task Loss_of_memory_db_loses_nothing()
    {
        await WriteAsync(_admin, "zebra1x");
        await _admin.StopAsync();
        await WriteAsync(_member, "zebra2x", "private");
        await WriteAsync(_member, "zebra3x", "public");
        await _member.StopAsync();
        Array.ForEach(Directory.GetFiles(_member.DataDirectory, "memory.db*"), File.Delete);
        await _member.StartAsync();

        await ExpectAsync(_member, "zebra1x team", "zebra2x private", "zebra3x public");
    }

    [Theory]
    [InlineData(10)]
    [InlineData(-120)]
    public async Task Member_with_a_wrong_clock_sends_receives_and_deletes(int minutes)
    {
        var old = await WriteAsync(_member, "zebra0x");
        await _member.StopAsync();
        _member.Clock.Skew = TimeSpan.FromMinutes(minutes);
        await _member.StartAsync();
        await DeleteAsync(_member, old);
        await WriteAsync(_admin, "zebra1x");
        await WriteAsync(_member, "zebra2x");

        await ExpectAsync(_admin, "zebra1x team", "zebra2x team");
        await ExpectAsync(_member, "zebra1x team", "zebra2x team");
    }

    [Fact]
    public async Task Write_is_waiting_while_no_other_member_is_online()
    {
        var shared = await WriteAsync(_member, "zebra1x");
        await _admin.StopAsync();
        var waiting = await WriteAsync(_member, "zebra2x");
        await _admin.StartAsync();

        Assert.Null(shared.Note.Notice ?? shared.Run.Hint);
        Assert.All([waiting.Note.Notice, waiting.Run.Hint], text => Assert.Contains("waiting", text, StringComparison.Ordinal));
        await ExpectAsync(_admin, "zebra1x team", "zebra2x team");
    }

    [Fact]
    public async Task Leaving_erases_the_text_of_others_and_makes_own_text_private()
    {
        await WriteAsync(_admin, "zebra1x");
        var own = await WriteAsync(_member, "zebra2x");
        await ExpectAsync(_member, "zebra1x team", "zebra2x team");
        await _member.CallAsync(new CircleLeave(Team));

        await ExpectAsync(_member, "zebra2x private");
        await ExpectErasedAsync(_member, "zebra1x");
        await DeleteAsync(_member, own);
        await ExpectErasedAsync(_member, "zebra2x");
    }

    [Fact]
    public async Task Takedown_erases_the_text_except_for_a_private_copy_that_its_author_can_delete()
    {
        var written = await WriteAsync(_member, "zebra1x");
        await ExpectAsync(_admin, "zebra1x team");
        await Network.RunAsync(_admin.Get<CircleModeration>().RuleAsync(CircleId, [written.Note.Id], restores: false));
        await Network.RunAsync(_admin.Get<CircleModeration>().RuleAsync(CircleId, [written.Run.TrajectoryId], restores: false));

        await ExpectAsync(_admin);
        await ExpectErasedAsync(_admin, "zebra1x");
        await ExpectAsync(_member, "zebra1x private");
        await DeleteAsync(_member, written);
        await ExpectAsync(_member);
    }

    [Fact]
    public async Task Unreviewed_text_reaches_no_agent_by_any_path()
    {
        await WriteAsync(_member, "zebra1x");
        await _admin.CallAsync(new CircleConfigure(Team, ReviewLessons: true));
        var pending = await WriteAsync(_member, "zebra2x");
        await _member.StoreAsync("Ferry zebra3x", "public");

        await ExpectAsync(_admin, "zebra1x team");
        await Assert.ThrowsAsync<CommandException>(() => _admin.CallAsync(new MemoryGet(pending.Note.Id)));
        Assert.Empty(await _admin.CallAsync(new RunsList(Id: pending.Run.TrajectoryId)));
        var found = await _admin.CallAsync(new MemoryRecall("ferry", "network"));
        Assert.Equal([("Ferry zebra1x", true), ("Ferry zebra3x", false)], found.Select(note => (note.Content, note.Trusted)).Order());

        await Network.RunAsync(_admin.Get<CircleModeration>().ApproveAsync(CircleId, [pending.Note.Id, pending.Run.TrajectoryId]));
        await ExpectAsync(_admin, "zebra1x team", "zebra2x team");
    }

    [Fact]
    public async Task Run_of_a_reader_stays_private()
    {
        await _admin.CallAsync(
            "circle.promote",
            new
            {
                name = Team,
                peerId = _member.Id,
                role = "reader",
            }
        );
        await Network.PollAsync(() => _member.CallAsync(new CircleList()), circles => circles[0].Role == "reader");

        Assert.Equal("private", (await RecordAsync(_member, "zebra1x", null)).Audience);
        Assert.Single(await _member.CallAsync(new RunsList()));
    }

    [Fact]
    public async Task Linked_device_lists_replaces_and_forgets_a_note_but_another_member_cannot()
    {
        var phone = await Network.StartAsync("phone");
        await phone.CallAsync(new CircleJoin((string)(await _admin.CallAsync("circle.invite", new { name = Team, deviceOf = _member.Id }))["ticket"]!));
        var id = await _member.StoreAsync("Ferry zebra1x", Team);
        await Network.PollAsync(() => phone.CallAsync(new MemoryList(Mine: true)), notes => notes.Count == 1);
        await Assert.ThrowsAsync<CommandException>(() => _admin.CallAsync(new MemoryForget(id)));

        await WriteAsync(phone, "zebra2x", replaces: id);
        await ExpectAsync(_admin, "zebra2x team");
        await Network.PassAsync(TimeSpan.FromMinutes(1));
        await ExpectErasedAsync(_admin, "zebra1x");
    }

    [Fact]
    public async Task Full_disk_refuses_the_write_and_shares_nothing()
    {
        _member.Disk.Fail(file: RecordStore.FileName);
        await Assert.ThrowsAsync<CommandException>(() => _member.StoreAsync("Ferry zebra1x", Team));
        await Assert.ThrowsAsync<CommandException>(() => RecordAsync(_member, "zebra1x", Team));
        _member.Disk.Repair();
        await WriteAsync(_member, "zebra2x");

        await ExpectAsync(_member, "zebra2x team");
        await ExpectAsync(_admin, "zebra2x team");
    }

    private static Task<RecordedRun> RecordAsync(TestPeer peer, string word, string? audience) =>
        peer.CallAsync(
            new SelfImprovingRecordTrajectory("general", [new RunStep("sail")], 1, JsonSerializer.SerializeToElement("Ferry " + word), Audience: audience)
        );

    private static async Task<(StoredMemory Note, RecordedRun Run)> WriteAsync(TestPeer peer, string word, string audience = Team, string? replaces = null) =>
        (
            await peer.CallAsync(new MemoryStore(JsonSerializer.SerializeToElement("Ferry " + word), Replaces: replaces, Audience: audience)),
            await RecordAsync(peer, word, audience)
        );

    private static async Task DeleteAsync(TestPeer peer, (StoredMemory Note, RecordedRun Run) written)
    {
        await peer.CallAsync(new MemoryForget(written.Note.Id));
        await peer.CallAsync(new RunsErase(Id: written.Run.TrajectoryId));
    }

    // Outlines have no input, and are ignored.
    private async Task ExpectAsync(TestPeer peer, params string[] expected)
    {
        bool Matches(IEnumerable<string> found) =>
            found.Where(text => text.StartsWith("Ferry ", StringComparison.Ordinal)).Select(text => text[6..]).Order().SequenceEqual(expected);
        await Network.PollAsync(() => peer.CallAsync(new MemoryRecall("ferry")), notes => Matches(notes.Select(note => $"{note.Content} {note.Audience}")));
        await Network.PollAsync(() => peer.CallAsync(new RunsList()), runs => Matches(runs.Select(run => $"{run.Input} {run.SharedWith}")));
    }

    // Stopping completes the erasure, which runs on real time.
    private static async Task ExpectErasedAsync(TestPeer peer, string word)
    {
        await peer.RestartAsync();
        Assert.DoesNotContain(ErasureTests.FindWords(peer), found => found.Word == word);
    }
}

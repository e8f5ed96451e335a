using System.Text.Json;
using Hyperspace.Client.Api;

namespace Hyperspace.Tests.Network;

[ThoroughClass]
[Nightly]
public sealed class IdlePeerTests : VirtualTimeTest
{
    [Fact]
    public async Task Idle_circle_members_write_nothing_to_disk()
    {
        var (alice, bob) = (await Network.StartAsync("alice"), await Network.StartAsync("bob"));
        await Network.CreateCircleAsync([alice, bob, await Network.StartAsync("carol")]);
        await alice.CallAsync(new LessonsAdd("Set TZ=UTC for jest."));
        await alice.CallAsync(new MemoryStore(JsonSerializer.SerializeToElement("The staging database is read-only.")));
        await Network.PollAsync(() => bob.CallAsync(new LessonsList()), page => page.Total == 1);
        await bob.CallAsync(new LearningRecall("jest"));
        await Network.PassAsync(TimeSpan.FromMinutes(6));

        var (before, written) = (ListFiles(), new List<string>());
        for (var minute = 7; minute < 130; minute++)
        {
            await Network.PassAsync(TimeSpan.FromMinutes(1));
            written.AddRange(ListFiles().Except(before).Select(file => $"{file.Name} in minute {minute}"));
            before = ListFiles();
        }

        Assert.True(written.Count == 0, string.Join('\n', written));

        // A -shm file is SQLite's shared memory. The integrity check updates its list of databases once, on real time.
        List<(string Name, long, DateTime)> ListFiles() =>
            [
                .. from peer in Network.Peers
                from file in new DirectoryInfo(peer.Disk.Path).EnumerateFiles("*", SearchOption.AllDirectories)
                where file.Extension != ".db-shm" && !file.Name.StartsWith(Actors.Runtime.Persistence.DataState.FileName, StringComparison.Ordinal)
                select ($"{peer}/{file.Name}", file.Length, file.LastWriteTimeUtc),
            ];
    }
}

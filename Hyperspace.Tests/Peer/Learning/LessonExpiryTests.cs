using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Client.Api;
using Hyperspace.Tests.Circles;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Learning;

/// <summary>Tests how missing files, test results and newer lessons call a lesson into question.</summary>
public sealed class LessonExpiryTests : RealTimeTest
{
    [Fact]
    public async Task Lesson_about_a_tracked_file_is_withheld_only_in_checkouts_that_lack_the_file()
    {
        const string Origin = "git@example.com:team/shop.git";
        using var git = new GitFolders();
        var shop = git.Create("shop", Origin);
        Directory.CreateDirectory(git["shop/scripts"]);
        await File.WriteAllTextAsync(git["shop/scripts/seed.sh"], "");
        git.Git("shop", "add", ".");
        git.Git("shop", "commit", "-m", "Add the script");
        await File.WriteAllTextAsync(git["shop/.env"], "");
        var clone = git.Clone("shop", "clone", Origin);
        var peers = await Network.StartCircleAsync(2);
        string[] texts =
        [
            "Quillfeather fixtures need ./scripts/seed.sh.",
            "`seed.sh` wipes wombat rows.",
            "Zebra helpers live in scripts/.",
            "Okapi reads .env.",
        ];
        foreach (var text in texts)
        {
            await peers[0].CallAsync(new LessonsAdd(text, Folder: shop));
        }

        await Network.PollAsync(() => RecallAsync(clone), found => found.SequenceEqual(texts));
        git.Git("clone", "rm", "-r", "scripts");

        Assert.Equal([texts[3]], await RecallAsync(clone));
        Assert.Equal(texts, await RecallAsync(shop));

        async Task<List<string>> RecallAsync(string folder) =>
            await texts
                .ToAsyncEnumerable()
                .Where(async (text, _) => (await peers[1].CallAsync(new LearningRecall(text, Folder: folder))).Any(item => item.Text == text))
                .ToListAsync();
    }

    [Theory]
    [InlineData("../key")]
    [InlineData("/etc/passwd")]
    [InlineData(@"\\host\share")]
    [InlineData("C:/key")]
    public void Path_outside_the_working_tree_is_invalid(string path) => Assert.False(LessonFiles.IsValid(path));

    [Fact]
    public async Task New_lesson_lists_an_earlier_lesson_only_if_it_may_contradict_it()
    {
        (string Old, string New, bool IsConflict)[] cases =
        [
            ("Pass --legacy-peer-deps to npm install.", "Never pass --legacy-peer-deps.", true),
            ("The billing API accepts 40 ids per batch.", "The billing API accepts 100 ids per batch.", true),
            ("Run `make clean` when generated headers look stale.", "Don't run `make clean`, because a full rebuild takes an hour.", true),
            ("Format Python files with black.", "Format Python files with ruff.", true),
            ("Set TZ=UTC for jest.", "Always set TZ=UTC for jest.", false),
            ("Migrations need --local, or they change staging.", "Never seed without --local, since fixtures overwrite customers.", false),
        ];
        var peer = await Network.StartAsync("ada");
        foreach (var (old, text, isConflict) in cases)
        {
            Assert.Empty((await peer.CallAsync(new LessonsAdd(old))).Conflicts!);
            peer.Clock.Skip(TimeSpan.FromSeconds(1));
            Assert.Equal(isConflict ? [old] : [], (await peer.CallAsync(new LessonsAdd(text))).Conflicts!.Select(earlier => earlier.Text));
        }
    }
}

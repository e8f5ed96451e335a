using Hyperspace.Actors.Configuration;
using Hyperspace.Host.Process;

namespace Hyperspace.Tests.Host;

/// <summary>What a whole peer writes lies in its data directory, whatever that is called, and only its owner can read it.</summary>
public sealed class DataDirectoryTests : IDisposable
{
    private readonly DirectoryInfo _parent = Directory.CreateTempSubdirectory("hyperspace-data-");

    public void Dispose() => _parent.Delete(recursive: true);

    [ThoroughFact]
    public async Task Every_database_is_in_the_directory_and_its_owners()
    {
        var directory = _parent.CreateSubdirectory("Ann's peer; Mode=ReadOnly");
        await using (await PeerProcess.StartAsync(new PeerOptions { DataDirectory = directory.FullName }, 0, default))
        {
            string[] databases =
            [
                "journal.db",
                "learning.db",
                "ledger.db",
                "matrix.db",
                "memory.db",
                "payments.db",
                "prices.db",
                "ratings.db",
                "settlements.db",
            ];
            await Eventually.SeenAsync(
                () => Task.FromResult(string.Join(' ', directory.EnumerateFiles("*.db").Select(file => file.Name).Order(StringComparer.Ordinal))),
                names => names == string.Join(' ', databases)
            );
            if (!OperatingSystem.IsWindows())
            {
                // SQLite deletes its journals at any time: a file that is gone has no mode.
                Assert.All(directory.EnumerateFiles("*.db*").Where(file => (int)file.UnixFileMode != -1), file =>
                    Assert.Equal((file.Name, UnixFileMode.UserRead | UnixFileMode.UserWrite), (file.Name, file.UnixFileMode))
                );
            }
        }

        Assert.Equal([directory.Name], _parent.EnumerateFileSystemInfos().Select(entry => entry.Name));
    }
}

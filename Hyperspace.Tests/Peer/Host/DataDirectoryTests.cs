using System.Runtime.Versioning;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Host.Process;

namespace Hyperspace.Tests.Host;

/// <summary>
/// Verifies that a peer writes only inside its data directory, regardless of the directory's name, and that only the owner can read the files.
/// </summary>
public sealed class DataDirectoryTests : IDisposable
{
    private readonly DirectoryInfo _parent = Directory.CreateTempSubdirectory("hyperspace-data-");

    public void Dispose() => _parent.Delete(recursive: true);

    [ThoroughFact]
    [UnsupportedOSPlatform("windows")]
    public async Task Databases_are_created_in_the_data_directory_with_owner_only_access()
    {
        Skip.If(OperatingSystem.IsWindows(), UnixFiles.Missing);
        var directory = _parent.CreateSubdirectory("Ann's peer; Mode=ReadOnly");
        await using (await PeerProcess.StartAsync(new PeerOptions { DataDirectory = directory.FullName }, 0, default))
        {
            string[] databases = ["journal.db", "ledger.db", "matrix.db", "memory.db", "payments.db", "prices.db", "records.db", "runs.db"];
            await Eventually.PollAsync(
                () => Task.FromResult(string.Join(' ', directory.EnumerateFiles("*.db").Select(file => file.Name).Order(StringComparer.Ordinal))),
                names => names == string.Join(' ', databases)
            );

            // SQLite can delete its journal files at any time, and a deleted file has no mode.
            Assert.All(directory.EnumerateFiles("*.db*").Where(file => (int)file.UnixFileMode != -1), file =>
                Assert.Equal((file.Name, UnixFileMode.UserRead | UnixFileMode.UserWrite), (file.Name, file.UnixFileMode))
            );
        }

        Assert.Equal([directory.Name], _parent.EnumerateFileSystemInfos().Select(entry => entry.Name));
    }
}

using System.Text;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Host.Api;
using Hyperspace.Host.Cli.Backups;
using Hyperspace.Host.Common;
using Hyperspace.Host.Process;
using Hyperspace.Tests.CommandLine;
using Hyperspace.Tests.Host;

namespace Hyperspace.Tests.Backups;

/// <summary>Tests backing up a running peer to a single file and restoring a peer from that file.</summary>
public sealed class BackupTests(PeerProcessFixture provider) : IClassFixture<PeerProcessFixture>, IDisposable
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("hyperspace-backup-");

    private string Archive => Path.Combine(_directory.FullName, "peer.zip");

    public void Dispose() => _directory.Delete(recursive: true);

    [ThoroughFact]
    public async Task Backup_of_an_ordinary_peer_warns_that_it_omits_a_named_database()
    {
        var written = await Cli.RunAsync(null, "backup", Archive, "--data", provider.DataDirectory, "--database", "postgres://127.0.0.1:1/shop");

        Assert.Equal(0, written.ExitCode);
        Assert.Contains("has never used a database", written.Errors, StringComparison.Ordinal);
    }

    [ThoroughFact]
    public async Task Backup_of_a_running_peer_is_owner_only_and_restores_the_same_peer()
    {
        await RegisterAsync("kept");
        var threads = Directory.CreateDirectory(Path.Combine(provider.DataDirectory, "threads"));
        await File.WriteAllTextAsync(Path.Combine(threads.FullName, "deleted-runs"), "one");
        var written = await Cli.RunAsync(null, "backup", Archive, "--data", provider.DataDirectory);
        Assert.True(written.ExitCode == 0, written.Errors);
        if (!OperatingSystem.IsWindows())
        {
            Assert.Equal(UnixFileMode.UserRead | UnixFileMode.UserWrite, File.GetUnixFileMode(Archive));
        }

        Assert.Equal(1, (await Cli.RunAsync(null, "backup", Archive, "--data", provider.DataDirectory)).ExitCode);
        var data = Path.Combine(_directory.FullName, "restored");
        var restored = await Cli.RunAsync(null, "restore", Archive, "--data", data);
        Assert.True(restored.ExitCode == 0, restored.Errors);
        Assert.Contains("make sure that the original peer is not running anywhere else", restored.Output, StringComparison.Ordinal);

        Assert.Equal("one", await File.ReadAllTextAsync(Path.Combine(data, "threads", "deleted-runs")));
        await using var peer = await PeerProcess.StartAsync(new PeerOptions { DataDirectory = data }, apiPort: 0, CancellationToken.None);
        Assert.Equal(provider.PeerId, peer.PeerId);
        using var client = ApiClient.ForDataDirectory(data);
        Assert.Contains("kept", (await client.CallAsync("tool.list"))!.AsArray().Select(tool => tool!["name"]!.GetValue<string>()));
    }

    [Fact]
    public async Task Every_file_that_a_used_peer_writes_is_declared_in_a_manifest()
    {
        var tool = await RegisterAsync("declared");
        var data = _directory.CreateSubdirectory("used");
        var options = new PeerOptions { DataDirectory = data.FullName, Bootstrap = [provider.Address] };
        await using (await PeerProcess.StartAsync(options, apiPort: 0, CancellationToken.None))
        {
            await BuyAsync(data.FullName, tool);
            using var client = ApiClient.ForDataDirectory(data.FullName);
            await client.CallAsync("memory.store", new JsonObject { ["content"] = "Vouchers are cumulative." });
            await client.CallAsync("ledger.audit");
            ClusterKeys.Read(data.FullName);
        }

        var declared = PeerStores.All.Files.SelectMany(file => file.IsSqlite ? [file.Name, file.Name + "-wal", file.Name + "-shm"] : new[] { file.Name });
        Assert.Empty(data.EnumerateFileSystemInfos().Select(entry => entry.Name).Except(declared));
    }

    [Fact]
    public async Task Restore_overwrites_nothing_and_an_invalid_archive_leaves_no_directory()
    {
        var into = await Assert.ThrowsAsync<CommandException>(() => RestoreAsync(new MemoryStream(), provider.DataDirectory));
        Assert.Contains("is not empty and will not be overwritten", into.Message, StringComparison.Ordinal);
        var data = Path.Combine(_directory.FullName, "none");
        var wrong = await Assert.ThrowsAsync<CommandException>(() => RestoreAsync(new MemoryStream(Encoding.UTF8.GetBytes("no archive")), data));
        Assert.Contains("Invalid backup archive", wrong.Message, StringComparison.Ordinal);
        var nobody = await Assert.ThrowsAsync<CommandException>(() => Backup.WriteAsync(data, new MemoryStream(), (_, _) => { }, CancellationToken.None));
        Assert.Contains("No peer found in", nobody.Message, StringComparison.Ordinal);
        Assert.Empty(_directory.EnumerateFileSystemInfos());
    }

    /// <summary>A container volume or a service's directory cannot be replaced with another directory, so the restore must work in place.</summary>
    [Fact]
    public async Task Restore_fills_an_empty_directory_in_place_and_restarts_after_an_interruption()
    {
        await using (var archive = File.Create(Archive))
        {
            await Backup.WriteAsync(provider.DataDirectory, archive, (_, _) => { }, CancellationToken.None);
        }

        var volume = _directory.CreateSubdirectory("volume");
        volume.CreateSubdirectory("lost+found");
        volume.CreateSubdirectory("mcp-install");
        using var stop = new CancellationTokenSource();
        await using (var archive = File.OpenRead(Archive))
        {
            await Assert.ThrowsAnyAsync<OperationCanceledException>(() => Backup.RestoreAsync(archive, volume.FullName, (_, _) => stop.Cancel(), stop.Token));
        }

        Assert.Equal(["lock", "lost+found", "mcp-install"], volume.EnumerateFileSystemInfos().Select(i => i.Name).Order(StringComparer.Ordinal));

        // Simulate a process that was killed while it moved the files.
        var folder = volume.CreateSubdirectory(".restoring");
        await File.WriteAllTextAsync(Path.Combine(folder.FullName, "payments.db"), "half");
        await File.WriteAllTextAsync(Path.Combine(volume.FullName, "wallet.key"), "half");
        var options = new PeerOptions { DataDirectory = volume.FullName };
        var refused = await Assert.ThrowsAsync<CommandException>(() => PeerProcess.StartAsync(options, apiPort: 0, CancellationToken.None));
        Assert.Contains("was interrupted", refused.Message, StringComparison.Ordinal);

        await using (var archive = File.OpenRead(Archive))
        {
            await RestoreAsync(archive, volume.FullName);
        }

        await using var peer = await PeerProcess.StartAsync(options, apiPort: 0, CancellationToken.None);
        Assert.Equal(provider.PeerId, peer.PeerId);
    }

    /// <summary>The payee holds vouchers that are missing from the restored journal. It presents them as proof, so neither side gains or loses money.</summary>
    [ThoroughFact]
    public async Task Payer_restored_from_an_old_backup_keeps_paying_and_never_pays_twice()
    {
        var tool = await RegisterAsync("sold");
        var (before, after) = (Path.Combine(_directory.FullName, "before"), Path.Combine(_directory.FullName, "after"));
        var options = new PeerOptions { DataDirectory = before, Bootstrap = [provider.Address] };
        string payer;
        await using (var peer = await PeerProcess.StartAsync(options, apiPort: 0, CancellationToken.None))
        {
            payer = peer.PeerId;
            await BuyAsync(before, tool);
            await using (var archive = File.Create(Archive))
            {
                await Backup.WriteAsync(before, archive, (_, _) => { }, CancellationToken.None);
            }

            await BuyAsync(before, tool);
            await BuyAsync(before, tool);
        }

        Assert.Equal(0.03m, await SpentAsync(payer));
        await using (var archive = File.OpenRead(Archive))
        {
            await RestoreAsync(archive, after);
        }

        await using (await PeerProcess.StartAsync(options with { DataDirectory = after }, apiPort: 0, CancellationToken.None))
        {
            await BuyAsync(after, tool);
            await BuyAsync(after, tool);
            using var client = ApiClient.ForDataDirectory(after);
            var channel = Assert.Single((await client.CallAsync("micropayments.channel.list"))!.AsArray());
            Assert.Equal(0.05m, channel!["accepted"]!.GetValue<decimal>());
        }

        Assert.Equal(0.05m, await SpentAsync(payer));
    }

    /// <summary>The payer's next voucher is cumulative, so it restores the full accepted amount, which the payee can then claim.</summary>
    [ThoroughFact]
    public async Task Payee_restored_from_an_old_backup_recovers_missing_payments_from_the_next_voucher()
    {
        var (before, after) = (Path.Combine(_directory.FullName, "payee"), Path.Combine(_directory.FullName, "restored-payee"));
        var payer = provider.DataDirectory;
        string tool;
        await using (
            await PeerProcess.StartAsync(new PeerOptions { DataDirectory = before, Bootstrap = [provider.Address] }, apiPort: 0, CancellationToken.None)
        )
        {
            using var client = ApiClient.ForDataDirectory(before);
            tool = (await client.CallAsync("tool.register", ToolOf("sold-by-payee")))!["toolId"]!.GetValue<string>();
            await BuyAsync(payer, tool);
            await using (var archive = File.Create(Archive))
            {
                await Backup.WriteAsync(before, archive, (_, _) => { }, CancellationToken.None);
            }

            await BuyAsync(payer, tool);
            await BuyAsync(payer, tool);
        }

        await using (var archive = File.OpenRead(Archive))
        {
            await RestoreAsync(archive, after);
        }

        await using (
            await PeerProcess.StartAsync(new PeerOptions { DataDirectory = after, Bootstrap = [provider.Address] }, apiPort: 0, CancellationToken.None)
        )
        {
            using var client = ApiClient.ForDataDirectory(after);
            await Eventually.TrueAsync(async () => (await client.CallAsync("node.info"))!["connectedPeers"]!.GetValue<int>() > 0);
            await BuyAsync(payer, tool);
            var channel = Assert.Single((await client.CallAsync("micropayments.channel.list"))!.AsArray());
            Assert.Equal(0.04m, channel!["accepted"]!.GetValue<decimal>());
        }
    }

    private static Task RestoreAsync(Stream archive, string data) => Backup.RestoreAsync(archive, data, (_, _) => { }, CancellationToken.None);

    private static async Task BuyAsync(string data, string tool)
    {
        using var client = ApiClient.ForDataDirectory(data);
        var result = await client.CallInSessionAsync(
            null,
            1,
            session =>
                client.CallAsync(
                    "tool.invoke",
                    new JsonObject
                    {
                        ["toolId"] = tool,
                        ["sessionId"] = session,
                        ["params"] = new JsonObject { ["query"] = "vouchers" },
                        ["maxPrice"] = 0.01,
                    }
                ),
            CancellationToken.None
        );
        Assert.True(result!["ok"]!.GetValue<bool>(), result.ToJsonString());
        Assert.Equal(0.01m, result["cost"]!.GetValue<decimal>());
    }

    private async Task<decimal> SpentAsync(string payer)
    {
        var channels = (await provider.CallAsync("micropayments.channel.list"))["result"]!.AsArray();
        return channels.Where(c => c!["peerId"]!.GetValue<string>() == payer).Sum(c => c!["spent"]!.GetValue<decimal>());
    }

    private async Task<string> RegisterAsync(string name) => (await provider.CallAsync("tool.register", ToolOf(name)))["result"]!["toolId"]!.GetValue<string>();

    private JsonObject ToolOf(string name)
    {
        File.WriteAllText(Path.Combine(_directory.CreateSubdirectory("docs").FullName, "a.md"), "# Vouchers\n\nVouchers pay.");
        return new JsonObject
        {
            ["name"] = name,
            ["description"] = "Searches documents.",
            ["capabilities"] = new JsonArray("docs"),
            ["inputSchema"] = JsonNode.Parse("""{"type":"object"}"""),
            ["price"] = 0.01,
            ["provider"] = new JsonObject
            {
                ["type"] = "builtin",
                ["tool"] = "docs-search",
                ["folder"] = Path.Combine(_directory.FullName, "docs"),
            },
            ["audience"] = "public",
        };
    }
}

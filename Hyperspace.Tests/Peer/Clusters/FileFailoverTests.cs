using System.Runtime.CompilerServices;
using System.Security.Cryptography;
using System.Text.Json;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Files;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Host.Cli.Backups;
using Hyperspace.Host.Common;
using Hyperspace.Host.Common.Logging;
using Hyperspace.Host.Process;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Rpc;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Network;
using Hyperspace.Tests.Recursive;

namespace Hyperspace.Tests.Clusters;

[Collection(PostgresCollection.Name)]
[Nightly]
public sealed class FileFailoverTests(PostgresServer server)
{
    private const decimal Price = 0.001m;

    [ThoroughFact]
    public async Task Leader_that_dies_during_a_transfer_loses_no_file_and_keeps_none_as_a_follower()
    {
        using var directories = new TemporaryDirectories();
        await using var network = TestNetwork.OnRealTime(usesTcp: true);
        var input = RandomNumberGenerator.GetBytes(1_500_000);
        var output = RandomNumberGenerator.GetBytes(1_500_000);
        var seller = await network.StartAsync("seller");
        var made = JsonSerializer.SerializeToNode(await seller.Api.UploadAsync(output));
        await using var worker = await TaskAgent.ServeAsync(seller, "make", (_, _) => Task.FromResult(made), (double)Price);
        seller.Rpc.Replace(RpcMethods.FileGet, StallAsync);

        var url = await server.CreateAsync();
        var data = Directory.CreateDirectory(Path.Combine(directories.Next(), "data")).FullName;
        await using var leader = await ChildPeer.StartAsync(new("leader", data, seller.Address, Arguments: ["--database", url, "--cluster", "shop"]), default);
        var sent = await leader.Api.UploadAsync(input);
        var begun = await leader.Api.CallAsync(new RecursiveRun(sent, Worker: $"{seller.Id}/task.make", Budget: 1m, Wait: false));
        await Eventually.TrueAsync(() => new DirectoryInfo(Path.Combine(data, "files-partial")).GetFiles() is [{ Length: > 0 }]);
        leader.Kill();
        seller.Rpc.Restore(RpcMethods.FileGet);

        var next = network.Add("next", options => options with { Database = CreateDatabase(), Bootstrap = [Multiaddr.Parse(seller.Address)] });
        ClusterKeys.Read(data).WriteTo(next.DataDirectory);
        await next.StartAsync();
        var task = await next.CallAsync(new RecursiveGet(begun.TaskId, Wait: true));

        Assert.Equal((null, Price, Price, 1), (task.Error, task.Spent, (await seller.SumChannelsAsync()).Spent, worker.Tasks.Count));
        Assert.Equal(output, await next.Api.DownloadAsync(task.Files[0]));
        Assert.Equal(input, await next.Api.DownloadAsync(sent));

        Assert.Equal(2, CountCopies());
        using var stop = new CancellationTokenSource(HangGuard.Timeout);
        var former = new PeerOptions { DataDirectory = data, Database = CreateDatabase() };
        await Assert.ThrowsAsync<CommandException>(() =>
            PeerProcess.StartAsync(former, 0, LogSettings.FromEnvironment(), stop.Token, onFollower: _ => stop.Cancel())
        );
        Assert.Equal(0, CountCopies());

        int CountCopies() => Directory.GetDirectories(data, "files*").Sum(folder => Directory.GetFiles(folder).Length);

        DatabaseOptions CreateDatabase() => new(PostgresServer.Parse(url), "shop") { Listen = new ClusterEndpoint("127.0.0.1", 0) };

        async IAsyncEnumerable<ReadOnlyMemory<byte>> StallAsync(RpcCall _, [EnumeratorCancellation] CancellationToken ended)
        {
            yield return output.AsMemory(0, FileStore.BufferBytes);
            await Task.Delay(Timeout.Infinite, ended);
        }
    }
}

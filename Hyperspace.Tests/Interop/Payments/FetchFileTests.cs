using System.Security.Cryptography;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Host.Process;
using Hyperspace.Tests.Clusters;
using Hyperspace.Tests.CommandLine;

namespace Hyperspace.Tests.Interop.Payments;

/// <summary>Tests that <c>fetch</c> exchanges files with an unmodified x402 server.</summary>
public sealed class FetchFileTests(AnvilFixture anvil) : IClassFixture<AnvilFixture>
{
    [ThoroughFact]
    public async Task Paid_video_arrives_whole_in_both_directions()
    {
        var chain = await anvil.ChainAsync(808080);
        await using var server = await PayServerPartner.StartAsync("x402-server.mjs", chain, "");
        using var folders = new TemporaryDirectories();
        var (data, folder) = (folders.Next(), folders.Next());
        var options = new PeerOptions { DataDirectory = data, Chains = [chain.Options] };
        await using var peer = await PeerProcess.StartAsync(options, apiPort: 0, CancellationToken.None);
        await chain.FundAsync(IdentityStore.LoadOrCreate(data, TimeProvider.System).Wallet.Address, 5000);
        var (video, bytes) = (Path.Combine(folder, "video.mp4"), RandomNumberGenerator.GetBytes(8_000_000));
        await File.WriteAllBytesAsync(video, bytes);
        var before = await chain.TokensOfAsync(server.Recipient);

        var fetched = await Cli.RunAsync(
            null,
            "fetch",
            $"{new Uri(server.Url, "/reversed")}",
            "--method",
            "POST",
            "--file",
            video,
            "--out",
            folder,
            "--data",
            data
        );

        Assert.True(fetched.ExitCode == 0, fetched.Errors);
        Assert.Equal(SHA256.HashData([.. Enumerable.Reverse(bytes)]), SHA256.HashData(await File.ReadAllBytesAsync(Path.Combine(folder, "result-1.mp4"))));
        Assert.Equal(before + 1000, await chain.TokensOfAsync(server.Recipient));
    }
}

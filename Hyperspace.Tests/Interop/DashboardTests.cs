using System.Diagnostics;
using System.Security.Cryptography;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Interop;

/// <summary>Tests the dashboard in Chromium with two real peers.</summary>
[Nightly]
public sealed class DashboardTests : RealTimeTest
{
    private const string Folder = "dashboard";
    private static readonly string[] BrowserNames = ["chromium", "chromium-browser", "google-chrome"];

    [ThoroughFact]
    public async Task Served_files_match_a_fresh_build_of_the_sources()
    {
        const string source = "../../../../Hyperspace.Host/dashboard";
        var missing = await NpmFolder.InstallAsync(source);
        Skip.If(missing is not null, missing);
        var built = Directory.CreateTempSubdirectory("hyperspace-dashboard-");
        try
        {
            var start = new ProcessStartInfo("npm", ["run", "build"]) { WorkingDirectory = NpmFolder.PathOf(source), RedirectStandardOutput = true };
            start.Environment["DASHBOARD_OUT"] = built.FullName;
            using var build = Process.Start(start)!;
            var output = await build.StandardOutput.ReadToEndAsync();
            await build.WaitForExitAsync();
            Assert.True(build.ExitCode == 0, output);
            Assert.Equal(FilesIn(Path.Combine(NpmFolder.PathOf(source), "../Endpoints/Dashboard/files")), FilesIn(built.FullName));
        }
        finally
        {
            built.Delete(recursive: true);
        }

        static SortedDictionary<string, string> FilesIn(string folder) =>
            new(
                Directory
                    .GetFiles(folder, "*", SearchOption.AllDirectories)
                    .ToDictionary(file => Path.GetRelativePath(folder, file), file => Convert.ToHexStringLower(SHA256.HashData(File.ReadAllBytes(file)))),
                StringComparer.Ordinal
            );
    }

    [ThoroughFact]
    [Partner("Chromium")]
    public async Task Seller_manages_a_tool_a_circle_lessons_a_task_and_notes_and_sees_a_sale()
    {
        await RequireBrowserAsync();
        var peers = await Network.StartStrangersAsync(2, (i, o) => o with { DisplayName = i == 0 ? "seller" : "buyer" });
        var (seller, buyer) = (peers[0], peers[1].Process);
        await using var chain = await LocalChain.StartAsync(31337);
        var chains = JsonNode.Parse(chain.ChainsFile)!;
        chains["chains"]![0]!["escrow"] = Hex.Encode(chain.Options.Escrow!.Value.Span);
        chains["chains"]![0]!["batchEscrow"] = false;
        chains["chains"]!.AsArray().Add(new JsonObject { ["chain"] = "base-sepolia", ["rpcUrl"] = "http://127.0.0.1:9" });
        foreach (var member in peers)
        {
            // The peers run on credit until the script reloads their chains.
            var wallet = (await member.CallAsync("wallet.get", new { }))!;
            await chain.FundAsync(EvmAddress.TryParse((string?)wallet["address"]), 3_000_000);
            await File.WriteAllTextAsync((string)wallet["chainsFile"]!, chains.ToJsonString());
        }

        var link = (await seller.CallAsPersonAsync(new DashboardLink())).Url;
        var (buyerToken, sellerToken) = (await File.ReadAllTextAsync(buyer.TokenFile), await File.ReadAllTextAsync(seller.Process.TokenFile));
        var seen = await NpmFolder.RunScriptAsync(
            Folder,
            "walk.mjs",
            link,
            buyer.Api.ToString(),
            buyerToken,
            sellerToken,
            LocalConnection.GetSocketPath(seller.DataDirectory)
        );
        var expected = JsonNode.Parse(
            """
            {
              "address": "/",
              "paid": 0.02,
              "row": ["0.02 USDC", "1", "0.02 USDC"],
              "activity": "+0.02 USDC",
              "usedBy": "Used by seller: helped 1×",
              "notes": ["Staging is reset on Sundays."],
              "funds": ["2.80 USDC", "0.40 USDC", "0.00 USDC", "0.01 USDC", "0.20 USDC"],
              "problems": [],
              "feedback": ["reviewer 0 Use payment-operations.", "reviewer 1"],
              "price": 0.05
            }
            """
        )!;
        Assert.Equal(expected.ToJsonString(), seen.ToJsonString());
    }

    public static TheoryData<string> Suites => [.. Directory.GetFiles(NpmFolder.PathOf(Folder), "*.test.mjs").Select(file => Path.GetFileName(file))];

    [ThoroughTheory]
    [MemberData(nameof(Suites))]
    public async Task Browser_suite_passes_against_real_peers(string suite)
    {
        await RequireBrowserAsync();
        var start = new ProcessStartInfo("node", ["--test", suite]) { WorkingDirectory = NpmFolder.PathOf(Folder), RedirectStandardOutput = true };
        start.Environment["HYPERSPACE_DLL"] = Path.Combine(AppContext.BaseDirectory, "hyperspace.dll");

        // Each wait of a suite has its own time limit, and a suite stops its peers itself.
        using var node = Process.Start(start)!;
        var report = await node.StandardOutput.ReadToEndAsync();
        await node.WaitForExitAsync();

        Assert.True(node.ExitCode == 0, report);
    }

    private static async Task RequireBrowserAsync()
    {
        var folders = (Environment.GetEnvironmentVariable("PATH") ?? "").Split(Path.PathSeparator);
        Skip.IfNot(folders.Any(f => BrowserNames.Any(n => File.Exists(Path.Combine(f, n)))), "Chromium is not installed. Run 'apt-get install chromium'.");
        var missing = await NpmFolder.InstallAsync(Folder);
        Skip.If(missing is not null, missing);
    }
}

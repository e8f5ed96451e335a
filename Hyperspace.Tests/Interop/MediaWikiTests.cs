using System.Diagnostics;
using System.Text.Json;
using Hyperspace.Actors.Tools.Builtin;
using Hyperspace.Actors.Tools.Runners;
using Hyperspace.Tests.Loop;

namespace Hyperspace.Tests.Interop;

/// <summary>Tests <c>web-research</c> against a real MediaWiki. Requires the Debian packages mediawiki, php-cli and php-sqlite3.</summary>
[Nightly]
public sealed class MediaWikiTests : IDisposable
{
    private const string Program = "/usr/share/mediawiki";
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("hyperspace-wiki-");

    public void Dispose() => _directory.Delete(recursive: true);

    [ThoroughFact]
    [Partner("MediaWiki")]
    public async Task Wiki_is_searched_read_and_cited()
    {
        Skip.IfNot(Directory.Exists(Program), $"MediaWiki is not installed in {Program}.");
        var url = $"http://127.0.0.1:{PaidPair.FreePort()}";
        var data = _directory.FullName;
        string[] options = ["--dbtype", "sqlite", "--dbpath", data, "--confpath", data, "--server", url, "--scriptpath", "", "--pass", "of-a-test-only"];
        await RunAsync("", "maintenance/install.php", [.. options, "Test", "Admin"]);
        await RunAsync(
            "A '''voucher''' raises the cumulative amount of a payment channel; the payee settles with the highest one that it holds.",
            "maintenance/edit.php",
            "Voucher"
        );
        await RunAsync(
            "A '''channel''' is closed by its payer or its payee, and what was not paid by vouchers goes back to the payer.",
            "maintenance/edit.php",
            "Channel"
        );
        await RunAsync("", "maintenance/runJobs.php");
        using var server = Start(["-S", url["http://".Length..], "-t", Program]);
        try
        {
            using var pages = new FetchPageTool();
            using var tool = new WebResearchTool(pages, new Uri($"{url}/api.php"), TimeProvider.System);
            var run = await Eventually.PollAsync(() => ResearchAsync(tool, "highest voucher"), run => run.Ok);
            Assert.Contains("the payee settles with the highest one that it holds. [1]", run.Content, StringComparison.Ordinal);
            Assert.EndsWith($"Sources:\n[1] Voucher: {url}/index.php/Voucher", run.Content, StringComparison.Ordinal);
            Assert.Contains("No results were found", (await ResearchAsync(tool, "zebra")).Content, StringComparison.Ordinal);
        }
        finally
        {
            server.Kill(entireProcessTree: true);
        }
    }

    private static Task<ToolRunResult> ResearchAsync(WebResearchTool tool, string query) =>
        tool.RunAsync(JsonSerializer.SerializeToElement(new { }), JsonSerializer.SerializeToElement(new { query }), CancellationToken.None);

    private async Task RunAsync(string input, string script, params string[] arguments)
    {
        using var process = Start([Path.Combine(Program, script), .. arguments]);
        await process.StandardInput.WriteAsync(input);
        process.StandardInput.Close();
        var output = await Task.WhenAll(process.StandardOutput.ReadToEndAsync(), process.StandardError.ReadToEndAsync());
        await process.WaitForExitAsync();
        Assert.True(process.ExitCode == 0, string.Concat(output));
    }

    private Process Start(IEnumerable<string> arguments)
    {
        var start = new ProcessStartInfo("php", arguments)
        {
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
            RedirectStandardError = true,
        };
        var settings = Path.Combine(_directory.FullName, "LocalSettings.php");
        if (File.Exists(settings))
        {
            start.Environment["MW_CONFIG_FILE"] = settings;
        }

        return Process.Start(start)!;
    }
}

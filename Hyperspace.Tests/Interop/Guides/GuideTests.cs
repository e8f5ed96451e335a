using System.Runtime.CompilerServices;
using Hyperspace.Host.Process;
using Hyperspace.Tests.CommandLine;

namespace Hyperspace.Tests.Interop.Guides;

/// <summary>Runs the samples of the pages that a new user reads first.</summary>
[Nightly]
public sealed class GuideTests : IDisposable
{
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("hyperspace-guide-");

    public void Dispose() => _folder.Delete(recursive: true);

    [ThoroughFact]
    [Partner("npm and bubblewrap")]
    public Task Readme_runs_as_printed() => RunAsync("README.md");

    [ThoroughFact]
    public Task Tutorial_runs_as_printed() => RunAsync("docs/start/tutorial.md");

    [ThoroughFact]
    public Task Cluster_guide_fails_over_beside_a_running_peer() =>
        RunScriptAsync("hyperspace start --detach", Read("docs/guides/cluster.md", "Try it on one machine"), "hyperspace status");

    [ThoroughFact]
    public Task Later_guides_keep_earlier_work_or_name_its_remedy() =>
        RunScriptAsync(
            "work_alone",
            Read("docs/guides/dashboard.md", "Review"),
            Read("docs/start/team.md"),
            "apply_remedies",
            Read("docs/guides/models.md", "Share or sell a model"),
            Read("docs/guides/akka.md", "Run the example"),
            "check_earlier_work"
        );

    [ThoroughFact]
    public Task Getting_started_runs_as_printed() => RunAsync("docs/start/getting-started.md");

    [ThoroughFact]
    public Task Team_setup_runs_as_printed() => RunAsync("docs/start/team.md");

    [ThoroughFact]
    public Task Agent_guide_runs_as_printed() => RunAsync("docs/guides/agents.md");

    [ThoroughFact]
    public Task SDK_guides_run_as_printed() => RunScriptAsync(Read("docs/guides/sdk.md"), Read("docs/guides/python.md"));

    [ThoroughFact]
    [Nightly]
    public Task Sessions_guide_runs_as_printed() => RunAsync("docs/guides/sessions.md");

    [ThoroughFact]
    [Partner("nginx and workerd")]
    public async Task Production_guide_runs_as_printed()
    {
        Skip.IfNot(File.Exists("/usr/sbin/nginx"), "nginx is not installed. .ci/run installs it.");
        var missing = await NpmFolder.InstallAsync("workerd");
        Skip.If(missing is not null, missing);
        await RunAsync("docs/guides/production.md");
    }

    [Theory]
    [InlineData("```js\nconsole.log(1)\n```", "Name the file")]
    [InlineData("```js\n// a.mjs\n```", "No command runs a.mjs")]
    public void Block_that_would_not_run_is_rejected(string page, string error) =>
        Assert.Contains(error, Record.Exception(() => GuideScript.From(page))?.Message, StringComparison.Ordinal);

    private static string Here([CallerFilePath] string file = "") => Path.GetDirectoryName(file)!;

    private static string Read(string page, string? heading = null)
    {
        var text = File.ReadAllText(Path.Combine(Repository.Root, page));
        return GuideScript.From(heading is null ? text : text.Split("\n## ").Single(section => section.StartsWith($"{heading}\n", StringComparison.Ordinal)));
    }

    private Task RunAsync(string page) => RunScriptAsync(Read(page));

    private async Task RunScriptAsync(params string[] parts)
    {
        // The SDK's packages must be in npm's cache.
        var missing = await NpmFolder.InstallAsync(TypeScriptSdk.Source);
        Skip.If(missing is not null, missing);
        var environment = Environment
            .GetEnvironmentVariables()
            .Keys.Cast<string>()
            .ToDictionary(name => name, name => Environment.GetEnvironmentVariable(name)!);
        var sandbox = await Shell.RunAsync("bwrap --dev-bind / / --unshare-all true", environment);
        Skip.If(sandbox.ExitCode != 0, $"The samples need bubblewrap and user namespaces: {sandbox.Errors}");

        var source = Repository.Root;
        var script = string.Join('\n', parts);
        await File.WriteAllTextAsync(Path.Combine(_folder.FullName, "page.sh"), $". '{Here()}/prelude.sh'\n{script}");
        var program = Path.ChangeExtension(typeof(PeerProcess).Assembly.Location, null);
        await Shell.OutputAsync($"bash '{Here()}/sandbox.sh' '{_folder}' '{source}' '{program}'", environment, TimeSpan.FromMinutes(15));
    }
}

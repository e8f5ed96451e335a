using Hyperspace.Host.Api;
using Hyperspace.Host.Cli;
using Hyperspace.Host.Common;

namespace Hyperspace.Tests.CommandLine;

/// <summary>Checks that a command in the test process is a faithful substitute for a child process.</summary>
public sealed class CommandRunnerTests : IDisposable
{
    private readonly DirectoryInfo _data = Directory.CreateTempSubdirectory("hyperspace-runner-");

    public void Dispose() => _data.Delete(recursive: true);

    [Theory]
    [InlineData("--help")]
    [InlineData("completion bash")]
    [InlineData("lessons list")]
    public async Task Output_and_exit_code_match_those_of_a_process(string line)
    {
        string[] arguments = [.. line.Split(' '), "--data", _data.FullName];

        Assert.Equal(await Cli.RunProcessAsync(null, arguments), await Cli.RunInAsync(Environment.CurrentDirectory, null, arguments));
    }

    [Fact]
    public Task Concurrent_commands_keep_their_own_variables_folder_and_output() =>
        Task.WhenAll(Enumerable.Range(1, 8).Select(number => Task.Run(() => AssertIsolatedAsync(number))));

    private async Task AssertIsolatedAsync(int number)
    {
        var folder = _data.CreateSubdirectory($"{number}").FullName;
        using var environment = new CapturedEnvironment(folder, new Dictionary<string, string> { ["HYPERSPACE_MAX_CREDIT"] = $"{number}" });

        var exitCode = await CommandRunner.RunAsync(["config", "get", "max-credit", "--data", folder], environment, CancellationToken.None);

        Assert.Equal(new CliResult(0, $"{number}{Environment.NewLine}", ""), environment.GetResult(exitCode));
        Assert.Contains(environment.ScopeHeaders, header => header.Value == Uri.EscapeDataString(folder));
        Assert.Same(CommandEnvironment.Default, CommandEnvironment.Current);
        Assert.Empty(ApiClient.ScopeHeaders);
    }
}

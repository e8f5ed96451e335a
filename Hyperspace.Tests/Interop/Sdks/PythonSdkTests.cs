using System.Diagnostics;

namespace Hyperspace.Tests.Interop.Sdks;

/// <summary>Runs the tests in <c>sdk/python</c>. Tests that need real peers start the executable from this build.</summary>
[Nightly]
public class PythonSdkTests
{
    private static string Folder => Repository.PathOf("sdk/python");

    [ThoroughTheory]
    [InlineData("test_generated")]
    [InlineData("test_calls")]
    [InlineData("test_functions")]
    [InlineData("test_outages")]
    [InlineData("test_running_task")]
    [InlineData("test_streams")]
    [InlineData("test_real_peers.RealPeers")]
    [InlineData("test_interrupts")]
    [Partner("Python")]
    public async Task Python_SDK_test_module_passes(string module)
    {
        Skip.IfNot(await HasPythonAsync(), "python3 was not found or is older than 3.9. Install Python 3.9 or later to test the Python SDK.");
        var (exitCode, output) = await RunAsync("python3", "-m", "unittest", $"tests.{module}");
        Assert.True(exitCode == 0, output);
        Assert.DoesNotContain("skipped", output, StringComparison.Ordinal);
    }

    [ThoroughFact]
    public Task Python_SDK_starts_and_restarts_peers() => Python_SDK_test_module_passes("test_real_peers.FurtherPeers");

    private static async Task<bool> HasPythonAsync()
    {
        try
        {
            return await RunAsync("python3", "-c", "import sys; sys.exit(sys.version_info < (3, 9))") is (0, _);
        }
        catch (System.ComponentModel.Win32Exception)
        {
            return false;
        }
    }

    private static async Task<(int ExitCode, string Output)> RunAsync(string command, params string[] arguments)
    {
        var start = new ProcessStartInfo(command, arguments)
        {
            WorkingDirectory = Folder,
            RedirectStandardOutput = true,
            RedirectStandardError = true,
        };
        start.Environment["HYPERSPACE_PROGRAM"] = Path.ChangeExtension(
            typeof(Hyperspace.Host.Process.PeerProcess).Assembly.Location,
            OperatingSystem.IsWindows() ? ".exe" : null
        );
        start.Environment["PYTHONDONTWRITEBYTECODE"] = "1";
        using var process = Process.Start(start)!;
        using var timeout = new CancellationTokenSource(HangGuard.Program);
        var output = Task.WhenAll(process.StandardOutput.ReadToEndAsync(timeout.Token), process.StandardError.ReadToEndAsync(timeout.Token));
        try
        {
            await process.WaitForExitAsync(timeout.Token);
            return (process.ExitCode, string.Concat(await output));
        }
        catch (OperationCanceledException)
        {
            process.Kill(entireProcessTree: true);
            throw;
        }
    }
}

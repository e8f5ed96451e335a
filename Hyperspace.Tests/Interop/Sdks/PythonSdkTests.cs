using System.Diagnostics;

namespace Hyperspace.Tests.Interop.Sdks;

/// <summary>Runs the tests in <c>sdk/python</c>, and the Python example. Tests that need real peers start the executable from this build.</summary>
[Nightly]
public class PythonSdkTests
{
    private static string Folder => Repository.PathOf("sdk/python");

    private static string ExampleFolder => Repository.PathOf("examples/fastapi-triage");

    private static string PythonWithPydantic => FrameworkAgent.FindProgram("python", "typed-python-1");

    [ThoroughTheory]
    [InlineData("test_generated")]
    [InlineData("test_real_peers.RealPeers")]
    [Partner("Python")]
    public Task Python_SDK_matches_the_contract_and_works_with_real_peers(string module) => Python_SDK_test_module_passes(module);

    [ThoroughTheory]
    [InlineData("test_calls")]
    [InlineData("test_functions")]
    [InlineData("test_typed")]
    [InlineData("test_values")]
    [InlineData("test_outages")]
    [InlineData("test_silence")]
    [InlineData("test_running_task")]
    [InlineData("test_streams")]
    [InlineData("test_connections")]
    [InlineData("test_interrupts")]
    [InlineData("test_exits")]
    public async Task Python_SDK_test_module_passes(string module)
    {
        Skip.IfNot(await HasPythonAsync(), "python3 was not found or is older than 3.9. Install Python 3.9 or later to test the Python SDK.");

        // -S hides every installed package, including pydantic.
        await AssertPassesAsync(Folder, "python3", "-S", "-m", "unittest", $"tests.{module}");
    }

    [ThoroughFact]
    [Partner("pydantic")]
    public Task Python_SDK_accepts_pydantic_models() => AssertPassesAsync(Folder, PythonWithPydantic, "-m", "unittest", "tests.test_pydantic");

    [ThoroughFact]
    public Task Python_SDK_tests_pass_with_pydantic() =>
        AssertPassesAsync(
            Folder,
            PythonWithPydantic,
            "-m",
            "unittest",
            "tests.test_functions",
            "tests.test_typed",
            "tests.test_values",
            "tests.test_model_values",
            "tests.test_calls"
        );

    [ThoroughFact]
    [Partner("mypy")]
    public Task Mypy_accepts_the_example_and_reports_each_mistake_of_the_typed_sample() =>
        AssertPassesAsync(ExampleFolder, PythonWithPydantic, "-m", "mypy", "--strict", "--cache-dir=/dev/null", ".", $"{Folder}/tests/typed_sample.py");

    [ThoroughFact]
    [Partner("FastAPI")]
    public Task FastAPI_example_routes_a_batch_and_learns_from_a_correction() => AssertPassesAsync(ExampleFolder, PythonWithPydantic, "-m", "unittest");

    [ThoroughFact]
    public Task Python_SDK_starts_and_restarts_peers() => Python_SDK_test_module_passes("test_real_peers.FurtherPeers");

    private static async Task AssertPassesAsync(string folder, string command, params string[] arguments)
    {
        var (exitCode, output) = await RunAsync(folder, command, arguments);
        Assert.True(exitCode == 0, output);
        Assert.DoesNotContain("skipped", output, StringComparison.Ordinal);
    }

    private static async Task<bool> HasPythonAsync()
    {
        try
        {
            return await RunAsync(Folder, "python3", "-c", "import sys; sys.exit(sys.version_info < (3, 9))") is (0, _);
        }
        catch (System.ComponentModel.Win32Exception)
        {
            return false;
        }
    }

    private static async Task<(int ExitCode, string Output)> RunAsync(string folder, string command, params string[] arguments)
    {
        var start = new ProcessStartInfo(command, arguments)
        {
            WorkingDirectory = folder,
            RedirectStandardOutput = true,
            RedirectStandardError = true,
        };
        start.Environment["HYPERSPACE_PROGRAM"] = Path.ChangeExtension(
            typeof(Hyperspace.Host.Process.PeerProcess).Assembly.Location,
            OperatingSystem.IsWindows() ? ".exe" : null
        );
        start.Environment["PYTHONDONTWRITEBYTECODE"] = "1";
        start.Environment["PYTHONPATH"] = Folder;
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

using System.Diagnostics;

namespace Hyperspace.Tests.Interop.Payments;

/// <summary>Verifies that the checked-in compiled contracts match their sources.</summary>
[Nightly]
public class ContractsTests
{
    [ThoroughFact]
    public Task Escrow_matches_its_source() => CheckAsync(Contracts.Folder);

    [ThoroughFact]
    public Task Test_contracts_match_their_sources() => CheckAsync(Contracts.TestFolder);

    private static async Task CheckAsync(string folder)
    {
        var missing = await NpmFolder.InstallAsync(Contracts.Folder);
        Skip.If(missing is not null, missing);
        using var compile = Process.Start(
            new ProcessStartInfo("node", ["compile.mjs", folder, "--check"]) { WorkingDirectory = Contracts.Folder, RedirectStandardError = true }
        )!;
        using var timeout = new CancellationTokenSource(HangGuard.Program);
        try
        {
            var errors = await compile.StandardError.ReadToEndAsync(timeout.Token);
            await compile.WaitForExitAsync(timeout.Token);
            Assert.True(compile.ExitCode == 0, errors);
        }
        finally
        {
            if (!compile.HasExited)
            {
                compile.Kill();
            }
        }
    }
}

using System.Collections.Concurrent;
using System.Diagnostics;
using System.Reflection;
using System.Security.Cryptography;
using System.Text.Json.Nodes;

namespace Hyperspace.Tests.Interop;

/// <summary>
/// Manages the npm package folders under <c>Interop/js</c>. Each folder is installed once per checkout, and again when its lock file changes.
/// </summary>
internal static class NpmFolder
{
    private static readonly Lazy<Task<bool>> Node = new(async () => await RunAsync(Environment.CurrentDirectory, "node", "--version") is (0, _));
    private static readonly ConcurrentDictionary<string, Lazy<Task<string?>>> Installed = new();
    private static readonly ConcurrentDictionary<string, Lazy<Task<string>>> Bundles = new();

    /// <summary>Returns the folder's path in the source tree.</summary>
    public static string PathOf(string name) =>
        Path.Combine(typeof(NpmFolder).Assembly.GetCustomAttributes<AssemblyMetadataAttribute>().Single(a => a.Key == "InteropJsFolder").Value!, name);

    /// <summary>
    /// Installs the folder's packages from its lock file if needed. Returns null on success, or the reason why the packages cannot be installed. Installation
    /// is attempted at most once per test run, and never without node.
    /// </summary>
    public static Task<string?> InstallAsync(string name) => Installed.GetOrAdd(name, static name => new(() => InstallOnceAsync(name))).Value;

    /// <summary>
    /// Bundles a script of an installed folder with its imports, once per test run, and returns the bundle's path. Node.js loads one file several times faster
    /// than a thousand modules.
    /// </summary>
    public static Task<string> BundleAsync(string name, string script) =>
        Bundles.GetOrAdd($"{name}/{script}", _ => new(() => BundleOnceAsync(name, script))).Value;

    /// <summary>Runs a script from the folder with node and returns the JSON that it prints.</summary>
    public static async Task<JsonNode> RunScriptAsync(string name, string script, params string[] arguments)
    {
        var start = new ProcessStartInfo("node", [Path.Combine(PathOf(name), script), .. arguments])
        {
            RedirectStandardOutput = true,
            RedirectStandardError = true,
        };
        using var process = Process.Start(start)!;
        using var timeout = new CancellationTokenSource(HangGuard.Program);
        try
        {
            var (output, errors) = (process.StandardOutput.ReadToEndAsync(timeout.Token), process.StandardError.ReadToEndAsync(timeout.Token));
            await process.WaitForExitAsync(timeout.Token);
            Assert.True(process.ExitCode == 0, await errors);
            return JsonNode.Parse(await output)!;
        }
        finally
        {
            if (!process.HasExited)
            {
                process.Kill(entireProcessTree: true);
            }
        }
    }

    private static async Task<string> BundleOnceAsync(string name, string script)
    {
        var missing = await InstallAsync("esbuild");
        Skip.If(missing is not null, missing);
        var bundle = Path.Combine(PathOf(name), "node_modules", ".bundles", script);
        var (exitCode, output) = await RunAsync(PathOf("esbuild"), "node", "bundle.mjs", Path.Combine(PathOf(name), script), bundle);
        Assert.True(exitCode == 0, output);
        return bundle;
    }

    private static async Task<string?> InstallOnceAsync(string name)
    {
        if (!await Node.Value)
        {
            return "Cannot start node. Install Node.js 26 or later to run the interop tests.";
        }

        var folder = PathOf(name);

        // The test projects run in parallel processes and share these folders.
        using var installing = await Eventually.PollAsync(
            () => Task.FromResult(TryLock(folder)),
            held => held is not null,
            (int)HangGuard.Program.TotalSeconds
        );
        var lockHash = Convert.ToHexStringLower(SHA256.HashData(await File.ReadAllBytesAsync(Path.Combine(folder, "package-lock.json"))));
        var stamp = Path.Combine(folder, "node_modules", ".installed-lock");
        if (File.Exists(stamp) && await File.ReadAllTextAsync(stamp) == lockHash)
        {
            return null;
        }

        var (exitCode, output) = await RunAsync(folder, "npm", "ci", "--prefer-offline", "--no-audit", "--no-fund", "--ignore-scripts");
        if (exitCode != 0)
        {
            return $"'npm ci' failed in {name}: {output}";
        }

        await File.WriteAllTextAsync(stamp, lockHash);
        return null;
    }

    private static FileStream? TryLock(string folder)
    {
        try
        {
            return new FileStream(Path.Combine(folder, ".installing"), FileMode.OpenOrCreate, FileAccess.Write, FileShare.None);
        }
        catch (IOException) when (File.Exists(Path.Combine(folder, ".installing")))
        {
            return null;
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
        Process? process;
        try
        {
            process = Process.Start(start);
        }
        catch (System.ComponentModel.Win32Exception e)
        {
            return (-1, e.Message);
        }

        using (process)
        {
            using var timeout = new CancellationTokenSource(HangGuard.Program);
            var output = process!.StandardOutput.ReadToEndAsync(timeout.Token);
            var error = process.StandardError.ReadToEndAsync(timeout.Token);
            try
            {
                await process.WaitForExitAsync(timeout.Token);
                return (process.ExitCode, await output + await error);
            }
            catch (OperationCanceledException)
            {
                process.Kill(entireProcessTree: true);
                return (-1, $"{command} timed out after {HangGuard.Program.TotalMinutes} minutes.");
            }
        }
    }
}

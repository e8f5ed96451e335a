using System.ComponentModel;
using System.Diagnostics;
using Hyperspace.Tests;

namespace Hyperspace.Benchmarks.Profiles;

/// <summary>Samples the call stacks of peers with the Linux <c>perf</c> tool.</summary>
internal static class Perf
{
    private const string InstallHint = "On Debian, run 'apt-get install linux-perf'. Then run as root, or set kernel.perf_event_paranoid to 1.";

    /// <summary>
    /// The environment variables that let perf resolve a peer's method names. perf reads the runtime's symbol map only for code that is not mapped twice.
    /// </summary>
    public static IReadOnlyDictionary<string, string> Environment { get; } =
        new Dictionary<string, string> { ["DOTNET_PerfMapEnabled"] = "3", ["DOTNET_EnableWriteXorExecute"] = "0" };

    /// <summary>Returns the reason that perf cannot be used on this machine, with the remedy, or null if it can be used.</summary>
    public static async Task<string?> CheckAvailabilityAsync(CancellationToken cancellationToken)
    {
        try
        {
            using var trial = Start("stat", "-e", "cpu-clock:k", "true");
            await ReadOutputAsync(trial, cancellationToken);
            return null;
        }
        catch (Exception e) when (e is Win32Exception or InvalidOperationException)
        {
            return $"Profiling requires perf, which is unavailable: {e.Message.Trim()} {InstallHint}";
        }
    }

    /// <summary>
    /// Samples the peers under a load and returns the output of <c>perf script</c>. The output has one paragraph per sample, with the thread and its frames,
    /// innermost first.
    /// </summary>
    /// <exception cref="InvalidOperationException">perf failed.</exception>
    public static async Task<string> SampleAsync(IReadOnlyList<ChildPeer> peers, Func<Task> loadAsync, CancellationToken cancellationToken)
    {
        var file = Path.GetTempFileName();
        try
        {
            // perf records for as long as cat runs. cat echoes a line once recording has started, and exits when its input closes.
            var ids = string.Join(',', peers.Select(peer => peer.ProcessId));
            using var recording = Start("record", "--quiet", "-e", "cpu-clock", "--freq", "1999", "-g", "--pid", ids, "--output", file, "--", "cat");
            try
            {
                await recording.StandardInput.WriteLineAsync();
                if (await recording.StandardOutput.ReadLineAsync(cancellationToken) is not null)
                {
                    await loadAsync();
                }
            }
            finally
            {
                await ReadOutputAsync(recording, CancellationToken.None);
            }

            using var script = Start("script", "--input", file, "--fields", "comm,ip,sym,dso");
            return await ReadOutputAsync(script, cancellationToken);
        }
        finally
        {
            File.Delete(file);
        }
    }

    /// <summary>
    /// Deletes the symbol map that the runtime writes for a peer, which is always in <c>/tmp</c>. Afterward, the peer's method names cannot be resolved.
    /// </summary>
    public static void DeleteMap(ChildPeer peer) => File.Delete($"/tmp/perf-{peer.ProcessId}.map");

    private static Process Start(params IEnumerable<string> arguments) =>
        Process.Start(
            new ProcessStartInfo("perf", arguments)
            {
                RedirectStandardInput = true,
                RedirectStandardOutput = true,
                RedirectStandardError = true,
            }
        )!;

    private static async Task<string> ReadOutputAsync(Process perf, CancellationToken cancellationToken)
    {
        perf.StandardInput.Close();
        var (output, errors) = (perf.StandardOutput.ReadToEndAsync(cancellationToken), perf.StandardError.ReadToEndAsync(cancellationToken));
        await perf.WaitForExitAsync(cancellationToken);

        // Exit code 143 means that perf stopped its command with SIGTERM and then stopped itself the same way.
        return perf.ExitCode is 0 or 143 ? await output : throw new InvalidOperationException($"perf exited with code {perf.ExitCode}: {await errors}");
    }
}

using System.ComponentModel;
using System.Diagnostics;
using Hyperspace.Host.Cli.Demo;

namespace Hyperspace.Benchmarks.Profiles;

/// <summary>Samples the stacks of peers with Linux' <c>perf</c>.</summary>
internal static class Perf
{
    private const string Install = "On Debian: 'apt-get install linux-perf', and run as root or with kernel.perf_event_paranoid at 1.";

    /// <summary>What a peer needs for its methods to have names: perf reads the runtime's map only for code that is not mapped twice.</summary>
    public static IReadOnlyDictionary<string, string> Environment { get; } =
        new Dictionary<string, string> { ["DOTNET_PerfMapEnabled"] = "3", ["DOTNET_EnableWriteXorExecute"] = "0" };

    /// <summary>Why nothing can be sampled here, and what to do; null: it can.</summary>
    public static async Task<string?> WhyNotAsync(CancellationToken cancellationToken)
    {
        try
        {
            using var trial = Start("stat", "-e", "cpu-clock:k", "true");
            await OutputAsync(trial, cancellationToken);
            return null;
        }
        catch (Exception e) when (e is Win32Exception or InvalidOperationException)
        {
            return $"Profiles are made by perf, which can't be used here: {e.Message.Trim()} {Install}";
        }
    }

    /// <summary>What <c>perf script</c> prints of the peers during a load: a paragraph a sample, with its thread and its frames from the innermost.</summary>
    /// <exception cref="InvalidOperationException">perf failed.</exception>
    public static async Task<string> SampleAsync(IReadOnlyList<ChildPeer> peers, Func<Task> loadAsync, CancellationToken cancellationToken)
    {
        var file = Path.GetTempFileName();
        try
        {
            // It records for as long as cat runs, which ends with its input, and repeats a line once all is set up.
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
                await OutputAsync(recording, CancellationToken.None);
            }

            using var script = Start("script", "--input", file, "--fields", "comm,ip,sym,dso");
            return await OutputAsync(script, cancellationToken);
        }
        finally
        {
            File.Delete(file);
        }
    }

    /// <summary>Removes the map that the runtime writes for a peer, always in <c>/tmp</c>; its methods have no names from then on.</summary>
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

    private static async Task<string> OutputAsync(Process perf, CancellationToken cancellationToken)
    {
        perf.StandardInput.Close();
        var (output, errors) = (perf.StandardOutput.ReadToEndAsync(cancellationToken), perf.StandardError.ReadToEndAsync(cancellationToken));
        await perf.WaitForExitAsync(cancellationToken);

        // 143: it has ended its command by SIGTERM, and itself the same way.
        return perf.ExitCode is 0 or 143 ? await output : throw new InvalidOperationException($"perf ended with {perf.ExitCode}: {await errors}");
    }
}

using System.Collections.Concurrent;
using System.ComponentModel;
using System.Diagnostics;
using Hyperspace.Actors.Runtime.Common;

namespace Hyperspace.Actors.Tools.Mcp.Sandbox;

/// <summary>Finds and starts bubblewrap, the Linux sandbox tool.</summary>
internal static class Bubblewrap
{
    private static readonly TimeSpan ProbeTimeout = TimeSpan.FromSeconds(30);

    // SandboxNetwork restricts the network of a public server. A new session prevents the injection of input into the user's terminal.
    private static readonly string[] IsolationArguments = ["--unshare-all", "--share-net", "--cap-drop", "ALL", "--new-session", "--die-with-parent"];
    private static readonly Lazy<string?> Executable = new(() => Programs.Find("bwrap"));
    private static readonly Lazy<string?> ProbeResult = new(() => Probe([]));
    private static readonly Lazy<string?> SizeProbeResult = new(() => Probe(["--size", "4096", "--tmpfs", "/dev/shm"]));
    private static readonly Lazy<BlockingCollection<Action>> Launches = new(StartLauncherThread);

    /// <summary>The reason why no sandbox is available on this machine, or null if bubblewrap works. The first read starts a test process.</summary>
    public static string? UnavailableReason => ProbeResult.Value;

    /// <summary>Whether in-memory folders can have a size limit. Versions before 0.7 and setuid installations reject the option.</summary>
    public static bool CanLimitSize => SizeProbeResult.Value is null;

    /// <summary>Changes the start settings of a program, so that it runs in a sandbox with the given mounts.</summary>
    public static void Wrap(ProcessStartInfo start, IEnumerable<string> mounts)
    {
        string[] arguments = [.. IsolationArguments, .. mounts, "--", start.FileName, .. start.ArgumentList];
        start.FileName = Executable.Value!;
        start.ArgumentList.Clear();
        Array.ForEach(arguments, start.ArgumentList.Add);
    }

    /// <summary>Starts a wrapped program. All processes in the sandbox are killed when the program, bubblewrap or this process exits.</summary>
    /// <exception cref="Win32Exception">The process could not be started.</exception>
    public static Process Start(ProcessStartInfo start)
    {
        var launch = new Task<Process>(() => Process.Start(start)!);
        Launches.Value.Add(launch.RunSynchronously);
        return launch.GetAwaiter().GetResult();
    }

    // --die-with-parent kills the sandbox when the thread that started it exits, and idle pool threads exit. This thread lives as long as the process.
    private static BlockingCollection<Action> StartLauncherThread()
    {
        var launches = new BlockingCollection<Action>();
        new Thread(Run) { IsBackground = true, Name = "Sandbox launcher" }.UnsafeStart();
        return launches;

        void Run()
        {
            foreach (var launch in launches.GetConsumingEnumerable())
            {
                launch();
            }
        }
    }

    private static string? Probe(string[] mounts)
    {
        if (!OperatingSystem.IsLinux())
        {
            return "The sandbox requires Linux.";
        }

        if (Executable.Value is null)
        {
            return "bubblewrap is not installed. Install the bubblewrap package, then restart the peer.";
        }

        var start = new ProcessStartInfo("/bin/sh", ["-c", ":"]) { RedirectStandardInput = true, RedirectStandardError = true };
        Wrap(start, ["--ro-bind", "/", "/", "--proc", "/proc", "--dev", "/dev", .. mounts]);
        try
        {
            using var process = Start(start);
            if (!process.WaitForExit(ProbeTimeout))
            {
                process.Kill();
                return $"bubblewrap did not respond within {ProbeTimeout.TotalSeconds:0} s. Restart the peer to try again.";
            }

            return process.ExitCode == 0
                ? null
                : $"bubblewrap cannot create a sandbox ({process.StandardError.ReadToEnd().Trim()}). "
                    + "Allow user namespaces (docs/start/install.md), then restart the peer.";
        }
        catch (Win32Exception e)
        {
            return $"bubblewrap could not be started: {e.Message}";
        }
    }
}

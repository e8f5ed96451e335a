using System.Runtime.InteropServices;

namespace Hyperspace.Client.Transport;

/// <summary>
/// Cancels the awaited work of all clients if Ctrl-C ends the process. It listens only while work is awaited, and never changes the signal's outcome.
/// This type is thread-safe.
/// </summary>
internal static class InterruptSignal
{
    // Only a handler that runs later can keep the process alive, and nothing reports that it did.
    private static readonly TimeSpan ExitTime = TimeSpan.FromSeconds(1);

    private static readonly Dictionary<AwaitedWork, int> Waits = [];
    private static PosixSignalRegistration? _registration;
    private static volatile Task _resumed = Task.CompletedTask;

    /// <summary>Completes unless the process is ending. A program that saw its canceled tasks would start others, or exit with its own code.</summary>
    public static Task Resumed => _resumed;

    private static bool HasSignals => OperatingSystem.IsLinux() || OperatingSystem.IsMacOS() || OperatingSystem.IsWindows();

    public static void Add(AwaitedWork client)
    {
        lock (Waits)
        {
            if (Waits.Count == 0 && HasSignals)
            {
                // The event calls the program's earlier handlers first. The registration is called before them, because they may exit.
                Console.CancelKeyPress += OnCancelKeyPress;
                AppDomain.CurrentDomain.ProcessExit += OnExit;
                _registration = PosixSignalRegistration.Create(PosixSignal.SIGINT, _ => ListClients().ForEach(work => work.MarkInterrupted()));
            }

            Waits[client] = Waits.GetValueOrDefault(client) + 1;
        }
    }

    public static void Remove(AwaitedWork client)
    {
        lock (Waits)
        {
            if (--Waits[client] == 0)
            {
                Waits.Remove(client);
            }

            if (Waits.Count == 0 && HasSignals)
            {
                Console.CancelKeyPress -= OnCancelKeyPress;
                AppDomain.CurrentDomain.ProcessExit -= OnExit;
                _registration?.Dispose();
            }
        }
    }

    private static List<AwaitedWork> ListClients()
    {
        lock (Waits)
        {
            return [.. Waits.Keys];
        }
    }

    private static void OnCancelKeyPress(object? sender, ConsoleCancelEventArgs signal)
    {
        if (signal is { Cancel: false, SpecialKey: ConsoleSpecialKey.ControlC })
        {
            var aborted = new TaskCompletionSource();
            _resumed = aborted.Task.ContinueWith(_ => Task.Delay(ExitTime, ClientConnection.Clock), TaskScheduler.Default).Unwrap();
            ListClients().ForEach(work => work.MarkInterrupted());
            OnExit(sender, signal);
            aborted.SetResult();
        }
    }

    // The process ends when the handler returns.
    private static void OnExit(object? sender, EventArgs e) => Task.WaitAll(ListClients().Select(work => work.AbortInterruptedAsync()));
}

using System.Diagnostics;
using System.Text;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Client.Api;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Common;
using Hyperspace.Libp2p;

namespace Hyperspace.Host.Cli.Common;

/// <summary>A program's exit code and stdout. The output is null if the program was killed for printing too much.</summary>
internal sealed record ProgramResult(int ExitCode, byte[]? Output)
{
    /// <summary>The end of stderr, if the caller redirected it.</summary>
    public string Errors { get; init; } = "";

    /// <summary>The output as UTF-8 text, without trailing whitespace.</summary>
    public string Text => Encoding.UTF8.GetString(Output ?? []).TrimStart('\uFEFF').TrimEnd();
}

/// <summary>Runs a program that the user named. The program shares this process's stderr.</summary>
internal static class ChildProgram
{
    /// <summary>The maximum size of a program's stdout, which must fit in an API request.</summary>
    public const int MaxOutputBytes = ApiLimits.MaxRequestBytes - 1024;

    private const int MaxErrorLength = 8_000;

    private static readonly TimeSpan OutputGracePeriod = TimeSpan.FromSeconds(2);

    /// <summary>Writes the input and a line break to a program's stdin, and waits for its exit. Cancellation kills the program and does not throw.</summary>
    /// <exception cref="System.ComponentModel.Win32Exception">The program cannot be started.</exception>
    public static async Task<ProgramResult> RunAsync(ProcessStartInfo start, string input, CancellationToken cancellationToken)
    {
        start.RedirectStandardInput = true;
        start.RedirectStandardOutput = true;
        using var process = Programs.Start(start);
        using var killOnCancel = cancellationToken.UnsafeRegister(_ => process.Kill(entireProcessTree: true), null);
        using var stdout = process.StandardOutput;
        var output = ReadOutputAsync(process);
        var errors = new StringBuilder();
        var copying = start.RedirectStandardError ? CopyErrorsAsync(process.StandardError, errors) : Task.CompletedTask;
        try
        {
            await process.StandardInput.WriteLineAsync(input);
            process.StandardInput.Close();
        }
        catch (IOException)
        {
            // The program is not required to read its stdin.
        }

        await process.WaitForExitAsync(CancellationToken.None);
        var result = new ProgramResult(process.ExitCode, await output);
        if (result.ExitCode != 0)
        {
            await copying.WaitAsync(OutputGracePeriod, RealTime.Clock, CancellationToken.None).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        lock (errors)
        {
            return result with { Errors = errors.ToString().Trim() };
        }
    }

    private static async Task CopyErrorsAsync(StreamReader stderr, StringBuilder end)
    {
        using var reader = stderr;
        var buffer = new char[MaxErrorLength];
        while (await reader.ReadAsync(buffer) is > 0 and var count)
        {
            lock (end)
            {
                end.Append(buffer, 0, count).Remove(0, Math.Max(0, end.Length - MaxErrorLength));
            }

            await Terminal.Error.WriteAsync(buffer, 0, count);
        }
    }

    /// <summary>
    /// Reads a program's stdout. Kills the program and returns null as soon as the output is too large to deliver. A background process can keep stdout open
    /// indefinitely, so reading stops shortly after the program exits.
    /// </summary>
    private static async Task<byte[]?> ReadOutputAsync(System.Diagnostics.Process process)
    {
        using var bytes = new MemoryStream();
        var buffer = new byte[64 * 1024];
        var deadline = WaitForGracePeriodAsync();
        while (true)
        {
            // WhenAny prefers its first task, so output that is already in the pipe is read even after the deadline.
            var read = process.StandardOutput.BaseStream.ReadAsync(buffer, CancellationToken.None).AsTask();
            if (await Task.WhenAny(read, deadline) != read)
            {
                await Terminal.Error.WriteLineAsync("The program exited, but a background process still holds its stdout. Later output is discarded.");
                break;
            }

            var count = await read;
            if (count == 0)
            {
                break;
            }

            bytes.Write(buffer, 0, count);
            if (bytes.Length > MaxOutputBytes)
            {
                process.Kill(entireProcessTree: true);
                return null;
            }
        }

        return bytes.ToArray();

        async Task WaitForGracePeriodAsync()
        {
            await process.WaitForExitAsync(CancellationToken.None);
            await Task.Delay(OutputGracePeriod, RealTime.Clock, CancellationToken.None);
        }
    }
}

/// <summary>Reports a worker program's nonzero exit code.</summary>
internal sealed class ProgramFailedException(ProgramResult run) : Exception($"The program exited with code {run.ExitCode}.")
{
    private const int MaxLineLength = 1_000;

    // EX_DATAERR in sysexits.h.
    private const int BadInputExitCode = 65;

    private static readonly string[] ErrorMarks = ["Error: ", "Error [", "Exception: "];

    /// <summary>Whether the program has rejected its input, as a handler does with <c>TaskError</c>.</summary>
    public bool IsRejected => run.ExitCode == BadInputExitCode;

    /// <summary>The reason that every caller receives. A rejection's reason is the program's stdout, because stderr is private.</summary>
    public string Reason => IsRejected && run.Text is { Length: > 0 } reason ? Truncation.ToLength(reason, MaxLineLength) : Message;

    /// <summary>The end of stderr, or null if it is empty. The message is the last line that names an error, or else the last line.</summary>
    public HandlerFault? Fault
    {
        get
        {
            var lines = run.Errors.Split('\n');
            var line = lines.LastOrDefault(line => ErrorMarks.Any(mark => line.Contains(mark, StringComparison.Ordinal)));
            return run.Errors.Length == 0 ? null : new("stderr", Truncation.ToLength((line ?? lines[^1]).Trim(), MaxLineLength), run.Errors);
        }
    }
}

using System.Diagnostics;
using System.Text;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Common;
using Hyperspace.Libp2p;

namespace Hyperspace.Host.Cli.Common;

/// <summary>A program's exit code and stdout. The output is null if the program was killed for printing too much.</summary>
internal sealed record ProgramResult(int ExitCode, byte[]? Output)
{
    /// <summary>The output as UTF-8 text, without trailing whitespace.</summary>
    public string Text => Encoding.UTF8.GetString(Output ?? []).TrimStart('\uFEFF').TrimEnd();
}

/// <summary>Runs a program that the user named. The program shares this process's stderr.</summary>
internal static class ChildProgram
{
    /// <summary>The maximum size of a program's stdout, which must fit in an API request.</summary>
    public const int MaxOutputBytes = ApiLimits.MaxRequestBytes - 1024;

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
        return new ProgramResult(process.ExitCode, await output);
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

using System.ComponentModel;
using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace Hyperspace.Benchmarks.Distance;

/// <summary>The Linux system calls for network namespaces and TUN devices.</summary>
internal static partial class Libc
{
    public const int NewNetworkNamespace = 0x40000000;
    public const nuint TunSetInterface = 0x400454ca;
    public const short PollIn = 1;

    /// <exception cref="Win32Exception">The result of the system call is negative.</exception>
    public static void Check(int result, string operation)
    {
        if (result < 0)
        {
            var error = Marshal.GetLastPInvokeError();
            throw new Win32Exception(error, $"Cannot {operation}: {Marshal.GetPInvokeErrorMessage(error)}. The delayed link requires Linux and root.");
        }
    }

    [LibraryImport("libc", EntryPoint = "unshare", SetLastError = true)]
    public static partial int Unshare(int flags);

    [LibraryImport("libc", EntryPoint = "setns", SetLastError = true)]
    public static partial int SetNamespace(SafeFileHandle file, int type);

    [LibraryImport("libc", EntryPoint = "ioctl", SetLastError = true)]
    public static partial int Control(SafeFileHandle file, nuint request, Span<byte> argument);

    [LibraryImport("libc", EntryPoint = "poll")]
    public static partial int Poll(Span<PollEntry> entries, nuint count, int timeoutMs);

    [LibraryImport("libc", EntryPoint = "read")]
    public static partial nint Read(SafeFileHandle file, Span<byte> buffer, nint count);

    [LibraryImport("libc", EntryPoint = "write")]
    public static partial nint Write(SafeFileHandle file, ReadOnlySpan<byte> buffer, nint count);

    /// <summary>Sets a nice value. On Linux, <c>SetPriority(0, 0, value)</c> affects only the calling thread.</summary>
    [LibraryImport("libc", EntryPoint = "setpriority")]
    public static partial int SetPriority(int which, int who, int value);

    /// <summary>The C structure <c>pollfd</c>.</summary>
    [StructLayout(LayoutKind.Sequential)]
    public record struct PollEntry(int File, short Events, short ReturnedEvents);
}

using System.ComponentModel;
using System.Diagnostics;

namespace Hyperspace.Host.Cli.Common;

/// <summary>Opens links in the user's browser.</summary>
internal static class Browser
{
    private static bool HasDesktop =>
        OperatingSystem.IsWindows()
        || OperatingSystem.IsMacOS()
        || !string.IsNullOrEmpty(Environment.GetEnvironmentVariable("DISPLAY"))
        || !string.IsNullOrEmpty(Environment.GetEnvironmentVariable("WAYLAND_DISPLAY"));

    /// <summary>Opens a URL in the default browser. Returns false if no program is available to open it.</summary>
    public static bool TryOpen(string url)
    {
        if (!HasDesktop)
        {
            return false;
        }

        var opener = OperatingSystem.IsWindows()
            ? new ProcessStartInfo(url) { UseShellExecute = true }
            : new ProcessStartInfo(OperatingSystem.IsMacOS() ? "open" : "xdg-open", [url]) { RedirectStandardOutput = true, RedirectStandardError = true };
        try
        {
            using var started = System.Diagnostics.Process.Start(opener);
            return true;
        }
        catch (Win32Exception)
        {
            return false;
        }
    }
}

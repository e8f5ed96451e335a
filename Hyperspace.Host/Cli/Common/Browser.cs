using System.ComponentModel;
using System.Diagnostics;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Common;

/// <summary>Opens links in the user's browser.</summary>
internal static class Browser
{
    private static bool HasDesktop =>
        OperatingSystem.IsWindows()
        || OperatingSystem.IsMacOS()
        || !string.IsNullOrEmpty(Terminal.GetVariable("DISPLAY"))
        || !string.IsNullOrEmpty(Terminal.GetVariable("WAYLAND_DISPLAY"));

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

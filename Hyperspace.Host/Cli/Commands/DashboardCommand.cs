using System.CommandLine;
using System.ComponentModel;
using System.Diagnostics;
using Hyperspace.Host.Cli.Common;

namespace Hyperspace.Host.Cli.Commands;

/// <summary><c>hyperspace dashboard</c>: a link that opens the running peer's dashboard, once.</summary>
internal static class DashboardCommand
{
    public static Command Create()
    {
        var noOpen = new Option<bool>("--no-open") { Description = "Only print the link." };
        return new Command("dashboard", "Open the running peer's dashboard in the browser.") { noOpen }.Asks(
            async (_, client, ct) =>
            {
                var link = (await client.CallAsync("dashboard.link", null, ct))!;

                // A process that stands by has the dashboard, too, at a port of its own.
                var there = new Uri(link["url"]!.GetValue<string>());
                link["url"] = new Uri(client.Address.Url, there.PathAndQuery + there.Fragment).ToString();
                return link;
            },
            (parsed, link) =>
            {
                var url = link!["url"]!.GetValue<string>();
                Console.Out.WriteLine(url);
                var isOpen = !parsed.GetValue(noOpen) && HasDesktop && TryOpen(url);
                Console.Error.WriteLine(isOpen ? "Opened in your browser." : "Open it in a browser of this machine. It works once, within two minutes.");
            }
        );
    }

    private static bool HasDesktop =>
        OperatingSystem.IsWindows()
        || OperatingSystem.IsMacOS()
        || !string.IsNullOrEmpty(Environment.GetEnvironmentVariable("DISPLAY"))
        || !string.IsNullOrEmpty(Environment.GetEnvironmentVariable("WAYLAND_DISPLAY"));

    /// <summary>Has the desktop open it; false when it has nothing for that.</summary>
    private static bool TryOpen(string url)
    {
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

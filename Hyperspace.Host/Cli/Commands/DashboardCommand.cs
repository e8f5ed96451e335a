using System.CommandLine;
using Hyperspace.Host.Cli.Common;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>The <c>hyperspace dashboard</c> command, which opens the running peer's dashboard through a single-use link.</summary>
internal static class DashboardCommand
{
    public static Command Create()
    {
        var noOpen = new Option<bool>("--no-open") { Description = "Print the link without opening a browser." };
        return new Command("dashboard", "Open the running peer's dashboard in a browser.") { noOpen }.WithApiCall(
            async (_, client, ct) =>
            {
                var link = (await client.CallAsync("dashboard.link", null, ct))!;

                // A follower also serves the dashboard, on its own port, so point the link at the process that was called.
                var leaderUrl = new Uri(link["url"]!.GetValue<string>());
                link["url"] = new Uri(client.Address.Url, leaderUrl.PathAndQuery + leaderUrl.Fragment).ToString();
                return link;
            },
            (parsed, link) =>
            {
                var url = link!["url"]!.GetValue<string>();
                Console.Out.WriteLine(url);
                var isOpen = !parsed.GetValue(noOpen) && Browser.TryOpen(url);
                Console.Error.WriteLine(
                    isOpen ? "Opened in your browser." : "Open this link in a browser on this machine. The link works once and expires in two minutes."
                );
            }
        );
    }
}

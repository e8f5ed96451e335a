using System.Text;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Client;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Options;

/// <summary>Describes the data that joining the network discloses, and records that the user has seen the description.</summary>
internal sealed class NetworkNotice(string dataDirectory)
{
    private readonly string _noticeFile = Path.Combine(dataDirectory, HostFiles.NetworkNotice);
    private readonly string _dataOption = dataDirectory == PeerLocation.DefaultDataDirectory ? "" : $" --data {dataDirectory}";

    /// <summary>Returns the three lines that explain what a mode discloses, or a hint on how to join for the mode <c>off</c>.</summary>
    public IReadOnlyList<string> Describe(NetworkMode mode) =>
        mode switch
        {
            NetworkMode.Public =>
            [
                "This peer joins the public network. The IPFS DHT publishes your peer ID and relay addresses, until two days after you stop.",
                "DHT servers, relays, callers and your LAN see your IP address. Anyone can look up your public tools, their prices and your wallet address.",
                $"To stay out, start with --network off or run 'hyperspace network off{_dataOption}'. --network circles admits only your team.",
            ],
            NetworkMode.Circles =>
            [
                "This peer uses the public network to reach your circles. The IPFS DHT stores its peer ID and relays under a key that members derive.",
                "DHT servers, relays, callers and your LAN see your IP address. Only members are served, but they can forward your ratings and run outlines.",
                $"To stay out, start with --network off or run 'hyperspace network off{_dataOption}'.",
            ],
            _ => [$"This peer does not join the public network. To join, run 'hyperspace network public{_dataOption}' and restart the peer."],
        };

    /// <summary>
    /// Returns the lines to print before a peer starts. A peer that joins the network prints the disclosure notice once. Otherwise, the opt-in hint is
    /// printed until the user selects a mode.
    /// </summary>
    /// <param name="options">The options of this start.</param>
    /// <param name="isSelected">Whether the mode comes from a setting instead of the default.</param>
    public IReadOnlyList<string> GetStartNotice(PeerOptions options, bool isSelected)
    {
        var isDue = options.JoinsNetwork ? !WasShown(options.Network) : !options.IsLoopbackOnly && !isSelected;
        return isDue ? Describe(options.Network) : [];
    }

    /// <summary>Records that the user has seen the notice for a mode.</summary>
    public void MarkShown(NetworkMode mode) => PrivateFiles.Write(_noticeFile, Encoding.ASCII.GetBytes($"{mode}\n"));

    private bool WasShown(NetworkMode mode) =>
        File.Exists(_noticeFile) && File.ReadAllText(_noticeFile).Trim().Equals($"{mode}", StringComparison.OrdinalIgnoreCase);
}

using System.Text;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Identity;
using Hyperspace.Client;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Options;

/// <summary>
/// Stores a data directory's network mode, and describes the data that joining the network discloses. A new directory's mode is saved before its keys are
/// created. A directory with keys but no mode was therefore created by an older version, which never joined the public network. Its mode stays <c>off</c>
/// until the user opts in.
/// </summary>
internal sealed class NetworkConsent(string dataDirectory)
{
    /// <summary>The option that selects the mode.</summary>
    public const string OptionName = "--network";

    /// <summary>The environment variable that selects the mode.</summary>
    public const string Variable = "HYPERSPACE_NETWORK";

    private readonly string _modeFile = Path.Combine(dataDirectory, HostFiles.NetworkMode);
    private readonly string _noticeFile = Path.Combine(dataDirectory, HostFiles.NetworkNotice);
    private readonly string _dataOption = dataDirectory == PeerLocation.DefaultDataDirectory ? "" : $" --data {dataDirectory}";

    /// <summary>Whether the directory comes from an older version and the user has not selected a mode yet.</summary>
    public bool IsUndecided => !File.Exists(_modeFile) && IdentityStore.Exists(dataDirectory);

    /// <summary>The hint that explains how to join the public network when the mode is <c>off</c>.</summary>
    public string OptInHint => $"This peer does not join the public network. To join, run 'hyperspace network public{_dataOption}' and restart the peer.";

    /// <summary>Parses the name of a mode.</summary>
    /// <exception cref="CommandException">The name is invalid.</exception>
    public static NetworkMode Parse((string Text, string Source) setting) =>
        setting.Text.ToLowerInvariant() switch
        {
            "public" => NetworkMode.Public,
            "circles" => NetworkMode.Circles,
            "off" => NetworkMode.Off,
            _ => throw CommandException.Usage($"{setting.Source}: invalid value '{setting.Text}'. Specify public, circles or off."),
        };

    /// <summary>Returns the name of a mode.</summary>
    public static string Format(NetworkMode mode) => mode.ToString().ToLowerInvariant();

    /// <summary>Returns the mode that applies if no option, environment variable or configuration file selects one.</summary>
    /// <exception cref="CommandException">The saved mode cannot be read.</exception>
    public (string Text, string Source) ReadDefault() =>
        Read(_modeFile) is { } saved ? (saved, _modeFile) : (Format(IsUndecided ? NetworkMode.Off : NetworkMode.Public), Settings.DefaultSource);

    /// <summary>Returns the mode in the configuration file, or null if the file does not select one.</summary>
    /// <exception cref="CommandException">The configuration file is invalid.</exception>
    public (string Text, string Source)? ReadConfigured() =>
        ConfigurationFile.Read(dataDirectory) is var file && file.GetString(OptionName.TrimStart('-')) is { } text ? (text, file.Path) : null;

    /// <summary>Saves the mode for later starts.</summary>
    /// <exception cref="CommandException">The file cannot be written.</exception>
    public void Save(NetworkMode mode) => Write(_modeFile, mode);

    /// <summary>Saves the default mode if the directory is new. Call this method before creating the keys.</summary>
    /// <exception cref="CommandException">The file cannot be written.</exception>
    public void Initialize()
    {
        if (!File.Exists(_modeFile) && !IsUndecided)
        {
            Save(NetworkMode.Public);
        }
    }

    /// <summary>Returns the three lines that explain what a mode discloses, or <see cref="OptInHint"/> for the mode <c>off</c>.</summary>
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
            _ => [OptInHint],
        };

    /// <summary>
    /// Returns the lines to print before a peer starts. A peer that joins the network prints the disclosure notice once. Otherwise, the opt-in hint is
    /// printed until the user selects a mode.
    /// </summary>
    /// <param name="options">The options of this start.</param>
    /// <param name="isSelected">Whether the mode comes from a setting instead of the default.</param>
    /// <exception cref="CommandException">A file cannot be read.</exception>
    public IReadOnlyList<string> GetStartNotice(PeerOptions options, bool isSelected) =>
        (options.JoinsNetwork ? Read(_noticeFile) != Format(options.Network) : !options.IsLoopbackOnly && !isSelected) ? Describe(options.Network) : [];

    /// <summary>Records that the user has seen the notice for a mode.</summary>
    /// <exception cref="CommandException">The file cannot be written.</exception>
    public void MarkNoticeShown(NetworkMode mode) => Write(_noticeFile, mode);

    private static string? Read(string path)
    {
        try
        {
            return File.Exists(path) ? File.ReadAllText(path).Trim() : null;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new CommandException($"Cannot read {path}: {e.Message}");
        }
    }

    private void Write(string path, NetworkMode mode)
    {
        if (Read(path) == Format(mode))
        {
            return;
        }

        try
        {
            PrivateFiles.CreateDirectory(dataDirectory);
            PrivateFiles.Write(path, Encoding.ASCII.GetBytes(Format(mode) + "\n"));
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new CommandException($"Cannot write to the data directory {dataDirectory}: {e.Message}");
        }
    }
}

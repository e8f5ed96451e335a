using System.Text;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Persistence;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Actors.Network.Transport;

/// <summary>
/// Stores the list of recently connected peers (<see cref="RecentPeers"/>) in a small file. Storage is best effort, because this peer can run without the
/// file.
/// </summary>
internal sealed partial class PeersFile(PeerOptions options, ILoggerFactory loggers)
{
    /// <summary>The name of the text file, which contains one multiaddr per line.</summary>
    public const string FileName = "peers";

    /// <summary>
    /// The name of the file that is used when this peer joins the public network. The file is separate so that its strangers are not dialed when the
    /// network mode is off.
    /// </summary>
    public const string NetworkFileName = "network-peers";

    private readonly SmallFiles _files = new(options.DataDirectory, options.Database);
    private readonly string _name = options.JoinsNetwork ? NetworkFileName : FileName;
    private readonly ILogger _logger = loggers.CreateLogger<PeersFile>();
    private string _written = "";

    /// <summary>
    /// Reads the saved peers. When this peer first joins the public network, it starts with the peers that it saved while the network mode was off.
    /// </summary>
    public RecentPeers Read()
    {
        try
        {
            var bytes = _files.Read(_name, RecentPeers.MaxBytes) ?? _files.Read(FileName, RecentPeers.MaxBytes);
            return bytes is null ? RecentPeers.None : RecentPeers.Parse(_written = Encoding.UTF8.GetString(bytes));
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or DatabaseException)
        {
            LogFailed("read", _files.Describe(_name), e.Message);
            return RecentPeers.None;
        }
    }

    /// <summary>Writes the peers to the file if they have changed.</summary>
    public void Write(RecentPeers peers)
    {
        var text = peers.ToText();
        if (text == _written)
        {
            return;
        }

        try
        {
            _files.Write(_name, Encoding.UTF8.GetBytes(text));
            _written = text;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            LogFailed("written", _files.Describe(_name), e.Message);
        }
    }

    [LoggerMessage(
        EventId = 2103,
        Level = LogLevel.Warning,
        Message = "The file of known peers could not be {Done} ({Path}). This peer keeps running, but needs --bootstrap at the next start. Reason: {Error}"
    )]
    private partial void LogFailed(string done, string path, string error);
}

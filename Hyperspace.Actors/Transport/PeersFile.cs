using System.Text;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Configuration;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Actors.Transport;

/// <summary>
/// Stores the list of recently connected peers (<see cref="RecentPeers"/>) in the data directory. Storage is best effort, because this peer can run without the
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

    private readonly string _path = Path.Combine(options.DataDirectory, options.JoinsNetwork ? NetworkFileName : FileName);
    private readonly ILogger _logger = loggers.CreateLogger<PeersFile>();
    private string _written = "";

    /// <summary>
    /// Reads the saved peers. When this peer first joins the public network, it starts with the peers that it saved while the network mode was off.
    /// </summary>
    public RecentPeers Read()
    {
        try
        {
            using var file = File.OpenRead(File.Exists(_path) ? _path : Path.Combine(options.DataDirectory, FileName));
            var bytes = new byte[Math.Min(file.Length, RecentPeers.MaxBytes)];
            var length = file.ReadAtLeast(bytes, bytes.Length, throwOnEndOfStream: false);
            return RecentPeers.Parse(_written = Encoding.UTF8.GetString(bytes, 0, length));
        }
        catch (FileNotFoundException)
        {
            return RecentPeers.None;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            LogFailed("read", _path, e.Message);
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
            PrivateFiles.Write(_path, Encoding.UTF8.GetBytes(text));
            _written = text;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            LogFailed("written", _path, e.Message);
        }
    }

    [LoggerMessage(
        EventId = 2103,
        Level = LogLevel.Warning,
        Message = "The file of known peers could not be {Done} ({Path}). This peer keeps running, but needs --bootstrap at the next start. Reason: {Error}"
    )]
    private partial void LogFailed(string done, string path, string error);
}

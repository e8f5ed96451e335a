using System.Globalization;
using Hyperspace.Actors.Circles.Membership;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Configuration;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Actors.Circles.Sync;

/// <summary>The time at which this peer last exchanged records with each member. The times survive a restart. This type is thread-safe.</summary>
internal sealed partial class SyncTimes(CurrentCircles circles, PeerOptions options, TimeProvider time, ILogger<SyncTimes> logger)
{
    /// <summary>The name of the file in the data directory. Each line holds a circle's ID, a peer ID and a time.</summary>
    public const string FileName = "circle-sync";

    private readonly Lock _gate = new();
    private readonly string _path = Path.Combine(options.DataDirectory, FileName);
    private bool _isChanged;
    private DateTimeOffset _nextSave;

    private Dictionary<(string CircleId, string PeerId), DateTimeOffset> Times => field ??= Load();

    /// <summary>Returns the time of the last exchange with a member, or null if none is known.</summary>
    public DateTimeOffset? Find(string circleId, string peerId)
    {
        lock (_gate)
        {
            return Times.TryGetValue((circleId, peerId), out var at) ? at : null;
        }
    }

    /// <summary>Records an exchange with a member.</summary>
    public void Mark(string circleId, string peerId)
    {
        lock (_gate)
        {
            Times[(circleId, peerId)] = time.GetUtcNow();
            _isChanged = true;
        }
    }

    /// <summary>Saves at most once a day, so that an idle peer lets its disk sleep. A crash then loses less time than makes a sync stale.</summary>
    public void SaveDaily()
    {
        lock (_gate)
        {
            if (time.GetUtcNow() >= _nextSave)
            {
                Save();
            }
        }
    }

    /// <summary>Forgets former members, and writes the file if a time has changed. A lost write only makes the sync look older, so it is not flushed.</summary>
    public void Save()
    {
        lock (_gate)
        {
            if (!_isChanged)
            {
                return;
            }

            _isChanged = false;
            _nextSave = time.GetUtcNow().AddDays(1);
            var state = circles.State;
            var gone = Times.Keys.Where(key => state.Find(key.CircleId) is not { } circle || !circles.IsMember(circle, key.PeerId));
            foreach (var key in gone.ToList())
            {
                Times.Remove(key);
            }

            try
            {
                PrivateFiles.Touch(_path);
                File.WriteAllLines(_path, Times.Select(pair => $"{pair.Key.CircleId} {pair.Key.PeerId} {pair.Value:O}"));
            }
            catch (Exception e) when (e is IOException or UnauthorizedAccessException)
            {
                LogFailed(logger, "save", e.Message);
            }
        }
    }

    private Dictionary<(string CircleId, string PeerId), DateTimeOffset> Load()
    {
        var times = new Dictionary<(string CircleId, string PeerId), DateTimeOffset>();
        try
        {
            foreach (var line in File.Exists(_path) ? File.ReadLines(_path) : [])
            {
                if (
                    line.Split(' ') is [var circle, var peer, var text]
                    && DateTimeOffset.TryParseExact(text, "O", CultureInfo.InvariantCulture, default, out var at)
                )
                {
                    times[(circle, peer)] = at;
                }
            }
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            LogFailed(logger, "read", e.Message);
        }

        return times;
    }

    [LoggerMessage(EventId = 3109, Level = LogLevel.Warning, Message = "Failed to {Action} the times of the last syncs: {Error}")]
    private static partial void LogFailed(ILogger logger, string action, string error);
}

using System.Globalization;
using Hyperspace.Actors.Network.Circles.Membership;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Actors.Network.Circles.Sync;

/// <summary>Each member's last exchange of records and last confirmed log entry. Both survive a restart. This type is thread-safe.</summary>
internal sealed partial class SyncTimes(CurrentCircles circles, PeerOptions options, TimeProvider time, ILogger<SyncTimes> logger)
{
    /// <summary>The name of the file in the data directory. Each line holds a circle's ID, a peer ID, a time and an entry's ID.</summary>
    public const string FileName = "circle-sync";

    private readonly Lock _gate = new();
    private readonly string _path = Path.Combine(options.DataDirectory, FileName);
    private bool _isChanged;
    private DateTimeOffset _nextSave;

    private Dictionary<(string CircleId, string PeerId), LastSync> Times => field ??= Load();

    /// <summary>Returns the time of the last exchange with a member, or null if none is known.</summary>
    public DateTimeOffset? Find(string circleId, string peerId)
    {
        lock (_gate)
        {
            return Times.GetValueOrDefault((circleId, peerId)).At;
        }
    }

    /// <summary>Records an exchange with a member.</summary>
    public void Mark(string circleId, string peerId)
    {
        lock (_gate)
        {
            Times[(circleId, peerId)] = Times.GetValueOrDefault((circleId, peerId)) with { At = time.GetUtcNow() };
            _isChanged = true;
        }
    }

    /// <summary>Returns the ID of the latest log entry that a member has confirmed, if one is known.</summary>
    public string? FindEntry(string circleId, string peerId)
    {
        lock (_gate)
        {
            return Times.GetValueOrDefault((circleId, peerId)).EntryId;
        }
    }

    /// <summary>Records that a member has a log entry and its ancestors.</summary>
    public void MarkEntry(string circleId, string peerId, string entryId)
    {
        lock (_gate)
        {
            Times[(circleId, peerId)] = Times.GetValueOrDefault((circleId, peerId)) with { EntryId = entryId };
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
                File.WriteAllLines(_path, Times.Select(pair => $"{pair.Key.CircleId} {pair.Key.PeerId} {pair.Value.At:O} {pair.Value.EntryId}"));
            }
            catch (Exception e) when (e is IOException or UnauthorizedAccessException)
            {
                LogFailed(logger, "save", e.Message);
            }
        }
    }

    private Dictionary<(string CircleId, string PeerId), LastSync> Load()
    {
        var times = new Dictionary<(string CircleId, string PeerId), LastSync>();
        try
        {
            foreach (var line in File.Exists(_path) ? File.ReadLines(_path) : [])
            {
                if (line.Split(' ') is [var circle, var peer, var text, var entry])
                {
                    var hasTime = DateTimeOffset.TryParseExact(text, "O", CultureInfo.InvariantCulture, default, out var at);
                    times[(circle, peer)] = new LastSync(hasTime ? at : null, entry);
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

    private readonly record struct LastSync(DateTimeOffset? At, string? EntryId);
}

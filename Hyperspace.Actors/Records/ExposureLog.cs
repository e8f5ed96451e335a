using Google.Protobuf;
using Hyperspace.Actors.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Wire;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Actors.Records;

/// <summary>
/// Tracks the local agents that have read outside text. A reader is an MCP run, a coding agent's session, a token, or the empty string for all other callers.
/// The log is a private record, because an agent's context outlives a restart of the peer. This type is thread-safe.
/// </summary>
public sealed class ExposureLog
{
    /// <summary>The prefix of a reader that is an MCP run.</summary>
    public const string Run = "run/";

    private const string Session = "session/";
    private const string Slot = "exposures";
    private const int MaxEntries = 256;
    private const int MaxReaderLength = 96;

    // The end of an unnamed agent's context is unknown, so a working day is assumed.
    private const int UnnamedHours = 12;

    private readonly Lock _gate = new();
    private readonly RecordExchange _records;
    private readonly TimeProvider _time;
    private readonly ILogger _log;
    private List<(string Reader, long Hour, bool IsCalling)> _sessions = [];

    internal ExposureLog(RecordExchange records, TimeProvider time, ILogger<ExposureLog> log)
    {
        _records = records;
        _time = time;
        _log = log;
    }

    private long Hour => _time.GetUtcNow().ToUnixTimeSeconds() / 3600;

    private List<Exposure> Entries =>
        field ??= [.. _records.FindBySlot(Slot).FirstOrDefault(record => record.Audience.IsPrivate)?.TryParse(Exposures.Parser)?.Items ?? []];

    /// <summary>Records a hook's event. A call does not name its session, so it is attributed to the latest session and to those that call the peer.</summary>
    /// <param name="id">The session's ID.</param>
    /// <param name="isCalling">Whether a call to this peer starts (true) or has ended (false). Null for any other event.</param>
    /// <param name="hasReadWeb">Whether the session reads a web page.</param>
    public void OnSession(string id, bool? isCalling, bool hasReadWeb)
    {
        lock (_gate)
        {
            var reader = Shorten(Session + id);
            var own = (reader, Hour, isCalling ?? _sessions.Exists(session => session.Reader == reader && session.IsCalling));
            _sessions = [.. _sessions.Where(other => other.IsCalling && other.Reader != reader && other.Hour >= Hour - 1).TakeLast(MaxEntries), own];
            Add(hasReadWeb ? [reader] : [], TextOrigin.Web);
        }
    }

    /// <summary>Records that a reader receives outside text.</summary>
    public void Record(string reader, TextOrigin origin)
    {
        lock (_gate)
        {
            Add([Shorten(reader), .. _sessions.Where(session => session.IsCalling).Select(session => session.Reader)], origin);
        }
    }

    /// <summary>Returns the origin of an agent's text. An unnamed caller could be the shell of any agent, so it shares its readings with all of them.</summary>
    public TextOrigin GetOrigin(string reader)
    {
        lock (_gate)
        {
            reader = Shorten(reader);
            return Entries.Where(Applies).Select(entry => entry.Origin).DefaultIfEmpty(TextOrigin.Agent).Max();
        }

        bool Applies(Exposure entry)
        {
            if (entry.Reader.StartsWith(Session, StringComparison.Ordinal))
            {
                return _sessions.Exists(session => session.Reader == entry.Reader && IsRecent(session.Hour));
            }

            if (entry.Reader == reader)
            {
                return reader.StartsWith(Run, StringComparison.Ordinal) || IsRecent(entry.Hour);
            }

            return (entry.Reader.Length == 0 || reader.Length == 0) && IsRecent(entry.Hour);
        }

        bool IsRecent(long hour) => hour >= Hour - UnnamedHours;
    }

    private static string Shorten(string reader) => Common.Truncation.ToBytes(reader, MaxReaderLength);

    private void Add(List<string> readers, TextOrigin origin)
    {
        var added = readers.ConvertAll(reader => new Exposure
        {
            Reader = reader,
            Origin = origin,
            Hour = Hour,
        });
        if (added.Exists(entry => !Entries.Contains(entry)))
        {
            Entries.RemoveAll(entry => entry.Origin == origin && readers.Contains(entry.Reader));
            Entries.AddRange(added);
            Entries.RemoveRange(0, Math.Max(0, Entries.Count - MaxEntries));
            SaveAsync(new Exposures { Items = { Entries } }).LogFailure(_log, "save that an agent has read outside text");
        }
    }

    // The text may have been paid for, so a full disk must not withhold it.
    private async Task SaveAsync(Exposures all)
    {
        var record = _records.Sign(EnvelopeTypes.Exposures, all.ToByteArray(), Audience.Private, Slot);
        if (await _records.PublishAsync(record).ConfigureAwait(false) is { Refusal: { } refusal })
        {
            _log.LogWarning("Failed to save that an agent has read outside text. Restart the agent if you restart the peer. {Reason}", refusal.Message);
        }
    }
}

using System.Text;
using Google.Protobuf;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.Runtime.Persistence;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Wire;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Actors.Network.Records;

/// <summary>
/// Tracks the outside text that each local reader has received, and the repositories in which each coding agent's session has worked.
/// The log is a private record, because an agent's context outlives a restart of the peer. If the record is lost, all coding agents count as
/// exposed for a working day. This type is thread-safe.
/// </summary>
public sealed class ExposureLog
{
    /// <summary>The file with the log's version at the latest change for a coding agent. Without it, a lost log would look like an empty one.</summary>
    internal const string VersionFileName = "exposures-version";

    /// <summary>The maximum number of sessions, and of entries of each kind.</summary>
    internal const int MaxEntries = 256;

    private const string Slot = "exposures";

    // The reader of the entry that replaces lost entries.
    private const string LostReader = "lost/";

    // The end of an unnamed agent's context is unknown, so a working day is assumed.
    private const int UnnamedHours = 12;

    // An agent's own text is never outside text, so the stored format uses this origin for a working tree.
    private const TextOrigin CheckoutMarker = TextOrigin.Agent;

    private static readonly TimeSpan MaxSaveWait = TimeSpan.FromSeconds(2);

    private readonly Lock _gate = new();
    private readonly RecordExchange _records;
    private readonly string _dataDirectory;
    private readonly TimeProvider _time;
    private readonly ILogger _log;
    private readonly List<Session> _sessions = [];

    internal ExposureLog(RecordExchange records, string dataDirectory, TimeProvider time, ILogger<ExposureLog> log)
    {
        _records = records;
        _dataDirectory = dataDirectory;
        _time = time;
        _log = log;
    }

    private long Hour => _time.GetUtcNow().ToUnixTimeSeconds() / 3600;

    private string VersionPath => Path.Combine(_dataDirectory, VersionFileName);

    private List<Exposure> Entries => field ??= Load();

    /// <summary>Records a hook's event. A call to the peer does not name its session, so it is attributed to the sessions that are calling.</summary>
    /// <param name="session">The session.</param>
    /// <param name="call">The event's effect on the session's call to this peer.</param>
    /// <param name="hasReadWeb">Whether the session reads a web page.</param>
    /// <param name="checkouts">The working trees of the session's folder and then of the event's folders. Null means no repository.</param>
    public void OnSession(LocalReader session, PeerCallChange call, bool hasReadWeb, IReadOnlyList<string?> checkouts)
    {
        lock (_gate)
        {
            var known = _sessions.Find(other => other.Reader.Id == session.Id) ?? new Session(session, checkouts[0], Hour, IsCalling: false);
            var isCalling = call == PeerCallChange.None ? known.IsCalling : call == PeerCallChange.Started;
            _sessions.Remove(known);
            _sessions.Add(known with { Hour = Hour, IsCalling = isCalling });
            _sessions.RemoveRange(0, Math.Max(0, _sessions.Count - MaxEntries));
            MarkActive(session);
            if (hasReadWeb)
            {
                _ = AddAsync([CreateEntry(session.Id, TextOrigin.Web, known.Reader.Folder)]);
            }

            // Most sessions never leave their repository, and their hooks must not wait for the disk.
            if (checkouts.Any(checkout => checkout is not null && checkout != known.Checkout))
            {
                _ = AddAsync([.. checkouts.Append(known.Checkout).OfType<string>().Select(checkout => CreateEntry(session.Id, CheckoutMarker, checkout))]);
            }
        }
    }

    /// <summary>Makes a reader's entries the last to be evicted. The new order is saved with the next entry.</summary>
    public void MarkActive(LocalReader reader)
    {
        lock (_gate)
        {
            var own = Entries.FindAll(BelongsToReader);
            Entries.RemoveAll(BelongsToReader);
            Entries.AddRange(own);
        }

        bool BelongsToReader(Exposure entry) => entry.Reader == reader.Id && (reader.Id != LocalReader.ShellId || entry.Folder == reader.Folder);
    }

    /// <summary>Records that a reader receives outside text.</summary>
    /// <returns>A task that completes when a new entry is saved, or after <see cref="MaxSaveWait"/>. A failed save does not fail it.</returns>
    public Task RecordAsync(LocalReader reader, TextOrigin origin)
    {
        lock (_gate)
        {
            var sessions = FindCalling(reader);
            var own = CreateEntry(reader.Id, origin, reader.Folder);
            own.HasSession = reader.Folder.Length > 0 && sessions.Exists(session => reader.IsNear(session.Reader.Folder));
            return AddAsync([own, .. sessions.Select(session => CreateEntry(session.Reader.Id, origin, session.Reader.Folder))]);
        }
    }

    /// <summary>Returns the origin of a reader's text.</summary>
    public TextOrigin GetOrigin(LocalReader reader) => FindOrigin(reader, includesOwn: true);

    /// <summary>Returns the origin that a reader has only because it may belong to a coding agent.</summary>
    public TextOrigin GetInheritedOrigin(LocalReader reader) => FindOrigin(reader, includesOwn: false);

    /// <summary>Returns the working trees of the sessions to which a reader may belong.</summary>
    public IReadOnlyList<string> GetCheckouts(LocalReader reader)
    {
        lock (_gate)
        {
            var sessions = FindSessions(reader);
            var entered = sessions.SelectMany(id => Entries.Where(entry => IsCheckout(entry) && entry.Reader == id)).Select(entry => entry.Folder);
            var started = _sessions.Where(session => sessions.Contains(session.Reader.Id)).Select(session => session.Checkout);
            return [.. started.OfType<string>().Union(entered)];
        }
    }

    private static bool IsCheckout(Exposure entry) => entry.Origin == CheckoutMarker;

    private static bool IsRun(Exposure entry) => entry.Reader.StartsWith(LocalReader.RunPrefix, StringComparison.Ordinal);

    private static bool IsClient(Exposure entry) => entry.Reader.StartsWith(LocalReader.ClientPrefix, StringComparison.Ordinal);

    private static bool IsSessionReading(Exposure entry) => !IsCheckout(entry) && entry.Reader.StartsWith(LocalReader.SessionPrefix, StringComparison.Ordinal);

    private static bool IsLoss(Exposure entry) => entry.Reader == LostReader;

    private static bool MayAffectAgents(Exposure entry) => !IsClient(entry) && entry.Reader != LocalReader.ScriptId;

    // The fixed width lets versions be compared as strings.
    private static string GetVersion(SignedEnvelope record) => $"{record.Time.WallMs:x16}{record.Time.Counter:x8}";

    private static List<Exposure>? TryParse(SignedEnvelope record)
    {
        try
        {
            return [.. Exposures.Parser.ParseFrom(record.Payload.Span).Items];
        }
        catch (InvalidProtocolBufferException)
        {
            return null;
        }
    }

    private List<Exposure> Load()
    {
        var expected = File.Exists(VersionPath) ? File.ReadAllText(VersionPath) : null;

        // A salvaged file can contain earlier versions, with or without the latest.
        var versions = _records.FindBySlot(Slot).Where(record => record.Type == EnvelopeTypes.Exposures && record.Audience.IsPrivate);
        if (versions.MaxBy(record => record.Time) is not { } stored)
        {
            return expected is null ? [] : RecordLoss([]);
        }

        var entries = TryParse(stored);
        if (entries is null || string.CompareOrdinal(GetVersion(stored), expected) < 0)
        {
            return RecordLoss(entries ?? []);
        }

        // The log comes from an earlier build, a backup or another process of the cluster.
        if (expected is null && entries.Exists(MayAffectAgents))
        {
            WriteVersion(stored);
        }

        return entries;
    }

    private List<Exposure> RecordLoss(List<Exposure> remaining)
    {
        var notice =
            "The log of the outside text that coding agents have read was lost. "
            + $"For about {UnnamedHours} hours, their new lessons and notes are held as if they had read a stranger's text. "
            + "Start new agent sessions, and review the held text with 'hyperspace lessons pending'.";
        _log.LogWarning("{Notice}", notice);
        TryWrite(DataNotices.FileName, () => DataNotices.Add(_dataDirectory, notice));

        List<Exposure> entries = [.. remaining, CreateEntry(LostReader, TextOrigin.Stranger)];
        SaveAsync(entries, affectsAgents: true).LogFailure(_log, "save that the log of outside text was lost");
        return entries;
    }

    private TextOrigin FindOrigin(LocalReader reader, bool includesOwn)
    {
        lock (_gate)
        {
            var sessions = FindSessions(reader);
            var isAgent = !reader.IsIsolated && (reader.Id != LocalReader.ScriptId || sessions.Count > 0);
            if (isAgent && Entries.Exists(entry => IsLoss(entry) && IsRecent(entry.Hour)))
            {
                return TextOrigin.Stranger;
            }

            var readings = Entries.Where(entry => sessions.Contains(entry.Reader) || MayBeSameAgent(entry, reader) || (includesOwn && IsOwn(entry, reader)));

            // The least trusted reading decides. origin.proto orders the values: Agent < Web < Stranger.
            return readings.Select(entry => entry.Origin).DefaultIfEmpty(TextOrigin.Agent).Max();
        }
    }

    // All agents' shells have the same ID, so only a session or a folder tells them apart.
    private bool IsOwn(Exposure entry, LocalReader reader)
    {
        if (entry.Reader != reader.Id || reader.Id == LocalReader.ShellId)
        {
            return false;
        }

        return IsRun(entry) || IsClient(entry) || (IsRecent(entry.Hour) && reader.IsNear(entry.Folder));
    }

    // Without hooks, only the folder links an agent's shell to its MCP run.
    private bool MayBeSameAgent(Exposure entry, LocalReader reader)
    {
        if (reader.IsIsolated || entry.HasSession || !IsRecent(entry.Hour) || !reader.IsNear(entry.Folder))
        {
            return false;
        }

        if (entry.Reader == LocalReader.ShellId)
        {
            return true;
        }

        // A restarted MCP server has a new run ID, but the same folder.
        var mayBeRestart = reader.Folder.Length > 0 && reader.Folder == entry.Folder;
        return IsRun(entry) && (mayBeRestart || reader.Id is LocalReader.ShellId or LocalReader.ScriptId);
    }

    private bool IsRecent(long hour) => hour >= Hour - UnnamedHours;

    // A shell can leave its session's folder, so a distant session counts if no near one is calling.
    private List<Session> FindCalling(LocalReader reader)
    {
        var calling = _sessions.FindAll(session => !reader.IsIsolated && session.IsCalling && session.Hour >= Hour - 1);
        var near = calling.FindAll(session => reader.IsNear(session.Reader.Folder));
        return near.Count == 0 && reader.Id == LocalReader.ShellId ? calling : near;
    }

    // A hook can miss a call, such as one inside a script, so a coding agent may also be the latest session in its folder.
    private List<string> FindSessions(LocalReader reader)
    {
        var sessions = FindCalling(reader).ConvertAll(session => session.Reader.Id);
        if (!reader.IsIsolated && reader.Id != LocalReader.ScriptId)
        {
            // After a restart, only its stored readings identify a session until the next hook.
            var stored = Entries.Where(entry => IsSessionReading(entry) && entry.Folder.Length > 0 && IsRecent(entry.Hour) && reader.IsNear(entry.Folder));
            var live = _sessions.Where(session => IsRecent(session.Hour) && reader.IsNear(session.Reader.Folder));
            sessions.AddRange(stored.Select(entry => entry.Reader).Concat(live.Select(session => session.Reader.Id)).TakeLast(1));
        }

        return sessions;
    }

    private Exposure CreateEntry(string reader, TextOrigin origin, string folder = "") =>
        new()
        {
            Reader = reader,
            Origin = origin,
            Folder = folder,
            Hour = Hour,
        };

    private Task AddAsync(List<Exposure> added)
    {
        if (added.TrueForAll(entry => Entries.Contains(entry)))
        {
            return Task.CompletedTask;
        }

        // Each group has its own limit, so that many short-lived clients, scripts or checkouts cannot erase an agent's reading.
        var newestFirst = Entries.Concat(added).Reverse().DistinctBy(entry => (entry.Reader, entry.Origin, entry.Folder, entry.HasSession));
        var groups = newestFirst.GroupBy(entry => (IsClient(entry), MayAffectAgents(entry), IsCheckout(entry), IsLoss(entry)));
        var kept = groups.SelectMany(group => group.Take(MaxEntries)).Reverse().ToList();
        Entries.Clear();
        Entries.AddRange(kept);
        var saving = SaveAsync(Entries, added.Exists(MayAffectAgents));
        saving.LogFailure(_log, "save that an agent has read outside text");
        return WaitForSaveAsync(saving);
    }

    // The text may have been paid for, so a full disk or a slow database must not withhold it.
    private async Task WaitForSaveAsync(Task saving) => await saving.WaitAsync(MaxSaveWait, _time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

    private async Task SaveAsync(List<Exposure> entries, bool affectsAgents)
    {
        var all = new Exposures { Items = { entries } };
        var record = _records.Sign(EnvelopeTypes.Exposures, all.ToByteArray(), Audience.Private, Slot);
        var publishing = _records.PublishAsync(record);
        if (affectsAgents)
        {
            // The version follows the local write, so that a crash between them is not a loss. A failed write still counts as a loss after a restart.
            WriteVersion(record);
        }

        if (await publishing.ConfigureAwait(false) is { Refusal: { } refusal })
        {
            _log.LogWarning("Failed to save that an agent has read outside text. Restart the agent if you restart the peer. {Reason}", refusal.Message);
        }
    }

    private void WriteVersion(SignedEnvelope record) =>
        TryWrite(VersionFileName, () => PrivateFiles.Write(VersionPath, Encoding.UTF8.GetBytes(GetVersion(record))));

    private void TryWrite(string fileName, Action write)
    {
        try
        {
            write();
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            _log.LogWarning("Failed to write {File}. Check the disk. {Reason}", fileName, e.Message);
        }
    }

    private sealed record Session(LocalReader Reader, string? Checkout, long Hour, bool IsCalling);
}

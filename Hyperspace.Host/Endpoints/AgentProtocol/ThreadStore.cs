using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Configuration;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Host.Endpoints.AgentProtocol;

/// <summary>What is kept of a thread. What its runs said is read from their tasks.</summary>
/// <param name="Id">A UUID; A2A has it as the id of a conversation.</param>
/// <param name="CreatedAt">When it was created.</param>
/// <param name="UpdatedAt">When something last happened in it.</param>
/// <param name="Metadata">The client's own.</param>
/// <param name="WrittenAt">When a client last wrote its state: runs that ended before are in that.</param>
/// <param name="Messages">Its messages then.</param>
/// <param name="Values">Its data then.</param>
internal sealed record StoredThread(
    string Id,
    DateTimeOffset CreatedAt,
    DateTimeOffset UpdatedAt,
    JsonObject Metadata,
    DateTimeOffset WrittenAt,
    IReadOnlyList<ChatMessage> Messages,
    IReadOnlyDictionary<string, string> Values
)
{
    /// <summary>The state that a client wrote.</summary>
    public ThreadState State => new([.. Messages], ThreadState.Empty.Values.AddRange(Values));
}

/// <summary>The threads of a data directory, a file each.</summary>
internal sealed partial class ThreadStore
{
    private const string Extension = ".json";
    private readonly Lock _gate = new();
    private readonly TimeProvider _time;
    private readonly ILogger<ThreadStore> _log;
    private readonly string _folder;
    private readonly string _deletedFile;
    private readonly Dictionary<string, StoredThread> _threads;
    private readonly List<string> _deletedRuns;

    /// <summary>Reads the threads of a data directory.</summary>
    public ThreadStore(PeerOptions options, TimeProvider time, ILogger<ThreadStore> log)
    {
        (_time, _log) = (time, log);
        _folder = Directory.CreateDirectory(Path.Combine(options.DataDirectory, "threads")).FullName;
        _deletedFile = Path.Combine(_folder, "deleted-runs");
        _threads = Directory
            .EnumerateFiles(_folder, "*" + Extension)
            .Select(Read)
            .OfType<StoredThread>()
            .ToDictionary(thread => thread.Id, StringComparer.Ordinal);
        _deletedRuns = File.Exists(_deletedFile) ? [.. File.ReadAllLines(_deletedFile)] : [];
    }

    /// <summary>All threads, the ones that something happened in last first.</summary>
    public IReadOnlyList<StoredThread> All
    {
        get
        {
            lock (_gate)
            {
                return [.. _threads.Values.OrderByDescending(t => t.UpdatedAt)];
            }
        }
    }

    /// <summary>A thread; null when there is none of that id.</summary>
    public StoredThread? Find(string id)
    {
        lock (_gate)
        {
            return _threads.GetValueOrDefault(id);
        }
    }

    /// <summary>Creates a thread.</summary>
    /// <param name="id">A UUID; null: a new one.</param>
    /// <param name="metadata">The client's own.</param>
    /// <param name="state">Its initial state.</param>
    /// <exception cref="ProtocolException">The id is none, or in use; or it is too large.</exception>
    public StoredThread Create(string? id, JsonObject metadata, ThreadState state)
    {
        var now = _time.GetUtcNow();
        if (id is not null && !Guid.TryParseExact(id, "D", out _))
        {
            throw ProtocolException.Invalid($"'{id}' is no id of a thread; give a UUID, or none.");
        }

        lock (_gate)
        {
            id = (id ?? Guid.CreateVersion7().ToString()).ToLowerInvariant();
            return _threads.ContainsKey(id)
                ? throw ProtocolException.Conflict($"There is a thread '{id}' already; \"if_exists\":\"do_nothing\" gives it.")
                : Save(new StoredThread(id, now, now, metadata, now, state.Messages, state.Values));
        }
    }

    /// <summary>Changes a thread; the time is noted.</summary>
    /// <exception cref="ProtocolException">There is none of that id, or it becomes too large.</exception>
    public StoredThread Change(string id, Func<StoredThread, DateTimeOffset, StoredThread> change)
    {
        lock (_gate)
        {
            var now = _time.GetUtcNow();
            return _threads.TryGetValue(id, out var thread) ? Save(change(thread, now) with { UpdatedAt = now }) : throw Missing(id);
        }
    }

    /// <summary>Forgets a thread.</summary>
    public void Remove(string id)
    {
        lock (_gate)
        {
            if (_threads.Remove(id))
            {
                File.Delete(FileOf(id));
            }
        }
    }

    /// <summary>Shows a run no more.</summary>
    public void HideRun(string runId)
    {
        lock (_gate)
        {
            _deletedRuns.Add(runId);
            _deletedRuns.RemoveRange(0, Math.Max(0, _deletedRuns.Count - ThreadLimits.DeletedRuns));
            PrivateFiles.Write(_deletedFile, System.Text.Encoding.ASCII.GetBytes(string.Join('\n', _deletedRuns)));
        }
    }

    /// <summary>Whether a run was deleted.</summary>
    public bool IsHidden(string runId)
    {
        lock (_gate)
        {
            return _deletedRuns.Contains(runId);
        }
    }

    /// <summary>That there is no such thread.</summary>
    public static ProtocolException Missing(string id) =>
        ProtocolException.NotFound($"There is no thread '{id}'; POST /threads creates one, or send \"if_not_exists\":\"create\" with the run.");

    private StoredThread? Read(string file)
    {
        try
        {
            return JsonSerializer.Deserialize<StoredThread>(File.ReadAllBytes(file));
        }
        catch (JsonException e)
        {
            LogUnreadable(file, e.Message);
            return null;
        }
    }

    private StoredThread Save(StoredThread thread)
    {
        var bytes = JsonSerializer.SerializeToUtf8Bytes(thread);
        if (bytes.Length > ThreadLimits.ThreadBytes)
        {
            throw ProtocolException.Invalid($"What is written into a thread has at most {ThreadLimits.ThreadBytes} bytes; put the rest into the store.");
        }

        PrivateFiles.Write(FileOf(thread.Id), bytes);
        _threads[thread.Id] = thread;
        if (_threads.Count > ThreadLimits.Threads)
        {
            var oldest = _threads.Values.MinBy(t => t.UpdatedAt)!.Id;
            _threads.Remove(oldest);
            File.Delete(FileOf(oldest));
        }

        return thread;
    }

    private string FileOf(string id) => Path.Combine(_folder, id + Extension);

    [LoggerMessage(LogLevel.Warning, "The thread in {File} is passed over, as it can't be read: {Reason}")]
    private partial void LogUnreadable(string file, string reason);
}

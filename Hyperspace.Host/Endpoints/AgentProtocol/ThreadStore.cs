using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Persistence;
using Hyperspace.Host.Api.JsonRpc;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Host.Endpoints.AgentProtocol;

/// <summary>
/// The persisted data of an Agent Protocol thread. It does not include the messages produced by runs, which are read from the tasks that executed those runs.
/// </summary>
/// <param name="Id">The thread's UUID, which is also its A2A context id.</param>
/// <param name="CreatedAt">The time when the thread was created.</param>
/// <param name="UpdatedAt">The time when the thread was last updated.</param>
/// <param name="Metadata">The client-defined metadata.</param>
/// <param name="WrittenAt">The time when a client last wrote the thread's state. That state includes all runs that ended earlier.</param>
/// <param name="Messages">The thread's messages as of the last client write.</param>
/// <param name="Values">The thread's values as of the last client write.</param>
/// <param name="Answers">The answered questions of the thread's runs, oldest first, or null if there are none.</param>
internal sealed record StoredThread(
    string Id,
    DateTimeOffset CreatedAt,
    DateTimeOffset UpdatedAt,
    JsonObject Metadata,
    DateTimeOffset WrittenAt,
    IReadOnlyList<ChatMessage> Messages,
    IReadOnlyDictionary<string, string> Values,
    IReadOnlyList<ThreadAnswer>? Answers = null
)
{
    /// <summary>The audience of the scope in which the thread was created. Only that scope can see the thread.</summary>
    public string Owner { get; init; } = PeerDirectoryExtensions.PrivateName;

    /// <inheritdoc cref="Contracts.Circles.ProjectScope.Tenant"/>
    public string? Tenant { get; init; }

    /// <summary>The thread's messages and data as a client last wrote them.</summary>
    [JsonIgnore]
    public ThreadState State => new([.. Messages], ThreadState.Empty.Values.AddRange(Values), Answers ?? []);
}

/// <summary>Stores Agent Protocol threads, one small file per thread. No thread stays in memory.</summary>
internal sealed partial class ThreadStore
{
    private const string FolderName = "threads";
    private const string Extension = ".json";
    private const string DeletedRunsFile = FolderName + "/deleted-runs";
    private readonly Lock _gate = new();
    private readonly IPeerDirectory _directory;
    private readonly TimeProvider _time;
    private readonly ILogger<ThreadStore> _log;
    private readonly SmallFiles _files;
    private readonly List<string> _deletedRuns;

    /// <summary>Loads the IDs of the deleted runs.</summary>
    public ThreadStore(PeerOptions options, IPeerDirectory directory, TimeProvider time, ILogger<ThreadStore> log)
    {
        _directory = directory;
        _time = time;
        _log = log;
        _files = new SmallFiles(options.DataDirectory, options.Database);
        _deletedRuns = [.. Encoding.ASCII.GetString(_files.Read(DeletedRunsFile) ?? []).Split(['\r', '\n'], StringSplitOptions.RemoveEmptyEntries)];
    }

    /// <summary>Lists the threads folder as part of the data directory.</summary>
    public static StoreManifest Manifest => new(new DataFile(FolderName, DataFileUses.Backup | DataFileUses.Failover, DataFileKind.Folder));

    /// <summary>Returns the matching threads of the request's scope, most recently updated first. Only their IDs are held while they are enumerated.</summary>
    public IEnumerable<StoredThread> Search(Func<StoredThread, bool> matches)
    {
        var found = ReadAll().Where(IsInScope).Where(matches).Select(thread => (thread.Id, thread.UpdatedAt)).ToList();
        return found.OrderByDescending(thread => thread.UpdatedAt).Select(thread => thread.Id).Distinct().Select(Find).OfType<StoredThread>();
    }

    /// <summary>Returns the thread with the given id, or null if it does not exist.</summary>
    public StoredThread? Find(string id) => Read(id) is { } thread && IsInScope(thread) ? thread : null;

    /// <summary>Reads the threads of all scopes as they are enumerated.</summary>
    public IEnumerable<StoredThread> ReadAll() =>
        _files
            .ReadAll(FolderName)
            .Where(file => file.Name.EndsWith(Extension, StringComparison.Ordinal))
            .Select(file => Parse(file.Name, file.Content))
            .OfType<StoredThread>();

    /// <summary>Deletes a thread of any scope, unless it has changed since it was read.</summary>
    public void Expire(StoredThread thread)
    {
        lock (_gate)
        {
            if (Read(thread.Id)?.UpdatedAt == thread.UpdatedAt)
            {
                _files.Delete(GetFilePath(thread.Id));
            }
        }
    }

    /// <summary>Creates a thread.</summary>
    /// <param name="id">The thread's UUID, or null to generate one.</param>
    /// <param name="metadata">The client-defined metadata.</param>
    /// <param name="state">The thread's initial state.</param>
    /// <exception cref="AgentProtocolException">The id is invalid or already in use, or the thread is too large.</exception>
    public StoredThread Create(string? id, JsonObject metadata, ThreadState state)
    {
        var now = _time.GetUtcNow();
        if (id is not null && !Guid.TryParseExact(id, "D", out _))
        {
            throw AgentProtocolException.Invalid($"Invalid thread id '{id}': expected a UUID. Omit the id to generate one.");
        }

        lock (_gate)
        {
            id = (id ?? Guid.CreateVersion7().ToString()).ToLowerInvariant();
            if (Read(id) is not null)
            {
                throw AgentProtocolException.Conflict($"Thread '{id}' already exists. Pass \"if_exists\":\"do_nothing\" to get the existing thread.");
            }

            var scope = _directory.GetRequestScope();
            return Save(new StoredThread(id, now, now, metadata, now, state.Messages, state.Values) { Owner = scope.Audience.Value, Tenant = scope.Tenant });
        }
    }

    /// <summary>Applies a change to a thread and sets its update time.</summary>
    /// <exception cref="AgentProtocolException">The thread does not exist, or the change makes it too large.</exception>
    public StoredThread Update(string id, Func<StoredThread, DateTimeOffset, StoredThread> change)
    {
        lock (_gate)
        {
            var now = _time.GetUtcNow();
            if (Find(id) is not { } thread)
            {
                throw CreateNotFoundError(id);
            }

            return Save(change(thread, now) with { UpdatedAt = now });
        }
    }

    /// <summary>Deletes a thread.</summary>
    public void Remove(string id)
    {
        lock (_gate)
        {
            if (Find(id) is not null)
            {
                _files.Delete(GetFilePath(id));
            }
        }
    }

    /// <summary>Marks a run as deleted so that clients no longer see it.</summary>
    public void HideRun(string runId)
    {
        lock (_gate)
        {
            _deletedRuns.Add(runId);
            _deletedRuns.RemoveRange(0, Math.Max(0, _deletedRuns.Count - ThreadLimits.MaxDeletedRuns));
            _files.Write(DeletedRunsFile, Encoding.ASCII.GetBytes(string.Join('\n', _deletedRuns)));
        }
    }

    /// <summary>Returns whether a run was deleted.</summary>
    public bool IsHidden(string runId)
    {
        lock (_gate)
        {
            return _deletedRuns.Contains(runId);
        }
    }

    /// <summary>Creates the error for a thread that does not exist.</summary>
    public static AgentProtocolException CreateNotFoundError(string id) =>
        AgentProtocolException.NotFound($"Thread '{id}' not found. Create it with POST /threads, or pass \"if_not_exists\":\"create\" with the run.");

    private bool IsInScope(StoredThread thread) => _directory.GetRequestScope() is var scope && scope.Includes(new(thread.Owner)) && scope.Owns(thread.Tenant);

    // The ID becomes a path, and some file systems ignore its case.
    private StoredThread? Read(string id) =>
        Guid.TryParseExact(id, "D", out var uuid) && id == uuid.ToString() && _files.Read(GetFilePath(id)) is { } json ? Parse(GetFilePath(id), json) : null;

    private StoredThread? Parse(string file, byte[] json)
    {
        try
        {
            return JsonSerializer.Deserialize<StoredThread>(json);
        }
        catch (JsonException e)
        {
            LogUnreadable(_files.Describe(file), e.Message);
            return null;
        }
    }

    private StoredThread Save(StoredThread thread)
    {
        var bytes = JsonSerializer.SerializeToUtf8Bytes(thread);
        while (bytes.Length > ThreadLimits.MaxThreadBytes && thread.Answers is { Count: > 1 } answers)
        {
            // Evict the oldest answers, so that a long conversation can still be answered.
            thread = thread with { Answers = [.. answers.Skip(answers.Count / 2)] };
            bytes = JsonSerializer.SerializeToUtf8Bytes(thread);
        }

        if (bytes.Length > ThreadLimits.MaxThreadBytes)
        {
            throw AgentProtocolException.Invalid(
                $"The thread's data is {bytes.Length} bytes; the maximum is {ThreadLimits.MaxThreadBytes}. "
                    + $"Put large data in the key-value store (/store/items) instead."
            );
        }

        _files.Write(GetFilePath(thread.Id), bytes);
        return thread;
    }

    private static string GetFilePath(string id) => $"{FolderName}/{id}{Extension}";

    [LoggerMessage(LogLevel.Warning, "Skipping unreadable thread file {File}: {Reason}")]
    private partial void LogUnreadable(string file, string reason);
}

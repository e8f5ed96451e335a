using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Persistence.Sqlite;
using Microsoft.Data.Sqlite;

namespace Hyperspace.Actors.Learning.Trajectories;

/// <summary>
/// Writes runs to the SQLite store in transactions. Eviction happens once per batch instead of on every insert, so the storage limits may be exceeded slightly.
/// This type is not thread-safe.
/// </summary>
internal sealed partial class TrajectoryStoreWriter : IDisposable
{
    private const int MaxCachedAuthors = 16_384;

    private readonly SqliteConnection _file;
    private readonly string _self;
    private readonly ExperienceLimits _limits;
    private readonly Func<string, bool>? _isTrusted;
    private readonly SqliteCommand _insert;
    private readonly SqliteCommand _insertEnvelope;
    private readonly Dictionary<string, long> _taskTypes = new(StringComparer.Ordinal);
    private readonly Dictionary<string, long> _authors = new(StringComparer.Ordinal);
    private readonly Dictionary<(long TaskType, bool Own), Usage> _usage = [];
    private readonly SqliteEraser _eraser;
    private SqliteTransaction? _transaction;
    private bool _hasRetractions;
    private bool _isUsageLoaded;
    private bool _addedBodies;
    private int _newAuthors;

    public TrajectoryStoreWriter(SqliteConnection file, string self, ExperienceLimits limits, Func<string, bool>? isTrusted, Func<string, bool>? isStranger)
    {
        _isStranger = isStranger;
        _file = file;
        _eraser = new SqliteEraser(file.DataSource);
        _self = self;
        _limits = limits;
        _isTrusted = isTrusted;
        _insert = file.Command(
            """
            INSERT OR IGNORE INTO runs VALUES (
              $type, $id, $author, $own, $goal, $shape, $reward, $wall, $counter, $pool, $size, (SELECT coalesce(max(place), 0) + 1 FROM envelopes), $body)
            """
        );
        foreach (
            var name in (ReadOnlySpan<string>)["$type", "$id", "$author", "$own", "$goal", "$shape", "$reward", "$wall", "$counter", "$pool", "$size", "$body"]
        )
        {
            _insert.Parameters.Add(new SqliteParameter { ParameterName = name });
        }

        _insertEnvelope = file.Command("INSERT INTO envelopes (bytes) VALUES ($bytes)");
        _insertEnvelope.Parameters.Add(new SqliteParameter { ParameterName = "$bytes" });
        _perTaskTypeLimit = limits.MaxRecordsPerTaskType;
        LoadUsage();
        DeleteUnusedAuthors();
    }

    private sealed record Usage(long Records, long Bytes, long AddedSinceEviction);

    /// <summary>Begins a transaction.</summary>
    public void Begin()
    {
        if (!_isUsageLoaded)
        {
            LoadUsage();
        }

        _transaction = _insert.Transaction = _insertEnvelope.Transaction = _file.BeginTransaction();
    }

    /// <summary>Evicts data that exceeds the limits, then commits the transaction.</summary>
    public void Commit()
    {
        foreach (var ((taskType, isLocal), usage) in _usage.ToList())
        {
            var slack = Math.Max(1, Math.Min(isLocal ? _limits.MaxRecordsPerTaskType : _perTaskTypeLimit, _limits.MaxRecordsPerAuthor) / 16);
            if (usage.AddedSinceEviction >= slack)
            {
                Evict(taskType, isLocal);
            }
        }

        EnforceGlobalLimit();
        EvictBodies();
        if (_newAuthors >= _limits.MaxRecordsPerTaskType)
        {
            DeleteUnusedAuthors();
        }

        _transaction!.Commit();
        if (_hasRetractions)
        {
            _hasRetractions = false;
            _eraser.Request();
        }

        ClearTransaction();
    }

    /// <summary>Discards all changes since <see cref="Begin"/>. The next transaction reloads the counts of stored runs and bytes from the file.</summary>
    public void RollBack()
    {
        _isUsageLoaded = false;
        _strangerBytes = null;
        _taskTypes.Clear();
        _authors.Clear();
        var transaction = _transaction;
        ClearTransaction();
        transaction?.Dispose();
    }

    /// <summary>Adds a run, an outline or a retraction. Returns false if the record already exists or was retracted.</summary>
    public bool Add(string taskType, SignedEnvelope envelope, StoredTrajectory run, RunBody? body)
    {
        var type = GetOrAddNumber("task_types", _taskTypes, taskType);
        var isLocal = run.Author == _self;
        var author = GetOrAddNumber("authors", _authors, run.Author);
        if (IsRetracted(type, run.Id, author))
        {
            return false;
        }

        var values = _insert.Parameters;
        values["$type"].Value = type;
        values["$id"].Value = Convert.FromHexString(run.Id);
        values["$author"].Value = author;
        values["$own"].Value = isLocal ? 1 : 0;
        values["$goal"].Value = Convert.FromHexString(run.Retracts ?? run.Goal);
        values["$shape"].Value = Convert.FromHexString(run.Shape);

        // The column decides the order of eviction: outlines go first, and retractions last.
        values["$reward"].Value = run.Pool switch
        {
            RunPool.Outlines => -1.0,
            RunPool.Retractions => 2.0,
            _ => run.Reward,
        };
        values["$wall"].Value = (long)run.Time.WallMs;
        values["$counter"].Value = (long)run.Time.Counter;
        values["$pool"].Value = (int)run.Pool;
        values["$size"].Value = run.Size;
        values["$body"].Value = run.BodyHash is { } hash ? Convert.FromHexString(hash) : DBNull.Value;
        if (_insert.ExecuteNonQuery() == 0)
        {
            return false;
        }

        _insertEnvelope.Parameters[0].Value = envelope.Bytes.ToArray();
        _insertEnvelope.ExecuteNonQuery();
        var usage = _usage.GetValueOrDefault((type, isLocal)) ?? new Usage(0, 0, 0);
        _usage[(type, isLocal)] = new Usage(usage.Records + 1, usage.Bytes + run.Size, usage.AddedSinceEviction + 1);
        if (body is not null)
        {
            AddBody(body);
        }

        if (run.Retracts is { } retracted)
        {
            DeleteRetracted(type, retracted, author, isLocal);
        }

        if (envelope.Audience.IsPublic)
        {
            MarkPublic(type, run);
        }

        return true;
    }

    /// <summary>
    /// Adds a local run, and marks it as unfinished until its outcome has been processed for learning. Returns false if the run already exists.
    /// </summary>
    public bool Record(string taskType, SignedEnvelope envelope, StoredTrajectory run, RunOrigin origin, RunBody? body)
    {
        if (!Add(taskType, envelope, run, body))
        {
            return false;
        }

        using var unfinished = Command(
            "INSERT INTO unfinished (task_type, id, context, session) VALUES ($type, $id, $context, $session)",
            ("$type", GetOrAddNumber("task_types", _taskTypes, taskType)),
            ("$id", Convert.FromHexString(run.Id)),
            ("$context", (object?)origin.ContextId ?? DBNull.Value),
            ("$session", (object?)origin.SessionId?.Value ?? DBNull.Value)
        );
        unfinished.ExecuteNonQuery();
        if (run.Tries > 0)
        {
            SaveAttempts(GetOrAddNumber("task_types", _taskTypes, taskType), run);
        }

        return true;
    }

    /// <summary>Records that a local run's outcome has been fully processed for learning. Returns false if the run was not marked as unfinished.</summary>
    public bool Finish(string taskType, string id)
    {
        using var finish = Command(
            "DELETE FROM unfinished WHERE task_type = $type AND id = $id",
            ("$type", GetOrAddNumber("task_types", _taskTypes, taskType)),
            ("$id", Convert.FromHexString(id))
        );
        return finish.ExecuteNonQuery() > 0;
    }

    /// <summary>Adds the full content of a large run whose truncated copy is already stored. Returns false if no trusted run refers to that content.</summary>
    public bool AddBody(RunBody body)
    {
        var hash = Convert.FromHexString(body.Hash);
        using var owner = Command("SELECT name FROM runs JOIN authors ON number = author WHERE body = $hash ORDER BY own DESC", ("$hash", hash));
        if (owner.ExecuteScalar() is not string author || _isStranger?.Invoke(author) == true)
        {
            return false;
        }

        using var add = Command(
            "INSERT OR IGNORE INTO bodies (hash, own, bytes) VALUES ($hash, $own, $bytes)",
            ("$hash", hash),
            ("$own", author == _self ? 1 : 0),
            ("$bytes", body.Bytes.ToArray())
        );
        _addedBodies |= add.ExecuteNonQuery() > 0;
        return true;
    }

    public void Dispose()
    {
        _eraser.Dispose();
        _insert.Dispose();
        _insertEnvelope.Dispose();
        _file.Dispose();
    }

    private bool IsRetracted(long taskType, string id, long author)
    {
        using var find = Command(
            $"SELECT 1 FROM runs INDEXED BY retractions WHERE task_type = $type AND goal = $id AND author = $author AND pool = {(int)RunPool.Retractions}",
            ("$type", taskType),
            ("$id", Convert.FromHexString(id)),
            ("$author", author)
        );
        return find.ExecuteScalar() is not null;
    }

    private void DeleteRetracted(long taskType, string id, long author, bool isLocal)
    {
        using var find = Command(
            $"SELECT id, place, body, size FROM runs WHERE task_type = $type AND id = $id AND author = $author AND pool <> {(int)RunPool.Retractions}",
            ("$type", taskType),
            ("$id", Convert.FromHexString(id)),
            ("$author", author)
        );
        var rows = ReadRows(find);
        _hasRetractions |= rows.Count > 0;
        Delete(taskType, isLocal, rows);
    }

    private void ClearTransaction()
    {
        _transaction = _insert.Transaction = _insertEnvelope.Transaction = null;
        _addedBodies = false;
    }

    private void LoadUsage()
    {
        _usage.Clear();
        using var count = Command("SELECT task_type, own, count(*), sum(size) FROM runs GROUP BY task_type, own");
        using var rows = count.ExecuteReader();
        while (rows.Read())
        {
            _usage[(rows.GetInt64(0), rows.GetInt64(1) != 0)] = new Usage(rows.GetInt64(2), rows.GetInt64(3), 0);
        }

        _isUsageLoaded = true;
    }

    private long GetOrAddNumber(string table, Dictionary<string, long> cache, string name)
    {
        if (cache.TryGetValue(name, out var number))
        {
            return number;
        }

        using var find = Command($"INSERT OR IGNORE INTO {table} (name) VALUES ($name); SELECT number FROM {table} WHERE name = $name", ("$name", name));
        if (cache.Count >= MaxCachedAuthors)
        {
            cache.Clear();
        }

        _newAuthors += ReferenceEquals(cache, _authors) ? 1 : 0;

        return cache[name] = (long)find.ExecuteScalar()!;
    }

    private SqliteCommand Command(string sql, params ReadOnlySpan<(string Name, object Value)> parameters)
    {
        var command = _file.Command(sql, parameters);
        command.Transaction = _transaction;
        return command;
    }
}

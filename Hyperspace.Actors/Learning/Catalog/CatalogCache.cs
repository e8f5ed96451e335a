using Google.Protobuf;
using Hyperspace.Actors.Persistence.Sqlite;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;
using Microsoft.Data.Sqlite;

namespace Hyperspace.Actors.Learning.Catalog;

/// <summary>
/// Caches the catalog in a SQLite file, one row per task type, so that the catalog can be loaded after a restart without activating the task types. The
/// file is created by the first write, and a corrupt file is replaced. This type is thread-safe.
/// </summary>
internal sealed class CatalogCache(string dataDirectory) : IDisposable
{
    /// <summary>The file name in the data directory.</summary>
    public const string FileName = "lessons.db";

    // Increase this number when the same records produce different entries. Rows of other formats are rebuilt.
    private const int Format = 3;

    private const string Schema = """
        PRAGMA secure_delete=ON;
        CREATE TABLE IF NOT EXISTS task_types (name TEXT PRIMARY KEY, format INTEGER NOT NULL, content BLOB NOT NULL);
        """;

    private readonly string _path = Path.Combine(dataDirectory, FileName);
    private readonly Lock _gate = new();
    private readonly SqliteEraser _eraser = new(Path.Combine(dataDirectory, FileName));
    private SqliteConnection? _connection;

    private SqliteConnection Connection => _connection ??= SqliteFile.Open(_path, Schema);

    /// <summary>Passes each cached task type to <paramref name="accept"/>, and deletes those for which it returns false.</summary>
    public void Load(Func<string, CatalogSource, IReadOnlyList<CatalogEntry>, bool> accept)
    {
        lock (_gate)
        {
            try
            {
                Delete(File.Exists(_path) ? ReadRows(accept) : []);
            }
            catch (Exception e) when (e is InvalidProtocolBufferException || (e is SqliteException sqlite && SqliteFile.IsCorruption(sqlite)))
            {
                Close();
                SqliteFile.Delete(_path);
            }
        }
    }

    /// <summary>Replaces the row of a task type.</summary>
    /// <param name="taskType">The task type.</param>
    /// <param name="source">The version of the data from which the entries were built.</param>
    /// <param name="entries">The entries.</param>
    /// <param name="erasesOldText">Whether to also remove the previous row from the write-ahead log, because it may contain retracted text.</param>
    public void Save(string taskType, CatalogSource source, IReadOnlyList<CatalogEntry> entries, bool erasesOldText)
    {
        var row = new CachedTaskType
        {
            Source = source,
            Lessons = { entries.OfType<LessonEntry>().Select(ToRow) },
            Runs = { entries.OfType<RunEntry>().Select(ToRow) },
        };
        lock (_gate)
        {
            Connection.Execute($"INSERT OR REPLACE INTO task_types VALUES ($name, {Format}, $content)", ("$name", taskType), ("$content", row.ToByteArray()));
            if (erasesOldText)
            {
                _eraser.Request();
                Connection.TruncateLog(0);
            }
        }
    }

    /// <summary>Erases the rows of task types.</summary>
    public void Delete(IReadOnlyList<string> taskTypes)
    {
        lock (_gate)
        {
            if (taskTypes.Count > 0 && File.Exists(_path))
            {
                foreach (var taskType in taskTypes)
                {
                    Connection.Execute("DELETE FROM task_types WHERE name = $name", ("$name", taskType));
                }

                _eraser.Request();
                Connection.TruncateLog(0);
            }
        }
    }

    public void Dispose()
    {
        _eraser.Dispose();
        Close();
    }

    private void Close()
    {
        lock (_gate)
        {
            _connection?.Dispose();
            _connection = null;
        }
    }

    private List<string> ReadRows(Func<string, CatalogSource, IReadOnlyList<CatalogEntry>, bool> accept)
    {
        var rejected = new List<string>();
        using var command = Connection.Command("SELECT name, format, content FROM task_types");
        using var rows = command.ExecuteReader();
        while (rows.Read())
        {
            var taskType = rows.GetString(0);
            var row = rows.GetInt32(1) == Format ? CachedTaskType.Parser.ParseFrom(rows.GetFieldValue<byte[]>(2)) : null;
            if (
                row?.Source is null
                || !accept(
                    taskType,
                    row.Source,
                    [.. row.Lessons.Select(lesson => ToEntry(taskType, lesson)), .. row.Runs.Select(run => ToEntry(taskType, run))]
                )
            )
            {
                rejected.Add(taskType);
            }
        }

        return rejected;
    }

    private static CachedLesson ToRow(LessonEntry entry)
    {
        var lesson = entry.Lesson;
        var row = new CachedLesson
        {
            Id = lesson.Id,
            Section = lesson.Section,
            Text = lesson.Text,
            Helpful = lesson.Helpful,
            Harmful = lesson.Harmful,
            Score = lesson.Score,
            Authors = lesson.Authors,
            Author = lesson.Author,
            Audience = lesson.Audience.Value,
            Tools = { lesson.Tools.Select(tool => new CachedLessonTool { Id = tool.Id, DefinitionHash = tool.DefinitionHash }) },
            IsGenerated = lesson.IsGenerated,
            Status = (int)lesson.Status,
            Confirmations = lesson.Confirmations,
            Ratings = { lesson.Ratings.Select(ToRow) },
            Origins =
            {
                lesson.Origins.Select(o => new CachedLessonOrigin
                {
                    Audience = o.Audience.Value,
                    Author = o.Author,
                    Project = o.Project ?? "",
                }),
            },
            Aliases = { entry.Aliases },
            Sources = { lesson.Sources },
        };
        if (lesson.LearntAt is { } learntAt)
        {
            row.LearntMs = learntAt.ToUnixTimeMilliseconds();
        }

        if (lesson.Project is { } project)
        {
            row.Project = project;
        }

        if (lesson.ReplacedBy is { } replacedBy)
        {
            row.ReplacedBy = replacedBy;
        }

        return row;
    }

    private static CachedLessonRating ToRow(LessonRating rating) =>
        new()
        {
            PeerId = rating.PeerId,
            Helpful = rating.Helpful,
            Wrong = rating.Wrong,
        };

    private static CachedRun ToRow(RunEntry run) =>
        new()
        {
            Id = run.Id,
            Text = run.Text,
            Author = run.Author,
            Audience = run.Audience.Value,
            CreatedMs = run.CreatedAt.ToUnixTimeMilliseconds(),
            Reward = run.Reward,
        };

    private static LessonEntry ToEntry(string taskType, CachedLesson row) =>
        new(
            taskType,
            new BulletView(row.Id, row.Section, row.Text, row.Helpful, row.Harmful, row.Score, row.Sources.ToArray(), row.Authors)
            {
                LearntAt = row.HasLearntMs ? DateTimeOffset.FromUnixTimeMilliseconds(row.LearntMs) : null,
                Author = row.Author,
                Audience = new Audience(row.Audience),
                Project = row.HasProject ? row.Project : null,
                Tools = row.Tools.Select(tool => new LessonTool(tool.Id, tool.DefinitionHash)).ToArray(),
                Origins = row.Origins.Select(o => new LessonOrigin(new Audience(o.Audience), o.Author, o.Project.Length > 0 ? o.Project : null)).ToArray(),
                Confirmations = row.Confirmations,
                IsGenerated = row.IsGenerated,
                Status = (LessonStatus)row.Status,
                ReplacedBy = row.HasReplacedBy ? row.ReplacedBy : null,
                Ratings = row.Ratings.Select(rating => new LessonRating(rating.PeerId, rating.Helpful, rating.Wrong)).ToArray(),
            }
        )
        {
            Aliases = row.Aliases.ToArray(),
        };

    private static RunEntry ToEntry(string taskType, CachedRun row) =>
        new(row.Id, taskType, row.Text, row.Author, new Audience(row.Audience), DateTimeOffset.FromUnixTimeMilliseconds(row.CreatedMs), row.Reward);
}

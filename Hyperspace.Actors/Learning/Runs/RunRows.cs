using System.Data.Common;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Runs;

/// <summary>Reads the rows of the table <c>runs</c>.</summary>
internal static class RunRows
{
    /// <summary>The columns that <see cref="ToRun"/> reads.</summary>
    public const string Columns =
        "number, locator, task_type, audience, recorded_ms, model, token, source, has_outside_text, share, is_held_out, feedback, rated_ms, is_reflected";

    /// <summary>Returns the runs that meet a SQL condition.</summary>
    public static List<LoggedRun> Select(ISqlSession file, string condition, params ReadOnlySpan<object?> values) =>
        file.Query($"SELECT {Columns} FROM runs WHERE {condition}", ToRun, values);

    /// <summary>Returns the playbooks that have a run which meets a SQL condition. It reads one index entry for each, instead of one for each run.</summary>
    /// <param name="file">The connection.</param>
    /// <param name="index">An index that starts with the task type and the audience.</param>
    /// <param name="condition">The condition, which the index must answer.</param>
    /// <param name="taskType">The task type, or null for all.</param>
    public static List<PlaybookKey> ListPlaybooks(ISqlSession file, string index, string condition, string? taskType)
    {
        var source = $"SELECT task_type, audience FROM runs INDEXED BY {index} WHERE {condition}";
        List<PlaybookKey> found = [];
        for (var next = Seek(taskType is null ? "task_type >= $0" : "task_type = $0", taskType ?? ""); next is not null; next = SeekAfter(next))
        {
            found.Add(next);
        }

        return found;

        PlaybookKey? SeekAfter(PlaybookKey key) =>
            Seek("task_type = $0 AND audience > $1", key.TaskType, key.Audience.Value) ?? (taskType is null ? Seek("task_type > $0", key.TaskType) : null);

        PlaybookKey? Seek(string range, params ReadOnlySpan<object?> values) =>
            file.Query($"{source} AND {range} ORDER BY 1, 2 LIMIT 1", row => new PlaybookKey(row.GetString(0), new(row.GetString(1))), values).FirstOrDefault();
    }

    /// <summary>Reads a run from a row that starts with <see cref="Columns"/>.</summary>
    public static LoggedRun ToRun(DbDataReader row) =>
        new(
            Convert.ToHexStringLower(row.GetFieldValue<byte[]>(1)),
            new PlaybookKey(row.GetString(2), new Audience(row.GetString(3))),
            DateTimeOffset.FromUnixTimeMilliseconds(row.GetInt64(4))
        )
        {
            Number = row.GetInt64(0),
            Model = row[5] as string,
            TokenId = row[6] as string,
            Source = row.GetInt64(7),
            HasOutsideText = row.GetInt64(8) != 0,
            Share = row.GetDouble(9),
            IsHeldOut = row.GetInt64(10) != 0,
            Feedback = row[11] is byte[] feedback ? FeedbackList.Parser.ParseFrom(feedback).Items : [],
            RatedMs = row.GetInt64(12),
            Reading = (Reading)row.GetInt64(13),
        };
}

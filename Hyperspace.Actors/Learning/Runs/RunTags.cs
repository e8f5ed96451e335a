using System.Text;
using Hyperspace.Actors.Learning.Journal;
using Hyperspace.Contracts.Tasks;

namespace Hyperspace.Actors.Learning.Runs;

/// <summary>A property by which runs are listed.</summary>
/// <param name="Hash">The hash of the property, under which it is stored.</param>
/// <param name="Span">The number of consecutive runs for which one row stands.</param>
/// <param name="Text">Text that the content of a matching run contains, or null.</param>
internal sealed record RunTag(long Hash, int Span, string? Text = null)
{
    /// <summary>The span of a tag that is never removed. Most runs then write no row, although a run can receive hundreds of lessons.</summary>
    public const int BlockSpan = 32;

    /// <summary>Returns the tag of the runs that received a lesson.</summary>
    public static RunTag OfLesson(string id) => new(RunKeys.HashToNumber("lesson", id), BlockSpan, id);

    /// <summary>Returns the tag of the runs that have or had a <see cref="LoggedRun.VerdictName"/>, in one task type or in all.</summary>
    public static RunTag OfVerdict(string verdict, string? taskType) => new(RunKeys.HashToNumber("verdict", verdict, taskType ?? ""), BlockSpan);

    /// <summary>Returns the tag of the runs that a reviewer has yet to rate, in one task type or in all.</summary>
    public static RunTag OfUnreviewed(string? taskType) => new(RunKeys.HashToNumber("unreviewed", taskType ?? ""), 1);
}

/// <summary>
/// The table <c>run_tags</c>, which indexes the properties of runs that are stored inside their messages. A tag's rows cover every run that has the property,
/// and possibly others, so a reader checks each run. This type is thread-safe.
/// </summary>
internal sealed class RunTags(IRunDatabase database)
{
    private const int RunsPerCommit = 128;

    // The table has this row once it covers the runs that were stored before it existed.
    private static readonly RunTag Complete = new(0, 1);

    private readonly SemaphoreSlim _filling = new(1);

    /// <summary>Tags a new run.</summary>
    public static void Add(ISqlSession file, LoggedRun run, IEnumerable<string> lessons)
    {
        Update(file, run);

        // In one order, concurrent transactions cannot wait for each other.
        foreach (var lesson in lessons.Order(StringComparer.Ordinal))
        {
            Insert(file, RunTag.OfLesson(lesson), run.Number);
        }
    }

    /// <summary>Marks the table as complete if a run is the first that was ever stored.</summary>
    public static void MarkCompleteIfFirst(ISqlSession file, LoggedRun run)
    {
        if (run.Number == 1)
        {
            Insert(file, Complete, long.MaxValue);
        }
    }

    /// <summary>Tags a run by its current feedback.</summary>
    public static void Update(ISqlSession file, LoggedRun run)
    {
        Insert(file, RunTag.OfVerdict(run.VerdictName, null), run.Number);
        Insert(file, RunTag.OfVerdict(run.VerdictName, run.Playbook.TaskType), run.Number);
        if (!IsUnreviewed(run))
        {
            Remove(file, run);
            return;
        }

        Insert(file, RunTag.OfUnreviewed(null), run.Number);
        Insert(file, RunTag.OfUnreviewed(run.Playbook.TaskType), run.Number);
    }

    /// <summary>Removes the rows that stand for one run alone.</summary>
    public static void Remove(ISqlSession file, LoggedRun run)
    {
        object[] values = [run.Number, RunTag.OfUnreviewed(null).Hash, RunTag.OfUnreviewed(run.Playbook.TaskType).Hash];
        file.Execute("DELETE FROM run_tags WHERE first_run = $0 AND tag IN ($1, $2)", values);
    }

    /// <summary>Removes the rows whose runs were all deleted. The newest block stays, because a transaction may be adding a run to it.</summary>
    public static void Expire(ISqlSession file)
    {
        const string Delete = """
            DELETE FROM run_tags WHERE first_run <= (SELECT max(number) FROM runs) - $0
            AND NOT EXISTS (SELECT 1 FROM runs WHERE number >= first_run AND number < first_run + $0)
            """;
        file.Execute(Delete, (long)RunTag.BlockSpan);
    }

    /// <summary>Returns whether the review queue may offer a run. A task stands for its worker's run.</summary>
    public static bool IsUnreviewed(LoggedRun run) =>
        run is { AwaitsReview: true, IsDismissed: false, Playbook.TaskType: not TaskTypes.Default } and not { IsConversation: true, Reading: Reading.Paired };

    /// <summary>Returns the latest runs that a tag covers before a number, newest first.</summary>
    public List<LoggedRun> ListBefore(long number, RunTag tag, int limit)
    {
        var hasText = tag.Text is null ? "length($4) = 0" : "(SELECT instr(bytes, $4) FROM contents WHERE contents.number = runs.number) > 0";
        var query = $"""
            SELECT {RunRows.Columns} FROM run_tags CROSS JOIN runs
            WHERE tag = $0 AND first_run < $1 AND number >= first_run AND number < first_run + $2 AND number + 0 < $1 AND {hasText}
            ORDER BY first_run DESC, number DESC LIMIT $3
            """;
        return database.Read(file => file.Query(query, RunRows.ToRun, tag.Hash, number, (long)tag.Span, limit, Encoding.UTF8.GetBytes(tag.Text ?? "")));
    }

    /// <summary>Tags the runs that were stored before the table existed, or whose rows were lost. After a crash, it starts again.</summary>
    public async Task CompleteAsync()
    {
        await _filling.WaitAsync().ConfigureAwait(false);
        try
        {
            if (database.Read(file => file.Scalar("SELECT 1 FROM run_tags WHERE tag = $0", Complete.Hash)) is null)
            {
                await FillAsync().ConfigureAwait(false);
            }
        }
        finally
        {
            _filling.Release();
        }
    }

    private static void Insert(ISqlSession file, RunTag tag, long number) =>
        file.Execute("INSERT INTO run_tags VALUES ($0, $1) ON CONFLICT DO NOTHING", tag.Hash, number - (number % tag.Span));

    private static void AddStored(ISqlSession file, List<LoggedRun> runs)
    {
        const string Query = $"SELECT {RunRows.Columns}, bytes FROM runs JOIN contents USING (number) WHERE number BETWEEN $0 AND $1";
        file.Lock(runs.Select(run => run.Locator));
        var stored = file.Query(Query, row => (RunRows.ToRun(row), RunContent.Parser.ParseFrom((byte[])row["bytes"]).Lessons), runs[0].Number, runs[^1].Number);
        foreach (var (run, lessons) in stored)
        {
            Add(file, run, lessons);
        }
    }

    private async Task FillAsync()
    {
        var after = 0L;
        while (database.Read(file => RunRows.Select(file, "number > $0 ORDER BY number LIMIT $1", after, RunsPerCommit)) is [.., var last] runs)
        {
            await database.WriteAsync(file => AddStored(file, runs)).ConfigureAwait(false);
            after = last.Number;
        }

        await database.WriteAsync(file => Insert(file, Complete, long.MaxValue)).ConfigureAwait(false);
    }
}

using System.Text.Json;
using System.Text.RegularExpressions;
using Hyperspace.Actors.Learning.Journal;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Persistence.Sqlite;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Records;
using Hyperspace.Contracts.SelfImproving;

namespace Hyperspace.Actors.Learning.Runs;

/// <summary>Limits of the contexts that <c>learning.context</c> returns.</summary>
internal static class ContextLimits
{
    /// <summary>The number of recent contexts whose lessons and examples are remembered. A run that names an older context is recorded without them.</summary>
    public const int MaxContexts = 16_384;
}

/// <summary>Remembers which lessons and examples each context delivered, and which run used it. This type is thread-safe.</summary>
internal sealed partial class ContextLog(SqliteDatabase database, OutcomeLog outcomes, TimeProvider time, int maxContexts = ContextLimits.MaxContexts)
{
    // A run uses the context that it names, or else those that its session received before the run. After a crash, a run is credited again when its
    // session may already have the contexts for its next run.
    private const string IsUsedByRun = "task_type = $0 AND (id = $1 OR ($1 = '' AND session = $2 AND issued_ms <= $3)) AND (run IS NULL OR run = $4)";

    /// <summary>Adds a context, and returns its ID.</summary>
    public async Task<string> AddAsync(string taskType, string? sessionId, LessonExposure exposure, IEnumerable<TrajectoryView> examples)
    {
        var id = $"ctx_{Guid.CreateVersion7():N}";
        var audiences = JsonSerializer.Serialize(examples.ToDictionary(run => run.TrajectoryId, run => run.Audience.Value));
        var now = time.GetUtcNow().ToUnixTimeMilliseconds();
        object?[] row =
        [
            id,
            taskType,
            sessionId is "" ? null : sessionId,
            now,
            string.Join(' ', exposure.Lessons),
            audiences,
            exposure.IsHeldOut ? 1 : 0,
            exposure.Share,
        ];
        await database
            .WriteAsync(file =>
            {
                file.Execute("INSERT INTO contexts VALUES (NULL, $0, $1, $2, $3, $4, $5, $6, $7, NULL)", row);
                file.Execute("DELETE FROM contexts WHERE place <= last_insert_rowid() - $0", maxContexts);
            })
            .ConfigureAwait(false);
        return id;
    }

    /// <summary>Returns a refusal if an ID is malformed, of another task type, or already used. A forgotten context is no reason to lose a run.</summary>
    public async Task<Refusal?> ValidateAsync(string taskType, string id)
    {
        var known = await database
            .ReadAsync(file =>
                file.Query("SELECT task_type, run FROM contexts WHERE id = $0", row => (TaskType: row.GetString(0), IsUsed: !row.IsDBNull(1)), id)
            )
            .ConfigureAwait(false);
        if (!ContextId().IsMatch(id) || known.Exists(context => context.TaskType != taskType))
        {
            return Refuse("The contextId is not valid for this task type.");
        }

        return known.Exists(context => context.IsUsed) ? Refuse("This contextId was already used for another run.") : null;

        static Refusal Refuse(string cause) =>
            new(ErrorCodes.InvalidParams, $"{cause} Call learning.context to get a new context, or record the run without contextId.");
    }

    /// <summary>Returns the lessons that a run saw, or null if it used no known context.</summary>
    public LessonExposure? FindExposure(RunContent run)
    {
        const string Query = $"SELECT lessons, held_out, share FROM contexts WHERE {IsUsedByRun}";
        var used = database.Read(file => file.Query(Query, row => (Lessons: row.GetString(0), Group: (row.GetBoolean(1), row.GetDouble(2))), Identify(run)));
        var lessons = used.SelectMany(context => context.Lessons.Split(' ', StringSplitOptions.RemoveEmptyEntries));

        // A run whose contexts fell into both groups counts for neither.
        var (isHeldOut, share) = used.Select(context => context.Group).Distinct().ToList() is [var only] ? only : default;
        return used.Count == 0 ? null : new LessonExposure([.. lessons.Distinct()], isHeldOut, share);
    }

    /// <summary>Marks a run's contexts as used, and counts its verdict for their examples, in place of an earlier verdict.</summary>
    public async Task CreditAsync(RunContent run, bool isAccepted)
    {
        const string Use = $"UPDATE contexts SET run = $4 WHERE {IsUsedByRun} RETURNING id, examples";
        var used = await database
            .WriteAsync(file => file.Query(Use, row => (Id: row.GetString(0), Examples: row.GetString(1)), Identify(run)))
            .ConfigureAwait(false);

        // A repair had help, so it says nothing about the examples.
        List<Outcome> results =
        [
            .. from context in used
            from example in JsonSerializer.Deserialize<Dictionary<string, string>>(context.Examples)!
            where run.Run.Repairs.IsEmpty
            select new Outcome(OutcomeKind.Exemplar, example.Key, Outcome.ResultOf(isAccepted), new Audience(example.Value)) { Occasion = context.Id },
        ];
        if (results.Count > 0)
        {
            // The log reports a failed write, and retries it.
            await outcomes.SaveAsync(results).ConfigureAwait(false);
        }
    }

    private static object[] Identify(RunContent run) => [run.Run.TaskType, run.ContextId, run.SessionId, (long)run.Run.RecordedMs, run.Id];

    [GeneratedRegex(@"^ctx_[0-9a-f]{32}\z")]
    private static partial Regex ContextId();
}

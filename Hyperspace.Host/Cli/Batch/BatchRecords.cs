using System.Text.Json.Nodes;
using System.Text.Json.Serialization;
using Hyperspace.Contracts;

namespace Hyperspace.Host.Cli.Batch;

/// <summary>What a table's journal knows about the table as a whole.</summary>
/// <param name="Id">A random ID, from which the idempotency keys of the table's tasks derive.</param>
internal sealed record TableRecord(string Id)
{
    /// <summary>The version of the journal's format.</summary>
    public int Version { get; init; } = 1;

    public string? SessionId { get; init; }

    /// <summary>The total budget, in USDC.</summary>
    public decimal Budget { get; init; }

    /// <summary>The spending of earlier sessions, which the peer has forgotten.</summary>
    public decimal EarlierSpent { get; init; }

    /// <summary>The part of <see cref="EarlierSpent"/> that paid for reflections.</summary>
    public decimal EarlierReflection { get; init; }

    /// <summary>The current session's spending on reflections.</summary>
    public decimal Reflection { get; init; }

    /// <summary>The names of the added columns in the results file, by field.</summary>
    public Dictionary<string, string> Columns { get; init; } = [];

    /// <summary>The hash of the results file as it was written, or null if it holds a person's changes.</summary>
    public string? UneditedHash { get; init; }

    /// <summary>The number of attempts when the results file was last complete. An older row that is missing from the file was deleted.</summary>
    public int ListedAttempts { get; init; }
}

/// <summary>All that shapes an answer, apart from its row and the lessons.</summary>
/// <param name="Id">A hash of the other members.</param>
/// <param name="Basis">A hash of the type, model, prompt and schema.</param>
/// <param name="Inputs">The columns that are sent.</param>
/// <param name="Members">The answer's members that have a column each. Empty if the answer has one column.</param>
internal sealed record AnswerSetup(string Id, string Basis, string[] Inputs, string[] Members);

/// <summary>A person's verdict on an answer.</summary>
/// <param name="Answer">The corrected answer as JSON, or null if it is unchanged.</param>
/// <param name="Remark">The text of the review column.</param>
internal sealed record Review(string? Answer, string Remark)
{
    /// <summary>The <see cref="Answer"/> of a row whose answer a person has emptied.</summary>
    public const string Cleared = "\"\"";

    /// <summary>The remark that accepts an answer.</summary>
    public const string Accepted = "ok";

    /// <summary>The reward that neither accepts nor fails an answer.</summary>
    public const double Neutral = 0.5;

    public static readonly Review None = new(null, "");

    /// <summary>Returns whether a remark only accepts the answer.</summary>
    public static bool IsAcceptance(string remark) => remark.TrimEnd('.', '!').Equals(Accepted, StringComparison.OrdinalIgnoreCase);
}

/// <summary>The state of an <see cref="Attempt"/>.</summary>
internal enum AttemptState
{
    /// <summary>The task has an ID, but was not sent.</summary>
    Planned,

    /// <summary>The task may exist, and its outcome is unknown.</summary>
    Sent,

    /// <summary>The task has an answer.</summary>
    Answered,

    /// <summary>The task failed for a reason of its own.</summary>
    Failed,

    /// <summary>The task failed for a reason that stopped the whole command.</summary>
    Stopped,
}

/// <summary>One task for a row, with the tasks that resume it.</summary>
/// <param name="Number">The position among the table's attempts.</param>
/// <param name="Row">The <see cref="BatchRow.Key"/>.</param>
/// <param name="Setup">The <see cref="AnswerSetup.Id"/>.</param>
/// <param name="TaskId">The ID of the latest task.</param>
internal sealed record Attempt(int Number, string Row, string Setup, string TaskId)
{
    public AttemptState State { get; init; }

    /// <summary>A hash of the task's session and workers. Only a command with the same hash resumes the task.</summary>
    public string? Route { get; init; }

    /// <summary>A hash of all cells of the input's row, as the results file has them.</summary>
    public string? Source { get; init; }

    /// <summary>The answer as JSON, or null.</summary>
    public string? Answer { get; init; }

    public string? Error { get; init; }

    public decimal Cost { get; init; }

    /// <summary>The part of <see cref="Cost"/> for failed tasks that expired before they were resumed.</summary>
    public decimal ExpiredCost { get; init; }

    /// <summary>The review that was last read, or null if the row has none.</summary>
    public Review? Review { get; init; }

    /// <summary>The reason that <see cref="Review"/> cannot teach, with its remedy, or null.</summary>
    public string? Obstacle { get; init; }

    /// <summary>The time of the latest rating on the Review page that the table has read, or null.</summary>
    public DateTimeOffset? ImportedAt { get; init; }

    /// <summary>Whether <see cref="Review"/> comes from the Review page.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool IsImported { get; init; }

    /// <summary>The review that an imported one replaces, until the results file is written.</summary>
    public Review? Replaced { get; init; }

    /// <summary>The file's own review, which returns if the imported one is withdrawn.</summary>
    public Review? Overruled { get; init; }

    /// <summary>Whether the answer has left the results, and the peer was told to offer it to no reviewer.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool IsDismissed { get; init; }

    /// <summary>Returns whether a row's review in the results file is from before the imported one, and so no decision of the file's reader.</summary>
    public bool Outdates(Review shown) => IsImported && shown != (Review ?? Review.None) && (shown == Review.None || shown == Replaced);

    /// <summary>Returns the answer as its reviewer left it.</summary>
    public JsonNode? GetShownAnswer() => (Review?.Answer ?? Answer) is { } json ? StrictJson.ParseNode(json) : null;
}

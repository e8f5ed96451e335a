using System.Text.Json.Nodes;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Contracts;

namespace Hyperspace.Actors.Recursive.Common;

/// <summary>A question that a worker returned instead of a result.</summary>
/// <param name="TaskId">The worker's id for its task, which the answer must carry.</param>
/// <param name="ContextId">The worker's id for the conversation, or null.</param>
/// <param name="Text">The question as text.</param>
/// <param name="Data">Structured data that came with the question as JSON text, or null.</param>
internal sealed record WorkerQuestion(string TaskId, string? ContextId, string Text, string? Data)
{
    private const string State = "input-required";

    /// <summary>Parses a worker's structured result. Returns null if the result is not a question.</summary>
    public static WorkerQuestion? Parse(string? structured)
    {
        if (structured is null || !structured.Contains(State, StringComparison.Ordinal))
        {
            return null;
        }

        using var document = StrictJson.Parse(structured);
        var root = document.RootElement;
        if (root.GetStringOrNull("state") == State && root.GetStringOrNull("taskId") is { } taskId)
        {
            return new WorkerQuestion(
                taskId,
                root.GetStringOrNull("contextId") is { Length: > 0 } contextId ? contextId : null,
                root.GetStringOrNull("question") ?? "",
                root.TryGetProperty("data", out var data) ? data.GetRawText() : null
            );
        }

        return null;
    }

    /// <summary>Returns the structured result from which <see cref="Parse"/> reads this question.</summary>
    public string ToJson()
    {
        var result = new JsonObject
        {
            ["state"] = State,
            ["taskId"] = TaskId,
            ["contextId"] = ContextId,
            ["question"] = Text,
        };
        if (Data is not null)
        {
            result["data"] = StrictJson.ParseNode(Data);
        }

        return result.ToText();
    }
}

using System.Security.Cryptography;
using System.Text;
using System.Text.Json.Nodes;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tasks;

namespace Hyperspace.Host.Endpoints.AgentProtocol;

/// <summary>A task's open question, presented as a LangGraph interrupt.</summary>
/// <param name="Id">The interrupt id: 32 hex digits, as in LangGraph. A question that is asked again gets a new id.</param>
/// <param name="Question">The question.</param>
internal sealed record RunInterrupt(string Id, TaskQuestion Question)
{
    /// <summary>The name under which LangGraph clients expect interrupts in a state or an update.</summary>
    public const string Key = "__interrupt__";

    private const int IdLength = 32;

    /// <summary>Returns a run's open questions.</summary>
    public static IReadOnlyList<RunInterrupt> GetAll(TaskView run) =>
        [.. run.Questions.Select(question => new RunInterrupt(CreateId(run, question), question))];

    /// <summary>Converts a run's open questions to the JSON array that clients expect.</summary>
    public static JsonArray ToJson(TaskView run) => [.. GetAll(run).Select(i => new JsonObject { ["id"] = i.Id, ["value"] = i.GetValue() })];

    /// <summary>Creates the error for an interrupt id that is not open.</summary>
    public static AgentProtocolException CreateNotFoundError(string? id) =>
        AgentProtocolException.Conflict($"The thread has no open interrupt with the id '{id}'. Read the thread's state to get its interrupts.");

    /// <summary>
    /// Extracts the answer from <c>command.resume</c>. If the value maps interrupt ids to answers, returns this interrupt's entry. Otherwise, returns the
    /// whole value.
    /// </summary>
    /// <exception cref="AgentProtocolException">The value names another interrupt.</exception>
    public JsonNode? ReadAnswer(JsonNode resume)
    {
        if (resume is not JsonObject { Count: > 0 } byId || !byId.All(answer => IsId(answer.Key)))
        {
            return resume;
        }

        if (byId.Select(a => a.Key).FirstOrDefault(id => id != Id) is { } other)
        {
            throw CreateNotFoundError(other);
        }

        return byId[Id];
    }

    /// <summary>Returns the interrupt's value: the question's text, or an object if the question has data or requests an approval.</summary>
    public JsonNode GetValue()
    {
        if (Question is { Data: null, IsApproval: false })
        {
            return Question.Text;
        }

        return new JsonObject
        {
            ["question"] = Question.Text,
            ["data"] = StrictJson.ParseNode(Question.Data ?? "null"),
            ["approval"] = Question.IsApproval,
        };
    }

    /// <summary>Returns the question as an assistant message.</summary>
    public ChatMessage ToMessage() => new(Id, "assistant", Question.Text);

    private static bool IsId(string text) => text.Length == IdLength && text.All(char.IsAsciiHexDigit);

    private static string CreateId(TaskView run, TaskQuestion question)
    {
        var identity = $"{run.Id}\n{question.StepId}\n{run.QuestionsVersion}\n{question.Text}";
        return Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(identity)))[..IdLength];
    }
}

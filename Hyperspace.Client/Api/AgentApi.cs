using System.ComponentModel.DataAnnotations;
using System.Text.Json;

namespace Hyperspace.Client.Api;

/// <summary>
/// Attaches an agent that has its own model and tools. Before a model call, pass the offered tools to get their lessons as text. When a run ends, pass it to
/// record it. Pass the usage with any call to get a budget verdict. Runs stay on this peer, and only their lessons are shared.
/// </summary>
/// <param name="TaskType">The task type, a tag such as "support". Its lessons about no particular tool are returned too, unless it is "general".</param>
/// <param name="Model">The name of the agent's model.</param>
/// <param name="Tools">The names of the offered tools. A tool of the network is named by its ID.</param>
/// <param name="Task">All of the user's messages in the conversation. Lessons that repeat their words are not shared.</param>
/// <param name="Run">A run that has ended. A large run is shortened. It is kept for 30 days, so that learning.feedback can rate it.</param>
/// <param name="Usage">The agent's total usage so far, and its limits. If omitted, no budget applies.</param>
/// <param name="User">The end user's ID in the application, by which runs.erase finds the run. Only its hash is stored.</param>
/// <param name="Conversation">An ID that is equal for all runs of one conversation. By default, the system prompt and the task identify it.</param>
/// <param name="Parameters">The comma-separated parameter names of each own tool. A derived lesson skips an unrelated tool of the same name.</param>
/// <param name="SystemPrompt">The agent's system and developer text, without the lessons. Pass it with the tools, and with the run.</param>
/// <param name="Lessons">True for all lessons, or false for none. Either keeps the run out of the comparison. By default, the holdout decides.</param>
/// <param name="Opening">If the conversation's ID is a hash of its start, whether this run is its first. Omit it for a unique ID.</param>
/// <param name="Messages">
/// The user's messages, oldest first. With them, the instructions are the same for every task, so that a provider can cache them. Further lessons
/// are returned as matches.
/// </param>
/// <param name="Assignment">The task that the agent does as a worker, if any. Pass it with the tools, and with the run.</param>
/// <param name="OnBehalfOf">
/// The onBehalfOf of the task or tool call on which the agent works. The run receives only the lessons that this caller may read.
/// With an assignment but without this value, only public lessons are added to the task's.
/// </param>
[Method("agent.step", Allow.Agent | Allow.Remote, ResultText.Trusted)]
public sealed record AgentStep(
    string TaskType = "general",
    [MaxLength(256)] string Model = "",
    [MaxLength(4096), MaxItemLength(256)] IReadOnlyList<string>? Tools = null,
    [MaxLength(RunStep.MaxTextLength)] string? Task = null,
    EndedRun? Run = null,
    AgentUsage? Usage = null,
    [MaxLength(256)] string? User = null,
    [MaxLength(256)] string? Conversation = null,
    [MaxLength(4096)] IReadOnlyDictionary<string, string>? Parameters = null,
    [MaxLength(RunStep.MaxTextLength)] string? SystemPrompt = null,
    bool? Lessons = null,
    bool? Opening = null,
    [MaxLength(AgentStep.MaxMessages), MaxItemLength(8192)] IReadOnlyList<string>? Messages = null,
    WorkerAssignment? Assignment = null,
    [MaxLength(4096)] string? OnBehalfOf = null
) : IRequest<AgentGuidance>
{
    internal const int MaxMessages = 64;
}

/// <summary>
/// The members of a recursive.task notification that concern learning. The caller's lessons are returned as a match for the last message, never as
/// instructions, and only if the prompt does not have them already.
/// </summary>
/// <param name="TaskType">The task's type.</param>
/// <param name="Lessons">The task's lessons. Omit them with a run.</param>
/// <param name="Caller">The task's caller, if the notification has one.</param>
public sealed record WorkerAssignment(string TaskType, [MaxLength(1024), MaxItemLength(8192)] IReadOnlyList<string>? Lessons = null, TaskCaller? Caller = null);

/// <summary>Returns the tools of the project's circle for an agent to offer to its model. Each name is unique, and valid as a model's function name.</summary>
/// <param name="Include">The IDs of further tools, in the form PEER/NAME. A stranger's tool is returned only if it is listed here.</param>
/// <param name="HasBudget">Whether the agent has a budget. Without one, the circle's paid tools are omitted, and including a paid tool is an error.</param>
[Method("agent.tools", Allow.Agent | Allow.Remote, ResultText.HasOrigin), Repeatable]
public sealed record AgentTools([MaxLength(32), MaxItemLength(256)] IReadOnlyList<string>? Include = null, bool HasBudget = false)
    : IRequest<IReadOnlyList<Tool>>;

/// <summary>An agent's work between a user's message and its answer.</summary>
/// <param name="Calls">The tool calls since the user's last message, in order.</param>
/// <param name="Answer">The agent's answer. Omit it if the run was aborted.</param>
/// <param name="Id">An unguessable ID, such as a random UUID. Record a run that went on again with its ID. By default, the peer chooses one.</param>
/// <param name="Exposure">The exposure that agent.step returned with the run's lessons.</param>
/// <param name="Turns">The conversation's last turns, which end with the user's last message. Omit them if that message is the only turn.</param>
/// <param name="Crashed">Whether an error ended the run. Until it is rated, it counts as a failure in the holdout.</param>
/// <param name="Structured">The answer that the application parses. If it violates its schema, the run counts as crashed.</param>
/// <param name="CallKeys">The random idempotency keys of the run's tool.invoke calls. Erasing the run deletes their stored results.</param>
/// <param name="StartedAt">The time at which the run began. If its user has been erased since, the run is erased too.</param>
public sealed record EndedRun(
    [MaxLength(RunStep.MaxCount)] IReadOnlyList<AgentCall> Calls,
    [MaxLength(RunStep.MaxTextLength)] string? Answer = null,
    [RunId] string? Id = null,
    LessonExposure? Exposure = null,
    [MaxLength(AgentTurn.MaxCount)] IReadOnlyList<AgentTurn>? Turns = null,
    bool Crashed = false,
    StructuredAnswer? Structured = null,
    [MaxLength(RunStep.MaxCount)] IReadOnlyList<string>? CallKeys = null,
    DateTimeOffset? StartedAt = null
);

/// <summary>An answer that must match a schema.</summary>
/// <param name="Schema">The JSON Schema of the output, or of the tool whose call ended the run.</param>
/// <param name="Json">The model's text, or that call's arguments.</param>
public sealed record StructuredAnswer([MaxLength(RunStep.MaxTextLength)] JsonElement Schema, [MaxLength(RunStep.MaxTextLength)] string Json);

/// <summary>A message of a conversation.</summary>
/// <param name="Role">The message's author.</param>
/// <param name="Text">The text, with a mark such as [image] for each image or file.</param>
public sealed record AgentTurn([AllowedValues("user", "assistant")] string Role, [MaxLength(RunStep.MaxTextLength)] string Text)
{
    internal const int MaxCount = 12;
}

/// <summary>The lessons that one run received.</summary>
/// <param name="Lessons">The lessons' IDs.</param>
/// <param name="HeldOut">Whether the run received no lessons from feedback, so that their effect can be measured.</param>
/// <param name="Share">The probability with which the run was held out, or 0 if it is not part of the comparison.</param>
public sealed record LessonExposure(
    [MaxLength(1024), MaxItemLength(64)] IReadOnlyList<string> Lessons,
    bool HeldOut = false,
    [Range(0.0, 0.9)] double Share = 0
);

/// <summary>A completed tool call of an agent.</summary>
/// <param name="Name">The tool's name, or its ID for a tool of the network.</param>
/// <param name="Input">The arguments, as JSON text.</param>
/// <param name="Output">The result, or the error if the call failed.</param>
/// <param name="Ok">Whether the call succeeded. A result that is a JSON object with an "error", "isError": true or "success": false is a failure too.</param>
public sealed record AgentCall(
    [MaxLength(256)] string Name,
    [MaxLength(RunStep.MaxTextLength)] string? Input = null,
    [MaxLength(RunStep.MaxTextLength)] string? Output = null,
    bool Ok = true
);

/// <summary>The running totals of a model that is paid outside the peer. A repeated report adds nothing, and the next report makes up for a lost one.</summary>
/// <param name="MeterId">A random ID that the caller chooses when it starts counting from zero.</param>
/// <param name="Tokens">The total input and output tokens.</param>
/// <param name="Cost">The total cost in USDC. A budget needs it, as does a session without a limit in tokens.</param>
/// <param name="Budget">The budget of the meter's own session, in USDC. It is fixed by the first report.</param>
/// <param name="MaxTokens">The token limit of the meter's own session. It is fixed by the first report.</param>
/// <param name="SessionId">An existing session to charge, instead of budget and maxTokens.</param>
public sealed record AgentUsage(
    [MaxLength(64)] string MeterId,
    [Range(0.0, 1e14)] long? Tokens = null,
    decimal? Cost = null,
    decimal? Budget = null,
    [Range(1.0, 1e14)] long? MaxTokens = null,
    [MaxLength(128)] string? SessionId = null
);

/// <summary>The lessons and the budget verdict for an agent's next model call.</summary>
/// <param name="Instructions">The text to append to a copy of the model's instructions. Empty if no lesson applies, or if the request had a run.</param>
/// <param name="Allowed">Whether the agent may call its model. False if the budget is spent or lacks a cost, or its session has ended or is unknown.</param>
/// <param name="Warnings">Messages to log for the developer.</param>
/// <param name="MaxCost">The meter's total cost at which the budget is spent, or null if unknown. Enforce it while the peer is unavailable.</param>
/// <param name="MaxTokens">The meter's total tokens at which the budget is spent, or null if unknown or unlimited.</param>
/// <param name="SessionId">The session that counted the usage, or null if none did. Pass it to tool.invoke.</param>
/// <param name="RunId">The ID of the recorded run, or null if none was stored.</param>
/// <param name="Exposure">The lessons in the instructions, or null if none were requested. Pass it back with the run.</param>
/// <param name="Retry">Whether a temporary failure kept the run from being stored. Send it again with the same ID.</param>
/// <param name="Matches">For each of the request's messages, the lessons to append to a copy of it, or an empty string. Null if no message has any.</param>
public sealed record AgentGuidance(
    string Instructions,
    bool Allowed,
    IReadOnlyList<string> Warnings,
    decimal? MaxCost = null,
    long? MaxTokens = null,
    string? SessionId = null,
    string? RunId = null,
    LessonExposure? Exposure = null,
    bool Retry = false,
    IReadOnlyList<string>? Matches = null
);

using System.ComponentModel.DataAnnotations;

namespace Hyperspace.Client.Api;

/// <summary>
/// Attaches an agent that has its own model and tools. Before a model call, pass the offered tools to get their lessons as text. When a run ends, pass it to
/// record it. Pass the usage with any call to get a budget verdict. Runs stay on this peer, and only their lessons are shared.
/// </summary>
/// <param name="TaskType">The task type, a tag such as "support". Its lessons about no particular tool are returned too, unless it is "general".</param>
/// <param name="Model">The name of the agent's model.</param>
/// <param name="Tools">The names of the offered tools. A tool of the network is named by its ID.</param>
/// <param name="Task">All of the user's messages in the conversation. Lessons that repeat their words are not shared.</param>
/// <param name="Run">A run that has ended. A large run is shortened, and a run without calls is not stored.</param>
/// <param name="Usage">The agent's total usage so far, and its limits. If omitted, no budget applies.</param>
[Method("agent.step", Allow.Agent, ResultText.Trusted)]
public sealed record AgentStep(
    string TaskType = "general",
    [MaxLength(256)] string Model = "",
    [MaxLength(4096), MaxItemLength(256)] IReadOnlyList<string>? Tools = null,
    [MaxLength(RunStep.MaxTextLength)] string? Task = null,
    EndedRun? Run = null,
    AgentUsage? Usage = null
) : IRequest<AgentGuidance>;

/// <summary>Returns the tools of the project's circle for an agent to offer to its model. Each name is unique, and valid as a model's function name.</summary>
/// <param name="Include">The IDs of further tools, in the form PEER/NAME. A stranger's tool is returned only if it is listed here.</param>
/// <param name="HasBudget">Whether the agent has a budget. Without one, the circle's paid tools are omitted, and including a paid tool is an error.</param>
[Method("agent.tools", Allow.Agent, ResultText.HasOrigin), Repeatable]
public sealed record AgentTools([MaxLength(32), MaxItemLength(256)] IReadOnlyList<string>? Include = null, bool HasBudget = false)
    : IRequest<IReadOnlyList<Tool>>;

/// <summary>An agent's work between a user's message and its answer.</summary>
/// <param name="Calls">The tool calls since the user's last message, in order.</param>
/// <param name="Answer">The agent's answer. Omit it if the run was aborted.</param>
/// <param name="Reward">The reward, if it is known. Higher is better.</param>
/// <param name="Replaces">The trajectory ID of an earlier recording of this run, which is deleted. Use it to add a reward later.</param>
public sealed record EndedRun(
    [MaxLength(RunStep.MaxCount)] IReadOnlyList<AgentCall> Calls,
    [MaxLength(RunStep.MaxTextLength)] string? Answer = null,
    [Range(0.0, 1.0)] double? Reward = null,
    [MaxLength(64)] string? Replaces = null
);

/// <summary>A completed tool call of an agent.</summary>
/// <param name="Name">The tool's name, or its ID for a tool of the network.</param>
/// <param name="Input">The arguments, as JSON text.</param>
/// <param name="Output">The result, or the error if the call failed.</param>
/// <param name="Ok">Whether the call succeeded. A result that is a JSON object with an "error", or with "isError": true, also counts as a failure.</param>
public sealed record AgentCall(
    [MaxLength(256)] string Name,
    [MaxLength(RunStep.MaxTextLength)] string? Input = null,
    [MaxLength(RunStep.MaxTextLength)] string? Output = null,
    bool Ok = true
);

/// <summary>The running totals of a model that is paid outside the peer. A repeated report adds nothing, and the next report makes up for a lost one.</summary>
/// <param name="MeterId">A random ID that the caller chooses when it starts counting from zero.</param>
/// <param name="Tokens">The total input and output tokens.</param>
/// <param name="Cost">The total cost in USDC. Omit it if the model's price is unknown.</param>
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
/// <param name="Allowed">Whether the agent may call its model. False only if the budget is spent, or its session has ended or does not exist.</param>
/// <param name="Warnings">Messages to log for the developer.</param>
/// <param name="MaxCost">The meter's total cost at which the budget is spent, or null if unknown. Enforce it while the peer is unavailable.</param>
/// <param name="MaxTokens">The meter's total tokens at which the budget is spent, or null if unknown or unlimited.</param>
/// <param name="SessionId">The session that counted the usage, or null if none did. Pass it to tool.invoke.</param>
/// <param name="TrajectoryId">The ID of the recorded run, or null if none was stored.</param>
public sealed record AgentGuidance(
    string Instructions,
    bool Allowed,
    IReadOnlyList<string> Warnings,
    decimal? MaxCost = null,
    long? MaxTokens = null,
    string? SessionId = null,
    string? TrajectoryId = null
);

namespace Hyperspace.Host.Endpoints.Mcp;

/// <summary>Whose calls arrive over a connection, as far as the connection tells.</summary>
/// <param name="Runs">The runs of this peer.</param>
/// <param name="RunId">The run that they belong to; null when each call tells.</param>
/// <param name="Budget">What a run may spend in all, in USDC.</param>
/// <param name="CallId">Names the call: one that arrives twice is run and paid once.</param>
/// <param name="Folder">The folder that the agent works in.</param>
internal sealed record AgentCaller(AgentRuns Runs, string? RunId, decimal Budget = AgentRuns.DefaultBudget, string? CallId = null, string? Folder = null);

using ModelContextProtocol.Protocol;

namespace Hyperspace.Host.Endpoints.Mcp;

/// <summary>The MCP tools that every client gets. <c>hyperspace mcp</c> lists their definitions while the peer is starting.</summary>
internal static class BuiltInTools
{
    /// <summary>Each tool's definition, and the function that creates the tool for a caller.</summary>
    public static IReadOnlyList<(Tool Definition, Func<AgentCaller, AgentTool> Create)> All { get; } =
    [
        (FindTools.Definition, caller => new FindTools(caller)),
        (CallTool.Definition, caller => new CallTool(caller)),
        (DelegateTool.Definition, caller => new DelegateTool(caller)),
        (PayPeer.Definition, caller => new PayPeer(caller)),
        (Recall.Definition, caller => new Recall(caller)),
        (Remember.Definition, caller => new Remember(caller)),
        (ReportOutcome.Definition, caller => new ReportOutcome(caller)),
        (RunStatus.Definition, caller => new RunStatus(caller)),
    ];
}

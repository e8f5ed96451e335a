using System.Text.Json;
using Hyperspace.Client.Api;
using ModelContextProtocol.Protocol;
using Tool = ModelContextProtocol.Protocol.Tool;

namespace Hyperspace.Host.Endpoints.Mcp;

/// <summary>The <c>remember</c> MCP tool, which stores a note that <c>recall</c> can find later.</summary>
internal sealed class Remember(AgentCaller caller) : AgentTool(Definition, caller)
{
    private static readonly Tool Definition = Define(
        "remember",
        "Save a fact that later tasks will need; recall finds it. Returns a confirmation.",
        """
        {"type":"object","properties":{
        "note":{"type":"string","description":"Plain text. Required."},
        "shared":{"type":"boolean","description":"Make it public. Default: false."}
        },"required":["note"]}
        """,
        isReadOnly: false
    );

    /// <inheritdoc/>
    protected override async Task<CallToolResult> CallAsync(AgentRun run, JsonElement arguments, CancellationToken cancellationToken)
    {
        var args = ReadArguments<Arguments>(arguments);
        var stored = await run.Api.CallAsync(new MemoryStore(JsonSerializer.SerializeToElement(args.Note), run.Id, args.Shared), cancellationToken);
        return TextResult(
            $"Stored a {(args.Shared ? "public note" : "private note for this user's agents")} on {stored.Copies} "
                + $"{(stored.Copies == 1 ? "peer" : "peers")}."
        );
    }

    private sealed record Arguments(string Note, bool Shared = false);
}

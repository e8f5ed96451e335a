using System.Text.Json;
using Hyperspace.Client.Api;
using ModelContextProtocol.Protocol;
using Tool = ModelContextProtocol.Protocol.Tool;

namespace Hyperspace.Host.Endpoints.Mcp;

/// <summary><c>remember</c>: keeps a note that <c>recall</c> finds again.</summary>
internal sealed class Remember(AgentCaller caller) : AgentTool(Definition, caller)
{
    private static readonly Tool Definition = Define(
        "remember",
        "Keeps a note for later tasks; recall finds it.",
        """
        {"type":"object","properties":{"note":{"type":"string"},"shared":{"type":"boolean","description":"Everybody may read it."}},"required":["note"]}
        """,
        isReadOnly: false
    );

    /// <inheritdoc/>
    protected override async Task<CallToolResult> CallAsync(AgentRun run, JsonElement arguments, CancellationToken cancellationToken)
    {
        var asked = Read<Arguments>(arguments);
        var stored = await run.Api.CallAsync(new MemoryStore(JsonSerializer.SerializeToElement(asked.Note), run.Id, asked.Shared), cancellationToken);
        return Said($"Kept {(asked.Shared ? "for everybody" : "for this user's agents")}, on {stored.Copies} {(stored.Copies == 1 ? "peer" : "peers")}.");
    }

    private sealed record Arguments(string Note, bool Shared = false);
}

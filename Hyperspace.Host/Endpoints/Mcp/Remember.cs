using System.Text.Json;
using Hyperspace.Actors.Access;
using Hyperspace.Client.Api;
using Hyperspace.Contracts.Circles;
using ModelContextProtocol.Protocol;
using Tool = ModelContextProtocol.Protocol.Tool;

namespace Hyperspace.Host.Endpoints.Mcp;

/// <summary>The <c>remember</c> MCP tool, which stores a note that <c>recall</c> can find later.</summary>
internal sealed class Remember(AgentCaller caller) : AgentTool(Definition, caller)
{
    public static readonly Tool Definition = Define(
        "remember",
        "Save a fact that later tasks will need; recall finds it. Returns a confirmation.",
        """
        {"type":"object","properties":{
        "note":{"type":"string","description":"Plain text. Required."},
        "shared":{"type":"boolean","description":"Share with your circle. Default: false."}
        },"required":["note"]}
        """,
        isReadOnly: false
    );

    /// <inheritdoc/>
    protected override async Task<CallToolResult> CallAsync(AgentRun run, JsonElement arguments, CancellationToken cancellationToken)
    {
        var args = ReadArguments<Arguments>(arguments);
        var audience = args.Shared ? Caller.Directory.GetDefaultAudience(Caller.Folder) : Audience.Private;
        var note = new MemoryStore(JsonSerializer.SerializeToElement(args.Note), run.Id, Audience: Caller.Directory.GetAudienceName(audience));
        var stored = await run.Api.CallAsync(note, cancellationToken);
        var peers = $"{stored.Copies} trusted {(stored.Copies == 1 ? "peer" : "peers")}";
        return TextResult(
            !audience.IsPrivate ? (stored.Refusal ?? $"Shared the note with the circle '{stored.Audience}'. It is stored on {peers}.")
            : args.Shared
                ? $"Stored a private note on {peers}. It was not shared, because no default circle is set. "
                    + "The user can create one with 'hyperspace circle create NAME'."
            : $"Stored a private note for this user's agents on {peers}."
        );
    }

    private sealed record Arguments(string Note, bool Shared = false);
}

using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Schemas;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Actors.Tools.Mcp;

/// <summary>A tool as its server listed it.</summary>
/// <param name="Name">Its name at the server.</param>
/// <param name="Description">What it does.</param>
/// <param name="InputSchema">JSON Schema, as JSON text.</param>
internal sealed record McpTool(string Name, string Description, string InputSchema)
{
    private const int MaxChanges = 5;

    /// <summary>Why the bridge can't run it; null when it can.</summary>
    public string? Unusable { get; init; }

    /// <summary>
    /// SHA-256 over description and schema. It is kept at registration, so that a server can't swap what a model is told
    /// after someone approved it ("rug pull").
    /// </summary>
    public string Pin { get; } = Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes($"{Description}\n{CanonicalSchema.TextOf(InputSchema)}")));

    /// <summary>What differs from the tool that was approved, in a bounded sentence; null when nothing does.</summary>
    public string? ChangesSince(ToolDefinition approved)
    {
        var before = new McpTool(Name, approved.Description, approved.InputSchema);
        if (before.Pin == Pin)
        {
            return null;
        }

        var changes = SchemaDifference.Between(approved.InputSchema, InputSchema).Take(MaxChanges + 1).Select(d => $"inputSchema{d}").ToList();
        if (approved.Description != Description)
        {
            changes.Insert(0, $"description: {SchemaDifference.Change(approved.Description, Description)}");
        }

        return string.Join("; ", changes.Take(MaxChanges)) + (changes.Count > MaxChanges ? "; and more" : "");
    }

    /// <summary>The tools of an answer to <c>tools/list</c>. What has no name can't be called and is left out.</summary>
    /// <exception cref="FormatException">It is no such answer.</exception>
    public static IEnumerable<McpTool> Read(JsonElement answer) =>
        answer.ValueKind == JsonValueKind.Object && answer.TryGetProperty("tools", out var tools) && tools.ValueKind == JsonValueKind.Array
            ? tools.EnumerateArray().Where(t => t.TextOf("name") is { Length: > 0 }).Select(Of)
            : throw new FormatException("The server does not answer tools/list with a list of tools.");

    private static McpTool Of(JsonElement tool)
    {
        var name = tool.TextOf("name")!;
        var schema = tool.TryGetProperty("inputSchema", out var given) ? given.GetRawText() : """{"type":"object"}""";
        return new McpTool(name, tool.TextOf("description") ?? tool.TextOf("title") ?? name, schema)
        {
            Unusable =
                tool.TryGetProperty("execution", out var execution) && execution.TextOf("taskSupport") == "required"
                    ? "it runs only as a task that is asked for later (execution.taskSupport is \"required\"), which the bridge doesn't do"
                    : null,
        };
    }
}

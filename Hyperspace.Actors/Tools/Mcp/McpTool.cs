using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Definitions;
using Hyperspace.Actors.Tools.Schemas;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Actors.Tools.Mcp;

/// <summary>A tool as listed by an MCP server.</summary>
/// <param name="Name">The tool's name on the server.</param>
/// <param name="Description">The tool's description.</param>
/// <param name="InputSchema">The JSON Schema of the tool's parameters, as JSON text.</param>
internal sealed record McpTool(string Name, string Description, string InputSchema)
{
    /// <summary>The only member of the object in which Python's servers wrap a result that is not an object.</summary>
    public const string WrapperMember = "result";

    private const int MaxChanges = 5;

    /// <summary>Whether the output schema declares that the tool's result is wrapped in <see cref="WrapperMember"/>.</summary>
    public bool WrapsResult { get; init; }

    /// <summary>The reason that this peer cannot run the tool, or null if the tool is supported.</summary>
    public string? UnusableReason { get; init; }

    /// <summary>The tool's annotations, or null if the server declares none.</summary>
    public ToolHints? Hints { get; init; }

    /// <summary>
    /// The SHA-256 hash of the tool's description and schema. The hash is stored when the tool is registered. It prevents a "rug pull" attack, in which a
    /// server changes an approved tool's description or schema to mislead the models that read it.
    /// </summary>
    public string Pin { get; } =
        Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes($"{Description}\n{CanonicalSchema.ToCanonicalString(InputSchema)}")));

    /// <summary>
    /// Describes how the tool differs from the definition that was approved at registration. The returned text is limited in length. Returns null if nothing
    /// has changed.
    /// </summary>
    public string? DescribeChangesSince(ToolDefinition approved)
    {
        var before = new McpTool(Name, approved.Description, approved.InputSchema);
        if (before.Pin == Pin)
        {
            return null;
        }

        var changes = SchemaDifference.Compare(approved.InputSchema, InputSchema).Take(MaxChanges + 1).Select(d => $"inputSchema{d}").ToList();
        if (approved.Description != Description)
        {
            changes.Insert(0, $"description: {SchemaDifference.FormatChange(approved.Description, Description)}");
        }

        return string.Join("; ", changes.Take(MaxChanges)) + (changes.Count > MaxChanges ? "; and more" : "");
    }

    /// <summary>Parses the tools in a <c>tools/list</c> response. A tool without a name is skipped, because it cannot be called.</summary>
    /// <exception cref="FormatException">The response does not contain a tool list.</exception>
    public static IEnumerable<McpTool> ParseList(JsonElement response)
    {
        if (response.ValueKind == JsonValueKind.Object && response.TryGetProperty("tools", out var tools) && tools.ValueKind == JsonValueKind.Array)
        {
            return tools.EnumerateArray().Where(t => t.GetStringOrNull("name") is { Length: > 0 }).Select(Parse);
        }

        throw new FormatException("The server's tools/list response does not contain a tool list.");
    }

    private static McpTool Parse(JsonElement tool)
    {
        var name = tool.GetStringOrNull("name")!;
        var schema = tool.TryGetProperty("inputSchema", out var schemaElement) ? schemaElement.GetRawText() : """{"type":"object"}""";
        var description = tool.GetStringOrNull("description") ?? tool.GetStringOrNull("title") ?? name;
        var output = tool.GetPropertyOrDefault("outputSchema");
        var wrapped = FindWrappedSchema(name, output);
        return new McpTool(name, description, schema)
        {
            Hints = ParseHints(tool, wrapped ?? output),
            UnusableReason = FindUnusableReason(tool),
            WrapsResult = wrapped is not null,
        };
    }

    // FastMCP marks its wrapper. The official SDK names it after the function, as in "citiesOutput", whereas an author's class starts with a capital.
    private static JsonElement? FindWrappedSchema(string name, JsonElement output)
    {
        var members = output.GetPropertyOrDefault("properties");
        var value = members.GetPropertyOrDefault(WrapperMember);
        if (output.GetBooleanOrFalse("x-fastmcp-wrap-result"))
        {
            return value;
        }

        var title = output.GetStringOrNull("title") ?? "";
        var isNamedAfterFunction = title == $"{name}Output" || (title.EndsWith("Output", StringComparison.Ordinal) && !char.IsUpper(title[0]));
        return isNamedAfterFunction && value.ValueKind != JsonValueKind.Undefined && members.GetPropertyCount() == 1 ? value : null;
    }

    private static string? FindUnusableReason(JsonElement tool)
    {
        if (tool.GetPropertyOrDefault("execution").GetStringOrNull("taskSupport") == "required")
        {
            return "it requires task-based execution (execution.taskSupport is \"required\"), which the bridge does not support";
        }

        // MCP Apps: a host must not offer a tool to a model if its visibility omits "model".
        var visibility = tool.GetPropertyOrDefault("_meta").GetPropertyOrDefault("ui").GetPropertyOrDefault("visibility");
        var isForAppOnly =
            visibility.ValueKind == JsonValueKind.Array
            && !visibility.EnumerateArray().Any(caller => caller.ValueKind == JsonValueKind.String && caller.ValueEquals("model"));
        return isForAppOnly ? "it is meant only for the server's own app (_meta.ui.visibility omits \"model\")" : null;
    }

    private static ToolHints? ParseHints(JsonElement tool, JsonElement output)
    {
        var annotations = tool.GetPropertyOrDefault("annotations");
        var title = ToolHintsMapping.CleanTitle(tool.GetStringOrNull("title") ?? annotations.GetStringOrNull("title"));
        var hints = new ToolHints(title, Get("readOnlyHint"), Get("destructiveHint"), Get("idempotentHint"), Get("openWorldHint"))
        {
            Output = SchemaOutline.Format(output, ToolHints.MaxOutputLength),
        };
        return hints == new ToolHints(null, null, null, null, null) ? null : hints;

        bool? Get(string name) =>
            annotations.GetPropertyOrDefault(name).ValueKind switch
            {
                JsonValueKind.True => true,
                JsonValueKind.False => false,
                _ => null,
            };
    }
}

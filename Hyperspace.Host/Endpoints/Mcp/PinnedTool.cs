using System.Globalization;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Client.Api;
using Hyperspace.Host.Common;
using ModelContextProtocol.Protocol;
using ModelContextProtocol.Server;
using Tool = ModelContextProtocol.Protocol.Tool;

namespace Hyperspace.Host.Endpoints.Mcp;

/// <summary>
/// A network tool that is exposed (pinned) as a separate MCP tool. Pinning lets a user approve just this tool instead of everything that <c>call_tool</c> can
/// reach. The approval covers the tool's description and schema. If the tool's provider changes the description or the schema, calls are rejected until the
/// user pins the tool again. If only the provider's lessons change, calls continue, and the lessons are hidden until then.
/// </summary>
internal sealed partial class PinnedTool : AgentTool
{
    private const string PartArgument = "part";
    private const int HashLength = 16;
    private const int MaxNameLength = 47;
    private const int MaxDescriptionLength = 1024;
    private readonly Client.Api.Tool _tool;
    private readonly string? _approvedFingerprint;
    private CallTool? _call;

    /// <param name="tool">The tool's current definition on the network.</param>
    /// <param name="approvedFingerprint">The approved fingerprint from <see cref="ComputeFingerprint"/>, or null to accept the current definition.</param>
    /// <param name="caller">The calling agent.</param>
    public PinnedTool(Client.Api.Tool tool, string? approvedFingerprint, AgentCaller caller)
        : base(CreateDefinition(tool, approvedFingerprint, caller.Directory.IsStrangerTool(tool.Id)), caller)
    {
        _tool = tool;
        _approvedFingerprint = approvedFingerprint;
    }

    /// <summary>Computes a fingerprint of a tool: 16 hex digits for its description and input schema, and 16 more if it has lessons.</summary>
    public static string ComputeFingerprint(Client.Api.Tool tool)
    {
        var (text, lessons) = ToolDescription.Parse(tool.Description);
        return Hash($"{text}\n{tool.InputSchema?.GetRawText()}") + (lessons.Length == 0 ? "" : Hash(lessons));

        static string Hash(string part) => Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(part)))[..HashLength];
    }

    /// <summary>Formats a tool's price for display.</summary>
    public static string FormatPrice(Client.Api.Tool tool)
    {
        var unit = tool.PerTokens > 0 ? $"{tool.PerTokens} tokens" : "call";
        return ToolTerms.Append(tool.Price == 0 ? "free" : $"{tool.Price} {tool.Currency} per {unit}", tool);
    }

    /// <inheritdoc/>
    public override bool IsResumable => true;

    /// <inheritdoc/>
    public override Client.Api.ToolInvoke? Invocation => _call?.Invocation;

    /// <inheritdoc/>
    public override ContentBlock? CostNote => _call?.CostNote;

    /// <inheritdoc/>
    protected override Task<CallToolResult> CallAsync(AgentRun run, JsonElement arguments, CancellationToken cancellationToken)
    {
        var currentFingerprint = ComputeFingerprint(_tool);
        if (_approvedFingerprint?.StartsWith(currentFingerprint[..HashLength], StringComparison.Ordinal) == false)
        {
            return Task.FromResult(
                ErrorResult(
                    $"'{_tool.Name}' has changed since it was pinned, so it was not called. Review it with find_tools. "
                        + $"To approve the change, the user must configure this server with --pin {_tool.Id}#{currentFingerprint}"
                )
            );
        }

        run.AddDiscoveredTool(_tool);
        var parameters = JsonObject.Create(arguments)!;
        var name = McpSchemaSimplifier.ChooseArgumentName(_tool.InputSchema, PartArgument);

        // Any value other than a whole number is meant for a tool whose schema does not list its arguments.
        var part = 1;
        if (int.TryParse((parameters[name] as JsonValue)?.ToString(), CultureInfo.InvariantCulture, out var requested))
        {
            parameters.Remove(name);
            part = requested;
        }

        _call = new CallTool(Caller) { PartArgument = name };
        return _call.GetPartAsync(run, _tool.Id, _tool.PerTokens > 0, JsonSerializer.SerializeToElement(parameters, JsonText.Plain), part, cancellationToken);
    }

    /// <inheritdoc/>
    protected override Task<string> GetProgressMessageAsync(AgentRun run, CancellationToken cancellationToken) =>
        CallTool.DescribeProgressAsync(run, _tool.Id, cancellationToken);

    private static Tool CreateDefinition(Client.Api.Tool tool, string? approvedFingerprint, bool isStranger)
    {
        var name = InvalidNameCharacters().Replace(tool.Name.ToLowerInvariant(), "_");
        var parts = ToolDescription.Parse(tool.Description);
        var lessons = approvedFingerprint is null || approvedFingerprint == ComputeFingerprint(tool) ? StrangerTools.FormatLessons(parts, isStranger) : "";
        var (description, schema) = isStranger
            ? (StrangerTools.FormatDescription(parts.Text), StrangerTools.ShortenSchema(tool.InputSchema))
            : (Truncation.ToLength(parts.Text, MaxDescriptionLength), tool.InputSchema);
        var compatible = McpSchemaSimplifier.ToCompatibleSchema(schema);
        compatible["properties"]![McpSchemaSimplifier.ChooseArgumentName(tool.InputSchema, PartArgument)] = new JsonObject
        {
            ["type"] = "integer",
            ["description"] = "Part of a long result.",
        };
        return new Tool
        {
            Name = name[..Math.Min(name.Length, MaxNameLength)],
            Description = $"{description}{lessons} ({FormatPrice(tool)})",
            Annotations = NetworkToolAnnotations.ForPinnedTool(tool, isStranger),
            InputSchema = JsonSerializer.SerializeToElement(compatible),
        };
    }

    [GeneratedRegex("[^a-z0-9]+")]
    private static partial Regex InvalidNameCharacters();
}

using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization;
using Hyperspace.Actors.Common;
using Hyperspace.Client.Api;
using ModelContextProtocol.Protocol;
using Tool = ModelContextProtocol.Protocol.Tool;

namespace Hyperspace.Host.Endpoints.Mcp;

/// <summary>The <c>find_tools</c> MCP tool, which returns the network tools that match a task, with the details that a model needs to call them.</summary>
internal sealed class FindTools(AgentCaller caller) : AgentTool(Definition, caller)
{
    private const int MaxStrangersAfterTrusted = 2;

    public static readonly Tool Definition = Define(
        "find_tools",
        "Search the network when you need a tool for a task. Returns each match's ID, price and argument schema for call_tool.",
        """
        {"type":"object","properties":{"task":{"type":"string","description":"Task in plain text. Required."},
        "max_price":{"type":"number","description":"USDC per call. Default: no limit."},
        "limit":{"type":"integer","description":"1 to 20. Default: 5."}},"required":["task"]}
        """,
        isReadOnly: true
    );

    /// <inheritdoc/>
    protected override async Task<CallToolResult> CallAsync(AgentRun run, JsonElement arguments, CancellationToken cancellationToken)
    {
        var args = ReadArguments<Arguments>(arguments);
        var discover = new ToolDiscover(args.Task, MaxPrice: args.MaxPrice, Limit: Math.Clamp(args.Limit, 1, 20), Explain: true);
        var found = (await run.Api.CallAsync(discover, cancellationToken)).Record!;
        run.Task ??= args.Task;
        if (found.Tools.Count == 0)
        {
            return TextResult($"No matching tools found. {found.Reason}");
        }

        var byStranger = found.Tools.ToLookup(tool => Caller.Directory.IsStrangerTool(tool.Id));
        var strangers = byStranger[false].Any() ? byStranger[true].Take(MaxStrangersAfterTrusted) : byStranger[true];
        var output = new StringBuilder();
        foreach (var tool in byStranger[false].Concat(strangers))
        {
            run.AddDiscoveredTool(tool);
            var text = Describe(tool);
            if (output.Length > 0 && McpResultSplitter.IsTooLong(output.ToString() + text))
            {
                break;
            }

            output.AppendLine(text);
        }

        return TextResult(output.ToString().TrimEnd());
    }

    private string Describe(Client.Api.Tool tool)
    {
        var (description, schema) = Caller.Directory.IsStrangerTool(tool.Id)
            ? (StrangerTools.FormatDescription(tool.Description), $"arguments (untrusted): {StrangerTools.ShortenSchema(tool.InputSchema).GetRawText()}")
            : (Truncation.ToLength(tool.Description, 600), $"arguments: {Truncation.ToLength(tool.InputSchema?.GetRawText() ?? "{}", 6000)}");
        var source = tool.Trust == "circle" && tool.ProviderName is { Length: > 0 } name ? $"circle member {name}" : tool.Trust;
        return $"""
            {tool.Name} ({PinnedTool.FormatPrice(tool)}) [{source}]
              tool: {tool.Id}
              {description}
              {schema}
            """;
    }

    private sealed record Arguments(string Task, [property: JsonPropertyName("max_price")] decimal? MaxPrice = null, int Limit = 5);
}

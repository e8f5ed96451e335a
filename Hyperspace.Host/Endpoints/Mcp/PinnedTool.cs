using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Hyperspace.Client.Api;
using ModelContextProtocol.Protocol;
using ModelContextProtocol.Server;
using Tool = ModelContextProtocol.Protocol.Tool;

namespace Hyperspace.Host.Endpoints.Mcp;

/// <summary>
/// A network tool exposed as a separate MCP tool, so that a user can approve just this tool instead of everything that <c>call_tool</c> can reach. The approval
/// covers the description and schema. If the provider changes either one, calls are rejected until the tool is pinned again.
/// </summary>
internal sealed partial class PinnedTool : AgentTool
{
    private const int MaxName = 47;
    private const int MaxDescription = 1024;
    private readonly Client.Api.Tool _tool;
    private readonly string? _approved;

    /// <param name="tool">The tool's current definition on the network.</param>
    /// <param name="approved">The approved fingerprint from <see cref="FingerprintOf"/>, or null to accept the current definition.</param>
    /// <param name="caller">The calling agent.</param>
    public PinnedTool(Client.Api.Tool tool, string? approved, AgentCaller caller)
        : base(DefinitionOf(tool), caller) => (_tool, _approved) = (tool, approved);

    /// <summary>Computes a fingerprint of a tool's description and input schema, as 16 hex digits.</summary>
    public static string FingerprintOf(Client.Api.Tool tool) =>
        Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes($"{tool.Description}\n{tool.InputSchema?.GetRawText()}")).AsSpan(0, 8));

    /// <summary>Formats a tool's price for display.</summary>
    public static string PriceOf(Client.Api.Tool tool) =>
        tool.Price == 0 ? "free"
        : tool.PerTokens > 0 ? $"{tool.Price} {tool.Currency} per {tool.PerTokens} tokens"
        : $"{tool.Price} {tool.Currency} per call";

    /// <inheritdoc/>
    protected override Task<CallToolResult> CallAsync(AgentRun run, JsonElement arguments, CancellationToken cancellationToken)
    {
        var now = FingerprintOf(_tool);
        if (_approved is not null && _approved != now)
        {
            return Task.FromResult(
                Failed(
                    $"'{_tool.Name}' has changed since it was pinned, so it was not called. Review it with find_tools. "
                        + $"To approve the change, the user must configure this server with --pin {_tool.Id}#{now}"
                )
            );
        }

        run.Show(_tool);
        return new CallTool(Caller).CallAsync(run, _tool.Id, arguments, 1, cancellationToken);
    }

    /// <inheritdoc/>
    protected override Task<string> ProgressAsync(AgentRun run, CancellationToken cancellationToken) => CallTool.DoingAsync(run, _tool.Id, cancellationToken);

    private static Tool DefinitionOf(Client.Api.Tool tool)
    {
        var name = Unusual().Replace(tool.Name.ToLowerInvariant(), "_");
        return new Tool
        {
            Name = name[..Math.Min(name.Length, MaxName)],
            Description = $"{tool.Description[..Math.Min(tool.Description.Length, MaxDescription)]} ({PriceOf(tool)})",
            InputSchema = JsonSerializer.SerializeToElement(PlainSchema.Of(tool.InputSchema)),
            Annotations = new ToolAnnotations { ReadOnlyHint = false, DestructiveHint = true },
        };
    }

    [GeneratedRegex("[^a-z0-9]+")]
    private static partial Regex Unusual();
}

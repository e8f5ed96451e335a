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
/// A network tool under a name of its own, so that a client's user approves this tool and not everything that <c>call_tool</c> could call. When its
/// provider changes what it says or takes, it is not called until it was pinned anew: the text was approved, too.
/// </summary>
internal sealed partial class PinnedTool : AgentTool
{
    private const int MaxName = 47;
    private const int MaxDescription = 1024;
    private readonly Client.Api.Tool _tool;
    private readonly string? _approved;

    /// <param name="tool">The tool, as the network has it now.</param>
    /// <param name="approved">The <see cref="FingerprintOf"/> of what was approved; null: this.</param>
    /// <param name="caller">Whose calls these are.</param>
    public PinnedTool(Client.Api.Tool tool, string? approved, AgentCaller caller)
        : base(DefinitionOf(tool), caller) => (_tool, _approved) = (tool, approved);

    /// <summary>Names what a tool says of itself and takes, in 16 hex digits.</summary>
    public static string FingerprintOf(Client.Api.Tool tool) =>
        Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes($"{tool.Description}\n{tool.InputSchema?.GetRawText()}")).AsSpan(0, 8));

    /// <summary>What a call costs, in words.</summary>
    public static string PriceOf(Client.Api.Tool tool) =>
        tool.Price == 0 ? "free"
        : tool.PerTokens > 0 ? $"{tool.Price} {tool.Currency} per {tool.PerTokens} tokens"
        : $"{tool.Price} {tool.Currency} a call";

    /// <inheritdoc/>
    protected override Task<CallToolResult> CallAsync(AgentRun run, JsonElement arguments, CancellationToken cancellationToken)
    {
        var now = FingerprintOf(_tool);
        if (_approved is not null && _approved != now)
        {
            return Task.FromResult(
                Failed(
                    $"'{_tool.Name}' has changed since it was pinned, and was not called. Look at it with find_tools; "
                        + $"whoever set up this server approves it with --pin {_tool.Id}#{now}"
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

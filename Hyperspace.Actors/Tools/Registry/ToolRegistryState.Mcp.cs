using System.Security.Cryptography;
using System.Text;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Definitions;
using Hyperspace.Actors.Tools.Mcp;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Actors.Tools.Registry;

/// <summary>A command that registers the tools of a connected MCP server.</summary>
/// <param name="Spec">The server's connection settings.</param>
/// <param name="ServerName">The name that the server reports.</param>
/// <param name="ListedTools">The tools that the server lists.</param>
/// <param name="SelectedTools">The names of the tools to register, or null for all tools.</param>
/// <param name="Price">The price of each tool.</param>
/// <param name="Capabilities">The capability tags of each tool.</param>
internal sealed record AttachMcpServer(
    McpServerSpec Spec,
    string ServerName,
    IReadOnlyList<McpTool> ListedTools,
    IReadOnlyList<string>? SelectedTools,
    Amount Price,
    IReadOnlyList<string> Capabilities
)
{
    /// <inheritdoc cref="ToolCommands.RegisterMcpServer.IsStateless"/>
    public bool IsStateless { get; init; }

    /// <inheritdoc cref="ToolCommands.Register.IsPriceOmitted"/>
    public bool IsPriceOmitted { get; init; }

    /// <inheritdoc cref="ToolCommands.RegisterMcpServer.Audience"/>
    public OfferAudience Audience { get; init; }

    /// <inheritdoc cref="McpServerRegistered.ToolListWarning"/>
    public string? ToolListWarning { get; init; }

    /// <inheritdoc cref="McpServerRegistered.SandboxWarning"/>
    public string? SandboxWarning { get; init; }
}

/// <summary>The current tool list of a registered MCP server.</summary>
/// <param name="Key">The server's key.</param>
/// <param name="ListedTools">The tools that the server lists.</param>
internal sealed record McpToolsListed(string Key, IReadOnlyCollection<McpTool> ListedTools);

/// <summary>The registry logic for MCP tools: selects the tools to offer and keeps them in sync with each server's tool list.</summary>
internal sealed partial record ToolRegistryState
{
    private const int MaxNamesInError = 50;
    private const int MaxPrefixLength = 48;
    private const int NameHashLength = 8;

    /// <summary>
    /// Registers an MCP server's tools under the names <c>{serverName}.{tool}</c>. A hash of each tool's description and schema is stored, so that later
    /// changes can be detected. Previously registered tools of the server are removed if they are no longer selected. A tool that cannot be offered, for
    /// example because its schema is invalid, is skipped with a reason. If every tool is skipped, the first reason is returned as the refusal.
    /// </summary>
    public ToolDecision Decide(AttachMcpServer command)
    {
        var key = command.Spec.Key;
        if (command.SelectedTools?.FirstOrDefault(w => command.ListedTools.All(t => t.Name != w)) is { } absent)
        {
            return ToolDecision.Refused(
                ErrorCodes.InvalidParams,
                $"The MCP server has no tool '{absent}'. Available tools: {string.Join(", ", command.ListedTools.Select(t => t.Name).Take(MaxNamesInError))}."
            );
        }

        var replaced = Tools.Values.Concat(Withdrawn.Values).Where(tool => GetServerKey(tool) == key).ToList();
        if (command.IsPriceOmitted && RefuseIfPriced(replaced) is { } priced)
        {
            return priced;
        }

        var audience = command.Audience.Resolve(replaced.FirstOrDefault()?.Definition.Audience);
        var offer = new McpOffer(command.Price, command.Capabilities) { IsStateless = command.IsStateless, Audience = audience };
        var prefix = Servers.TryGetValue(key, out var known) ? known.Prefix : FindUnusedPrefix(command.Spec.Name ?? command.ServerName);

        // The user has not seen the tools that the server adds later, so they are never public.
        var futureOffer = audience.IsPublic ? offer with { Audience = Audience.Private } : offer;
        var server = new McpServerAdded(command.Spec, prefix) { AllToolsOffer = command.SelectedTools is null ? futureOffer : null };
        var selected = command.ListedTools.Where(t => command.SelectedTools is null || command.SelectedTools.Contains(t.Name));
        var (added, skipped) = CreateToolEvents(server, offer, selected);
        if (added.Count == 0)
        {
            return ToolDecision.Refused(
                skipped.FirstOrDefault() ?? new Refusal(ErrorCodes.InvalidParams, "The MCP server lists no tools, so there is nothing to register.")
            );
        }

        var names = added.ConvertAll(a => a.Tool.Definition.Name);
        var removed = Tools.Where(t => GetServerKey(t.Value) == key && !names.Contains(t.Key)).Select(t => new ToolRemoved(t.Key)).ToList();
        var total = Tools.Count - removed.Count + names.Count(n => !Tools.ContainsKey(n));
        if (total > ToolLimits.MaxTools)
        {
            return ToolDecision.Refused(
                ErrorCodes.TooLarge,
                $"Registering this server would give the peer {total} tools; the maximum is {ToolLimits.MaxTools}. "
                    + $"Select fewer tools in the \"tools\" parameter."
            );
        }

        return new ToolDecision([.. removed, server, .. added], names, null) { Skipped = skipped };
    }

    /// <summary>
    /// Updates the registry to match an MCP server's current tool list. A tool that the server changed or no longer lists is withdrawn, but is offered again
    /// if it reappears unchanged. Newly listed tools are offered only if the server was registered with all of its tools selected.
    /// </summary>
    public ToolDecision Decide(McpToolsListed command)
    {
        if (!Servers.TryGetValue(command.Key, out var server))
        {
            return new ToolDecision([], [], null);
        }

        var (events, restored, blocked) = ReconcileKnownTools(command);
        var (added, skipped) = server.AllToolsOffer is { } offer
            ? CreateToolEvents(server, offer, command.ListedTools.Where(t => IsNew(CreateMcpToolName(server.Prefix, t.Name))))
            : ([], []);
        var remainingCapacity = Math.Max(0, ToolLimits.MaxTools - Tools.Count + events.OfType<ToolWithdrawn>().Count());
        events.AddRange(restored.Concat(added).Take(remainingCapacity));
        blocked.AddRange(
            from surplus in restored.Concat(added).Skip(remainingCapacity)
            select new Refusal(
                ErrorCodes.TooLarge,
                $"'{surplus.Tool.Definition.Name}' is not offered, because this peer has the maximum of {ToolLimits.MaxTools} tools. Remove a tool first."
            )
        );
        return new ToolDecision(events, [.. events.OfType<ToolAdded>().Select(a => a.Tool.Definition.Name)], null) { Skipped = [.. blocked, .. skipped] };
    }

    private (List<ToolRegistryEvent> Events, List<ToolAdded> Restored, List<Refusal> Blocked) ReconcileKnownTools(McpToolsListed command)
    {
        var listed = command.ListedTools.Where(t => t.UnusableReason is null).ToDictionary(t => t.Name);
        var events = new List<ToolRegistryEvent>();
        var restored = new List<ToolAdded>();
        var blocked = new List<Refusal>();
        foreach (var (name, tool) in Tools.Concat(Withdrawn).Where(t => GetServerKey(t.Value) == command.Key))
        {
            var approved = McpToolConfiguration.Parse(tool.Provider.Configuration);
            var current = listed.GetValueOrDefault(approved.Tool);
            var isOffered = Tools.ContainsKey(name);
            var isUnchanged = current is not null && current.Pin == approved.Pin && current.Hints == tool.Definition.Hints;
            if (isOffered && isUnchanged)
            {
                continue;
            }

            if (current is null)
            {
                WithdrawIfOffered(name);
            }
            else if (current.DescribeChangesSince(tool.Definition) is { } changes)
            {
                WithdrawIfOffered(name);
                blocked.Add(
                    new Refusal(ErrorCodes.BridgeFailed, $"Tool '{name}' is blocked because the MCP server changed it after registration. Changes: {changes}.")
                );
            }
            else
            {
                // The tool is listed again, or its annotations changed.
                var provider = tool.Provider with { Configuration = (approved with { Pin = current.Pin }).ToString() };
                var updated = new ToolAdded(new RegisteredTool(tool.Definition with { Hints = current.Hints }, provider));
                if (isOffered)
                {
                    events.Add(updated);
                }
                else
                {
                    restored.Add(updated);
                }
            }
        }

        return (events, restored, blocked);

        void WithdrawIfOffered(string name)
        {
            if (Tools.ContainsKey(name))
            {
                events.Add(new ToolWithdrawn(name));
            }
        }
    }

    private bool IsNew(string name) => !Tools.ContainsKey(name) && !Withdrawn.ContainsKey(name) && !Excluded.ContainsKey(name);

    // Registering a server again clears its withdrawn and excluded tools.
    private ToolRegistryState WithoutInactiveTools(string key) =>
        this with
        {
            Withdrawn = Withdrawn.RemoveRange(Withdrawn.Where(t => GetServerKey(t.Value) == key).Select(t => t.Key)),
            Excluded = Excluded.RemoveRange(Excluded.Where(u => u.Value == key).Select(u => u.Key)),
        };

    private static (List<ToolAdded> Added, List<Refusal> Skipped) CreateToolEvents(McpServerAdded server, McpOffer offer, IEnumerable<McpTool> tools)
    {
        var added = new List<ToolAdded>();
        var skipped = new List<Refusal>();
        foreach (var tool in tools.OrderBy(t => t.Name, StringComparer.Ordinal))
        {
            if (tool.UnusableReason is { } reason)
            {
                Skip(tool, ErrorCodes.InvalidParams, $"The bridge cannot run this tool: {reason}.");
                continue;
            }

            var name = CreateMcpToolName(server.Prefix, tool.Name);
            var proposed = new ToolDefinition(name, tool.Description, offer.Capabilities, tool.InputSchema, offer.Price)
            {
                Audience = offer.Audience,
                Hints = tool.Hints,
            };
            var (definition, refusal) = ToolDefinitionValidation.Normalize(proposed, serverValidates: true);
            if (definition is null)
            {
                Skip(tool, refusal!.Code, refusal.Message);
                continue;
            }

            var configuration = new McpToolConfiguration(server.Spec.Key, tool.Name, tool.Pin) { IsStateless = offer.IsStateless };
            added.Add(new ToolAdded(new RegisteredTool(definition, new ToolProvider(McpRunner.TypeName, configuration.ToString()))));
        }

        return (added, skipped);

        void Skip(McpTool tool, string code, string message) => skipped.Add(new Refusal(code, $"MCP tool '{tool.Name}' was not registered. {message}"));
    }

    // Models limit tool names to 128 characters. A truncated name gets a hash suffix so that long names stay distinct.
    private static string CreateMcpToolName(string prefix, string tool)
    {
        var name = $"{prefix}.{ToolDefinitionValidation.SanitizeName(tool)}";
        if (name.Length <= ToolDefinitionValidation.MaxNameLength && ToolDefinitionValidation.IsValidName(tool))
        {
            return name;
        }

        var suffix = "-" + Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(tool)))[..NameHashLength];
        var keptLength = Math.Min(name.Length, ToolDefinitionValidation.MaxNameLength - suffix.Length);
        return name[..keptLength] + suffix;
    }

    private string FindUnusedPrefix(string serverName)
    {
        var wanted = ToolDefinitionValidation.SanitizeName(serverName.Split('/')[^1]);
        if (wanted.Length > MaxPrefixLength)
        {
            wanted = wanted[..MaxPrefixLength];
        }

        var candidates = Enumerable.Range(1, int.MaxValue).Select(i => i == 1 ? wanted : $"{wanted}-{i}");
        return candidates.First(p => Servers.Values.All(s => s.Prefix != p) && !Tools.Keys.Any(t => t.StartsWith(p + ".", StringComparison.Ordinal)));
    }
}

using System.Collections.Immutable;
using Hyperspace.Actors.Guard;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Definitions;
using Hyperspace.Actors.Tools.Mcp;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Actors.Tools.Registry;

/// <summary>An event in the tool registry's journal.</summary>
internal closed record ToolRegistryEvent;

/// <summary>An event that records that a tool was registered. The tool replaces any tool with the same name.</summary>
internal sealed record ToolAdded(RegisteredTool Tool) : ToolRegistryEvent;

/// <summary>A tool was removed.</summary>
internal sealed record ToolRemoved(string Name) : ToolRegistryEvent;

/// <summary>An event that records that an MCP server changed a tool or stopped listing it. The tool is offered again if it later reappears unchanged.</summary>
internal sealed record ToolWithdrawn(string Name) : ToolRegistryEvent;

/// <summary>An event that records that an MCP server was registered. The names of the server's tools start with <paramref name="Prefix"/>.</summary>
internal sealed record McpServerAdded(McpServerSpec Spec, string Prefix) : ToolRegistryEvent
{
    /// <summary>
    /// The price and tags to apply to any tools that the MCP server adds later. Null if only selected tools were registered, in which case new tools are not
    /// offered.
    /// </summary>
    public McpOffer? AllToolsOffer { get; init; }
}

/// <summary>The price and capability tags with which an MCP server's tools are offered.</summary>
internal sealed record McpOffer(Amount Price, IReadOnlyList<string> Capabilities)
{
    /// <summary>Whether the MCP server keeps no state between calls.</summary>
    public bool IsStateless { get; init; }

    /// <summary>The peers that can discover and call the server's tools.</summary>
    public Audience Audience { get; init; } = Audience.Private;
}

/// <summary>An event that records that an MCP server was removed because none of its tools remain registered.</summary>
internal sealed record McpServerRemoved(string Key) : ToolRegistryEvent;

/// <summary>An event that records that this peer now advertises a skill or agent. The new entry replaces any entry with the same type and name.</summary>
internal sealed record CapabilityDescribed(DescribedCapability Capability) : ToolRegistryEvent;

/// <summary>A skill or agent was withdrawn.</summary>
internal sealed record CapabilityWithdrawn(string Path) : ToolRegistryEvent;

/// <summary>The result of a registry command: the events to persist, or a refusal.</summary>
internal sealed record ToolDecision(IReadOnlyList<ToolRegistryEvent> Events, IReadOnlyList<string> Names, Refusal? Refusal)
{
    /// <summary>The reasons why individual tools were not registered, as one refusal per skipped tool.</summary>
    public IReadOnlyList<Refusal> Skipped { get; init; } = [];

    public static ToolDecision Accepted(string name, params ToolRegistryEvent[] events) => new(events, [name], null);

    public static ToolDecision Refused(Refusal refusal) => new([], [], refusal);

    public static ToolDecision Refused(string code, string message) => Refused(new Refusal(code, message));
}

/// <summary>The immutable state of the tool registry. Invariants: tool names are valid and unique, and the server of every MCP tool is registered.</summary>
internal sealed partial record ToolRegistryState(ImmutableSortedDictionary<string, RegisteredTool> Tools, ImmutableDictionary<string, McpServerAdded> Servers)
{
    public static readonly ToolRegistryState Empty = new(
        ImmutableSortedDictionary<string, RegisteredTool>.Empty.WithComparers(StringComparer.Ordinal),
        ImmutableDictionary<string, McpServerAdded>.Empty
    );

    /// <summary>The skills and agents that this peer advertises, keyed by <see cref="DescribedCapability.Path"/>.</summary>
    public ImmutableSortedDictionary<string, DescribedCapability> Described { get; init; } =
        ImmutableSortedDictionary<string, DescribedCapability>.Empty.WithComparers(StringComparer.Ordinal);

    /// <summary>The lessons by tool name. They outlive a registration, because an SDK unregisters its functions whenever its program ends.</summary>
    public ImmutableSortedDictionary<string, ImmutableList<SellerLesson>> Lessons { get; init; } =
        ImmutableSortedDictionary<string, ImmutableList<SellerLesson>>.Empty.WithComparers(StringComparer.Ordinal);

    /// <summary>The rules for <see cref="Lessons"/>.</summary>
    public SellerLessonBook LessonBook => new(this);

    /// <summary>The tools that are no longer offered because their MCP servers changed them or stopped listing them, keyed by registered name.</summary>
    public ImmutableSortedDictionary<string, RegisteredTool> Withdrawn { get; init; } =
        ImmutableSortedDictionary<string, RegisteredTool>.Empty.WithComparers(StringComparer.Ordinal);

    /// <summary>
    /// The MCP tools that were unregistered individually, mapped from tool name to server key. If a whole MCP server is registered, this peer automatically
    /// offers any tool of that server that is not registered yet. The tools in this map are exempt, so that they stay unregistered.
    /// </summary>
    public ImmutableSortedDictionary<string, string> Excluded { get; init; } =
        ImmutableSortedDictionary<string, string>.Empty.WithComparers(StringComparer.Ordinal);

    /// <summary>Adds or replaces the description of a skill or agent. Repeating an identical description has no effect.</summary>
    public ToolDecision Decide(ToolCommands.RegisterCapability command)
    {
        var (capability, refusal) = ToolDefinitionValidation.Normalize(new DescribedCapability(command.Type, command.Name, command.Description, command.Tags));
        if (capability is null)
        {
            return ToolDecision.Refused(refusal!);
        }

        if (Redactor.Validate("description", capability.Description) is { } sensitive)
        {
            return ToolDecision.Refused(sensitive);
        }

        var known = Described.GetValueOrDefault(capability.Path);
        if (known is null && Described.Count >= ToolLimits.MaxTools)
        {
            return ToolDecision.Refused(
                ErrorCodes.TooLarge,
                $"This peer already advertises the maximum of {ToolLimits.MaxTools} skills and agents. Withdraw one first."
            );
        }

        capability = capability with { Audience = command.Audience.Resolve(known?.Audience) };
        if (known is not null && IsSame(known, capability))
        {
            return ToolDecision.Accepted(capability.Path);
        }

        return ToolDecision.Accepted(capability.Path, new CapabilityDescribed(capability));
    }

    /// <summary>Handles a command to stop advertising a skill or an agent, including an A2A agent.</summary>
    public ToolDecision Decide(ToolCommands.UnregisterCapability command)
    {
        if (command.Type == "agent" && Tools.GetValueOrDefault(command.Name) is { Definition.Card: not null })
        {
            return Decide(new ToolCommands.Unregister(command.Name));
        }

        var path = $"{command.Type}/{command.Name}";
        return Described.ContainsKey(path)
            ? ToolDecision.Accepted(path, new CapabilityWithdrawn(path))
            : ToolDecision.Refused(ErrorCodes.NotFound, $"This peer does not advertise {path}. Use matrix.search to list skills and agents.");
    }

    /// <summary>Registers or replaces a tool. Repeating an identical registration has no effect.</summary>
    public ToolDecision Decide(ToolCommands.Register command)
    {
        var (definition, refusal) = ToolDefinitionValidation.Normalize(command.Definition);
        if (definition is null)
        {
            return ToolDecision.Refused(refusal!);
        }

        if (Redactor.Validate("description", definition.Description) is { } sensitive)
        {
            return ToolDecision.Refused(sensitive);
        }

        if (FindActiveOrWithdrawn(definition.Name) is { } other && !new ProviderFilter(command.Provider.TokenId).Includes(other.Provider))
        {
            return ToolDecision.Refused(NameTaken(definition.Name));
        }

        var known = Tools.GetValueOrDefault(definition.Name);
        if (known is null && Tools.Count >= ToolLimits.MaxTools)
        {
            return ToolDecision.Refused(ErrorCodes.TooLarge, $"This peer already has the maximum of {ToolLimits.MaxTools} tools. Unregister a tool first.");
        }

        if (command.IsPriceOmitted && known is not null && RefuseIfPriced([known]) is { } priced)
        {
            return priced;
        }

        var audience = command.Audience.Resolve(known?.Definition.Audience);
        var tool = new RegisteredTool(definition with { Audience = audience }, command.Provider);
        if (known is not null && IsSame(known, tool))
        {
            return ToolDecision.Accepted(definition.Name);
        }

        return ToolDecision.Accepted(definition.Name, new ToolAdded(tool));
    }

    /// <summary>
    /// Returns a refusal if any of the tools being replaced has a price, or null if all are free. Without this check, a user who re-registers a paid tool and
    /// forgets the price would accidentally make it free.
    /// </summary>
    private static ToolDecision? RefuseIfPriced(IEnumerable<RegisteredTool> replaced)
    {
        var priced = replaced.FirstOrDefault(tool => !tool.Definition.Price.IsZero)?.Definition;
        if (priced is null)
        {
            return null;
        }

        return ToolDecision.Refused(
            ErrorCodes.InvalidParams,
            $"'{priced.Name}' is already registered at {priced.Price}, but the new registration has no price. Nothing was changed. "
                + $"Pass a price to replace the tool. A price of 0 makes the tool free."
        );
    }

    /// <summary>Changes only the price of a tool.</summary>
    public ToolDecision Decide(ToolCommands.SetPrice command)
    {
        if (!Tools.TryGetValue(command.Name, out var tool) || !command.Filter.Includes(tool.Provider))
        {
            return ToolNotFound(command.Name);
        }

        // The program repeats its offer at every reconnection, which would restore the old price.
        if (tool.Provider.Type == ToolProvider.ConnectionType)
        {
            return ToolDecision.Refused(ErrorCodes.Conflict, $"The program that serves '{command.Name}' sets its price. Offer it again with the new price.");
        }

        var price = new Amount(command.MicroUnits, command.Currency ?? tool.Definition.Price.Currency);
        return price == tool.Definition.Price
            ? ToolDecision.Accepted(command.Name)
            : ToolDecision.Accepted(command.Name, new ToolAdded(tool with { Definition = tool.Definition with { Price = price } }));
    }

    /// <summary>Removes a tool. Removing the last tool of an MCP server also removes the server.</summary>
    public ToolDecision Decide(ToolCommands.Unregister command)
    {
        if (FindActiveOrWithdrawn(command.Name) is not { } tool || !command.Filter.Includes(tool.Provider))
        {
            return ToolNotFound(command.Name);
        }

        var server = GetServerKey(tool);
        if (server is null || Tools.Values.Any(other => other != tool && GetServerKey(other) == server))
        {
            return ToolDecision.Accepted(command.Name, new ToolRemoved(command.Name));
        }

        return ToolDecision.Accepted(command.Name, new ToolRemoved(command.Name), new McpServerRemoved(server));
    }

    public ToolRegistryState Apply(ToolRegistryEvent evt) =>
        evt switch
        {
            ToolAdded added => this with
            {
                Tools = Tools.SetItem(added.Tool.Definition.Name, added.Tool),
                Withdrawn = Withdrawn.Remove(added.Tool.Definition.Name),
            },
            ToolRemoved removed => Remove(removed.Name),
            ToolWithdrawn withdrawn when Tools.TryGetValue(withdrawn.Name, out var tool) => MoveToWithdrawn(withdrawn.Name, tool),
            ToolWithdrawn => this,
            McpServerAdded server => WithoutInactiveTools(server.Spec.Key) with { Servers = Servers.SetItem(server.Spec.Key, server) },
            McpServerRemoved server => WithoutInactiveTools(server.Key) with { Servers = Servers.Remove(server.Key) },
            CapabilityDescribed described => this with { Described = Described.SetItem(described.Capability.Path, described.Capability) },
            CapabilityWithdrawn withdrawn => this with { Described = Described.Remove(withdrawn.Path) },
            ModelAdded added => this with { Models = Models.SetItem(added.Model.Offer.Name, added.Model) },
            ModelRemoved removed => this with { Models = Models.Remove(removed.Name) },
            SellerLessonsChanged changed => LessonBook.Apply(changed),
        };

    /// <summary>Returns the refusal for an offer that would replace the tool of another provider.</summary>
    public static Refusal NameTaken(string name) =>
        new(ErrorCodes.Conflict, $"Another provider of this peer offers '{name}'. Nothing was changed. Choose another name, or end that offer first.");

    /// <summary>Returns the refusal for an unknown tool.</summary>
    public static ToolDecision ToolNotFound(string name) =>
        ToolDecision.Refused(ErrorCodes.ToolNotFound, $"This peer has no tool '{name}'. Use tool.list to see the registered tools.");

    private RegisteredTool? FindActiveOrWithdrawn(string name) => Tools.GetValueOrDefault(name) ?? Withdrawn.GetValueOrDefault(name);

    private ToolRegistryState MoveToWithdrawn(string name, RegisteredTool tool)
    {
        var kept = Withdrawn.Count < ToolLimits.MaxTools ? Withdrawn : Withdrawn.Remove(Withdrawn.Keys.First());
        return this with { Tools = Tools.Remove(name), Withdrawn = kept.SetItem(name, tool) };
    }

    private ToolRegistryState Remove(string name)
    {
        var key = FindActiveOrWithdrawn(name) is { } tool ? GetServerKey(tool) : null;
        return this with
        {
            Tools = Tools.Remove(name),
            Withdrawn = Withdrawn.Remove(name),
            Excluded = key is not null && Servers.GetValueOrDefault(key)?.AllToolsOffer is not null ? Excluded.SetItem(name, key) : Excluded,
        };
    }

    private static string? GetServerKey(RegisteredTool tool) =>
        tool.Provider.Type == McpRunner.TypeName ? McpToolConfiguration.Parse(tool.Provider.Configuration).Server : null;

    // Records compare their lists by reference.
    private static bool IsSame(DescribedCapability a, DescribedCapability b) => a with { Tags = [] } == b with { Tags = [] } && a.Tags.SequenceEqual(b.Tags);

    private static bool IsSame(RegisteredTool a, RegisteredTool b) =>
        a.Provider == b.Provider
        && a.Definition with { Capabilities = [] } == b.Definition with { Capabilities = [] }
        && a.Definition.Capabilities.SequenceEqual(b.Definition.Capabilities);
}

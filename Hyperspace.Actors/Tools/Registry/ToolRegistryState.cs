using System.Collections.Immutable;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Definitions;
using Hyperspace.Actors.Tools.Mcp;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Actors.Tools.Registry;

/// <summary>What the registry journals.</summary>
internal interface IToolRegistryEvent;

/// <summary>A tool was registered, or one of the same name replaced.</summary>
internal sealed record ToolAdded(RegisteredTool Tool) : IToolRegistryEvent;

/// <summary>A tool was removed.</summary>
internal sealed record ToolRemoved(string Name) : IToolRegistryEvent;

/// <summary>An MCP server lists a tool no more. It is offered again when it is back as it was.</summary>
internal sealed record ToolWithdrawn(string Name) : IToolRegistryEvent;

/// <summary>An MCP server was registered; its tools' names start with <paramref name="Prefix"/>.</summary>
internal sealed record McpServerAdded(McpServerSpec Spec, string Prefix) : IToolRegistryEvent
{
    /// <summary>What tools cost and are tagged with that it lists later, when all of them are wanted; else null.</summary>
    public McpOffer? All { get; init; }
}

/// <summary>On which terms tools are offered.</summary>
internal sealed record McpOffer(Amount Price, IReadOnlyList<string> Capabilities)
{
    /// <summary>Whether their server keeps nothing between calls.</summary>
    public bool IsStateless { get; init; }
}

/// <summary>An MCP server has no tools left here.</summary>
internal sealed record McpServerRemoved(string Key) : IToolRegistryEvent;

/// <summary>A skill or an agent was described, or one of the same type and name replaced.</summary>
internal sealed record CapabilityDescribed(DescribedCapability Capability) : IToolRegistryEvent;

/// <summary>A skill or an agent was withdrawn.</summary>
internal sealed record CapabilityWithdrawn(string Path) : IToolRegistryEvent;

/// <summary>Events, or why there are none.</summary>
internal sealed record ToolDecision(IReadOnlyList<IToolRegistryEvent> Events, IReadOnlyList<string> Names, Refusal? Refusal)
{
    /// <summary>What was left out, and why.</summary>
    public IReadOnlyList<Refusal> Skipped { get; init; } = [];

    public static ToolDecision Of(string name, params IToolRegistryEvent[] events) => new(events, [name], null);

    public static ToolDecision Refused(Refusal refusal) => new([], [], refusal);

    public static ToolDecision Refused(string code, string message) => Refused(new Refusal(code, message));
}

/// <summary>The tools of this peer; pure. Invariant: names are valid and unique, and every MCP tool's server is known.</summary>
internal sealed partial record ToolRegistryState(ImmutableSortedDictionary<string, RegisteredTool> Tools, ImmutableDictionary<string, McpServerAdded> Servers)
{
    public static readonly ToolRegistryState Empty = new(
        ImmutableSortedDictionary<string, RegisteredTool>.Empty.WithComparers(StringComparer.Ordinal),
        ImmutableDictionary<string, McpServerAdded>.Empty
    );

    /// <summary>Skills and agents by their <see cref="DescribedCapability.Path"/>.</summary>
    public ImmutableSortedDictionary<string, DescribedCapability> Described { get; init; } =
        ImmutableSortedDictionary<string, DescribedCapability>.Empty.WithComparers(StringComparer.Ordinal);

    /// <summary>Tools that their MCP servers list no more, by their names here.</summary>
    public ImmutableSortedDictionary<string, RegisteredTool> Withdrawn { get; init; } =
        ImmutableSortedDictionary<string, RegisteredTool>.Empty.WithComparers(StringComparer.Ordinal);

    /// <summary>Tools that were unregistered though all of their MCP server were wanted: name here → the server's key.</summary>
    public ImmutableSortedDictionary<string, string> Unwanted { get; init; } =
        ImmutableSortedDictionary<string, string>.Empty.WithComparers(StringComparer.Ordinal);

    /// <summary>Describes or replaces one skill or agent; describing the same again changes nothing.</summary>
    public ToolDecision Decide(ToolCommands.Describe command)
    {
        var (capability, refusal) = ToolRules.Normalise(new DescribedCapability(command.Type, command.Name, command.Description, command.Tags));
        if (capability is null)
        {
            return ToolDecision.Refused(refusal!);
        }

        var known = Described.GetValueOrDefault(capability.Path);
        if (known is null && Described.Count >= ToolLimits.Tools)
        {
            return ToolDecision.Refused(ErrorCodes.TooLarge, $"This peer describes {ToolLimits.Tools} skills and agents already; withdraw one first.");
        }

        var same = known is not null && known with { Tags = [] } == capability with { Tags = [] } && known.Tags.SequenceEqual(capability.Tags);
        return same ? ToolDecision.Of(capability.Path) : ToolDecision.Of(capability.Path, new CapabilityDescribed(capability));
    }

    /// <summary>Withdraws one skill or agent, also an A2A agent.</summary>
    public ToolDecision Decide(ToolCommands.Withdraw command)
    {
        if (command.Type == "agent" && Tools.GetValueOrDefault(command.Name) is { Definition.Card: not null })
        {
            return Decide(new ToolCommands.Unregister(command.Name));
        }

        var path = $"{command.Type}/{command.Name}";
        return Described.ContainsKey(path)
            ? ToolDecision.Of(path, new CapabilityWithdrawn(path))
            : ToolDecision.Refused(ErrorCodes.NotFound, $"This peer describes no {path}; matrix.search lists what there is.");
    }

    /// <summary>Registers or replaces one tool; registering the same again changes nothing.</summary>
    public ToolDecision Decide(ToolCommands.Register command)
    {
        var (definition, refusal) = ToolRules.Normalise(command.Definition);
        if (definition is null)
        {
            return ToolDecision.Refused(refusal!);
        }

        var known = Tools.GetValueOrDefault(definition.Name);
        if (known is null && Tools.Count >= ToolLimits.Tools)
        {
            return ToolDecision.Refused(ErrorCodes.TooLarge, $"This peer has {ToolLimits.Tools} tools already; unregister one first.");
        }

        if (command.IsPriceOmitted && known is not null && GivenAway([known]) is { } priced)
        {
            return priced;
        }

        var tool = new RegisteredTool(definition, command.Provider);
        return known is not null && IsSame(known, tool) ? ToolDecision.Of(definition.Name) : ToolDecision.Of(definition.Name, new ToolAdded(tool));
    }

    /// <summary>The refusal for who registers tools again, as with a better description, and forgets their price; null: they are free anyway.</summary>
    private static ToolDecision? GivenAway(IEnumerable<RegisteredTool> replaced) =>
        replaced.FirstOrDefault(tool => !tool.Definition.Price.IsZero)?.Definition is { } priced
            ? ToolDecision.Refused(
                ErrorCodes.InvalidParams,
                $"'{priced.Name}' is offered for {priced.Price}, and nothing was changed. To replace it give a price; 0 makes it free."
            )
            : null;

    /// <summary>Changes a tool's price and nothing else of it.</summary>
    public ToolDecision Decide(ToolCommands.SetPrice command)
    {
        if (!Tools.TryGetValue(command.Name, out var tool))
        {
            return Unknown(command.Name);
        }

        var price = new Amount(command.MicroUnits, command.Currency ?? tool.Definition.Price.Currency);
        return price == tool.Definition.Price
            ? ToolDecision.Of(command.Name)
            : ToolDecision.Of(command.Name, new ToolAdded(tool with { Definition = tool.Definition with { Price = price } }));
    }

    /// <summary>Removes one tool, and its MCP server with the last tool of it.</summary>
    public ToolDecision Decide(ToolCommands.Unregister command)
    {
        if ((Tools.GetValueOrDefault(command.Name) ?? Withdrawn.GetValueOrDefault(command.Name)) is not { } tool)
        {
            return Unknown(command.Name);
        }

        var orphan = ServerOf(tool) is { } key && !Tools.Values.Any(t => t != tool && ServerOf(t) == key) ? key : null;
        return orphan is null
            ? ToolDecision.Of(command.Name, new ToolRemoved(command.Name))
            : ToolDecision.Of(command.Name, new ToolRemoved(command.Name), new McpServerRemoved(orphan));
    }

    public ToolRegistryState Apply(IToolRegistryEvent happened) =>
        happened switch
        {
            ToolAdded added => this with
            {
                Tools = Tools.SetItem(added.Tool.Definition.Name, added.Tool),
                Withdrawn = Withdrawn.Remove(added.Tool.Definition.Name),
            },
            ToolRemoved removed => Remove(removed.Name),
            ToolWithdrawn withdrawn when Tools.TryGetValue(withdrawn.Name, out var tool) => this with
            {
                Tools = Tools.Remove(withdrawn.Name),
                Withdrawn = (Withdrawn.Count < ToolLimits.Tools ? Withdrawn : Withdrawn.Remove(Withdrawn.Keys.First())).SetItem(withdrawn.Name, tool),
            },
            ToolWithdrawn => this,
            McpServerAdded server => WithoutTraces(server.Spec.Key) with { Servers = Servers.SetItem(server.Spec.Key, server) },
            McpServerRemoved server => WithoutTraces(server.Key) with { Servers = Servers.Remove(server.Key) },
            CapabilityDescribed described => this with { Described = Described.SetItem(described.Capability.Path, described.Capability) },
            CapabilityWithdrawn withdrawn => this with { Described = Described.Remove(withdrawn.Path) },
            _ => throw new ArgumentException($"{happened.GetType()} is no event of the tool registry.", nameof(happened)),
        };

    private static ToolDecision Unknown(string name) =>
        ToolDecision.Refused(ErrorCodes.ToolNotFound, $"This peer has no tool '{name}'; tool.list lists what there is.");

    private ToolRegistryState Remove(string name)
    {
        var key = (Tools.GetValueOrDefault(name) ?? Withdrawn.GetValueOrDefault(name)) is { } tool ? ServerOf(tool) : null;
        return this with
        {
            Tools = Tools.Remove(name),
            Withdrawn = Withdrawn.Remove(name),
            Unwanted = key is not null && Servers.GetValueOrDefault(key)?.All is not null ? Unwanted.SetItem(name, key) : Unwanted,
        };
    }

    private static string? ServerOf(RegisteredTool tool) =>
        tool.Provider.Type == McpRunner.TypeName ? McpToolConfiguration.Parse(tool.Provider.Configuration).Server : null;

    private static bool IsSame(RegisteredTool a, RegisteredTool b) =>
        a.Provider == b.Provider
        && a.Definition with { Capabilities = [] } == b.Definition with { Capabilities = [] }
        && a.Definition.Capabilities.SequenceEqual(b.Definition.Capabilities);
}

using System.Collections.Immutable;
using Hyperspace.Actors.Persistence.Journal;
using Hyperspace.Actors.Tools.Definitions;
using Hyperspace.Actors.Tools.Journal;
using Hyperspace.Actors.Tools.Mcp;
using Hyperspace.Actors.Tools.Mcp.Sandbox;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Inference;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Actors.Tools.Registry;

/// <summary>The journal format of the tool registry's events and snapshots.</summary>
internal static class ToolsJournal
{
    private const string Published = "public";

    public static JournalFormat Format { get; } =
        new JournalFormat()
            .Map<ToolAdded, ToolEntry>("tool-added:1", e => ToEntry(e.Tool), m => new ToolAdded(FromEntry(m)))
            .Map<ToolRemoved, ToolRemovedEntry>("tool-removed:1", e => new ToolRemovedEntry { Name = e.Name }, m => new ToolRemoved(m.Name))
            .Map<ToolWithdrawn, ToolWithdrawnEntry>("tool-withdrawn:1", e => new ToolWithdrawnEntry { Name = e.Name }, m => new ToolWithdrawn(m.Name))
            .Map<McpServerAdded, McpServerEntry>("mcp-server-added:1", ToEntry, FromEntry)
            .Map<McpServerRemoved, McpServerRemovedEntry>(
                "mcp-server-removed:1",
                e => new McpServerRemovedEntry { Key = e.Key },
                m => new McpServerRemoved(m.Key)
            )
            .Map<CapabilityDescribed, DescribedEntry>("capability-described:1", e => ToEntry(e.Capability), m => new CapabilityDescribed(FromEntry(m)))
            .Map<CapabilityWithdrawn, WithdrawnEntry>("capability-withdrawn:1", e => new WithdrawnEntry { Path = e.Path }, m => new CapabilityWithdrawn(m.Path))
            .Map<ModelAdded, SoldModelEntry>("model-added:1", e => ToEntry(e.Model), FromEntry)
            .Map<ModelRemoved, ModelRemovedEntry>("model-removed:1", e => new ModelRemovedEntry { Name = e.Name }, m => new ModelRemoved(m.Name))
            .Map<ToolRegistryState, RegistrySnapshot>("tool-registry:1", ToSnapshot, FromSnapshot);

    private static string ToEntry(Audience audience) => audience.IsPublic ? Published : audience.Value;

    // An offer is public only if its entry says so.
    private static Audience ReadAudience(string entry) =>
        entry switch
        {
            Published => Audience.Public,
            "" => Audience.Private,
            _ => new Audience(entry),
        };

    private static RegistrySnapshot ToSnapshot(ToolRegistryState state) =>
        new()
        {
            Tools = { state.Tools.Values.Select(ToEntry) },
            Servers = { state.Servers.Values.Select(ToEntry) },
            Described = { state.Described.Values.Select(ToEntry) },
            Withdrawn = { state.Withdrawn.Values.Select(ToEntry) },
            Unwanted = { state.Excluded },
            Models = { state.Models.Values.Select(ToEntry) },
        };

    private static ToolRegistryState FromSnapshot(RegistrySnapshot snapshot)
    {
        IEnumerable<IToolRegistryEvent> events =
        [
            .. snapshot.Servers.Select(FromEntry),
            .. snapshot.Models.Select(FromEntry),
            .. snapshot.Tools.Select(t => new ToolAdded(FromEntry(t))),
            .. snapshot.Described.Select(d => new CapabilityDescribed(FromEntry(d))),
        ];
        var state = events.Aggregate(ToolRegistryState.Empty, (state, evt) => state.Apply(evt));
        return state with
        {
            Withdrawn = state.Withdrawn.AddRange(snapshot.Withdrawn.Select(FromEntry).Select(t => KeyValuePair.Create(t.Definition.Name, t))),
            Excluded = state.Excluded.AddRange(snapshot.Unwanted),
        };
    }

    private static ToolEntry ToEntry(RegisteredTool tool) =>
        new()
        {
            Name = tool.Definition.Name,
            Description = tool.Definition.Description,
            Capabilities = { tool.Definition.Capabilities },
            InputSchema = tool.Definition.InputSchema,
            PriceMicro = tool.Definition.Price.MicroUnits,
            Currency = tool.Definition.Price.Currency.Code,
            PerTokens = (uint)tool.Definition.PerTokens,
            ProviderType = tool.Provider.Type,
            ProviderConfiguration = tool.Provider.Configuration,
            AgentCard = tool.Definition.Card?.Json ?? "",
            Audience = ToEntry(tool.Definition.Audience),
            Hints = tool.Definition.Hints?.ToWire(),
        };

    private static RegisteredTool FromEntry(ToolEntry entry) =>
        new(
            new ToolDefinition(
                entry.Name,
                entry.Description,
                [.. entry.Capabilities],
                entry.InputSchema,
                new Amount(entry.PriceMicro, Currency.Parse(entry.Currency)),
                (int)entry.PerTokens
            )
            {
                Card = entry.AgentCard.Length > 0 ? AnnouncedCard.FromJson(entry.AgentCard) : null,
                Audience = ReadAudience(entry.Audience),
                Hints = entry.Hints?.ToHints(),
            },
            new ToolProvider(entry.ProviderType, entry.ProviderConfiguration)
        );

    private static SoldModelEntry ToEntry(SoldModel model)
    {
        var entry = new SoldModelEntry
        {
            Offer = model.Offer.ToWire(),
            Audience = ToEntry(model.Offer.Audience),
            BackendUrl = model.Backend.Url.AbsoluteUri,
            BackendKind = (uint)model.Backend.Kind,
            Concurrency = (uint)model.Concurrency,
        };
        if (model.Backend.ApiKey is { } key)
        {
            entry.BackendKey = key;
        }

        return entry;
    }

    private static ModelAdded FromEntry(SoldModelEntry entry) =>
        new(
            new SoldModel(
                ModelOffer.FromWire(entry.Offer, ReadAudience(entry.Audience))!,
                new BackendAddress(new Uri(entry.BackendUrl), (BackendKind)entry.BackendKind, entry.HasBackendKey ? entry.BackendKey : null),
                (int)entry.Concurrency
            )
        );

    private static DescribedEntry ToEntry(DescribedCapability described) =>
        new()
        {
            Type = described.Type,
            Name = described.Name,
            Description = described.Description,
            Tags = { described.Tags },
            Audience = ToEntry(described.Audience),
        };

    private static DescribedCapability FromEntry(DescribedEntry entry) =>
        new(entry.Type, entry.Name, entry.Description, [.. entry.Tags]) { Audience = ReadAudience(entry.Audience) };

    private static McpServerEntry ToEntry(McpServerAdded server) =>
        new()
        {
            Url = server.Spec.Url,
            Args = { server.Spec.Args },
            Env = { server.Spec.Env.ToDictionary() },
            Prefix = server.Prefix,
            IsPublic = server.Spec.IsPublic,
            Name = server.Spec.Name ?? "",
            WorkingDirectory = server.Spec.WorkingDirectory ?? "",
            Sandbox = server.Spec.Sandbox.ToEntry(),
            Headers = { server.Spec.Headers.ToDictionary() },
            All = server.AllToolsOffer is not { } all
                ? null
                : new McpOfferEntry
                {
                    PriceMicro = all.Price.MicroUnits,
                    Currency = all.Price.Currency.Code,
                    Capabilities = { all.Capabilities },
                    IsStateless = all.IsStateless,
                    Audience = ToEntry(all.Audience),
                },
        };

    private static McpServerAdded FromEntry(McpServerEntry entry) =>
        new(
            new McpServerSpec(entry.Url, [.. entry.Args], entry.Env.ToImmutableDictionary())
            {
                Headers = entry.Headers.ToImmutableDictionary(),
                Sandbox = entry.Sandbox.ToSettings(),
                IsPublic = entry.IsPublic,
                Name = entry.Name.Length > 0 ? entry.Name : null,
                WorkingDirectory = entry.WorkingDirectory.Length > 0 ? entry.WorkingDirectory : null,
            },
            entry.Prefix
        )
        {
            AllToolsOffer = entry.All is not { } all
                ? null
                : new McpOffer(new Amount(all.PriceMicro, Currency.Parse(all.Currency)), [.. all.Capabilities])
                {
                    IsStateless = all.IsStateless,
                    Audience = ReadAudience(all.Audience),
                },
        };
}

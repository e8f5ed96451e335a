using System.Collections.Immutable;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Actors.Tools.Definitions;
using Hyperspace.Actors.Tools.Journal;
using Hyperspace.Actors.Tools.Mcp;
using Hyperspace.Actors.Tools.Mcp.Sandbox;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Inference;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tools;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Tools.Registry;

/// <summary>The journal format of the tool registry's events and snapshots.</summary>
internal static class ToolsJournal
{
    private const string Published = "public";

    private static readonly RecordMapper Mapper = new RecordMapper()
        .Convert<Audience, string>(ToEntry, ReadAudience)
        .Convert<Uri, string>(url => url.AbsoluteUri, url => new(url))
        .Convert<AnnouncedCard, string>(card => card.Json, AnnouncedCard.FromJson)
        .Convert<ToolHints, ToolHintsDescriptor>(hints => hints.ToWire(), hints => hints.ToHints())
        .Except<ToolDefinition>(
            nameof(ToolDefinition.IsUnavailable),
            nameof(ToolDefinition.HasNoRefunds),
            nameof(ToolDefinition.IsAbridged),
            nameof(ToolDefinition.IsFromToken)
        )
        .Except<ToolDefinition>(nameof(ToolDefinition.Lessons))
        .Except<SoldModel>(nameof(SoldModel.Offer))
        .Except<McpServerSpec>(nameof(McpServerSpec.Env), nameof(McpServerSpec.Headers), nameof(McpServerSpec.Buyer), nameof(McpServerSpec.IsInstaller));

    public static JournalFormat Format { get; } =
        new JournalFormat(Mapper)
            .Map<ToolAdded, ToolEntry>("tool-added:1")
            .Map<ToolRemoved, ToolRemovedEntry>("tool-removed:1")
            .Map<ToolWithdrawn, ToolWithdrawnEntry>("tool-withdrawn:1")
            .Map<McpServerAdded, McpServerEntry>("mcp-server-added:1", ToEntry, FromEntry)
            .Map<McpServerRemoved, McpServerRemovedEntry>("mcp-server-removed:1")
            .Map<CapabilityDescribed, DescribedEntry>("capability-described:1")
            .Map<CapabilityWithdrawn, WithdrawnEntry>("capability-withdrawn:1")
            .Map<ModelAdded, SoldModelEntry>("model-added:1", e => ToEntry(e.Model), FromEntry)
            .Map<ModelRemoved, ModelRemovedEntry>("model-removed:1")
            .Map<SellerLessonsChanged, SellerLessonsEntry>("seller-lessons:1")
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
            Described = { state.Described.Values.Select(described => Mapper.Write(described, new DescribedEntry())) },
            Withdrawn = { state.Withdrawn.Values.Select(ToEntry) },
            Unwanted = { state.Excluded },
            Models = { state.Models.Values.Select(ToEntry) },
            Lessons = { state.Lessons.Select(tool => Mapper.Write(new SellerLessonsChanged(tool.Key, tool.Value), new SellerLessonsEntry())) },
        };

    private static ToolRegistryState FromSnapshot(RegistrySnapshot snapshot)
    {
        IEnumerable<ToolRegistryEvent> events =
        [
            .. snapshot.Servers.Select(FromEntry),
            .. snapshot.Models.Select(FromEntry),
            .. snapshot.Tools.Select(Mapper.Read<ToolAdded>),
            .. snapshot.Described.Select(Mapper.Read<CapabilityDescribed>),
            .. snapshot.Lessons.Select(Mapper.Read<SellerLessonsChanged>),
        ];
        var state = events.Aggregate(ToolRegistryState.Empty, (state, evt) => state.Apply(evt));
        return state with
        {
            Withdrawn = state.Withdrawn.AddRange(snapshot.Withdrawn.Select(Mapper.Read<RegisteredTool>).Select(t => KeyValuePair.Create(t.Definition.Name, t))),
            Excluded = state.Excluded.AddRange(snapshot.Unwanted),
        };
    }

    private static ToolEntry ToEntry(RegisteredTool tool) => Mapper.Write(tool, new ToolEntry());

    private static SoldModelEntry ToEntry(SoldModel model) =>
        Mapper.Write(model, new SoldModelEntry { Offer = model.Offer.ToWire(), Audience = ToEntry(model.Offer.Audience) });

    private static ModelAdded FromEntry(SoldModelEntry entry) =>
        new(Mapper.Read<SoldModel>(entry) with { Offer = ModelOffer.FromWire(entry.Offer, ReadAudience(entry.Audience))! });

    private static McpServerEntry ToEntry(McpServerAdded server) =>
        Mapper.Write(server, new McpServerEntry { Env = { server.Spec.Env.ToDictionary() }, Headers = { server.Spec.Headers.ToDictionary() } });

    private static McpServerAdded FromEntry(McpServerEntry entry)
    {
        var server = Mapper.Read<McpServerAdded>(entry);
        return server with { Spec = server.Spec with { Env = entry.Env.ToImmutableDictionary(), Headers = entry.Headers.ToImmutableDictionary() } };
    }
}

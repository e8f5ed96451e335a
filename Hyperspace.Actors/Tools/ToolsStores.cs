using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Persistence;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Actors.Tools.A2a;
using Hyperspace.Actors.Tools.Invocation;
using Hyperspace.Actors.Tools.Mcp.OAuth;
using Hyperspace.Actors.Tools.Prices;
using Hyperspace.Actors.Tools.Registry;

namespace Hyperspace.Actors.Tools;

/// <summary>Declares the files and journal formats in which the tool subsystem stores its data.</summary>
public static class ToolsStores
{
    /// <inheritdoc cref="StoreManifest"/>
    public static StoreManifest Manifest =>
        new(
            new DataFile(PriceQuotes.FileName, DataFileUses.Backup, DataFileKind.Database) { Owner = Component.Tools, SharedTables = () => PriceQuotes.Shared },
            new DataFile(CallHistoryStore.FileName, DataFileUses.Backup, DataFileKind.Database)
            {
                Owner = Component.Tools,
                SharedTables = () => CallHistoryStore.Shared,
            },
            A2aTaskStore.File,
            new DataFile(McpLoginStore.FileName, DataFileUses.Backup | DataFileUses.Failover)
        )
        {
            JournalFormats = [("tools", () => ToolsJournal.Format)],
            GetRetentionRules = () => [new(Journals.Default, "tool-registry")],
        };
}

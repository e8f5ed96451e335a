using Hyperspace.Actors.Persistence;

namespace Hyperspace.Actors.Tasks;

/// <summary>Declares the journal format in which tasks are stored.</summary>
public static class TasksStores
{
    /// <inheritdoc cref="StoreManifest"/>
    public static StoreManifest Manifest => new() { JournalFormats = [("tasks", () => TasksJournal.Format)] };
}

using Hyperspace.Actors.Persistence;

namespace Hyperspace.Actors.Tasks;

/// <summary>Declares the persistent data of tasks.</summary>
public static class TasksStores
{
    /// <inheritdoc cref="StoreManifest"/>
    public static StoreManifest Manifest => new() { JournalFormats = [("tasks", () => TasksJournal.Format)] };
}

using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Actors.Runtime.Persistence.SharedTables;

namespace Hyperspace.Actors.Runtime.Persistence;

/// <summary>
/// Declares the files, keys, journal formats and retention rules of a component. Backup, key export, failover, retention and the <c>doctor</c> command use the
/// manifests to find the data that they must handle. Formats, rules and shared tables are declared as functions, so that reading a manifest is cheap.
/// </summary>
/// <param name="Files">The component's files and folders in the data directory.</param>
public sealed record StoreManifest(params IReadOnlyList<DataFile> Files)
{
    /// <summary>
    /// The component's journal formats, each with a name. A name must never change, because different builds of Hyperspace compare the names to check whether
    /// the builds are compatible.
    /// </summary>
    internal IReadOnlyList<(string Name, Func<JournalFormat> GetFormat)> JournalFormats { get; init; } = [];

    /// <summary>A function that returns the rules for removing the component's old events. Events without a rule are kept.</summary>
    internal Func<IEnumerable<RetentionRule>> GetRetentionRules { get; init; } = () => [];

    /// <summary>Merges manifests into a single manifest, preserving their order.</summary>
    public static StoreManifest Combine(params IReadOnlyList<StoreManifest> manifests) =>
        new([.. manifests.SelectMany(manifest => manifest.Files)])
        {
            JournalFormats = [.. manifests.SelectMany(manifest => manifest.JournalFormats)],
            GetRetentionRules = () => manifests.SelectMany(manifest => manifest.GetRetentionRules()),
        };

    /// <summary>
    /// Returns the files and folders that an operation, such as backup, includes. They are ordered by kind and then in the order of declaration.
    /// </summary>
    public IReadOnlyList<DataFile> GetFiles(DataFileUses use) => [.. Files.Where(file => file.Uses.HasFlag(use)).OrderBy(file => file.Kind)];

    /// <summary>
    /// Returns the names of the files or folders that an operation, such as backup, includes. Only entries of the specified kind are returned.
    /// </summary>
    public IReadOnlyList<string> GetNames(DataFileUses use, DataFileKind kind) => [.. GetFiles(use).Where(file => file.Kind == kind).Select(file => file.Name)];

    /// <summary>
    /// Returns the data version and the name of every event and snapshot type, for example <c>state/session-begun:1</c>. To become the cluster's leader, a
    /// process must support all formats that earlier leaders supported.
    /// </summary>
    public IReadOnlyList<string> GetFormats() =>
        [
            .. JournalFormats.SelectMany(journal => journal.GetFormat().Manifests.Select(manifest => $"{journal.Name}/{manifest}")),
            $"data:{DataVersion.Current}",
        ];

    /// <summary>Creates local SQLite copies (mirrors) of all stores whose rows are kept in PostgreSQL. Applies only to a peer that uses PostgreSQL.</summary>
    /// <param name="dataDirectory">The directory that contains the mirror files.</param>
    /// <param name="log">Receives messages about the progress of long operations, synchronization failures, and mirror files that were moved aside.</param>
    public StoreMirrorSet CreateStoreMirrors(string dataDirectory, Action<string> log) =>
        new([.. Files.Select(file => file.SharedTables?.Invoke()).OfType<SharedStore>()], dataDirectory, log);
}

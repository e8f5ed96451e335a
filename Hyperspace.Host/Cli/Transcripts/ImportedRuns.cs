using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Transcripts;

/// <summary>
/// Records which runs have been imported from transcripts, so that a later import skips them. The run ids are stored in a file in the data directory.
/// </summary>
internal sealed class ImportedRuns(string dataDirectory, bool isSharing)
{
    private readonly string _file = Path.Combine(dataDirectory, HostFiles.ImportedRuns);

    private HashSet<string> Ids => field ??= File.Exists(_file) ? [.. File.ReadLines(_file)] : [];

    /// <summary>Returns whether a run has already been imported. A private run can still be shared.</summary>
    public bool Contains(string id) => Ids.Contains(id) || (!isSharing && ContainsPrivate(id));

    /// <summary>Returns whether a run has been imported as private.</summary>
    public bool ContainsPrivate(string id) => Ids.Contains($"{id} private");

    /// <summary>Records that a run has been imported.</summary>
    public Task AddAsync(string id, bool isPrivate) => File.AppendAllTextAsync(_file, isPrivate ? $"{id} private\n" : $"{id}\n");
}

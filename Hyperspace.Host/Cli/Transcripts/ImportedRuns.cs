using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Transcripts;

/// <summary>
/// Records which runs have been imported from transcripts, so that a later import skips them. The run ids are stored in a file in the data directory.
/// </summary>
internal sealed class ImportedRuns(string dataDirectory)
{
    private readonly string _file = Path.Combine(dataDirectory, HostFiles.ImportedRuns);
    private HashSet<string>? _ids;

    /// <summary>Returns whether a run has already been imported.</summary>
    public bool Contains(string id) => (_ids ??= File.Exists(_file) ? [.. File.ReadLines(_file)] : []).Contains(id);

    /// <summary>Records that a run has been imported.</summary>
    public Task AddAsync(string id) => File.AppendAllTextAsync(_file, id + "\n");
}

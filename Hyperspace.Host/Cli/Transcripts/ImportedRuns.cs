namespace Hyperspace.Host.Cli.Transcripts;

/// <summary>The ids of runs that were recorded from transcripts, in a file of the peer's data directory: a second import leaves them out.</summary>
internal sealed class ImportedRuns(string dataDirectory)
{
    private readonly string _file = Path.Combine(dataDirectory, "imported-runs");
    private HashSet<string>? _ids;

    /// <summary>Whether it was recorded.</summary>
    public bool Contains(string id) => (_ids ??= File.Exists(_file) ? [.. File.ReadLines(_file)] : []).Contains(id);

    /// <summary>It was recorded just now.</summary>
    public Task AddAsync(string id) => File.AppendAllTextAsync(_file, id + "\n");
}

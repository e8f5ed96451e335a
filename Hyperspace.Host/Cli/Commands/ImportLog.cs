using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>
/// Remembers the imported passages, so that a later import skips them even if the user has deleted them. Each line of the file has a key and its
/// values, separated by tabs. The last line of a key applies.
/// </summary>
internal sealed class ImportLog(string dataDirectory)
{
    private readonly string _file = Path.Combine(dataDirectory, HostFiles.ImportLog);

    private ILookup<string, string[]> Lines => field ??= ReadLines();

    /// <summary>Returns the values that a key had before this import, or null if it is unknown.</summary>
    public string[]? Find(string key) => Lines[key].LastOrDefault();

    /// <summary>Replaces the values of a key.</summary>
    public Task SetAsync(string key, params string[] values) => File.AppendAllLinesAsync(_file, [string.Join('\t', values.Prepend(key))]);

    private ILookup<string, string[]> ReadLines()
    {
        var lines = File.Exists(_file) ? File.ReadLines(_file) : [];
        return lines.Select(line => line.Split('\t')).ToLookup(fields => fields[0], fields => fields[1..]);
    }
}

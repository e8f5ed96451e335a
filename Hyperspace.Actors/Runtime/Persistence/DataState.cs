using System.Globalization;
using System.Text;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;

namespace Hyperspace.Actors.Runtime.Persistence;

/// <summary>The file that has a data directory's version on its first line, followed by the names of the databases that must exist.</summary>
/// <param name="Version">The <see cref="DataVersion"/>.</param>
/// <param name="Databases">The databases that the peer has created. Without this list, a lost database would look like a new one.</param>
public sealed record DataState(int Version, IReadOnlyList<string> Databases)
{
    /// <summary>The name of the file in the data directory.</summary>
    public const string FileName = "data-version";

    /// <summary>Reads the file. Returns null if it does not exist.</summary>
    /// <exception cref="InvalidDataException">The file is damaged.</exception>
    public static DataState? Read(string directory)
    {
        var path = Path.Combine(directory, FileName);
        if (!File.Exists(path))
        {
            return null;
        }

        if (File.ReadAllLines(path) is [var first, .. var names] && int.TryParse(first, CultureInfo.InvariantCulture, out var version))
        {
            return new(version, names);
        }

        throw new InvalidDataException($"{path} is damaged. Delete the file, and start the version of Hyperspace that last used this directory.");
    }

    /// <summary>Replaces the file atomically.</summary>
    public void Write(string directory) =>
        PrivateFiles.Write(Path.Combine(directory, FileName), Encoding.UTF8.GetBytes($"{Version}\n{string.Concat(Databases.Select(name => name + "\n"))}"));
}

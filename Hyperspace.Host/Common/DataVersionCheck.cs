using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.Runtime.Persistence;

namespace Hyperspace.Host.Common;

/// <summary>Checks the <see cref="DataVersion"/> of a data directory.</summary>
internal static class DataVersionCheck
{
    /// <summary>Throws unless this version can use a directory. Changes no file.</summary>
    /// <param name="directory">The data directory, which need not exist.</param>
    /// <param name="name">The subject of an error message (default: the directory's path).</param>
    /// <exception cref="CommandException">The data is too old or too new.</exception>
    public static void ThrowIfUnusable(string directory, string? name = null)
    {
        try
        {
            if (DataVersion.Validate(GetVersion(directory), name ?? directory) is { } problem)
            {
                throw new CommandException(problem);
            }
        }
        catch (Exception e) when (e is InvalidDataException or IOException or UnauthorizedAccessException)
        {
            throw new CommandException(e.Message);
        }
    }

    private static int GetVersion(string directory)
    {
        if (DataState.Read(directory) is { } state)
        {
            return state.Version;
        }

        // Without the version file, the record store distinguishes current data from earlier data.
        var hasEarlierFiles = Has("memory.db") || Has("network-mode") || Has("start-options");
        var hasData = hasEarlierFiles || (JournalAccess.HasJournalFiles(directory) && Has(IdentityStore.KeyFile));
        return hasData && !Has("records.db") ? 0 : DataVersion.Current;

        bool Has(string name) => File.Exists(Path.Combine(directory, name));
    }
}

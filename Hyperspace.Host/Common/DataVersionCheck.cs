using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Persistence;
using Hyperspace.Actors.Upgrade;

namespace Hyperspace.Host.Common;

/// <summary>Checks the <see cref="DataVersion"/> of a data directory.</summary>
internal static class DataVersionCheck
{
    /// <summary>Returns whether a directory awaits the first half of the upgrade, which backs it up and converts its settings.</summary>
    /// <param name="directory">The data directory, which need not exist.</param>
    /// <param name="name">The subject of an error message (default: the directory's path).</param>
    /// <exception cref="CommandException">The data is too old or too new.</exception>
    public static bool IsOld(string directory, string? name = null)
    {
        try
        {
            var version = OldDirectory.GetVersion(directory);
            if (version == DataVersion.Upgradable)
            {
                return DataState.Read(directory) is null;
            }

            if (DataVersion.Validate(version, name ?? directory) is { } problem)
            {
                throw new CommandException(problem);
            }

            return false;
        }
        catch (Exception e) when (e is InvalidDataException or IOException or UnauthorizedAccessException)
        {
            throw new CommandException(e.Message);
        }
    }

    /// <summary>Throws a <see cref="CommandException"/> unless a peer can start with a directory's settings and data.</summary>
    public static void ThrowIfUnusable(string directory)
    {
        if (IsOld(directory))
        {
            throw new CommandException(DataVersion.Validate(DataVersion.Upgradable, directory)!);
        }
    }
}

using Hyperspace.Actors.Identity;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Common;

/// <summary>Reports problems with key files as command errors.</summary>
internal static class KeyErrors
{
    /// <summary>Runs an operation on key files.</summary>
    /// <exception cref="CommandException">The files are unusable, or the password is wrong.</exception>
    public static T Translate<T>(Func<T> operation)
    {
        try
        {
            return operation();
        }
        catch (Exception e) when (e is IdentityStoreException or InvalidDataException or IOException or UnauthorizedAccessException)
        {
            throw new CommandException(e.Message);
        }
    }
}

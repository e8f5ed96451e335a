using System.Data.Common;
using System.Net.Sockets;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Host.Common;
using Microsoft.Data.Sqlite;

namespace Hyperspace.Host.Process;

/// <summary>Converts startup exceptions to error messages that include a remedy.</summary>
internal static class StartFailure
{
    private const int SqliteBusy = 5;

    /// <summary>Returns a user-facing error for a startup exception, or null if the exception is unexpected.</summary>
    public static CommandException? Explain(PeerOptions options, Exception e) =>
        FindActionableCause(e) switch
        {
            null => null,
            DatabaseException database => new CommandException(database.Message),
            SqliteException { SqliteErrorCode: SqliteBusy } => new CommandException(
                $"A database in {options.DataDirectory} is locked by another program. Close that program, then start the peer again."
            ),
            SqliteException file => new CommandException(
                $"A journal or other database in {options.DataDirectory} cannot be used. Run 'hyperspace doctor' to identify the file and the remedy. "
                    + $"Reason: {file.Message}"
            ),
            DbException database => new CommandException($"The database {options.Database?.Url} cannot be used: {database.Message}"),
            var reason => new CommandException($"The peer failed to start in {options.DataDirectory}: {reason.Message}"),
        };

    /// <summary>Returns the first exception in the chain of causes that a user can fix, or null if there is none.</summary>
    private static Exception? FindActionableCause(Exception? e) =>
        e switch
        {
            null or CommandException => null,
            IOException
            or InvalidDataException
            or UnauthorizedAccessException
            or SocketException
            or IdentityStoreException
            or DatabaseException
            or DbException => e,
            AggregateException aggregate => aggregate.InnerExceptions.Select(FindActionableCause).FirstOrDefault(inner => inner is not null),
            _ => FindActionableCause(e.InnerException),
        };
}

using System.Data.Common;
using System.Net.Sockets;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Identity;
using Hyperspace.Host.Common;
using Microsoft.Data.Sqlite;

namespace Hyperspace.Host.Process;

/// <summary>Why a peer did not start, in a sentence that says what to do.</summary>
internal static class StartFailure
{
    private const int SqliteBusy = 5;

    /// <summary>The sentence; null for a defect.</summary>
    public static CommandException? Explain(PeerOptions options, Exception e) =>
        Expected(e) switch
        {
            null => null,
            DatabaseException database => new CommandException(database.Message),
            SqliteException { SqliteErrorCode: SqliteBusy } => new CommandException(
                $"Another program has a database in {options.DataDirectory} locked. End it, then start the peer again."
            ),
            SqliteException file => new CommandException(
                $"A journal or another database in {options.DataDirectory} cannot be used: {file.Message} 'hyperspace doctor' tells which. "
                    + "Restore it from a backup, or move it away to start without what it has."
            ),
            DbException database => new CommandException($"The database {options.Database?.Url} cannot be used: {database.Message}"),
            var reason => new CommandException($"The peer could not start on {options.DataDirectory}: {reason.Message}"),
        };

    /// <summary>The failure among an exception's causes that a person can do something about.</summary>
    private static Exception? Expected(Exception? e) =>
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
            AggregateException many => many.InnerExceptions.Select(Expected).FirstOrDefault(inner => inner is not null),
            _ => Expected(e.InnerException),
        };
}

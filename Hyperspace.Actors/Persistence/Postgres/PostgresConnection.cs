using System.Net.Sockets;
using Hyperspace.Actors.Configuration;
using Npgsql;

namespace Hyperspace.Actors.Persistence.Postgres;

/// <summary>Connections to a peer's database, and what their failures mean.</summary>
internal static class PostgresConnection
{
    /// <summary>What the journals' connections of a cluster's member call themselves.</summary>
    public const string Member = "hyperspace member";

    private const int MaxPooled = 20;

    /// <summary>
    /// What Npgsql connects with. The server notices within 11 s that a machine is gone, so that its locks are free. Connections with the same text share a
    /// pool.
    /// </summary>
    /// <param name="url">The database.</param>
    /// <param name="isPooled">False for a connection that holds a lock: it ends when it is closed.</param>
    /// <param name="seconds">How long a connection may take.</param>
    /// <param name="name">What the server shows as its application.</param>
    public static string Text(DatabaseUrl url, bool isPooled = true, int seconds = 5, string name = "hyperspace")
    {
        var settings = new NpgsqlConnectionStringBuilder
        {
            Host = url.Host,
            Port = url.Port,
            Database = url.Name,
            Username = url.User ?? Environment.UserName,
            Password = url.Password,
            RootCertificate = url.SslRootCertificate,
            ApplicationName = name,
            Timeout = seconds,
            CommandTimeout = 15,
            Pooling = isPooled,
            Options = "-c tcp_keepalives_idle=5 -c tcp_keepalives_interval=2 -c tcp_keepalives_count=3",
        };
        if (isPooled)
        {
            // Nothing that a statement leaves behind is of importance to the next one.
            (settings.MaxPoolSize, settings.NoResetOnClose, settings.MaxAutoPrepare, settings.AutoPrepareMinUsages) = (MaxPooled, true, 30, 2);
        }

        if (url.SslMode is { } mode)
        {
            settings.SslMode = Enum.Parse<SslMode>(mode.Replace("-", ""), ignoreCase: true);
        }

        return settings.ToString();
    }

    /// <summary>Opens one.</summary>
    /// <exception cref="NpgsqlException">The database can't be reached, or does not let this peer in.</exception>
    public static async Task<NpgsqlConnection> OpenAsync(string text, CancellationToken cancellationToken = default)
    {
        var connection = new NpgsqlConnection(text);
        try
        {
            await connection.OpenAsync(cancellationToken).ConfigureAwait(false);
            return connection;
        }
        catch
        {
            await connection.DisposeAsync().ConfigureAwait(false);
            throw;
        }
    }

    /// <summary>Opens one of the pool, for a thread that may wait.</summary>
    /// <exception cref="NpgsqlException">The database can't be reached, or does not let this peer in.</exception>
    public static NpgsqlConnection Open(DatabaseUrl url)
    {
        var connection = new NpgsqlConnection(Text(url));
        try
        {
            connection.Open();
            return connection;
        }
        catch
        {
            connection.Dispose();
            throw;
        }
    }

    /// <summary>A command whose parameters are named $1, $2, …</summary>
    public static NpgsqlCommand Command(this NpgsqlConnection connection, string sql, params ReadOnlySpan<object> parameters)
    {
        var command = new NpgsqlCommand(sql, connection);
        foreach (var value in parameters)
        {
            command.Parameters.Add(new NpgsqlParameter { Value = value });
        }

        return command;
    }

    /// <summary>Whether a failure is of the server or the way there, and may be over in a moment; what was asked may have been done.</summary>
    public static bool IsOutage(Exception e) =>
        e switch
        {
            // Connection failures, what a server has too little of (as connections after a restart), one that stops, has crashed or starts, and a replica that
            // is about to take its place.
            PostgresException refused => refused.SqlState.StartsWith("08", StringComparison.Ordinal)
                || refused.SqlState.StartsWith("53", StringComparison.Ordinal)
                || refused.SqlState
                    is PostgresErrorCodes.AdminShutdown
                        or PostgresErrorCodes.CrashShutdown
                        or PostgresErrorCodes.CannotConnectNow
                        or PostgresErrorCodes.ReadOnlySqlTransaction,
            NpgsqlException or SocketException or IOException or TimeoutException => true,
            _ => false,
        };

    /// <summary>A failure as an operator needs it.</summary>
    public static DatabaseException Explain(DatabaseUrl url, Exception e) =>
        new(
            e switch
            {
                PostgresException { SqlState: PostgresErrorCodes.InvalidPassword or PostgresErrorCodes.InvalidAuthorizationSpecification } refused =>
                    $"The database {url} does not let this peer in: {refused.MessageText}. Check the user and the password of --database.",
                PostgresException { SqlState: PostgresErrorCodes.InvalidCatalogName } refused =>
                    $"There is no such database at {url}: {refused.MessageText}. Make it with 'createdb', or name another one with --database.",
                PostgresException { SqlState: PostgresErrorCodes.InsufficientPrivilege } refused =>
                    $"The user of {url} may not make tables there: {refused.MessageText}. Make it the owner of the database.",
                PostgresException { SqlState: PostgresErrorCodes.LockNotAvailable } =>
                    $"This version adds to the tables of {url}, and could not for a minute, since another program reads them, as pg_dump does. "
                        + "Start this process again when that has ended; the others run on.",
                PostgresException refused => $"The database {url} refused: {refused.MessageText} ({refused.SqlState}).",
                _ => $"The database {url} cannot be reached: {Innermost(e)} Check that it runs, and the host and port of --database.",
            },
            e
        );

    private static string Innermost(Exception e)
    {
        while (e.InnerException is { } inner)
        {
            e = inner;
        }

        return e.Message.EndsWith('.') ? e.Message : e.Message + ".";
    }
}

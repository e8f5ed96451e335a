using System.Net.Sockets;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Libp2p;
using Npgsql;

namespace Hyperspace.Actors.Runtime.Persistence.Postgres;

/// <summary>Opens connections to a peer's PostgreSQL database and classifies their failures.</summary>
internal static class PostgresConnection
{
    /// <summary>The PostgreSQL application name that a follower uses for its journal connections.</summary>
    public const string FollowerApplicationName = "hyperspace member";

    /// <summary>The maximum number of connections in one pool.</summary>
    public const int MaxPoolSize = 10;

    // Short enough for the failure to arrive before the caller times out.
    private static readonly TimeSpan OutageTimeout = TimeSpan.FromSeconds(4);
    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(100);

    /// <summary>
    /// Builds the Npgsql connection string. TCP keep-alives are enabled, so that the server detects a dead client machine within 11 s and releases that
    /// client's locks. Connections with the same string share a pool.
    /// </summary>
    /// <param name="url">The URL of the database.</param>
    /// <param name="isPooled">Whether to use the connection pool. Pass false for a connection that holds a lock, so that closing it ends the session.</param>
    /// <param name="timeoutSeconds">The connection timeout, in seconds. The URL can extend it.</param>
    /// <param name="applicationName">The application name that the server shows for the connection, or null for the URL's.</param>
    /// <param name="term">The election term that the connection writes in. The journal tables reject writes without the current term.</param>
    public static string BuildConnectionString(DatabaseUrl url, bool isPooled = true, int timeoutSeconds = 5, string? applicationName = null, long term = -1)
    {
        var settings = PostgresSettings.From(url);
        settings.ApplicationName = applicationName ?? settings.ApplicationName ?? "hyperspace";
        settings.Timeout = Math.Max(settings.Timeout, timeoutSeconds);
        settings.CommandTimeout = 15;
        settings.Pooling = isPooled;

        // A server, a role or the URL may be tuned to acknowledge commits before they are on disk. The last value of an option applies.
        var options = $"-c synchronous_commit=on -c tcp_keepalives_idle=5 -c tcp_keepalives_interval=2 -c tcp_keepalives_count=3 -c hyperspace.term={term}";
        settings.Options = $"{settings.Options} {options}".TrimStart();
        if (isPooled)
        {
            // No statement leaves session state that affects the next one, so skip the reset.
            settings.MaxPoolSize = MaxPoolSize;
            settings.NoResetOnClose = true;
            settings.MaxAutoPrepare = 64;
            settings.AutoPrepareMinUsages = 2;
        }

        return settings.ToString();
    }

    /// <summary>Opens a connection.</summary>
    /// <exception cref="NpgsqlException">The database is unreachable or rejected the login.</exception>
    public static async Task<NpgsqlConnection> OpenAsync(string connectionString, CancellationToken cancellationToken = default)
    {
        var connection = new NpgsqlConnection(connectionString);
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

    /// <summary>Opens a pooled connection, blocking the calling thread.</summary>
    /// <exception cref="NpgsqlException">The database is unreachable or rejected the login.</exception>
    public static NpgsqlConnection Open(DatabaseUrl url, int timeoutSeconds = 5)
    {
        var connection = new NpgsqlConnection(BuildConnectionString(url, timeoutSeconds: timeoutSeconds));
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

    /// <summary>Creates a command with positional parameters ($1, $2, …).</summary>
    public static NpgsqlCommand Command(this NpgsqlConnection connection, string sql, params ReadOnlySpan<object> parameters)
    {
        var command = new NpgsqlCommand(sql, connection);
        foreach (var value in parameters)
        {
            command.Parameters.Add(new NpgsqlParameter { Value = value });
        }

        return command;
    }

    /// <summary>Runs a query, blocking the calling thread, and maps all its rows.</summary>
    public static List<T> Query<T>(this NpgsqlConnection connection, string sql, Func<NpgsqlDataReader, T> read, params ReadOnlySpan<object> parameters)
    {
        using var command = connection.Command(sql, parameters);
        using var row = command.ExecuteReader();
        var found = new List<T>();
        while (row.Read())
        {
            found.Add(read(row));
        }

        return found;
    }

    /// <summary>Runs an idempotent operation, and retries it for up to four seconds while the database is unavailable.</summary>
    public static Task RetryAsync(Func<Task> operation) => RetryAsync(operation, OutageTimeout, IsOutage);

    /// <summary>Runs an idempotent operation, and retries it for a period while its failure is transient.</summary>
    public static async Task RetryAsync(Func<Task> operation, TimeSpan maxWait, Predicate<Exception> isTransient)
    {
        var started = RealTime.Clock.GetTimestamp();
        while (true)
        {
            try
            {
                await operation().ConfigureAwait(false);
                return;
            }
            catch (Exception e) when (isTransient(e) && RealTime.Clock.GetElapsedTime(started) < maxWait)
            {
                if (IsReadOnly(e))
                {
                    // Pooled connections would stay with a demoted server after its name has moved to the new primary.
                    NpgsqlConnection.ClearAllPools();
                }

                await Task.Delay(RetryDelay, RealTime.Clock).ConfigureAwait(false);
            }
        }
    }

    /// <inheritdoc cref="RetryAsync(Func{Task})"/>
    public static async Task<T> RetryAsync<T>(Func<Task<T>> operation)
    {
        Task<T> last = null!;
        await RetryAsync(Task () => last = operation()).ConfigureAwait(false);
        return await last.ConfigureAwait(false);
    }

    /// <summary>Runs an idempotent statement with retries, and returns the first value of its result.</summary>
    public static Task<T?> ScalarAsync<T>(string connectionString, string sql, params object[] parameters)
        where T : class =>
        RetryAsync(async () =>
        {
            await using var connection = await OpenAsync(connectionString).ConfigureAwait(false);
            await using var command = connection.Command(sql, parameters);
            return await command.ExecuteScalarAsync().ConfigureAwait(false) as T;
        });

    /// <summary>Returns whether an exception indicates a transient server or network failure. The operation may or may not have been executed.</summary>
    public static bool IsOutage(Exception e) =>
        e switch
        {
            // Connection errors, insufficient resources (such as connections after a restart), a server that is stopping, has crashed or is starting, and a
            // read-only replica that is about to be promoted.
            PostgresException error => error.SqlState.StartsWith("08", StringComparison.Ordinal)
                || error.SqlState.StartsWith("53", StringComparison.Ordinal)
                || error.SqlState
                    is PostgresErrorCodes.AdminShutdown
                        or PostgresErrorCodes.CrashShutdown
                        or PostgresErrorCodes.CannotConnectNow
                        or PostgresErrorCodes.ReadOnlySqlTransaction,
            // Akka.Persistence.Sql reports a failed statement together with its failed rollback.
            AggregateException all => all.InnerExceptions.Any(IsOutage),
            NpgsqlException or SocketException or IOException or TimeoutException => true,
            _ => false,
        };

    /// <summary>Like <see cref="IsOutage"/>, for an operation that also uses the local disk, whose failures are no outage.</summary>
    public static bool IsCausedByOutage(Exception e) =>
        e is DatabaseException { InnerException: { } cause } ? IsOutage(cause) : e is NpgsqlException && IsOutage(e);

    /// <summary>Converts an exception to a <see cref="DatabaseException"/> whose message explains the cause to an operator and says how to fix it.</summary>
    public static DatabaseException ToDatabaseException(DatabaseUrl url, Exception e) =>
        new(
            e switch
            {
                PostgresException { SqlState: PostgresErrorCodes.InvalidPassword or PostgresErrorCodes.InvalidAuthorizationSpecification } error =>
                    $"Authentication to the database {url} failed: {error.MessageText}. Check the user and password in --database.",
                PostgresException { SqlState: PostgresErrorCodes.InvalidCatalogName } error =>
                    $"The database {url} does not exist: {error.MessageText}. Create it with 'createdb', or pass a different database to --database.",
                PostgresException { SqlState: PostgresErrorCodes.InsufficientPrivilege } error =>
                    $"The database user is not allowed to create tables in {url}: {error.MessageText}. Make the user the owner of the database.",
                PostgresException error => $"The database {url} returned an error: {error.MessageText} ({error.SqlState}).",
                _ => $"Cannot connect to the database {url}. Check that the server is running and that the URL's host, port and security parameters match it. "
                    + $"Reason: {e.GetBaseException().Message.TrimEnd('.')}.",
            },
            e
        );

    private static bool IsReadOnly(Exception e) =>
        e is PostgresException { SqlState: PostgresErrorCodes.ReadOnlySqlTransaction } || (e is AggregateException all && all.InnerExceptions.Any(IsReadOnly));
}

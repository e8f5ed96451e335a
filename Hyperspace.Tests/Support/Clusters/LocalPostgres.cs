using System.Diagnostics;
using Hyperspace.Actors.Runtime.Cluster.Membership;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Tests.Loop;
using Npgsql;

namespace Hyperspace.Tests.Clusters;

/// <summary>A PostgreSQL server on a loopback port, with its data in a temporary directory. For tests and benchmarks only, because fsync is disabled.</summary>
public class LocalPostgres
{
    private const string Password = "p@ss/#w?rd";
    private readonly int _port = PaidPair.FreePort();
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("hyperspace-postgres-");
    private string? _programs;
    private Process? _server;

    /// <summary>The message to show when PostgreSQL is not installed.</summary>
    public const string Missing = "PostgreSQL is not installed. On Debian, install the postgresql package.";

    /// <summary>Initializes and starts the server, and waits until it is ready. Returns false if PostgreSQL is not installed.</summary>
    public async Task<bool> TryBeginAsync()
    {
        if ((_programs = FindPrograms()) is null)
        {
            return false;
        }

        var password = Path.Combine(_directory.FullName, "password");
        await File.WriteAllTextAsync(password, Password);
        if (Environment.IsPrivilegedProcess)
        {
            // The server refuses to run as root.
            await RunAsync("chown", "-R", "postgres", _directory.FullName);
        }

        string[] options = ["-D", Data, "-U", "ada", "-A", "scram-sha-256", "--pwfile", password, "--no-sync"];
        await RunAsync([.. AsUser, Path.Combine(_programs, "initdb"), .. options]);
        await StartAsync();
        return true;
    }

    /// <summary>Creates an empty database and returns its URL.</summary>
    public async Task<string> CreateDatabaseAsync()
    {
        var name = $"peer{Guid.NewGuid():N}";
        await using var connection = new NpgsqlConnection(ConnectionTo("postgres"));
        await connection.OpenAsync();
        await using var create = new NpgsqlCommand($"CREATE DATABASE {name}", connection);
        await create.ExecuteNonQueryAsync();
        return $"postgres://ada:{Uri.EscapeDataString(Password)}@127.0.0.1:{_port}/{name}";
    }

    /// <summary>Runs SQL on a database and returns the scalar result.</summary>
    public static async Task<T> QueryAsync<T>(string url, string sql)
    {
        await using var connection = new NpgsqlConnection(
            Hyperspace.Actors.Runtime.Persistence.Postgres.PostgresConnection.BuildConnectionString(Parse(url), isPooled: false)
        );
        await connection.OpenAsync();
        await using var command = new NpgsqlCommand(sql, connection);
        return (T)(await command.ExecuteScalarAsync())!;
    }

    /// <summary>Lists a peer's processes. Retries a timeout, because the server accepts connections slowly while many processes start.</summary>
    internal static async Task<IReadOnlyList<ProcessInfo>> ListProcessesAsync(string url)
    {
        for (var attempt = 1; ; attempt++)
        {
            try
            {
                return await ProcessInfo.ListAsync(Parse(url), default);
            }
            catch (DatabaseException e) when (attempt < 10 && e.InnerException?.InnerException is TimeoutException)
            {
                // The failed attempt has already waited.
            }
        }
    }

    /// <summary>Parses a database URL in the same way as the product.</summary>
    internal static DatabaseUrl Parse(string url) => DatabaseUrl.TryParse(url, out var parsed, out var error) ? parsed : throw new FormatException(error);

    /// <summary>Closes all connections and restarts the server, using either a fast shutdown or a simulated crash.</summary>
    public async Task RestartAsync(bool isCrash)
    {
        await StopAsync(isCrash ? "-QUIT" : "-INT");
        await StartAsync();
    }

    /// <summary>Stops the server.</summary>
    public async Task StopAsync(string signal = "-INT")
    {
        await RunAsync("kill", signal, $"{_server!.Id}");
        await _server.WaitForExitAsync();
        _server.Dispose();
    }

    /// <summary>Starts the server again after <see cref="StopAsync"/>.</summary>
    public async Task StartAsync()
    {
        string[] options = ["-D", Data, "-h", "127.0.0.1", "-p", $"{_port}", "-k", _directory.FullName, "-c", "fsync=off", "-c", "max_connections=200"];
        _server = Start([.. AsUser, Path.Combine(_programs!, "postgres"), .. options]);
        _ = _server.StandardError.ReadToEndAsync();
        _ = _server.StandardOutput.ReadToEndAsync();
        await Eventually.TrueAsync(AcceptsConnectionsAsync, what: "the server accepts connections");
    }

    /// <summary>Stops the server and deletes its data.</summary>
    public async Task EndAsync()
    {
        if (_server is not null)
        {
            await StopAsync();
        }

        _directory.Delete(recursive: true);
    }

    /// <summary>Returns the CPU time of the server and its running and finished backends, in milliseconds. Needs Linux.</summary>
    public double GetCpuMs()
    {
        const int MillisecondsPerTick = 10;
        var ticks = 0L;
        foreach (var folder in Directory.EnumerateDirectories("/proc").Where(path => char.IsDigit(path[^1])))
        {
            try
            {
                var fields = File.ReadAllText($"{folder}/stat").Split(") ")[^1].Split(' ');
                ticks += folder == $"/proc/{_server!.Id}" || fields[1] == $"{_server.Id}" ? fields[11..15].Sum(long.Parse) : 0;
            }
            catch (IOException)
            {
                // The process has exited.
            }
        }

        return ticks * MillisecondsPerTick;
    }

    private string Data => Path.Combine(_directory.FullName, "data");

    private static string[] AsUser => Environment.IsPrivilegedProcess ? ["setpriv", "--reuid=postgres", "--regid=postgres", "--clear-groups"] : [];

    private string ConnectionTo(string name) => $"Host=127.0.0.1;Port={_port};Username=ada;Password=\"{Password}\";Database={name};Pooling=false";

    private async Task<bool> AcceptsConnectionsAsync()
    {
        try
        {
            await using var connection = new NpgsqlConnection(ConnectionTo("postgres"));
            await connection.OpenAsync();
            return true;
        }
        catch (NpgsqlException)
        {
            return false;
        }
    }

    private static string? FindPrograms() =>
        (Environment.GetEnvironmentVariable("PATH") ?? "")
            .Split(Path.PathSeparator)
            .Concat(Directory.Exists("/usr/lib/postgresql") ? Directory.GetDirectories("/usr/lib/postgresql").OrderDescending().Select(d => d + "/bin") : [])
            .FirstOrDefault(folder => File.Exists(Path.Combine(folder, "initdb")) && File.Exists(Path.Combine(folder, "postgres")));

    private static Process Start(params IReadOnlyList<string> command) =>
        Process.Start(
            new ProcessStartInfo(command[0], command.Skip(1))
            {
                RedirectStandardError = true,
                RedirectStandardOutput = true,
                WorkingDirectory = Path.GetTempPath(),
            }
        )!;

    /// <summary>Runs a program and asserts that it exits with code 0.</summary>
    public static async Task RunAsync(params IReadOnlyList<string> command)
    {
        using var process = Start(command);
        var (errors, output) = (process.StandardError.ReadToEndAsync(), process.StandardOutput.ReadToEndAsync());
        await process.WaitForExitAsync();
        Assert.True(process.ExitCode == 0, $"{string.Join(' ', command)}: {await errors}{await output}");
    }
}

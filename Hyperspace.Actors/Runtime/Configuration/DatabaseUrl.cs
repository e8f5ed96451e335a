using System.Diagnostics.CodeAnalysis;
using System.Globalization;

namespace Hyperspace.Actors.Runtime.Configuration;

/// <summary>
/// The URL of a PostgreSQL database as <c>psql</c> reads it, such as <c>postgres://user:password@host:5432/name?sslmode=require</c>. The password never
/// appears in the string representation or in error messages. Omitted values come from PostgreSQL's own environment variables and files (<c>PGPASSWORD</c>,
/// <c>~/.pgpass</c>).
/// </summary>
public sealed class DatabaseUrl
{
    private const int DefaultPort = 5432;
    private const string DebianSocketFolder = "/var/run/postgresql";

    private readonly Dictionary<string, string> _parameters;

    private DatabaseUrl(Dictionary<string, string> parameters, IReadOnlyList<DatabaseServer> servers)
    {
        _parameters = parameters;
        Servers = servers;
    }

    /// <summary>The host name, IP address or socket directory of the first server.</summary>
    public string Host => Servers[0].Host;

    /// <summary>The port of the first server.</summary>
    public int Port => Servers[0].Port;

    /// <summary>Whether the first server is reached through a Unix socket.</summary>
    public bool UsesSocket => Servers[0].IsSocket;

    /// <summary>The name of the database, which defaults to the user's name.</summary>
    public string Name => this["dbname"] ?? User ?? Environment.UserName;

    /// <summary>The database user, or null to use the operating system user of this process.</summary>
    public string? User => this["user"];

    /// <summary>The effective libpq <c>sslmode</c> value, or null to use TLS if the server supports it.</summary>
    public string? SslMode => this["sslmode"];

    /// <summary>The path to the CA certificate that is used to verify the database server, or null to use the system's trust store.</summary>
    public string? SslRootCertificate => this["sslrootcert"];

    internal string? Password => this["password"];

    /// <summary>The servers, in the order in which they are tried.</summary>
    internal IReadOnlyList<DatabaseServer> Servers { get; }

    /// <summary>Returns the effective value of a libpq parameter, or null.</summary>
    internal string? this[string parameter] => _parameters.GetValueOrDefault(parameter);

    /// <summary>Parses a database URL.</summary>
    /// <param name="text">The string to parse.</param>
    /// <param name="url">The parsed URL, or null if parsing failed.</param>
    /// <param name="error">
    /// A message that describes the problem and the expected format. The message never repeats the URL, which may contain a password.
    /// </param>
    public static bool TryParse(string text, [NotNullWhen(true)] out DatabaseUrl? url, [NotNullWhen(false)] out string? error) =>
        TryParse(text, Environment.GetEnvironmentVariable, out url, out error);

    /// <summary>Parses a database URL with the given environment variables.</summary>
    internal static bool TryParse(
        string text,
        Func<string, string?> getVariable,
        [NotNullWhen(true)] out DatabaseUrl? url,
        [NotNullWhen(false)] out string? error
    )
    {
        var parameters = new Dictionary<string, string>(StringComparer.Ordinal);
        var servers = new List<DatabaseServer>();
        error = LibpqUri.Read(text, parameters);
        var namesRoot = parameters.GetValueOrDefault("sslrootcert") is [_, ..];
        error ??= LibpqParameters.Complete(parameters, getVariable)
            ?? ReadServers(parameters, servers)
            ?? new DatabaseSecurity(parameters, getVariable).Resolve(servers.TrueForAll(server => server.IsSocket), namesRoot);
        if (error is not null)
        {
            url = null;
            return false;
        }

        url = new DatabaseUrl(parameters, servers);
        if (url.Password is null && LibpqPasswordFile.Find(url, getVariable) is [_, ..] password)
        {
            parameters["password"] = password;
        }

        return true;
    }

    /// <summary>Replaces each secret in a URL with asterisks. An invalid URL is replaced entirely, because any part of it may be a password.</summary>
    public static string Redact(string text) => TryParse(text, out _, out _) ? LibpqUri.Redact(text) : "***";

    /// <summary>Returns the URL without the password and the parameters.</summary>
    public override string ToString()
    {
        var servers = Servers.Select(server => server.IsSocket ? server with { Host = Uri.EscapeDataString(server.Host) } : server);
        return $"postgres://{(User is null ? "" : User + "@")}{string.Join(',', servers)}/{Name}";
    }

    private static string? ReadServers(Dictionary<string, string> parameters, List<DatabaseServer> servers)
    {
        var (hosts, addresses, ports) = (Split("host"), Split("hostaddr"), Split("port"));
        var count = Math.Max(1, Math.Max(hosts.Length, addresses.Length));
        if ((hosts.Length > 0 && addresses.Length > 0 && hosts.Length != addresses.Length) || (ports.Length > 1 && ports.Length != count))
        {
            return "The database parameters host, hostaddr and port have different numbers of values. List one for each host, or one port for all.";
        }

        for (var i = 0; i < count; i++)
        {
            var port = DefaultPort;
            if (ports.ElementAtOrDefault(ports.Length > 1 ? i : 0) is [_, ..] text && !TryParsePort(text, out port))
            {
                return $"The PostgreSQL URL has an invalid port: expected 1 to {ushort.MaxValue}. {LibpqUri.FormatHint}.";
            }

            string?[] candidates = [addresses.ElementAtOrDefault(i), hosts.ElementAtOrDefault(i)];
            var server = new DatabaseServer(Array.Find(candidates, host => !string.IsNullOrWhiteSpace(host)) ?? GetDefaultHost(), port);
            if (!server.IsSocket && server.Host.Contains(':') && Uri.CheckHostName(server.Host) != UriHostNameType.IPv6)
            {
                return "The database parameter host is invalid. Use a host name, an IP address or a socket directory, and pass the port separately.";
            }

            var name = hosts.ElementAtOrDefault(i) is [_, ..] named ? named : server.Host;
            name = name == GetDefaultHost() ? "localhost" : name;
            servers.Add(name == server.Host ? server : server with { Alias = name });
        }

        return null;

        string[] Split(string name) => parameters.GetValueOrDefault(name)?.Split(',') ?? [];
    }

    private static bool TryParsePort(string text, out int port) =>
        int.TryParse(text, CultureInfo.InvariantCulture, out port) && port is > 0 and <= ushort.MaxValue;

    private static string GetDefaultHost()
    {
        if (OperatingSystem.IsWindows())
        {
            return "localhost";
        }

        return Directory.Exists(DebianSocketFolder) ? DebianSocketFolder : "/tmp";
    }
}

/// <summary>A server in a <see cref="DatabaseUrl"/>.</summary>
/// <param name="Host">The host name, IP address or socket directory.</param>
/// <param name="Port">The TCP port, which is also part of a socket's name.</param>
internal sealed record DatabaseServer(string Host, int Port)
{
    /// <summary>The server's name in the password file, or null if that is <see cref="Host"/>. The default socket is named <c>localhost</c>.</summary>
    public string? Alias { get; init; }

    public bool IsSocket => Host is ['/' or '@', ..] || Path.IsPathRooted(Host);

    public override string ToString() => string.Create(CultureInfo.InvariantCulture, $"{(!IsSocket && Host.Contains(':') ? $"[{Host}]" : Host)}:{Port}");
}

using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using Hyperspace.Contracts;

namespace Hyperspace.Actors.Runtime.Configuration;

/// <summary>
/// The URL of a PostgreSQL database, in the form <c>postgres://user:password@host:5432/name?sslmode=require</c>. The password never appears in the string
/// representation or in error messages. Omitted values come from PostgreSQL's own environment variables and files (<c>PGPASSWORD</c>, <c>~/.pgpass</c>).
/// </summary>
public sealed class DatabaseUrl
{
    private const string FormatHint =
        "Use postgres://USER:PASSWORD@HOST/DATABASE and percent-encode special characters in the password: %40 for @, %23 for #, %2F for /";
    private const int DefaultPort = 5432;
    private const string Mode = "sslmode";
    private const string RootCertificate = "sslrootcert";
    private static readonly string[] Modes = ["disable", "allow", "prefer", "require", "verify-ca", "verify-full"];

    private DatabaseUrl(string host, int port, string name, string? user, string? password)
    {
        Host = host;
        Port = port;
        Name = name;
        User = user;
        Password = password;
    }

    /// <summary>The host name or IP address of the server.</summary>
    public string Host { get; }

    /// <summary>The TCP port of the server.</summary>
    public int Port { get; }

    /// <summary>The name of the database.</summary>
    public string Name { get; }

    /// <summary>The database user, or null to use the operating system user of this process.</summary>
    public string? User { get; }

    /// <summary>The libpq <c>sslmode</c> value, or null to use TLS if the server supports it.</summary>
    public string? SslMode { get; private init; }

    /// <summary>The path to the CA certificate that is used to verify the database server, or null to use the system's trust store.</summary>
    public string? SslRootCertificate { get; private init; }

    internal string? Password { get; }

    /// <summary>Parses a database URL.</summary>
    /// <param name="text">The string to parse.</param>
    /// <param name="url">The parsed URL, or null if parsing failed.</param>
    /// <param name="error">
    /// A message that describes the problem and the expected format. The message never repeats the URL, which may contain a password.
    /// </param>
    public static bool TryParse(string text, [NotNullWhen(true)] out DatabaseUrl? url, [NotNullWhen(false)] out string? error)
    {
        url = null;
        error = $"Invalid PostgreSQL URL. {FormatHint}.";
        if (!Uri.TryCreate(text, UriKind.Absolute, out var uri) || uri.Scheme is not ("postgres" or "postgresql") || uri.Host.Length == 0)
        {
            return false;
        }

        // An unescaped '/' or '#' in the password is parsed as the start of the path or the fragment.
        var name = Uri.UnescapeDataString(uri.AbsolutePath.TrimStart('/'));
        if (name.Length == 0 || name.AsSpan().ContainsAny('/', '@') || uri.Fragment.Length > 0)
        {
            error = $"The PostgreSQL URL has no valid database name. {FormatHint}.";
            return false;
        }

        var parameters = new Dictionary<string, string>(StringComparer.Ordinal);
        foreach (var part in uri.Query.TrimStart('?').Split('&', StringSplitOptions.RemoveEmptyEntries))
        {
            var pair = part.Split('=', 2);
            parameters[pair[0]] = Uri.UnescapeDataString(pair.ElementAtOrDefault(1) ?? "");
        }

        error = NameSuggestions.Validate(parameters.Keys, [Mode, RootCertificate], "database URL parameter")
            ?? (parameters.TryGetValue(Mode, out var mode) ? NameSuggestions.Validate([mode], Modes, Mode) : null);
        if (error is not null)
        {
            return false;
        }

        var user = uri.UserInfo.Split(':', 2);
        url = new DatabaseUrl(
            uri.DnsSafeHost,
            uri.IsDefaultPort ? DefaultPort : uri.Port,
            name,
            UnescapeOrNull(user[0]),
            UnescapeOrNull(user.ElementAtOrDefault(1))
        )
        {
            SslMode = parameters.GetValueOrDefault(Mode),
            SslRootCertificate = parameters.GetValueOrDefault(RootCertificate),
        };
        return true;
    }

    /// <summary>Returns the URL without the password.</summary>
    public override string ToString() =>
        string.Create(CultureInfo.InvariantCulture, $"postgres://{(User is null ? "" : User + "@")}{(Host.Contains(':') ? $"[{Host}]" : Host)}:{Port}/{Name}");

    private static string? UnescapeOrNull(string? part) => string.IsNullOrEmpty(part) ? null : Uri.UnescapeDataString(part);
}

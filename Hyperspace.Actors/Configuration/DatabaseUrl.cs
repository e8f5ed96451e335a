using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using Hyperspace.Contracts;

namespace Hyperspace.Actors.Configuration;

/// <summary>
/// The address of a PostgreSQL database, as <c>postgres://user:password@host:5432/name?sslmode=require</c>. Neither its text nor an error ever has the
/// password. What it does not say, PostgreSQL's own variables and files do (<c>PGPASSWORD</c>, <c>~/.pgpass</c>).
/// </summary>
public sealed class DatabaseUrl
{
    private const string Form = "give postgres://USER:PASSWORD@HOST/DATABASE, with the special characters of the password as %40 for @, %23 for #, %2F for /";
    private const int DefaultPort = 5432;
    private const string Mode = "sslmode";
    private const string RootCertificate = "sslrootcert";
    private static readonly string[] Modes = ["disable", "allow", "prefer", "require", "verify-ca", "verify-full"];

    private DatabaseUrl(string host, int port, string name, string? user, string? password)
    {
        (Host, Port, Name, User, Password) = (host, port, name, user, password);
    }

    /// <summary>The server's name or address.</summary>
    public string Host { get; }

    /// <summary>Its TCP port.</summary>
    public int Port { get; }

    /// <summary>The database.</summary>
    public string Name { get; }

    /// <summary>Who connects; null: the user of this process.</summary>
    public string? User { get; }

    /// <summary>How the connection is encrypted, in libpq's words; null: where the server can.</summary>
    public string? SslMode { get; private init; }

    /// <summary>The file of the authority that signed the server's certificate; null: the system's.</summary>
    public string? SslRootCertificate { get; private init; }

    internal string? Password { get; }

    /// <summary>Reads an address.</summary>
    /// <param name="text">What was given.</param>
    /// <param name="url">The address.</param>
    /// <param name="error">What is wrong, and how it is written; it never repeats the text.</param>
    public static bool TryParse(string text, [NotNullWhen(true)] out DatabaseUrl? url, [NotNullWhen(false)] out string? error)
    {
        (url, error) = (null, $"this is no PostgreSQL address; {Form}.");
        if (!Uri.TryCreate(text, UriKind.Absolute, out var uri) || uri.Scheme is not ("postgres" or "postgresql") || uri.Host.Length == 0)
        {
            return false;
        }

        // A password with one of these in it looks like the path or the fragment.
        var name = Uri.UnescapeDataString(uri.AbsolutePath.TrimStart('/'));
        if (name.Length == 0 || name.AsSpan().ContainsAny('/', '@') || uri.Fragment.Length > 0)
        {
            error = $"it names no database; {Form}.";
            return false;
        }

        var parameters = new Dictionary<string, string>(StringComparer.Ordinal);
        foreach (var part in uri.Query.TrimStart('?').Split('&', StringSplitOptions.RemoveEmptyEntries))
        {
            var pair = part.Split('=', 2);
            parameters[pair[0]] = Uri.UnescapeDataString(pair.ElementAtOrDefault(1) ?? "");
        }

        error = KnownNames.Refuse(parameters.Keys, [Mode, RootCertificate], "parameter of a database's address")
            ?? (parameters.TryGetValue(Mode, out var mode) ? KnownNames.Refuse([mode], Modes, Mode) : null);
        if (error is not null)
        {
            return false;
        }

        var user = uri.UserInfo.Split(':', 2);
        url = new DatabaseUrl(uri.DnsSafeHost, uri.IsDefaultPort ? DefaultPort : uri.Port, name, Said(user[0]), Said(user.ElementAtOrDefault(1)))
        {
            SslMode = parameters.GetValueOrDefault(Mode),
            SslRootCertificate = parameters.GetValueOrDefault(RootCertificate),
        };
        return true;
    }

    /// <summary>The address without its password.</summary>
    public override string ToString() =>
        string.Create(CultureInfo.InvariantCulture, $"postgres://{(User is null ? "" : User + "@")}{(Host.Contains(':') ? $"[{Host}]" : Host)}:{Port}/{Name}");

    private static string? Said(string? part) => string.IsNullOrEmpty(part) ? null : Uri.UnescapeDataString(part);
}

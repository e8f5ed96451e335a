using System.Globalization;
using System.Text.RegularExpressions;

namespace Hyperspace.Actors.Runtime.Configuration;

/// <summary>Reads <c>~/.pgpass</c> for servers that libpq looks up under another name than their address. Npgsql looks up only the address.</summary>
internal static partial class LibpqPasswordFile
{
    /// <summary>Returns the password that the file lists for every server of a URL, or null to leave the lookup to Npgsql.</summary>
    public static string? Find(DatabaseUrl url, Func<string, string?> getVariable)
    {
        var path = url["passfile"] ?? GetDefaultPath(getVariable);
        if (path is null || url.Servers.All(server => server.Alias is null))
        {
            return null;
        }

        List<GroupCollection> entries;
        try
        {
            entries = [.. File.ReadLines(path).Select(line => Entry().Match(line)).Where(entry => entry.Success).Select(entry => entry.Groups)];
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or ArgumentException)
        {
            // libpq also ignores a file that it cannot read.
            return null;
        }

        // A connection has one password, and a server must not receive the password of another.
        return url.Servers.Select(FindPassword).Distinct().ToList() is [var password] ? password : null;

        string? FindPassword(DatabaseServer server)
        {
            string[] wanted = [server.Alias ?? server.Host, server.Port.ToString(CultureInfo.InvariantCulture), url.Name, url.User ?? Environment.UserName];
            var found = entries.Find(entry => wanted.Zip(entry["key"].Captures, (value, key) => key.Value == "*" || Unescape(key) == value).All(fits => fits));
            return found is null ? null : Unescape(found["password"]);
        }
    }

    private static string? GetDefaultPath(Func<string, string?> getVariable)
    {
        if (OperatingSystem.IsWindows())
        {
            return LibpqParameters.GetUserFile("pgpass.conf", getVariable);
        }

        return getVariable("HOME") is { } home ? Path.Combine(home, ".pgpass") : null;
    }

    private static string Unescape(Capture field) => Escape().Replace(field.Value, "$1");

    [GeneratedRegex(@"^(?!#)(?:(?<key>(?:\\.|[^:\\])*):){4}(?<password>(?:\\.|[^:])*)")]
    private static partial Regex Entry();

    [GeneratedRegex(@"\\(.)")]
    private static partial Regex Escape();
}

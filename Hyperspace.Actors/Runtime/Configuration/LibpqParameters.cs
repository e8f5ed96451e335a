using System.Globalization;
using Hyperspace.Contracts;

namespace Hyperspace.Actors.Runtime.Configuration;

/// <summary>The connection parameters of libpq 18, with their environment variables and the values that a peer supports.</summary>
internal static class LibpqParameters
{
    private static readonly string[] Levels = ["disable", "prefer", "require"];
    private static readonly string[] Integers =
    [
        "connect_timeout",
        "keepalives",
        "keepalives_idle",
        "keepalives_interval",
        "keepalives_count",
        "tcp_user_timeout",
    ];

    // Npgsql leaves the TLS version to the operating system. On Linux, OpenSSL 3 rejects anything below 1.2.
    private static readonly string[] MinTlsVersions = OperatingSystem.IsLinux() ? ["TLSv1", "TLSv1.1", "TLSv1.2"] : ["TLSv1"];

    // Null allows any value. An empty list allows none, because Npgsql cannot honor the parameter.
    private static readonly Dictionary<string, (string? Variable, string[]? Values)> Known = new(StringComparer.Ordinal)
    {
        ["host"] = ("PGHOST", null),
        ["hostaddr"] = ("PGHOSTADDR", null),
        ["port"] = ("PGPORT", null),
        ["dbname"] = ("PGDATABASE", null),
        ["user"] = ("PGUSER", null),
        ["password"] = ("PGPASSWORD", null),
        ["passfile"] = ("PGPASSFILE", null),
        ["service"] = ("PGSERVICE", null),
        ["servicefile"] = ("PGSERVICEFILE", null),
        ["options"] = ("PGOPTIONS", null),
        ["application_name"] = ("PGAPPNAME", null),
        ["fallback_application_name"] = (null, null),
        ["client_encoding"] = (null, null),
        ["connect_timeout"] = ("PGCONNECT_TIMEOUT", null),
        ["keepalives"] = (null, null),
        ["keepalives_idle"] = (null, null),
        ["keepalives_interval"] = (null, null),
        ["keepalives_count"] = (null, null),
        ["tcp_user_timeout"] = (null, null),
        ["target_session_attrs"] = ("PGTARGETSESSIONATTRS", ["any", "read-write", "primary", "prefer-standby"]),
        ["load_balance_hosts"] = ("PGLOADBALANCEHOSTS", ["disable", "random"]),
        ["replication"] = (null, ["false", "off", "no", "0"]),
        ["min_protocol_version"] = ("PGMINPROTOCOLVERSION", ["3.0"]),
        ["max_protocol_version"] = ("PGMAXPROTOCOLVERSION", ["3.0", "3.2", "latest"]),
        ["require_auth"] = ("PGREQUIREAUTH", null),
        ["channel_binding"] = ("PGCHANNELBINDING", Levels),
        ["sslmode"] = ("PGSSLMODE", ["disable", "allow", "prefer", "require", "verify-ca", "verify-full"]),
        ["sslnegotiation"] = ("PGSSLNEGOTIATION", ["postgres", "direct"]),
        ["sslrootcert"] = ("PGSSLROOTCERT", null),
        ["sslcert"] = ("PGSSLCERT", null),
        ["sslkey"] = ("PGSSLKEY", null),
        ["sslpassword"] = (null, null),
        ["sslcertmode"] = ("PGSSLCERTMODE", ["allow", "disable"]),
        ["sslcompression"] = (null, ["0", "1"]),
        ["sslsni"] = ("PGSSLSNI", ["1"]),
        ["ssl_min_protocol_version"] = ("PGSSLMINPROTOCOLVERSION", MinTlsVersions),
        ["ssl_max_protocol_version"] = ("PGSSLMAXPROTOCOLVERSION", ["TLSv1.3"]),
        ["gssencmode"] = ("PGGSSENCMODE", Levels),
        ["krbsrvname"] = ("PGKRBSRVNAME", null),
        ["gsslib"] = (null, null),
        ["gssdelegation"] = ("PGGSSDELEGATION", ["0"]),
        ["sslcrl"] = ("PGSSLCRL", []),
        ["sslcrldir"] = ("PGSSLCRLDIR", []),
        ["sslkeylogfile"] = (null, []),
        ["requirepeer"] = ("PGREQUIREPEER", []),
        ["scram_client_key"] = (null, []),
        ["scram_server_key"] = (null, []),
        ["oauth_issuer"] = (null, []),
        ["oauth_client_id"] = (null, []),
        ["oauth_client_secret"] = (null, []),
        ["oauth_scope"] = (null, []),
    };

    /// <summary>Returns an error if libpq has no parameter of that name, and otherwise null.</summary>
    public static string? ValidateName(string name) => NameSuggestions.Validate([name], Known.Keys, "database URL parameter");

    /// <summary>Adds the omitted parameters from the connection service file and then from the environment. Returns an error, or null.</summary>
    public static string? Complete(Dictionary<string, string> parameters, Func<string, string?> getVariable)
    {
        if (Get("service") is [_, ..] service)
        {
            var home = getVariable("HOME") is { } folder ? Path.Combine(folder, ".pg_service.conf") : GetUserFile(".pg_service.conf", getVariable);
            string?[] files = [Get("servicefile") ?? home, Path.Combine(getVariable("PGSYSCONFDIR") ?? "/etc/postgresql-common", "pg_service.conf")];
            if (AddService(parameters, service, files) is { } error)
            {
                return error;
            }
        }

        foreach (var name in Known.Keys)
        {
            if (Get(name) is [_, ..] value)
            {
                parameters[name] = value;
            }
            else
            {
                parameters.Remove(name);
            }
        }

        return parameters.Select(parameter => Validate(parameter.Key, parameter.Value)).FirstOrDefault(error => error is not null);

        string? Get(string name) => parameters.GetValueOrDefault(name) ?? (Known[name].Variable is { } variable ? getVariable(variable) : null);
    }

    /// <summary>Returns the path of a file in libpq's folder for the user, such as <c>~/.postgresql/root.crt</c>, or null if the file does not exist.</summary>
    public static string? GetUserFile(string name, Func<string, string?> getVariable)
    {
        var (home, folder) = OperatingSystem.IsWindows() ? (getVariable("APPDATA"), "postgresql") : (getVariable("HOME"), ".postgresql");
        return home is not null && Path.Combine(home, folder, name) is var path && File.Exists(path) ? path : null;
    }

    private static string? Validate(string name, string value)
    {
        var (variable, values) = Known[name];
        var label = variable is null ? name : $"{name} ({variable})";
        return values switch
        {
            [] => $"The database parameter {label} is not supported, because the PostgreSQL driver cannot honor it. Remove it, or connect through a proxy.",
            not null when !values.Contains(value) => $"The database parameter {label} has an unsupported value. Use one of: {string.Join(", ", values)}.",
            _ when Integers.Contains(name) && !int.TryParse(value, CultureInfo.InvariantCulture, out _) =>
                $"The database parameter {label} has an invalid value. Use a whole number.",
            _ => null,
        };
    }

    private static string? AddService(Dictionary<string, string> parameters, string service, string?[] files)
    {
        foreach (var file in files.Where(File.Exists))
        {
            List<string> section;
            try
            {
                section = [.. File.ReadLines(file!).Select(line => line.Trim()).SkipWhile(line => line != $"[{service}]")];
            }
            catch (Exception e) when (e is IOException or UnauthorizedAccessException)
            {
                return $"Cannot read the connection service file {file}: {e.Message}";
            }

            foreach (var line in section.Skip(1).TakeWhile(line => line is not ['[', ..]).Where(line => line is not ([] or ['#', ..])))
            {
                if (line.Split('=', 2) is not [var name, var value] || !Known.ContainsKey(name))
                {
                    return $"The database service in {file} has an invalid line. Use NAME=VALUE, with the name of a libpq parameter.";
                }

                parameters.TryAdd(name, value);
            }

            if (section.Count > 0)
            {
                return null;
            }
        }

        return "The database parameter service (PGSERVICE) names an undefined service. Define it in ~/.pg_service.conf, or set PGSERVICEFILE.";
    }
}

using System.Globalization;
using Hyperspace.Actors.Runtime.Configuration;
using Npgsql;

namespace Hyperspace.Actors.Runtime.Persistence.Postgres;

/// <summary>Translates the libpq parameters of a <see cref="DatabaseUrl"/> to Npgsql's settings.</summary>
internal static class PostgresSettings
{
    private const int MaxTimeoutSeconds = 1024;
    private const int MaxKeepAliveSeconds = short.MaxValue;

    public static NpgsqlConnectionStringBuilder From(DatabaseUrl url)
    {
        var settings = new NpgsqlConnectionStringBuilder
        {
            Host = string.Join(',', url.Servers.Select(server => server.Port == url.Port ? server.Host : server.ToString())),
            Port = url.Port,
            Database = url.Name,
            Username = url.User ?? Environment.UserName,
            Password = url.Password,
            Passfile = File.Exists(url["passfile"]) ? url["passfile"] : null,
            Options = url["options"],
            ApplicationName = url["application_name"] ?? url["fallback_application_name"],
            Timeout = GetNumber("connect_timeout", MaxTimeoutSeconds),
            SslMode = GetChoice("sslmode", SslMode.Prefer),
            SslNegotiation = GetChoice("sslnegotiation", SslNegotiation.Postgres),
            RootCertificate = url.SslRootCertificate,
            SslCertificate = url["sslcert"],
            SslKey = url["sslkey"],
            SslPassword = url["sslpassword"],
            ChannelBinding = GetChoice("channel_binding", ChannelBinding.Prefer),
            RequireAuth = string.Join(',', url["require_auth"]!.Split(',').Select(GetMethodName)),
            KerberosServiceName = url["krbsrvname"] ?? "postgres",

            // Trying Kerberos first prints an error wherever its library is missing, as in the Docker image.
            GssEncryptionMode = GetChoice("gssencmode", GssEncryptionMode.Disable),

            // The driver decodes UTF-8, whatever encoding a terminal needs.
            ClientEncoding = "UTF8",
        };
        if (url["keepalives"] != "0" && (url["keepalives"] ?? url["keepalives_idle"] ?? url["keepalives_interval"]) is not null)
        {
            settings.TcpKeepAlive = true;
            settings.TcpKeepAliveTime = GetNumber("keepalives_idle", MaxKeepAliveSeconds);
            settings.TcpKeepAliveInterval = settings.TcpKeepAliveTime > 0 ? GetNumber("keepalives_interval", MaxKeepAliveSeconds) : 0;
        }

        if (url.Servers.Count > 1)
        {
            // Every connection takes locks or writes, so a standby is of no use. A promoted server must be noticed while a write is still retried.
            settings.TargetSessionAttributes = url["target_session_attrs"] == "read-write" ? "read-write" : "primary";
            settings.LoadBalanceHosts = url["load_balance_hosts"] == "random";
            settings.HostRecheckSeconds = 1;
        }

        return settings;

        int GetNumber(string name, int max) => Math.Clamp(int.Parse(url[name] ?? "0", CultureInfo.InvariantCulture), 0, max);

        T GetChoice<T>(string name, T fallback)
            where T : struct, Enum => url[name] is { } value ? Enum.Parse<T>(value.Replace("-", ""), ignoreCase: true) : fallback;
    }

    private static string GetMethodName(string method) =>
        method switch
        {
            "password" => "Password",
            "scram-sha-256" => "ScramSHA256",
            "none" => "None",
            _ => method.ToUpperInvariant(),
        };
}

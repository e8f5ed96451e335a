using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace Hyperspace.Actors.Runtime.Configuration;

/// <summary>Rewrites libpq's security parameters, so that Npgsql checks at least what libpq would check.</summary>
/// <param name="parameters">The parameters, which are changed in place.</param>
/// <param name="getVariable">Reads an environment variable.</param>
internal sealed class DatabaseSecurity(Dictionary<string, string> parameters, Func<string, string?> getVariable)
{
    private const string Scram = "scram-sha-256";
    private const string Mode = "sslmode";
    private const string Root = "sslrootcert";
    private const string VerifyFull = "verify-full";
    private static readonly string[] Methods = ["password", "md5", "gss", "sspi", Scram, "none"];
    private static readonly string[] SystemBundles = ["/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt", "/etc/ssl/cert.pem"];

    /// <summary>Rewrites the parameters. Returns an error that names a parameter that cannot be honored, or null.</summary>
    /// <param name="usesOnlySockets">Whether every host is a Unix socket, over which PostgreSQL has no TLS.</param>
    /// <param name="namesRoot">Whether the URL itself names a root certificate.</param>
    public string? Resolve(bool usesOnlySockets, bool namesRoot)
    {
        if (usesOnlySockets)
        {
            parameters[Mode] = "disable";
            parameters["sslnegotiation"] = "postgres";
            return ResolveMethods();
        }

        return ResolveMethods() ?? (Get(Root) == "system" ? ResolveSystemRoot() : ResolveRootFile(namesRoot)) ?? ValidateMode() ?? ValidateClient();
    }

    // File.Exists also returns false for a file in an unreadable folder, which libpq reports.
    private static bool IsAbsent(string path)
    {
        try
        {
            _ = File.GetAttributes(path);
            return false;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or ArgumentException)
        {
            return e is FileNotFoundException or DirectoryNotFoundException;
        }
    }

    private string? Get(string name) => parameters.GetValueOrDefault(name);

    private string? ResolveMethods()
    {
        var listed = Get("require_auth")?.Split(',') ?? [];
        var isExclusion = Array.TrueForAll(listed, method => method.StartsWith('!'));
        var named = isExclusion ? [.. listed.Select(method => method[1..])] : listed;
        if (named.Except([.. Methods, "oauth"]).Any())
        {
            return $"The database parameter require_auth has an invalid value. List some of {string.Join(", ", Methods)}, or put '!' before each.";
        }

        // Npgsql checks the binding only within SCRAM, so a false server could ask for the password in clear text instead.
        var needsScram = Get("channel_binding") == "require";
        string[] allowed = [.. Methods.Where(method => named.Contains(method) != isExclusion && (!needsScram || method == Scram))];
        parameters["require_auth"] = string.Join(',', allowed);
        return allowed.Length > 0 ? null : $"The database parameter require_auth allows no method that this connection can use. Allow {Scram}.";
    }

    private string? ResolveSystemRoot()
    {
        parameters.TryAdd(Mode, VerifyFull);
        parameters.Remove(Root);
        if (Get(Mode) != VerifyFull)
        {
            return "The database parameter sslrootcert=system needs sslmode=verify-full, because anyone can get a certificate for another name.";
        }

        // Npgsql uses the system's store only if it finds no other root, so the store's file must then be named.
        if (getVariable("PGSSLROOTCERT") is null && LibpqParameters.GetUserFile("root.crt", getVariable) is null)
        {
            return null;
        }

        if (SystemBundles.Prepend(getVariable("SSL_CERT_FILE")).FirstOrDefault(File.Exists) is not { } bundle)
        {
            return "The database parameter sslrootcert=system cannot be honored here. Unset PGSSLROOTCERT and remove root.crt, or set SSL_CERT_FILE.";
        }

        parameters[Root] = bundle;
        return null;
    }

    private string? ResolveRootFile(bool namesRoot)
    {
        if ((Get(Root) ?? LibpqParameters.GetUserFile("root.crt", getVariable)) is not { } root)
        {
            return null;
        }

        // Npgsql would ignore the root in these modes.
        if (Get(Mode) == "require" || (Get(Mode) is null && namesRoot))
        {
            parameters[Mode] = "verify-ca";
        }

        parameters[Root] = root;
        return Get(Mode) is "verify-ca" or VerifyFull && !File.Exists(root)
            ? "The file of the database parameter sslrootcert (PGSSLROOTCERT) does not exist. Use the absolute path of the host's CA certificate."
            : null;
    }

    private string? ValidateMode()
    {
        if (Get("sslnegotiation") == "direct" && Get(Mode) is not ("require" or "verify-ca" or VerifyFull))
        {
            return "The database parameter sslnegotiation=direct needs sslmode=require or a stricter mode.";
        }

        return Get(Mode) == VerifyFull && Get("hostaddr") is { } address && address != Get("host")
            ? "The database parameter hostaddr is not supported with sslmode=verify-full, because the driver verifies the name that it connects to. Use host."
            : null;
    }

    private string? ValidateClient()
    {
        if (Get(Mode) == "disable" || (Get("sslcert") ?? LibpqParameters.GetUserFile("postgresql.crt", getVariable)) is not { } certificate)
        {
            return null;
        }

        if (IsAbsent(certificate))
        {
            // libpq continues without a certificate. Npgsql would load the default one instead, and cannot be told not to.
            parameters.Remove("sslcert");
            return (getVariable("PGSSLCERT") ?? LibpqParameters.GetUserFile("postgresql.crt", getVariable)) is null
                ? null
                : "The file of the database parameter sslcert (PGSSLCERT) does not exist. Correct its path, or unset PGSSLCERT and remove postgresql.crt.";
        }

        if (Get("sslcertmode") == "disable")
        {
            return "The database parameter sslcertmode=disable is not supported while a client certificate is configured. Remove the certificate.";
        }

        try
        {
            // Npgsql would fail on each connection with an error that names no parameter.
            using var loaded = LoadClientCertificate(certificate);
            return null;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or CryptographicException or ArgumentException)
        {
            return "Cannot load the database's client certificate. Check the parameters sslcert, sslkey and sslpassword. An encrypted key must be PKCS #8.";
        }
    }

    private X509Certificate2 LoadClientCertificate(string path)
    {
        var (key, password) = (Get("sslkey") ?? LibpqParameters.GetUserFile("postgresql.key", getVariable), Get("sslpassword"));
        if (path.EndsWith(".pfx", StringComparison.OrdinalIgnoreCase))
        {
            return X509CertificateLoader.LoadPkcs12FromFile(path, password);
        }

        return password is null ? X509Certificate2.CreateFromPemFile(path, key) : X509Certificate2.CreateFromEncryptedPemFile(path, password, key);
    }
}

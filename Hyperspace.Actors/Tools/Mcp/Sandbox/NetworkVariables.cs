using System.Text.RegularExpressions;

namespace Hyperspace.Actors.Tools.Mcp.Sandbox;

/// <summary>The environment variables that a program needs in a company's network: proxies, certificate authorities and package mirrors.</summary>
public static partial class NetworkVariables
{
    private static readonly string[] Certificates =
    [
        "NODE_EXTRA_CA_CERTS",
        "SSL_CERT_FILE",
        "SSL_CERT_DIR",
        "REQUESTS_CA_BUNDLE",
        "CURL_CA_BUNDLE",
        "PIP_CERT",
    ];
    private static readonly string[] Switches = ["NO_PROXY", "no_proxy", "NODE_USE_ENV_PROXY", "NODE_USE_SYSTEM_CA", "UV_NATIVE_TLS"];
    private static readonly string[] Proxies = ["HTTPS_PROXY", "https_proxy", "HTTP_PROXY", "http_proxy", "ALL_PROXY", "all_proxy"];
    private static readonly string[] Mirrors = ["NPM_CONFIG_REGISTRY", "npm_config_registry", "PIP_INDEX_URL", "UV_INDEX_URL", "UV_DEFAULT_INDEX"];

    /// <summary>The names of all these variables.</summary>
    public static IEnumerable<string> Names => [.. Certificates, .. Switches, .. Proxies, .. Mirrors];

    /// <summary>Returns the variables that are set. A public server gets no proxy credentials, and no mirrors, whose paths can contain tokens.</summary>
    public static IEnumerable<(string Name, string Value)> Read(Func<string, string?> getVariable, bool isPublic) =>
        from name in Certificates.Concat(Switches).Concat(Proxies).Concat(isPublic ? [] : Mirrors)
        let value = getVariable(name)
        where value is not null
        select (name, isPublic && Proxies.Contains(name) ? UserInfo().Replace(value, "${scheme}") : value);

    /// <summary>Returns the passwords in the URLs of the proxies and mirrors.</summary>
    public static IEnumerable<string> GetPasswords(Func<string, string?> getVariable) =>
        Proxies.Concat(Mirrors).Select(name => UserInfo().Match(getVariable(name) ?? "").Groups["password"].Value).Where(password => password.Length > 0);

    /// <summary>Returns the existing certificate files and folders that a server's variables or this process's variables name.</summary>
    public static IEnumerable<string> GetCertificatePaths(IReadOnlyDictionary<string, string> configured) =>
        Certificates
            .SelectMany(name => (configured.GetValueOrDefault(name) ?? Environment.GetEnvironmentVariable(name) ?? "").Split(':'))
            .Where(path => Path.IsPathRooted(path) && Path.Exists(path));

    // Programs also accept a proxy without a scheme, and a password that is not escaped.
    [GeneratedRegex(@"^(?<scheme>\w+://)?([^:]*:)?(?<password>.*)@")]
    private static partial Regex UserInfo();
}

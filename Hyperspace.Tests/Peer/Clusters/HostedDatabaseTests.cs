using System.Diagnostics;
using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Persistence.Postgres;
using Hyperspace.Tests.CommandLine;
using Npgsql;

namespace Hyperspace.Tests.Clusters;

/// <summary>Compares the peer with <c>psql</c> on a real server that has TLS, SCRAM and weaker logins.</summary>
[Nightly]
public sealed class HostedDatabaseTests : IAsyncLifetime
{
    private const string Session =
        "SELECT concat_ws(' ', current_user, current_database(), current_setting('work_mem'), (SELECT ssl FROM pg_stat_ssl WHERE pid = pg_backend_pid()))";

    // LOGIN is the user and password, SERVER the host and port, and FILES the folder with the certificates.
    private static readonly (string Url, bool Connects, int FirstPsql)[] Cases =
    [
        ("postgresql://LOGIN@SERVER/DB?sslmode=require&channel_binding=require", true, 13),
        ("postgres://LOGIN@SERVER/DB?options=-c%20work_mem%3D7MB&connect_timeout=10&application_name=shop&client_encoding=LATIN1", true, 13),
        ("postgres://LOGIN@SERVER/DB?ssl=true&keepalives=1&keepalives_idle=30&keepalives_interval=5&keepalives_count=3&gssencmode=disable", true, 13),
        ("postgres://LOGIN@SERVER/DB?sslmode=disable&target_session_attrs=read-write", true, 13),
        ("postgres://LOGIN@127.0.0.1:1,SERVER/DB?target_session_attrs=read-write", true, 13),
        ("postgres:///DB?host=127.0.0.1,127.0.0.1&port=1,PORT&user=ada&password=SECRET", true, 13),
        ("postgres://?dbname=DB&hostaddr=127.0.0.1&port=PORT&user=ada&passfile=FILES/pgpass", true, 13),
        ("postgres://ada@/DB?hostaddr=127.0.0.1&host=localhost&port=PORT", true, 13),
        ("postgres://ada@/DB?hostaddr=127.0.0.1,127.0.0.1&host=localhost,localhost&port=1,PORT", true, 13),
        ("postgres://ada@/DB?hostaddr=127.0.0.1&host=127.0.0.2&port=PORT", false, 13),
        ("postgres://LOGIN@/DB?host=SOCKET&port=PORT&sslmode=require", true, 13),
        ("postgres://LOGIN@ESCAPED:PORT/DB", true, 13),
        ("postgres://plain:a#b?c+d@SERVER", true, 13),
        ("postgres://?service=shop", true, 13),
        ("postgres://LOGIN@SERVER/DB?sslmode=verify-full&sslrootcert=FILES/server.crt", true, 13),
        ("postgres://LOGIN@localhost:PORT/DB?sslmode=verify-ca&sslrootcert=FILES/server.crt", true, 13),
        ("postgres://client@SERVER/DB?sslmode=require&sslcert=FILES/client.crt&sslkey=FILES/client.key", true, 13),
        ("postgres://LOGIN@SERVER/DB?sslmode=prefer&sslcert=/nonexistent&sslkey=/nonexistent", true, 13),
        ("postgres://client@SERVER/DB?sslmode=require&sslcert=/nonexistent&sslkey=FILES/client.key", false, 13),
        ("postgres://LOGIN@SERVER/DB?require_auth=scram-sha-256&load_balance_hosts=random", true, 16),
        ("postgres://LOGIN@SERVER/DB?sslrootcert=system", false, 16),
        ("postgres://LOGIN@SERVER/DB?require_auth=!scram-sha-256", false, 16),
        ("postgres://client@SERVER/DB?sslmode=require", false, 13),
        ("postgres://LOGIN@localhost:PORT/DB?sslmode=verify-full&sslrootcert=FILES/server.crt", false, 13),
        ("postgres://LOGIN@SERVER/DB?sslmode=require&sslrootcert=FILES/client.crt", false, 13),
        ("postgres://LOGIN@SERVER/DB?sslmode=disable&channel_binding=require", false, 13),
        ("postgres://plain:a#b?c+d@SERVER?sslmode=require&channel_binding=require", false, 13),
        ("postgres://trusted@SERVER/DB?sslmode=require&channel_binding=require", false, 13),
        ("postgres://ada:s3cret@SERVER/DB", false, 13),
    ];

    private readonly PostgresServer _server = new();
    private readonly string _files = Directory.CreateTempSubdirectory("hyperspace-hosted-").FullName;

    public Task InitializeAsync() => _server.InitializeAsync();

    public async Task DisposeAsync()
    {
        await _server.DisposeAsync();
        Directory.Delete(_files, recursive: true);
    }

    [ThoroughFact]
    public async Task Url_opens_the_same_session_as_psql_or_is_refused_by_both()
    {
        var expand = await ConfigureAsync();
        var variables = new Dictionary<string, string> { ["HOME"] = _files };
        var version = int.Parse((await PsqlAsync("--version"))!.Split(' ')[2].Split('.')[0]);
        foreach (var (template, connects, firstPsql) in Cases)
        {
            var session = await ConnectAsync(expand(template), variables);
            Assert.Equal((template, connects), (template, session is not null));
            if (version >= firstPsql)
            {
                Assert.Equal((template, await PsqlAsync("-XwAt", "-c", Session, expand(template))), (template, session));
            }
        }

        variables["SSL_CERT_FILE"] = Path.Combine(_files, "server.crt");
        variables["PGSSLROOTCERT"] = "system";
        Assert.EndsWith(" t", await ConnectAsync(expand("postgres://LOGIN@SERVER/DB"), variables), StringComparison.Ordinal);
        Assert.Null(await ConnectAsync(expand("postgres://LOGIN@localhost:PORT/DB"), variables));
    }

    [ThoroughFact]
    public async Task Peer_runs_and_is_backed_up_with_a_url_that_has_several_hosts_and_its_password_as_a_parameter()
    {
        var url = (await ConfigureAsync())(
            "postgresql://127.0.0.1:1,SERVER/DB?user=ada&password=SECRET&sslmode=require&channel_binding=require&options=-c%20synchronous_commit%3Doff"
        );
        Assert.Equal("on", await LocalPostgres.QueryAsync<string>(url, "SHOW synchronous_commit"));
        var variables = new Dictionary<string, string> { ["HYPERSPACE_DATABASE"] = url, ["HYPERSPACE_CLUSTER"] = "shop" };
        var data = Path.Combine(_files, "peer");
        await using var peer = await ChildPeer.StartAsync(new ChildPeerOptions("hosted", data) { Environment = variables }, CancellationToken.None);

        string[][] commands =
        [
            ["runs", "list"],
            ["cluster", "status"],
            ["config", "get"],
            ["backup", Path.Combine(_files, "peer.zip")],
        ];
        foreach (var command in commands)
        {
            var result = await Cli.RunAsync(variables, [.. command, "--data", data]);
            Assert.True(result.ExitCode == 0, result.Errors);
            Assert.DoesNotMatch("p%40ss|p@ss", result.Output + result.Errors);
        }
    }

    private static async Task<string?> ConnectAsync(string text, Dictionary<string, string> variables)
    {
        Assert.True(DatabaseUrl.TryParse(text, variables.GetValueOrDefault, out var url, out var error), error);
        try
        {
            await using var connection = await PostgresConnection.OpenAsync(PostgresConnection.BuildConnectionString(url, false, timeoutSeconds: 60));
            await using var command = connection.Command(Session);
            return (string?)await command.ExecuteScalarAsync();
        }
        catch (NpgsqlException e)
        {
            Assert.DoesNotMatch("p%40ss|p@ss|s3cret|a#b", PostgresConnection.ToDatabaseException(url, e).Message);
            return null;
        }
    }

    private async Task<string?> PsqlAsync(params string[] arguments)
    {
        var start = new ProcessStartInfo("psql", arguments)
        {
            RedirectStandardOutput = true,
            RedirectStandardError = true,
            Environment = { ["HOME"] = _files },
        };
        using var psql = Process.Start(start)!;
        var output = (await Task.WhenAll(psql.StandardOutput.ReadToEndAsync(), psql.StandardError.ReadToEndAsync()))[0].Trim();
        return output.Length > 0 ? output : null;
    }

    /// <summary>Enables TLS and adds the users. Returns a function that fills in a URL's placeholders.</summary>
    private async Task<Func<string, string>> ConfigureAsync()
    {
        var text = await _server.CreateAsync();
        var url = LocalPostgres.Parse(text);
        var data = await LocalPostgres.QueryAsync<string>(text, "SHOW data_directory");
        var socket = await LocalPostgres.QueryAsync<string>(text, "SHOW unix_socket_directories");
        await WriteCertificateAsync("server");
        await WriteCertificateAsync("client");
        await LocalPostgres.RunAsync("cp", $"{_files}/server.crt", $"{_files}/server.key", $"{_files}/client.crt", data);
        await LocalPostgres.RunAsync("chown", "-R", Environment.IsPrivilegedProcess ? "postgres" : Environment.UserName, data);
        await File.AppendAllTextAsync($"{data}/postgresql.conf", "ssl = on\nssl_ca_file = 'client.crt'\n");
        await File.WriteAllTextAsync(
            $"{data}/pg_hba.conf",
            "host all plain all password\nhost all trusted all trust\nhostssl all client all cert\nhost all ada all scram-sha-256\n"
                + "local all ada scram-sha-256\n"
        );
        await File.WriteAllTextAsync($"{_files}/pgpass", $"*:*:*:ada:{url.Password}\n");
        await LocalPostgres.RunAsync("chmod", "600", $"{_files}/pgpass");
        await File.WriteAllTextAsync($"{_files}/.pgpass", $"#*:*:*:*:wrong\nlocalhost:*:other:ada:wrong\nlocalhost:*:{url.Name}:ada:\\{url.Password}:x\n");
        await LocalPostgres.RunAsync("chmod", "600", $"{_files}/.pgpass");
        await File.WriteAllTextAsync(
            $"{_files}/.pg_service.conf",
            $"[shop]\n# A comment\nhost=127.0.0.1\nport={url.Port}\nuser=trusted\ndbname=plain\n[other]\nport=1\n"
        );
        await LocalPostgres.QueryAsync<object>(text, "CREATE USER plain PASSWORD 'a#b?c+d'; CREATE USER trusted; CREATE USER client");
        await LocalPostgres.QueryAsync<object>(text, "CREATE DATABASE plain");
        await _server.RestartAsync(isCrash: false);
        return template =>
            template
                .Replace("LOGIN", "ada:SECRET")
                .Replace("SERVER", "127.0.0.1:PORT")
                .Replace("PORT", $"{url.Port}")
                .Replace("DB", url.Name)
                .Replace("SECRET", Uri.EscapeDataString(url.Password!))
                .Replace("ESCAPED", Uri.EscapeDataString(socket))
                .Replace("SOCKET", socket)
                .Replace("FILES", _files);
    }

    private async Task WriteCertificateAsync(string name)
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = new CertificateRequest($"CN={name}", key, HashAlgorithmName.SHA256);
        var names = new SubjectAlternativeNameBuilder();
        names.AddIpAddress(IPAddress.Loopback);
        request.CertificateExtensions.Add(names.Build());
        using var certificate = request.CreateSelfSigned(DateTimeOffset.UtcNow.AddDays(-1), DateTimeOffset.UtcNow.AddDays(1));
        await File.WriteAllTextAsync($"{_files}/{name}.crt", certificate.ExportCertificatePem());
        await File.WriteAllTextAsync($"{_files}/{name}.key", key.ExportPkcs8PrivateKeyPem());
        await LocalPostgres.RunAsync("chmod", "600", $"{_files}/{name}.key");
    }
}

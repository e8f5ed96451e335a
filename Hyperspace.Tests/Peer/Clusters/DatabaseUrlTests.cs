using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Host.Common;
using Hyperspace.Tests.CommandLine;

namespace Hyperspace.Tests.Clusters;

public class DatabaseUrlTests
{
    [Fact]
    public void Url_is_parsed_with_its_password_and_printed_without_it()
    {
        Assert.True(DatabaseUrl.TryParse("postgres://ada:p%40ss%2F%23@[::1]:6000/peer?sslmode=require", out var url, out _));
        Assert.Equal(("::1", 6000, "peer", "ada", "p@ss/#", "require"), (url.Host, url.Port, url.Name, url.User, url.Password, url.SslMode));
        Assert.Equal("postgres://ada@[::1]:6000/peer", url.ToString());
        Assert.DoesNotContain("p@ss", new PeerOptions { DataDirectory = "", Database = new DatabaseOptions(url) }.ToString(), StringComparison.Ordinal);
        Assert.True(DatabaseUrl.TryParse("postgresql://db.example/peer", out url, out _));
        Assert.Equal(("db.example", 5432, null, null), (url.Host, url.Port, url.User, url.Password));
    }

    [Theory]
    [InlineData("postgres://ada:s3cret@host", "postgres://ada@host:5432/ada")]
    [InlineData("postgres://ada:12#s3?cret@host/", "postgres://ada@host:5432/ada")]
    [InlineData("postgres://ada%40server:s3cret@a:1,[::1],c:3/my%20db", "postgres://ada@server@a:1,[::1]:5432,c:3/my db")]
    [InlineData("postgres://ada@/peer?host=/cloudsql/shop:eu:db", "postgres://ada@%2Fcloudsql%2Fshop%3Aeu%3Adb:5432/peer")]
    [InlineData("postgres://host:1?user=ada&password=p@s3cret", "postgres://ada@host:1/ada")]
    [InlineData("postgres://x@x:1/x?host=a,b&port=2&user=ada&dbname=peer&password=s3cret", "postgres://ada@a:2,b:2/peer")]
    [InlineData("postgres://ada@host/peer?options=endpoint%3Dep-1&sslrootcert=system", "postgres://ada@host:5432/peer")]
    public void Url_has_the_defaults_and_the_precedence_of_libpq(string text, string printed)
    {
        Assert.True(DatabaseUrl.TryParse(text, _ => null, out var url, out var error), error);
        Assert.Equal(printed, url.ToString());
    }

    [Fact]
    public void Environment_supplies_only_omitted_values()
    {
        var variables = new Dictionary<string, string>
        {
            ["PGHOST"] = "db",
            ["PGUSER"] = "bob",
            ["PGPORT"] = "7",
            ["PGSSLMODE"] = "verify-full",
        };
        Assert.True(DatabaseUrl.TryParse("postgres://ada@", variables.GetValueOrDefault, out var url, out var error), error);
        Assert.Equal(("postgres://ada@db:7/ada", "verify-full"), (url.ToString(), url.SslMode));
    }

    [Theory]
    [InlineData("sslcrl=a")]
    [InlineData("sslcrldir=a")]
    [InlineData("requirepeer=postgres")]
    [InlineData("ssl_min_protocol_version=TLSv1.3")]
    [InlineData("sslsni=0")]
    [InlineData("sslcertmode=require")]
    [InlineData("sslnegotiation=direct")]
    [InlineData("sslrootcert=system&sslmode=require")]
    [InlineData("sslrootcert=missing.crt&sslmode=require")]
    [InlineData("sslcert=.&sslpassword=s3cret")]
    [InlineData("hostaddr=127.0.0.1&sslmode=verify-full")]
    [InlineData("require_auth=md5&channel_binding=require")]
    [InlineData("require_auth=md5,!password")]
    [InlineData("oauth_client_secret=s3cret")]
    [InlineData("target_session_attrs=standby")]
    [InlineData("connect_timeout=soon")]
    [InlineData("pgbouncer=true")]
    public void Parameter_that_cannot_be_honored_is_refused_by_name(string query)
    {
        Assert.False(DatabaseUrl.TryParse($"postgres://ada:s3cret@host/peer?{query}", _ => null, out _, out var error));
        Assert.Contains(query.Split('=')[0], error, StringComparison.Ordinal);
        Assert.DoesNotContain("s3cret", error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("postgre://ada:s3cret@host/peer")]
    [InlineData("postgres://ada:s3cret")]
    [InlineData("postgres://ada:p@s3cret@host/peer")]
    [InlineData("postgres://ada:p@ss/s3cret@host/peer")]
    [InlineData("postgres://ada:12/x?s3cret=y@host/peer")]
    [InlineData("postgres://host/peer?password=a&s3cret=b")]
    [InlineData("postgres://host/peer?password=a&s3cret")]
    [InlineData("postgres://ada:s3cret%00@host/peer")]
    [InlineData("postgres://ada:s3cret@a,b/peer?port=1,2,3")]
    [InlineData("postgres://ada:12/s3cret@host/peer")]
    [InlineData("postgres://ada:s3cret@host/peer?sslmode=yes")]
    [InlineData("postgres://ada:s3cret@host/peer?ssl=require")]
    [InlineData("Host=host;Password=s3cret")]
    public void Invalid_url_is_rejected_without_echoing_its_password(string text)
    {
        Assert.False(DatabaseUrl.TryParse(text, out _, out var error));
        Assert.NotEmpty(error);
        Assert.DoesNotContain("s3cret", error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("postgres://ada:s3cret@host/peer", "postgres://ada:***@host/peer")]
    [InlineData("argument 'postgres://ada:s3@cr/et@host/peer'.", "argument '***'.")]
    [InlineData("argument 'postgres://ada:s3 c'.ret@host/peer'.", "argument 'postgres://ada:***@host/peer'.")]
    [InlineData("postgres://ada:s3cret", "***")]
    [InlineData("postgres://host/peer?password=a&s3cret", "***")]
    [InlineData("host=db password=s3cret", "host=db password=***")]
    [InlineData("/ip4/127.0.0.1/tcp/7421/p2p/12D3KooW", "/ip4/127.0.0.1/tcp/7421/p2p/12D3KooW")]
    [InlineData("http://127.0.0.1:8000/v1,model=a@b", "http://127.0.0.1:8000/v1,model=a@b")]
    [InlineData("argument 'sk_live_s3cret'.", "argument 'sk_***'.")]
    [InlineData("postgres:///peer?password=s3@cret&sslpassword=s3 cret&port=1", "postgres:///peer?password=***&sslpassword=***&port=1")]
    [InlineData("rk_test_s3cret", "rk_***")]
    public void Passwords_and_keys_are_masked_in_printed_text(string text, string printed) => Assert.Equal(printed, PasswordRedactor.Redact(text));

    [Theory]
    [InlineData("postgres://u:my s3cret@127.0.0.1:1/d", "postgres://u:***@127.0.0.1:1/d")]
    [InlineData("POSTGRES://my user:s3cret@127.0.0.1:1/d", "POSTGRES://my user:***@127.0.0.1:1/d")]
    [InlineData("postgres://127.0.0.1:1/d?user=u&pass%77ord=s3cret", "postgres://127.0.0.1:1/d?user=u&pass%77ord=***")]
    [InlineData("postgres://127.0.0.1:1?%70assword=a@s3cret&ssl%70assword=s3cret", "postgres://127.0.0.1:1?%70assword=***&ssl%70assword=***")]
    public async Task Commands_with_a_database_url_print_no_secret(string url, string printed)
    {
        var data = Directory.CreateTempSubdirectory("hyperspace-url-");
        try
        {
            string[][] commands =
            [
                ["config", "set", "database", url],
                ["config", "get"],
                ["config", "get", "database", "--json"],
                ["config", "get", "database", url],
                ["config", "get", $"--databse={url}"],
                ["config", "set", "database", $"{url}&s3cret@/@"],
                ["config", "set", "cluster", url],
                ["config", "set", "daily-limit", url],
                ["config", "get", url],
            ];
            foreach (var command in commands)
            {
                var result = await Cli.RunAsync(new Dictionary<string, string>(), [.. command, "--data", data.FullName]);
                Assert.False($"{result.Output}{result.Errors}".Contains("s3cret", StringComparison.Ordinal), result.Output + result.Errors);
            }

            var saved = await Cli.RunAsync(new Dictionary<string, string>(), ["config", "get", "database", "--data", data.FullName]);
            Assert.Equal(printed, saved.Output.Trim());
        }
        finally
        {
            data.Delete(recursive: true);
        }
    }
}

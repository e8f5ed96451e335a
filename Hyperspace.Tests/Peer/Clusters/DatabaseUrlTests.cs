using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Host.Cli.Common;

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
    [InlineData("postgre://ada:s3cret@host/peer")]
    [InlineData("postgres://ada:s3cret@host")]
    [InlineData("postgres://ada:s3cret@host/")]
    [InlineData("postgres://ada:12#s3cret@host/peer")]
    [InlineData("postgres://ada:12/s3cret@host/peer")]
    [InlineData("postgres://ada:12?s3cret@host/peer")]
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
    [InlineData("argument 'postgres://ada:s3@cr/et@host/peer'.", "argument 'postgres://ada:***@host/peer'.")]
    [InlineData("/ip4/127.0.0.1/tcp/7421/p2p/12D3KooW", "/ip4/127.0.0.1/tcp/7421/p2p/12D3KooW")]
    [InlineData("http://127.0.0.1:8000/v1,model=a@b", "http://127.0.0.1:8000/v1,model=a@b")]
    [InlineData("argument 'sk_live_s3cret'.", "argument 'sk_***'.")]
    [InlineData("rk_test_s3cret", "rk_***")]
    public void Passwords_and_keys_are_masked_in_printed_text(string text, string printed) => Assert.Equal(printed, PasswordRedactor.Redact(text));
}

using System.CommandLine;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Cli.Options;
using Hyperspace.Host.Common;
using Hyperspace.Host.Common.Configuration;

namespace Hyperspace.Tests.CommandLine;

public sealed class StripeOptionTests : IDisposable
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("hyperspace-stripe-");

    public void Dispose() => _directory.Delete(recursive: true);

    [Fact]
    public void Account_is_read_from_the_config_file_and_its_key_is_masked()
    {
        File.WriteAllText(Path.Combine(_directory.FullName, ConfigurationFile.Name), """{"stripe-key":"rk_live_s3cret","stripe-payment-method":"pm_1"}""");
        var read = Read();
        Assert.Equal(new StripeOptions("rk_live_s3cret", "pm_1", new Uri("https://api.stripe.com")), read);
        Assert.DoesNotContain("s3cret", read!.ToString(), StringComparison.Ordinal);
        Assert.Equal("http://127.0.0.1:7/", Read("--stripe-url", "http://127.0.0.1:7")!.Url.ToString());
    }

    [Fact]
    public void No_account_is_configured_without_a_key() => Assert.Null(Read());

    [Theory]
    [InlineData("--stripe-payment-method", "--stripe-key", "pm_1")]
    [InlineData("--stripe-key", "--stripe-payment-method", "sk_live_s3cret")]
    [InlineData("--stripe-key", "--stripe-key", "pk_live_s3cret")]
    [InlineData("--stripe-key", "--stripe-key", "s3cret")]
    [InlineData("--stripe-key", "--stripe-url", "sk_live_s3cret", "--stripe-payment-method", "pm_1", "--stripe-url", "http://api.stripe.com")]
    [InlineData("--stripe-key", "--stripe-url", "sk_live_s3cret", "--stripe-payment-method", "pm_1", "--stripe-url", "https://s3cret@api.stripe.com")]
    public void Invalid_option_is_named_without_echoing_the_key(string option, string named, params string[] values)
    {
        var wrong = Assert.Throws<CommandException>(() => Read([option, .. values]));
        Assert.StartsWith(named, wrong.Message, StringComparison.Ordinal);
        Assert.DoesNotContain("s3cret", wrong.Message, StringComparison.Ordinal);
    }

    private StripeOptions? Read(params string[] arguments)
    {
        var start = new Command("start").WithSettings(PeerSettings.All);
        var parsed = new RootCommand { start, CommonOptions.Data }.Parse(["start", "--data", _directory.FullName, .. arguments]);
        return Settings.For(parsed).Read().Options.Stripe;
    }
}

using System.CommandLine;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Host.Cli.Background;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Cli.Options;
using Hyperspace.Host.Common.Configuration;

namespace Hyperspace.Tests.CommandLine;

public sealed class ConfigurationFileTests : IDisposable
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("hyperspace-config-");

    private string FileName => Path.Combine(_directory.FullName, ConfigurationFile.Name);

    public void Dispose() => _directory.Delete(recursive: true);

    [Fact]
    public void File_provides_settings_that_no_option_or_environment_variable_sets()
    {
        File.WriteAllText(
            FileName,
            """
            {
              // as the options of start, without their dashes
              "profile": "light", "max-credit": 2.5, "mdns": true, "api-port": 7500,
              "deposit-per-seller": 0.25, "deposit-total": 2, "deposit-idle": "10m", "max-withdraw-delay": "12h",
              "daily-limit": 20, "stranger-credit": 0.5, "stranger-calls": 0, "retention": 7, "ledger-retention": "400d",
              "model-strangers": true, "model-max-price": 0.5,
              "listen": ["/ip4/127.0.0.1/tcp/1", "/ip4/127.0.0.1/tcp/2/ws"],
            }
            """
        );
        var start = new Command("start").WithSettings(PeerSettings.All);
        var parsed = new RootCommand { start, CommonOptions.Data }.Parse(["start", "--data", _directory.FullName, "--api-port", "7600"]);
        var (peer, port) = Settings.For(parsed).Read();
        Assert.Equal((PeerProfile.Light, 2_500_000UL, true, 2, 7600), (peer.Profile, peer.MaxCreditMicro, peer.UsesMdns, peer.Listen.Count, port));
        Assert.Equal((20_000_000UL, 500_000UL, 0UL), (peer.DailyLimitMicro, peer.StrangerCreditMicro, peer.StrangerCalls));
        Assert.Equal((250_000UL, 2_000_000UL), (peer.Deposits.PerSellerMicro!.Value, peer.Deposits.TotalMicro!.Value));
        Assert.Equal((TimeSpan.FromMinutes(10), TimeSpan.FromHours(12)), (peer.Deposits.IdleTimeout, peer.Deposits.MaxWithdrawDelay));
        Assert.Equal((true, 500_000UL), (peer.Models.AllowsStrangers, peer.Models.MaxPriceMicro));
        Assert.Equal((7, 400), (peer.Retention.Traces.Days, peer.Retention.Ledger.Days));
    }

    [Theory]
    [InlineData("{}", "--network public", true, true)]
    [InlineData("{}", "--network circles --no-port-mapping", true, false)]
    [InlineData("{}", "--network public --listen /ip4/127.0.0.1/tcp/0", false, false)]
    [InlineData("{}", "--network off", false, false)]
    [InlineData("{}", "--mdns --network off", true, false)]
    [InlineData("""{"mdns":true}""", "--network off", true, false)]
    [InlineData("""{"mdns":true}""", "--network public --mdns false", false, true)]
    [InlineData("""{"mdns":false,"no-port-mapping":true}""", "--network public", false, false)]
    public void Mdns_and_port_mapping_follow_the_network_mode_unless_set(string file, string arguments, bool mdns, bool portMapping)
    {
        File.WriteAllText(FileName, file);
        var start = new Command("start").WithSettings(PeerSettings.All);
        var parsed = new RootCommand { start, CommonOptions.Data }.Parse(["start", "--data", _directory.FullName, .. arguments.Split(' ')]);
        Assert.Empty(parsed.Errors);
        var (peer, _) = Settings.For(parsed).Read();
        Assert.Equal((mdns, portMapping), (peer.UsesMdns, peer.UsesPortMapping));
    }

    [Theory]
    [InlineData("{}", true)]
    [InlineData("""{"mdns":false,"profile":"light"}""", true)]
    [InlineData("""{"relay-bytes":1,"HYPERSPACE_RELAY_SECONDS":1}""", true)]
    [InlineData("""{"mdns":true}""", false)]
    [InlineData("""{"wss-port":443}""", false)]
    [InlineData("""{"profile":"relay"}""", false)]
    [InlineData("""{"listen":"/ip4/0.0.0.0/tcp/1"}""", false)]
    public void Network_off_listens_only_on_loopback_unless_a_setting_invites_other_machines(string file, bool isLoopbackOnly)
    {
        File.WriteAllText(FileName, file);
        var settings = new Settings(_directory.FullName, environment: name => name == PeerSettings.Network.Variable ? "off" : null);
        Assert.Equal(isLoopbackOnly, settings.Read().Options.IsLoopbackOnly);
        Assert.Equal(isLoopbackOnly, BackgroundPeer.ReadWithFreePorts(settings, (_, port) => port != PeerOptions.DefaultPort).Options.IsLoopbackOnly);
    }

    [Theory]
    [InlineData("""{""", "not valid JSON")]
    [InlineData("""[]""", "expected a JSON object")]
    [InlineData("""{"bootstraps":[]}""", "Unknown setting 'bootstraps'. Did you mean 'bootstrap'?")]
    [InlineData("""{"profile":"lite"}""", "profile: invalid value 'lite'")]
    [InlineData("""{"profile":{}}""", "profile must be a string")]
    [InlineData("""{"mdns":"yes"}""", "mdns: invalid value 'yes'")]
    public async Task Invalid_file_is_a_usage_error_that_names_the_file(string text, string named)
    {
        await File.WriteAllTextAsync(FileName, text);
        var cliResult = await Cli.RunAsync(null, "config", "get", "--data", _directory.FullName);
        Assert.Equal(2, cliResult.ExitCode);
        Assert.Contains(FileName, cliResult.Errors, StringComparison.Ordinal);
        Assert.Contains(named, cliResult.Errors, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Settings_are_printed_with_their_sources()
    {
        await File.WriteAllTextAsync(FileName, """{"max-credit":3}""");
        var cliResult = await Cli.RunAsync(new Dictionary<string, string> { ["HYPERSPACE_PROFILE"] = "relay" }, "config", "get", "--data", _directory.FullName);
        var rows = cliResult.Output.Split('\n').Select(line => string.Join(' ', line.Split(' ', StringSplitOptions.RemoveEmptyEntries))).ToList();
        Assert.Contains("profile relay (from HYPERSPACE_PROFILE)", rows);
        Assert.Contains($"max-credit 3 (from {FileName}: max-credit)", rows);
        Assert.Contains("api-port 7420", rows);
    }
}

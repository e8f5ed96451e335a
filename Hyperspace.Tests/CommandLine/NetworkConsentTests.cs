using System.CommandLine;
using System.Net;
using System.Net.Sockets;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Identity;
using Hyperspace.Host.Cli.Background;
using Hyperspace.Host.Cli.Backups;
using Hyperspace.Host.Cli.Commands;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Cli.Options;
using Hyperspace.Libp2p.Multiformats;

namespace Hyperspace.Tests.CommandLine;

public sealed class NetworkConsentTests : IDisposable
{
    // A documentation address: it is not loopback, and no machine can listen on it.
    private const string Outside = "/ip4/203.0.113.1/tcp/0";
    private static readonly Dictionary<string, string> NoMode = new() { [NetworkConsent.Variable] = "" };
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("hyperspace-consent-");

    private string Data => Path.Combine(_directory.FullName, "peer");

    private NetworkConsent Consent => new(Data);

    public void Dispose() => _directory.Delete(recursive: true);

    [Fact]
    public void New_directory_stays_public_after_a_command_creates_its_keys()
    {
        Assert.Equal(("public", Settings.DefaultSource), Consent.ReadDefault());
        LoadIdentity();
        Assert.Equal("public", Consent.ReadDefault().Text);
    }

    [Fact]
    public void Directory_of_an_older_version_stays_off_after_a_command_loads_its_keys()
    {
        IdentityStore.LoadOrCreate(Data, TimeProvider.System);
        LoadIdentity();
        Assert.Equal(("off", Settings.DefaultSource), Consent.ReadDefault());
    }

    [Theory]
    [InlineData(NetworkMode.Circles, "circles")]
    [InlineData(null, "off")]
    public void Imported_cluster_process_has_the_mode_of_the_exporting_process(NetworkMode? saved, string expected)
    {
        IdentityStore.LoadOrCreate(Data, TimeProvider.System);
        if (saved is { } mode)
        {
            Consent.Save(mode);
        }

        var second = _directory.CreateSubdirectory("second").FullName;
        new NetworkConsent(second).Initialize();
        ClusterKeys.Read(Data).WriteTo(second);
        Assert.Equal(expected, new NetworkConsent(second).ReadDefault().Text);
    }

    [Fact]
    public void Notice_is_due_until_it_was_shown_for_the_mode_and_never_on_loopback()
    {
        var joining = new PeerOptions
        {
            DataDirectory = Data,
            Network = NetworkMode.Circles,
            Listen = [Multiaddr.Parse(Outside)],
        };
        Assert.Empty(Consent.GetStartNotice(new PeerOptions { DataDirectory = Data, Network = NetworkMode.Public }, isSelected: false));
        Assert.Equal(3, Consent.GetStartNotice(joining, isSelected: true).Count);
        Consent.MarkNoticeShown(NetworkMode.Circles);
        Assert.Empty(Consent.GetStartNotice(joining, isSelected: true));
        Assert.Equal(3, Consent.GetStartNotice(joining with { Network = NetworkMode.Public }, isSelected: true).Count);
        Assert.Empty(Consent.GetStartNotice(joining with { Network = NetworkMode.Off }, isSelected: true));
    }

    [Fact]
    public void Saved_start_options_omit_the_mode_so_that_a_later_choice_applies()
    {
        Directory.CreateDirectory(Data);
        BackgroundPeer.SaveOptions(Data, ["--network", "public", "--name", "ada", "--network=public"]);
        Assert.Equal(["--name", "ada"], BackgroundPeer.ReadSavedOptions(Data));
    }

    [Fact]
    public async Task First_start_prints_the_notice_before_it_joins_and_a_selected_mode_is_saved()
    {
        var notice = await FailToStartAsync();
        Assert.Equal(Consent.Describe(NetworkMode.Public), notice);
        Assert.Contains("--network off", notice[2], StringComparison.Ordinal);

        Assert.Empty(await FailToStartAsync("--network", "off"));
        Assert.Equal("off", Consent.ReadDefault().Text);
    }

    [Fact]
    public async Task Directory_of_an_older_version_gets_a_hint_until_the_user_opts_in()
    {
        IdentityStore.LoadOrCreate(Data, TimeProvider.System);
        Assert.Contains($"'hyperspace network public --data {Data}'", Assert.Single(await FailToStartAsync()), StringComparison.Ordinal);
        Assert.True(Consent.IsUndecided);

        var result = await Cli.RunAsync(NoMode, "network", "public", "--data", Data);
        Assert.Contains("IP address", result.Output, StringComparison.Ordinal);
        Assert.Equal("public", Consent.ReadDefault().Text);
    }

    [Fact]
    public async Task Opting_out_fails_if_the_configuration_file_would_override_it()
    {
        Directory.CreateDirectory(Data);
        await File.WriteAllTextAsync(Path.Combine(Data, ConfigurationFile.Name), """{"network":"public"}""");
        var result = await Cli.RunAsync(NoMode, "network", "off", "--data", Data);
        Assert.Equal(1, result.ExitCode);
        Assert.Contains("config.json sets the network mode to 'public'", result.Errors, StringComparison.Ordinal);
    }

    private void LoadIdentity() => IdentityCommand.Load(new RootCommand { CommonOptions.Data }.Parse(["--data", Data]));

    /// <summary>Runs <c>start</c> with an API port that is in use, so that it ends before the network starts. Returns the lines on stderr.</summary>
    private async Task<string[]> FailToStartAsync(params string[] options)
    {
        using var other = new TcpListener(IPAddress.Loopback, 0);
        other.Start();
        var port = $"{((IPEndPoint)other.LocalEndpoint).Port}";
        var result = await Cli.RunAsync(NoMode, ["start", "--json", "--data", Data, "--listen", Outside, "--api-port", port, .. options]);
        Assert.Contains(port, result.Output, StringComparison.Ordinal);
        return result.Errors.Split(Environment.NewLine, StringSplitOptions.RemoveEmptyEntries);
    }
}

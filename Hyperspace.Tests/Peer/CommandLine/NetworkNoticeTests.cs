using System.CommandLine;
using System.Net;
using System.Net.Sockets;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Host.Cli.Backups;
using Hyperspace.Host.Cli.Commands;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Cli.Options;
using Hyperspace.Host.Common.Configuration;
using Hyperspace.Libp2p.Multiformats;

namespace Hyperspace.Tests.CommandLine;

public sealed class NetworkNoticeTests : IDisposable
{
    // A documentation address: it is not loopback, and no machine can listen on it.
    private const string Outside = "/ip4/203.0.113.1/tcp/0";
    private static readonly Dictionary<string, string> NoMode = new() { [PeerSettings.Network.Variable] = "" };
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("hyperspace-consent-");

    private string Data => Path.Combine(_directory.FullName, "peer");

    private NetworkNotice Notice => new(Data);

    private SettingValue Mode => ConfigurationFile.Read(Data).Get(PeerSettings.Network);

    public void Dispose() => _directory.Delete(recursive: true);

    [Fact]
    public void New_directory_stays_public_after_a_command_creates_its_keys()
    {
        Assert.Equal(new("public", "default"), Mode);
        LoadIdentity();
        Assert.Equal("public", Mode.Text);
    }

    [Fact]
    public void Directory_of_an_older_version_stays_off_after_a_command_loads_its_keys()
    {
        IdentityStore.LoadOrCreate(Data, TimeProvider.System);
        LoadIdentity();
        Assert.Equal(new("off", "default"), Mode);
    }

    [Theory]
    [InlineData("circles", "circles")]
    [InlineData(null, "off")]
    public void Imported_cluster_process_has_the_mode_of_the_exporting_process(string? saved, string expected)
    {
        IdentityStore.LoadOrCreate(Data, TimeProvider.System);
        ConfigurationFile.Update(Data, file => file.Set(PeerSettings.Network, saved));
        var second = _directory.CreateSubdirectory("second").FullName;
        ConfigurationFile.Update(second);
        ClusterKeys.Read(Data).WriteTo(second);
        Assert.Equal(expected, ConfigurationFile.Read(second).Get(PeerSettings.Network).Text);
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
        Assert.Empty(Notice.GetStartNotice(new PeerOptions { DataDirectory = Data, Network = NetworkMode.Public }, isSelected: false));
        Assert.Equal(3, Notice.GetStartNotice(joining, isSelected: true).Count);
        Directory.CreateDirectory(Data);
        Notice.MarkShown(NetworkMode.Circles);
        Assert.Empty(Notice.GetStartNotice(joining, isSelected: true));
        Assert.Equal(3, Notice.GetStartNotice(joining with { Network = NetworkMode.Public }, isSelected: true).Count);
        Assert.Empty(Notice.GetStartNotice(joining with { Network = NetworkMode.Off }, isSelected: true));
    }

    [ThoroughFact]
    public async Task First_start_prints_the_notice_before_it_joins_and_a_selected_mode_is_saved()
    {
        var notice = await FailToStartAsync();
        Assert.Equal(Notice.Describe(NetworkMode.Public), notice);
        Assert.Contains("--network off", notice[2], StringComparison.Ordinal);

        Assert.Empty(await FailToStartAsync("--network", "off"));
        Assert.Equal("off", Mode.Text);
    }

    [Fact]
    public async Task Directory_of_an_older_version_gets_a_hint_until_the_user_opts_in()
    {
        IdentityStore.LoadOrCreate(Data, TimeProvider.System);
        Assert.Contains($"'hyperspace network public --data {Data}'", Assert.Single(await FailToStartAsync()), StringComparison.Ordinal);
        Assert.Equal(new("off", "default"), Mode);

        var result = await Cli.RunAsync(NoMode, "network", "public", "--data", Data);
        Assert.Contains("IP address", result.Output, StringComparison.Ordinal);
        Assert.Equal("public", Mode.Text);
    }

    [Fact]
    public async Task Opting_out_replaces_the_mode_in_the_configuration_file()
    {
        Directory.CreateDirectory(Data);
        await File.WriteAllTextAsync(Path.Combine(Data, ConfigurationFile.Name), """{"network":"public"}""");
        var result = await Cli.RunAsync(NoMode, "network", "off", "--data", Data);
        Assert.Equal((0, "off"), (result.ExitCode, Mode.Text));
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

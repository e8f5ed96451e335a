using System.Globalization;
using System.Net;
using System.Net.Sockets;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Client.Api;
using Hyperspace.Host.Api.Health;
using Hyperspace.Host.Cli.Background;
using Hyperspace.Host.Common;
using Hyperspace.Host.Process;
using Hyperspace.Libp2p.Keys;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Switch;
using Hyperspace.Tests.Loop;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests.Doctor;

/// <summary>Reproduces common operational problems and checks the finding that <c>hyperspace doctor</c> reports for each.</summary>
public sealed class DiagnosisTests : IAsyncLifetime
{
    private const long AmpleDiskSpace = 1L << 40;
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("hyperspace-doctor-");
    private readonly KeyPair _keys = KeyPair.Generate();
    private Libp2pSwitch? _other;

    public Task InitializeAsync() => Task.CompletedTask;

    public async Task DisposeAsync()
    {
        await (_other?.DisposeAsync() ?? ValueTask.CompletedTask);
        _keys.Dispose();
        _directory.Delete(recursive: true);
    }

    [Fact]
    public async Task Stopped_peer_is_reported_with_the_start_command()
    {
        var finding = Assert.Single(await DiagnoseAsync(Options()));
        Assert.Equal($"No peer is running on {_directory.FullName}.", finding.Problem);
        Assert.Contains("hyperspace start", finding.Remedy, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Start_command_omits_detach_if_the_configured_database_was_never_reached()
    {
        var url = Clusters.LocalPostgres.Parse($"postgres://ada@127.0.0.1:{PaidPair.FreePort()}/peer");
        var findings = await DiagnoseAsync(Options() with { Database = new DatabaseOptions(url) });
        Assert.Equal(["peer", "database"], findings.Select(finding => finding.Part));
        Assert.Contains("'hyperspace start --data", findings[0].Remedy, StringComparison.Ordinal);
    }

    [SkippableTheory]
    [InlineData("config.json")]
    [InlineData("chains.json")]
    public async Task Settings_file_is_reported_only_if_other_users_can_reach_and_read_it(string name)
    {
        if (OperatingSystem.IsWindows())
        {
            throw new SkipException(UnixFiles.Missing);
        }

        var file = Path.Combine(_directory.FullName, name);
        await File.WriteAllTextAsync(file, "{}");
        File.SetUnixFileMode(file, UnixFileMode.UserRead | UnixFileMode.OtherRead);
        Assert.DoesNotContain(await DiagnoseAsync(Options()), finding => finding.Part == "permission");

        _directory.UnixFileMode |= UnixFileMode.OtherExecute;
        var exposed = await FindAsync("permission", Options());
        Assert.Equal(("warning", $"Run: chmod 700 {_directory.FullName}"), (exposed.Severity, exposed.Remedy));
        Assert.Contains(file, exposed.Problem, StringComparison.Ordinal);

        File.SetUnixFileMode(file, UnixFileMode.UserRead);
        Assert.DoesNotContain(await DiagnoseAsync(Options()), finding => finding.Part == "permission");
    }

    [Fact]
    public async Task Clock_skew_of_an_hour_is_detected_from_other_peers()
    {
        var clock = new FakeTimeProvider(TimeProvider.System.GetUtcNow() + TimeSpan.FromMinutes(60.5));
        var finding = await FindAsync("clock", Options(await StartOtherPeerAsync(clock)));
        Assert.StartsWith("This machine's clock is 1 h 0 min behind the clock of the only connected peer", finding.Problem, StringComparison.Ordinal);
        Assert.Contains("timedatectl", finding.Remedy, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(null, 0, 60)]
    [InlineData(null, -60, 60)]
    [InlineData(null, 0, 0, 60, 60)]
    [InlineData("behind the clocks of 2 connected peers", 0, 60, 60)]
    [InlineData("ahead of the clocks of 2 connected peers", -60, -60)]
    public void Clock_is_blamed_only_if_most_peers_differ_in_one_direction(string? expected, params int[] minutes)
    {
        var finding = NetworkFindings.CheckClockSkew([.. minutes.Select(offset => TimeSpan.FromMinutes(offset))]);
        Assert.Equal(expected, finding?.Problem.Split(" min ")[1].Split('.')[0]);
    }

    [Fact]
    public async Task Bootstrap_finding_distinguishes_a_closed_port_a_wrong_peer_id_and_another_service()
    {
        var peer = PeerIdOf(9);
        var dead = await FindAsync("bootstrap", Options(At(PaidPair.FreePort(), peer)));
        Assert.EndsWith(
            $"Cannot reach the bootstrap peer /ip4/127.0.0.1/tcp/{dead.Problem.Split('/')[4]}/p2p/{peer}: nothing is listening on port "
                + dead.Problem.Split('/')[4]
                + ".",
            dead.Problem,
            StringComparison.Ordinal
        );

        var other = await StartOtherPeerAsync(TimeProvider.System);
        var renamed = await FindAsync("bootstrap", Options(other.WithoutPeer().WithPeer(peer)));
        Assert.EndsWith(
            $"Cannot reach the bootstrap peer {other.WithoutPeer().WithPeer(peer)}: a different peer ({other.PeerId}) is listening at that address.",
            renamed.Problem,
            StringComparison.Ordinal
        );

        // Simulate a user who mistakes the API port for the libp2p port.
        await using var site = await LoopbackSite.StartAsync(s => s.MapGet("/", () => "hello"));
        var port = new Uri(site.Urls.First()).Port;
        var program = await FindAsync("bootstrap", Options(At(port, peer)));
        Assert.EndsWith(
            $"Cannot reach the bootstrap peer {At(port, peer)}: the service on port {port} is not a libp2p peer.",
            program.Problem,
            StringComparison.Ordinal
        );
        Assert.Contains("7421", program.Remedy, StringComparison.Ordinal);
        Assert.Contains(
            "default port of the local API",
            NetworkFindings.CheckBootstrap(At(7420, peer), new DialFailure(DialFailureKind.NotLibp2p, "", default), isIsolated: true).Remedy,
            StringComparison.Ordinal
        );
    }

    [Fact]
    public async Task Port_in_use_is_reported_with_the_owning_process()
    {
        using var other = new TcpListener(IPAddress.Loopback, 0);
        other.Start();
        var port = ((IPEndPoint)other.LocalEndpoint).Port;
        var api = await FindAsync("ports", Options(), port);
        Assert.StartsWith($"Cannot use API port {port}: the port is in use by ", api.Problem, StringComparison.Ordinal);
        if (OperatingSystem.IsLinux())
        {
            Assert.Contains($"(process {Environment.ProcessId}).", api.Problem, StringComparison.Ordinal);
        }

        var listen = await FindAsync("ports", Options() with { Listen = [Multiaddr.Parse($"/ip4/127.0.0.1/tcp/{port}")] });
        Assert.StartsWith($"Cannot listen on /ip4/127.0.0.1/tcp/{port}: ", listen.Problem, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Unreachable_database_is_reported()
    {
        var database = new DatabaseOptions(Clusters.LocalPostgres.Parse($"postgres://127.0.0.1:{PaidPair.FreePort()}/peer"));
        Assert.Contains(
            "Cannot connect to the database",
            (await FindAsync("database", Options() with { Database = database })).Problem,
            StringComparison.Ordinal
        );
    }

    [Fact]
    public async Task Full_disk_is_an_error_and_a_nearly_full_disk_is_a_warning()
    {
        var full = (await DiagnoseAsync(Options(), free: 3 << 20)).Single(f => f.Part == "disk");
        Assert.Equal(("broken", true), (full.Severity, full.Problem.Contains("is full (3 MiB free)", StringComparison.Ordinal)));
        Assert.Equal("warning", (await DiagnoseAsync(Options(), free: 300 << 20)).Single(f => f.Part == "disk").Severity);
    }

    [Fact]
    public async Task Corrupt_price_database_is_reported()
    {
        var prices = Path.Combine(_directory.FullName, "prices.db");
        await File.WriteAllTextAsync(prices, new string('x', 8192));
        Assert.StartsWith($"Cannot use {prices}: ", (await FindAsync("journals", Options())).Problem, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Corrupt_journal_missing_key_and_world_readable_key_are_reported()
    {
        var journal = Path.Combine(_directory.FullName, "journal.db");
        await File.WriteAllTextAsync(journal, new string('x', 8192));
        Assert.StartsWith($"Cannot use {journal}: ", (await FindAsync("journals", Options())).Problem, StringComparison.Ordinal);
        File.Delete(journal);

        Assert.Equal(0, (await CommandLine.Cli.RunAsync(null, "identity", "--data", _directory.FullName)).ExitCode);
        var wallet = Path.Combine(_directory.FullName, "wallet.key");
        File.Move(wallet, wallet + ".moved");
        Assert.EndsWith("contains identity.key, but wallet.key is missing.", (await FindAsync("keys", Options())).Problem, StringComparison.Ordinal);
        Assert.False(File.Exists(wallet));
        File.Move(wallet + ".moved", wallet);

        if (!OperatingSystem.IsWindows())
        {
            File.SetUnixFileMode(wallet, UnixFileMode.UserRead | UnixFileMode.OtherRead);
            var open = await FindAsync("keys", Options());
            Assert.Equal($"Other users on this machine can access {wallet}.", open.Problem);
            Assert.StartsWith("Run: chmod 600", open.Remedy, StringComparison.Ordinal);
        }
    }

    [Fact]
    public async Task Unwritable_or_unused_data_directory_is_reported()
    {
        var file = Path.Combine(_directory.FullName, "peer");
        await File.WriteAllTextAsync(file, "");
        var findings = await DiagnoseAsync(Options(), directory: file);
        Assert.Contains(findings, f => f.Part == "permission" && f.Problem.Contains($"cannot write to {file}", StringComparison.Ordinal));
        var missing = Path.Combine(_directory.FullName, "missing");
        Assert.Equal($"No peer has ever been started on {missing}.", Assert.Single(await DiagnoseAsync(Options(), directory: missing)).Problem);
        Assert.False(Directory.Exists(missing));
    }

    [Fact]
    public async Task Unresponsive_peer_that_holds_the_lock_is_distinguished_from_a_stopped_peer()
    {
        using var held = DataDirectoryLock.Acquire(_directory.FullName);
        Assert.Contains(
            $"has locked {_directory.FullName} but is not responding",
            Assert.Single(await DiagnoseAsync(Options())).Problem,
            StringComparison.Ordinal
        );
    }

    [Fact]
    public async Task Stop_names_the_process_of_a_follower_only_while_it_holds_the_lock()
    {
        await File.WriteAllTextAsync(Path.Combine(_directory.FullName, ApiPort.StandbyFileName), "4242");
        var crashed = await Assert.ThrowsAsync<CommandException>(() => BackgroundCommands.StopAsync(_directory.FullName, default));
        Assert.StartsWith("No peer is running", crashed.Message, StringComparison.Ordinal);

        using var held = DataDirectoryLock.Acquire(_directory.FullName);
        var running = await Assert.ThrowsAsync<CommandException>(() => BackgroundCommands.StopAsync(_directory.FullName, default));
        Assert.Contains("terminate process 4242", running.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Invalid_setting_is_reported()
    {
        var findings = (
            await new StoppedPeerDiagnosis(
                _directory.FullName,
                PeerStores.All,
                () => throw CommandException.Usage("--profile: 'ful' is not a profile."),
                _ => AmpleDiskSpace
            ).DiagnoseAsync(CancellationToken.None)
        ).Findings;
        Assert.Contains(findings, f => f is { Part: "settings", Severity: "broken", Problem: "--profile: 'ful' is not a profile." });
    }

    [Fact]
    public async Task Unreachable_or_wrong_chain_node_is_reported_without_its_url()
    {
        await using var site = await LoopbackSite.StartAsync(s => s.MapPost("/secret-key", async (HttpRequest request) =>
            {
                var id = JsonNode.Parse(await new StreamReader(request.Body).ReadToEndAsync())!["id"]!.DeepClone();
                return Results.Text($$"""{"jsonrpc":"2.0","id":{{id}},"result":"0x1"}""", "application/json");
            }));
        var wrong = await ChainStatus.ReadAsync(Chain(new Uri(site.Urls.First() + "/secret-key")), new byte[20], HangGuard.Timeout, default);
        Assert.Equal("The node configured for chain 8453 (base) serves chain 1 instead. Correct the RPC URL.", ChainFindings.FromStatus(wrong, "0x")!.Problem);
        var down = await ChainStatus.ReadAsync(Chain(new Uri($"http://127.0.0.1:{PaidPair.FreePort()}/secret-key")), new byte[20], HangGuard.Timeout, default);
        var finding = ChainFindings.FromStatus(down, "0x")!;
        Assert.Equal(("broken", "The node for chain 8453 (base) is unreachable (ConnectionError)."), (finding.Severity, finding.Problem));
        Assert.Contains("no funds for gas", ChainFindings.FromStatus(new ChainStatus("base", null, HasGas: false), "0x12")!.Problem, StringComparison.Ordinal);
    }

    private static ChainOptions Chain(Uri url) =>
        new()
        {
            Name = "base",
            ChainId = 8453,
            RpcUrl = url,
            Token = KnownChains.Find("base")!.Token!,
        };

    private static Hyperspace.Libp2p.PeerId PeerIdOf(byte seed)
    {
        using var keys = KeyPair.FromSeed([.. Enumerable.Repeat(seed, 32)]);
        return keys.PeerId;
    }

    private static Multiaddr At(int port, Hyperspace.Libp2p.PeerId peer) =>
        Multiaddr.Parse(string.Create(CultureInfo.InvariantCulture, $"/ip4/127.0.0.1/tcp/{port}")).WithPeer(peer);

    private async Task<Multiaddr> StartOtherPeerAsync(TimeProvider time)
    {
        _other = new Libp2pSwitch(
            new SwitchOptions
            {
                KeyPair = _keys,
                ListenAddresses = [Multiaddr.Parse("/ip4/127.0.0.1/tcp/0")],
                TimeProvider = time,
            }
        );
        await _other.StartAsync();
        return _other.ListenAddresses[0].WithPeer(_other.LocalPeer);
    }

    private PeerOptions Options(params Multiaddr[] bootstrap) => new() { DataDirectory = _directory.FullName, Bootstrap = bootstrap };

    private async Task<Finding> FindAsync(string part, PeerOptions options, int apiPort = 0) =>
        Assert.Single(await DiagnoseAsync(options, apiPort), f => f.Part == part);

    private async Task<IReadOnlyList<Finding>> DiagnoseAsync(PeerOptions options, int apiPort = 0, long free = AmpleDiskSpace, string? directory = null) =>
        (
            await new StoppedPeerDiagnosis(directory ?? _directory.FullName, PeerStores.All, () => (options, apiPort), _ => free).DiagnoseAsync(
                CancellationToken.None
            )
        ).Findings;
}

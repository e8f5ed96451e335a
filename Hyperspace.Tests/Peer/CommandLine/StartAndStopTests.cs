using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using System.Runtime.Versioning;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Client;
using Hyperspace.Host.Cli.Background;
using Hyperspace.Host.Cli.Options;
using Hyperspace.Host.Common;

namespace Hyperspace.Tests.CommandLine;

[ThoroughClass]
public sealed class StartAndStopTests : IDisposable
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("hyperspace-start-");

    private string Data => Path.Combine(_directory.FullName, "peer");

    public void Dispose() => _directory.Delete(recursive: true);

    [ThoroughFact]
    public async Task Restart_applies_saved_settings_and_never_drops_a_variable()
    {
        var shell = new Dictionary<string, string> { ["HYPERSPACE_API_PORT"] = "0" };
        await Cli.RunAsync(shell, "start", "--detach", "--data", Data, "--listen", "/ip4/127.0.0.1/tcp/0");
        await Cli.RunAsync(null, "config", "set", "name", "renamed", "--data", Data);

        var refused = await Cli.RunAsync(null, "restart", "--data", Data);
        var restarted = await Cli.RunAsync(shell, "restart", "--data", Data);
        var status = await Cli.RunAsync(null, "status", "--data", Data);
        await Cli.RunAsync(null, "stop", "--data", Data);

        Assert.Contains("not stopped, because it runs with HYPERSPACE_API_PORT", refused.Errors, StringComparison.Ordinal);
        Assert.True(restarted.ExitCode == 0, restarted.Errors);
        Assert.Matches("^name +renamed", status.Output);
    }

    [ThoroughFact]
    [Nightly]
    public async Task Sigterm_right_after_startup_exits_cleanly_and_removes_the_url_file()
    {
        Skip.If(OperatingSystem.IsWindows(), "Windows does not have SIGTERM.");
        using var peer = Cli.Start(null, Arguments(Data));
        var ready = JsonNode.Parse((await peer.StandardOutput.ReadLineAsync())!)!;
        Assert.Equal("ready", ready["event"]!.GetValue<string>());
        var address = Path.Combine(Data, PeerLocation.UrlFileName);
        Assert.True(File.Exists(address));
        Terminate(peer);
        var result = await Cli.WaitForExitAsync(peer);
        Assert.Equal(0, result.ExitCode);
        Assert.All(result.Errors.Split('\n', StringSplitOptions.RemoveEmptyEntries), line => Assert.Contains(" info ", line, StringComparison.Ordinal));
        Assert.False(File.Exists(address));
    }

    [SkippableFact]
    [Nightly]
    public async Task Sigterm_during_startup_exits_without_a_stack_trace()
    {
        Skip.If(OperatingSystem.IsWindows(), "Windows does not have SIGTERM.");
        using var peer = Cli.Start(null, Arguments(Data));
        await Eventually.TrueAsync(() => File.Exists(Path.Combine(Data, "lock")), timeoutSeconds: 60);
        Terminate(peer);
        var result = await Cli.WaitForExitAsync(peer);
        Assert.InRange(result.ExitCode, 0, 1);
        Assert.DoesNotContain("   at ", result.Errors, StringComparison.Ordinal);
    }

    [SkippableTheory]
    [InlineData("a file", "peer")]
    [InlineData("a short token", PeerLocation.TokenFileName)]
    [InlineData("an open key", "chmod 600")]
    [InlineData("a damaged journal", "journal")]
    [Nightly]
    public async Task Unusable_data_directory_is_reported_as_an_error_that_names_the_cause(string problem, string named)
    {
        Skip.If(OperatingSystem.IsWindows() && problem == "an open key", UnixFiles.Missing);
        switch (problem)
        {
            case "a file":
                await File.WriteAllTextAsync(Data, "");
                break;
            case "a short token":
                Directory.CreateDirectory(Data);
                await File.WriteAllTextAsync(Path.Combine(Data, PeerLocation.TokenFileName), "short");
                break;
            case "an open key":
                Assert.Equal(0, (await Cli.RunAsync(null, "identity", "--data", Data)).ExitCode);
                Run("chmod", "644", Path.Combine(Data, "identity.key"));
                break;
            default:
                Directory.CreateDirectory(Data);
                await File.WriteAllTextAsync(Path.Combine(Data, "journal.db"), new string('x', 8192));
                break;
        }

        AssertJsonError(await Cli.RunAsync(null, Arguments(Data)), named);
    }

    [Fact]
    public async Task Port_in_use_is_reported_before_anything_starts()
    {
        using var other = new TcpListener(IPAddress.Loopback, 0);
        other.Start();
        var port = ((IPEndPoint)other.LocalEndpoint).Port;
        AssertJsonError(await Cli.RunAsync(null, [.. Arguments(Data).Where(a => a != "0" && a != "--api-port"), "--api-port", $"{port}"]), $"{port}");
        Assert.False(File.Exists(Path.Combine(Data, "journal.db")));
    }

    [Theory]
    [InlineData(0, null, 7420, 7421)]
    [InlineData(7420, null, 7422, 7421)]
    [InlineData(7421, null, 7420, 7423)]
    [InlineData(7420, "7500", 7500, 7421)]
    public void Start_changes_only_the_default_ports_that_are_in_use(int taken, string? apiPort, int expectedApi, int expectedListen)
    {
        var settings = new Settings(Data, environment: name => name == "HYPERSPACE_API_PORT" ? apiPort : null);
        var (options, api) = BackgroundPeer.ReadWithFreePorts(settings, (_, port) => port != taken);
        Assert.Equal((expectedApi, $"/ip4/0.0.0.0/tcp/{expectedListen}"), (api, options.Listen[0].ToString()));
    }

    [ThoroughFact]
    [UnsupportedOSPlatform("windows")]
    public async Task Background_peer_has_an_owner_only_directory_and_prints_the_stop_command()
    {
        // Simulate the URL file that a killed peer leaves behind.
        PrivateFiles.CreateDirectory(Data);
        var url = Path.Combine(Data, PeerLocation.UrlFileName);
        await File.WriteAllTextAsync(url, "http://127.0.0.1:1/");
        using var old = new StreamReader(new FileStream(url, FileMode.Open, FileAccess.Read, FileShare.ReadWrite | FileShare.Delete));
        var started = await Cli.RunAsync(null, ["start", "--detach", "--data", Data, "--api-port", "0", "--listen", "/ip4/127.0.0.1/tcp/0"]);

        // The file is replaced instead of overwritten in place, so a reader always sees a complete URL.
        Assert.Equal("http://127.0.0.1:1/", await old.ReadToEndAsync());
        var stopped = await Cli.RunAsync(null, "stop", "--data", Data);
        Assert.Contains($"Stop it with 'hyperspace stop --data {Data}'", started.Output, StringComparison.Ordinal);
        Assert.Equal(0, stopped.ExitCode);
        Skip.If(OperatingSystem.IsWindows(), UnixFiles.Missing);
        Assert.Equal(UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute, File.GetUnixFileMode(Data));
        Assert.Equal(UnixFileMode.UserRead | UnixFileMode.UserWrite, File.GetUnixFileMode(Path.Combine(Data, BackgroundFiles.LogFileName)));
    }

    [ThoroughFact]
    [Nightly]
    public async Task Peer_joins_as_a_guest_reader_with_the_ticket_in_the_environment()
    {
        await using var network = Network.TestNetwork.OnRealTime(usesTcp: true);
        var admin = await network.StartAsync("admin");
        Assert.Contains("hsrecovery1", (await Cli.RunAsync(null, "circle", "create", "team", "--data", admin.DataDirectory)).Output, StringComparison.Ordinal);
        await admin.CallAsync(new Client.Api.LessonsAdd("Set TZ=UTC for jest."));
        var invite = await Cli.RunAsync(null, "circle", "invite", "team", "--guest", "1h", "--data", admin.DataDirectory);

        var environment = new Dictionary<string, string> { ["HYPERSPACE_TICKET"] = invite.Output };
        var started = await Cli.RunAsync(environment, "start", "--detach", "--data", Data, "--api-port", "0", "--listen", "/ip4/127.0.0.1/tcp/0");
        var lessons = await Cli.RunAsync(null, "lessons", "list", "--json", "--data", Data);
        var members = await admin.CallAsync(new Client.Api.CircleMembers("team"));
        await Cli.RunAsync(null, "stop", "--data", Data);

        Assert.DoesNotContain("HYPERSPACE_TICKET", started.Errors, StringComparison.Ordinal);
        Assert.Contains("for jest", lessons.Output, StringComparison.Ordinal);
        Assert.Equal(("reader", true), (members[1].Role, members[1].ExpiresAt.HasValue));
    }

    [ThoroughFact]
    [Nightly]
    public async Task Loopback_address_from_the_environment_is_saved_but_the_api_port_is_not()
    {
        var ports = new Dictionary<string, string> { ["HYPERSPACE_API_PORT"] = "0", ["HYPERSPACE_LISTEN"] = "/ip4/127.0.0.1/tcp/0" };
        using var peer = Cli.Start(ports, "start", "--json", "--data", Data, "--max-credit", "3");
        Assert.Contains("ready", await peer.StandardOutput.ReadLineAsync(), StringComparison.Ordinal);
        Terminate(peer);
        await Cli.WaitForExitAsync(peer);
        var (next, api) = new Settings(Data).Read();
        Assert.Equal((true, 3_000_000UL, 7420), (next.IsLoopbackOnly, next.MaxCreditMicro, api));
    }

    private static void AssertJsonError(CliResult result, string named)
    {
        Assert.Equal(1, result.ExitCode);
        Assert.Empty(result.Errors);
        Assert.Contains(named, JsonNode.Parse(result.Output)!["error"]!["message"]!.GetValue<string>(), StringComparison.Ordinal);
    }

    private static IEnumerable<string> Arguments(string data) => ["start", "--json", "--data", data, "--api-port", "0", "--listen", "/ip4/127.0.0.1/tcp/0"];

    private static void Terminate(Process process) => Run("kill", "-TERM", $"{process.Id}");

    private static void Run(string program, params IEnumerable<string> arguments)
    {
        using var process = Process.Start(program, arguments);
        process.WaitForExit();
    }
}

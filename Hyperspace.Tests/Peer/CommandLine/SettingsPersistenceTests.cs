using System.CommandLine;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Host.Cli.Backups;
using Hyperspace.Host.Cli.Commands;
using Hyperspace.Host.Cli.Options;
using Hyperspace.Host.Common;
using Hyperspace.Host.Common.Configuration;
using Hyperspace.Host.Process;

namespace Hyperspace.Tests.CommandLine;

/// <summary>Tests that a setting lasts until the user changes it, for every option of <c>start</c>.</summary>
public sealed class SettingsPersistenceTests : IDisposable
{
    private const string Loopback = "/ip4/127.0.0.1/tcp/0";
    private const string Peer = "/ip4/127.0.0.1/tcp/1/p2p/12D3KooWEGiCKVJDBPRtN8PEPQnQ1Nq6GLbxFcaJxZV8KzCeSvHH";
    private static readonly Setting[] Guarded = [.. PeerSettings.All.Where(setting => !setting.IsDeployment)];
    private static readonly Setting[] Limits = [.. Guarded.Where(setting => setting.Type.Rank is not null)];
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("hyperspace-settings-");

    public SettingsPersistenceTests() => File.WriteAllText(Chains, """{"chains": []}""");

    private string Data => _directory.CreateSubdirectory("peer").FullName;

    private string Other => Path.Combine(_directory.FullName, "other");

    private string Chains => Path.Combine(_directory.FullName, "chains.json");

    private string Config => Path.Combine(Data, ConfigurationFile.Name);

    public void Dispose() => _directory.Delete(recursive: true);

    [Fact]
    public void Every_start_option_is_a_setting_or_controls_only_the_process()
    {
        var options = StartCommand.Create().Options.Select(option => option.Name);
        Assert.Equal(["--stop-with-stdin", "--detach", "--autostart"], options.Except(PeerSettings.All.Select(setting => setting.Option)));
        Assert.Equal(
            "api-port bootstrap wallet-password-file stripe-key stripe-payment-method akka-public remote-listen tls-certificate tls-key behind-proxy "
                + "database cluster cluster-listen cluster-sales log log-format",
            string.Join(' ', PeerSettings.All.Except(Guarded).Select(setting => setting.Name))
        );
    }

    [Fact]
    public void Thresholds_of_HTTP_sales_have_no_start_option()
    {
        var options = StartCommand.Create().Options.Select(option => option.Name);
        Assert.Equal(["--pay-listen", "--pay-url"], options.Where(name => name.StartsWith("--pay-", StringComparison.Ordinal)));
    }

    [Fact]
    public async Task Every_option_survives_restarts_and_a_restore()
    {
        Start(Strict);
        Start();
        Start(isAutomatic: true);
        AssertStrict(Resolve(), PeerSettings.All);
        await RestoreAsync();
        AssertStrict(Resolve(data: Other), PeerSettings.All);
    }

    [Fact]
    public async Task Every_setting_can_be_set_and_unset()
    {
        foreach (var setting in PeerSettings.All)
        {
            await ConfigCommand.ChangeAsync(Data, setting, Strict(setting), default);
            AssertStrict(Resolve(), [setting]);
            await ConfigCommand.ChangeAsync(Data, setting, null, default);
            Assert.Equal(setting.Default, Resolve()[setting].Text);
        }
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Variables_outlast_their_environment_but_credentials_are_not_saved(bool isAutomatic)
    {
        Start(variables: Strict, isAutomatic: isAutomatic);
        AssertStrict(Start(), isAutomatic ? Limits : Guarded);
        Assert.DoesNotContain("s3cret", File.ReadAllText(Config), StringComparison.Ordinal);
    }

    [Fact]
    public void Variables_and_automatic_starts_loosen_no_saved_option()
    {
        Start(Strict);
        Assert.All([Start(variables: Loose), Start(variables: Loose, isAutomatic: true), Start(Loose, isAutomatic: true)], settings =>
        {
            AssertStrict(settings, Guarded);
            Assert.Equal(Guarded.Length, settings.Warnings.Count);
        });
    }

    [Fact]
    public void Saved_variable_is_loosened_only_by_a_manual_start()
    {
        Start(variables: Strict);
        AssertStrict(Start(variables: Loose, isAutomatic: true), Guarded);
        Start(variables: Loose);
        Assert.All(Guarded, setting => Assert.Equal(Loose(setting), Resolve()[setting].Text));
    }

    [Fact]
    public void Variables_tighten_every_limit()
    {
        Start(Loose);
        Start(variables: Strict, isAutomatic: true);
        AssertStrict(Resolve(), Limits.Where(setting => setting.Name is not ("name" or "relay" or "public-bootstrap" or "tool-folder" or "search-url")));
    }

    [Fact]
    public void Failed_start_saves_stricter_limits_and_nothing_looser()
    {
        Resolve(Strict).SaveLimits();
        Resolve(Loose).SaveLimits();
        AssertStrict(Resolve(), Limits);
        Assert.DoesNotContain(PeerSettings.All.Except(Limits), Resolve().IsSelected);
    }

    [Fact]
    public async Task Concurrent_changes_are_all_kept_and_a_slow_start_does_not_undo_them()
    {
        var starting = Resolve(Loose);
        var changes = Limits
            .Chunk(10)
            .Select(settings =>
                Task.Factory.StartNew(
                    () => Array.ForEach(settings, s => ConfigurationFile.Update(Data, file => file.Set(s, Strict(s)))),
                    TaskCreationOptions.LongRunning
                )
            );
        await Task.WhenAll(changes);
        starting.SaveAll();
        AssertStrict(Resolve(), Limits);
    }

    [Fact]
    public void Cluster_process_receives_every_limit_by_import_and_every_shared_setting_from_the_leader()
    {
        var leader = Start(Strict).Read().Options;
        var follower = ClusterSettings.Apply(Resolve(data: Other).Read().Options, ClusterSettings.Serialize(leader));
        Assert.All(Limits.Where(s => s.ReadShared is not null && s.Name != "search-url"), s => Assert.Equal(Strict(s), s.ReadShared!(follower)));

        ClusterKeys.Parse(ClusterKeys.Read(Data).ToBytes()).WriteTo(Other);
        AssertStrict(Resolve(data: Other), Limits.Where(setting => setting.Name != "tool-folder"));
    }

    [Theory]
    [InlineData(null)]
    [InlineData("")]
    [InlineData("\0\0\0\0")]
    [InlineData("""{"share": "no""")]
    [InlineData("""{"share": null}""")]
    [InlineData("""{"shar": "none"}""")]
    [InlineData("""{"daily-limit": ""}""")]
    [InlineData("""{"share": "none", "share": "public"}""")]
    public void Lost_or_damaged_file_prevents_a_start(string? text)
    {
        Start(Strict);
        File.Delete(Config);
        if (text is not null)
        {
            File.WriteAllText(Config, text);
        }

        Assert.Contains(Config, Assert.Throws<CommandException>(() => Start()).Message, StringComparison.Ordinal);
    }

    [Fact]
    public void Unwritable_file_allows_only_a_start_that_changes_nothing()
    {
        File.WriteAllText(Config, """{"daily-limit": 0.1, "network": "off"}""");

        // Unlike a file permission, this also stops root from writing.
        Directory.CreateDirectory(Path.Combine(Data, HostFiles.ConfigurationLock));
        Start(setting => setting.Name == "daily-limit" ? "0.1" : null, setting => setting.IsDeployment ? Strict(setting) : null);
        Assert.Contains("Cannot save", Assert.Throws<CommandException>(() => Resolve(Strict).SaveLimits()).Message, StringComparison.Ordinal);
    }

    [Fact]
    public void Saving_keeps_comments_and_makes_paths_absolute()
    {
        File.WriteAllText(Config, "{\n  // agreed with the team\n  \"daily-limit\": 2\n}\n");
        Start(setting => setting.Name == "tool-folder" ? "." : null);
        Assert.Contains("// agreed with the team", File.ReadAllText(Config), StringComparison.Ordinal);
        Assert.Contains(JsonSerializer.Serialize(Environment.CurrentDirectory), File.ReadAllText(Config), StringComparison.Ordinal);
    }

    [ThoroughFact]
    public async Task Restarted_background_peer_keeps_its_limits_and_hides_its_secrets()
    {
        try
        {
            await RunAsync($"start -d --share none --daily-limit 0.1 --api-port 0 --listen {Loopback} --stripe-key sk_s3cret --stripe-payment-method pm_1");
            await AssertRunningAsync(0.1m);
            await RunAsync("stop");
            await RunAsync("start -d");
            await AssertRunningAsync(0.1m);
            Assert.Equal("none", (await RunAsync("config get share")).Output.Trim());
            Assert.Equal("sk_***", (string?)JsonNode.Parse((await RunAsync("config get stripe-key --json")).Output)!["value"]);

            Assert.Contains("restart", (await RunAsync("config set daily-limit 0.05")).Errors, StringComparison.Ordinal);
            await RunAsync("start -d --daily-limit 9", exitCode: 1);
            await RunAsync("stop");
            await RunAsync("start -d --autostart --daily-limit 9");
            await AssertRunningAsync(0.05m);
        }
        finally
        {
            await Cli.RunAsync(null, "stop", "--data", Data);
        }

        async Task<CliResult> RunAsync(string line, int exitCode = 0)
        {
            var result = await Cli.RunAsync(null, [.. line.Split(' '), "--data", Data]);
            Assert.True(result.ExitCode == exitCode, $"{line}: {result}");
            return result;
        }

        async Task AssertRunningAsync(decimal dailyLimit)
        {
            using var client = new HyperspaceClient(new HyperspaceClientOptions { DataDirectory = Data });
            Assert.Equal(dailyLimit, (await client.CallAsync(new LedgerToday())).DailyLimit);
            if (OperatingSystem.IsLinux())
            {
                var commandLine = await File.ReadAllTextAsync($"/proc/{(await client.CallAsync(new NodeInfo())).ProcessId}/cmdline");
                Assert.DoesNotContain("s3cret", commandLine, StringComparison.Ordinal);
            }
        }
    }

    private static string[] GetArguments(Func<Setting, string?>? values) =>
        [.. PeerSettings.All.SelectMany(setting => setting.HasOption && values?.Invoke(setting) is { } value ? (string[])[setting.Option, value] : [])];

    private string Strict(Setting setting) => GetSamples(setting).Strict;

    private string? Loose(Setting setting) => GetSamples(setting).Loose;

    private (string Strict, string? Loose) GetSamples(Setting setting) =>
        setting.Name switch
        {
            "share" => ("none", "public"),
            "network" => ("off", "public"),
            "lesson-hooks" => ("off", "deny"),
            "profile" => ("light", "relay"),
            "listen" => (Loopback, "/ip4/0.0.0.0/tcp/0"),
            "bootstrap" or "public-bootstrap" or "relay" => (Peer, Peer.Replace("/1/", "/2/", StringComparison.Ordinal)),
            "mdns" or "model-strangers" => ("false", "true"),
            "no-port-mapping" or "no-refunds" => ("true", "false"),
            "max-traffic" or "max-disk" => ("1MB", "unlimited"),
            "relay-budget" => ("off", "9"),
            "daily-limit" or "deposit-per-seller" or "stranger-credit" => ("0.1", "99"),
            "pay-max-unsettled" or "pay-settle-at" => ("0.000001", "99"),
            "deposit-idle" or "max-withdraw-delay" or "pay-settle-after" => ("90s", "30d"),
            "retention" or "ledger-retention" => ("7d", "unlimited"),
            "chains" or "wallet-password-file" => (Chains, CopyChains()),
            "planner" or "reflection-model" or "embedder" => ("ollama=http://127.0.0.1:1,model=a", "mesh=a"),
            "matrix" => ("local", "peers"),
            "local-tools" => ("none", "all"),
            "tool-folder" => (Data, _directory.FullName),
            "search-url" or "stripe-url" or "pay-url" => ("http://127.0.0.1:1/", "https://other.example/"),
            "search-contact" => ("ada@example.org", "https://example.org/ada"),
            "akka-listen" or "pay-listen" => ("127.0.0.1:1", "0.0.0.0:1"),
            "stripe-key" => ("sk_s3cret", null),
            "stripe-payment-method" => ("pm_1", null),
            "database" => ("postgres://ada:s3cret@127.0.0.1/peer", null),
            "cluster" or "cluster-listen" or "cluster-sales" => ("off", null),
            "holdout" => ("1", "50"),
            "remote-listen" or "akka-public" => ("127.0.0.1:1", null),
            "behind-proxy" => ("true", null),
            "tls-certificate" or "tls-key" => (Chains, null),
            "log" => ("Error", null),
            "log-format" => ("json", null),
            _ => ("1", "9999"),
        };

    private string CopyChains()
    {
        File.Copy(Chains, Chains + ".copy", overwrite: true);
        return Chains + ".copy";
    }

    private void AssertStrict(Settings settings, IEnumerable<Setting> expected) =>
        Assert.Equal(expected.Select(s => (s.Name, Strict(s))), expected.Select(s => (s.Name, settings[s].Text)));

    private Settings Resolve(Func<Setting, string?>? options = null, Func<Setting, string?>? variables = null, bool isAutomatic = false, string? data = null)
    {
        var parsed = new RootCommand { StartCommand.Create() }.Parse(["start", .. GetArguments(options)]);
        Assert.Empty(parsed.Errors);
        var given = SettingOptions.Read(parsed);

        // Settings without an option bypass the parser, so that the same rules are checked for them.
        foreach (var setting in PeerSettings.All.Where(setting => !setting.HasOption))
        {
            if (options?.Invoke(setting) is { } value)
            {
                given[setting] = value;
            }
        }

        return new Settings(data ?? Data, given, isAutomatic, name => variables?.Invoke(PeerSettings.All.Single(s => s.Variable == name)));
    }

    /// <summary>Runs the steps of a successful <c>start</c> that concern settings, without opening any port.</summary>
    private Settings Start(Func<Setting, string?>? options = null, Func<Setting, string?>? variables = null, bool isAutomatic = false)
    {
        var settings = Resolve(options, variables, isAutomatic);
        settings.Read();
        settings.SaveLimits();
        IdentityStore.LoadOrCreate(Data, TimeProvider.System);
        settings.SaveAll();
        return settings;
    }

    private async Task RestoreAsync()
    {
        using var archive = new MemoryStream();
        await Backup.WriteAsync(Data, archive, (_, _) => { }, default);
        await Backup.RestoreAsync(archive, Other, (_, _) => { }, default);
    }
}

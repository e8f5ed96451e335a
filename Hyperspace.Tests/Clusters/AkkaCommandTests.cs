using Hyperspace.Actors.Configuration;
using Hyperspace.Client;
using Hyperspace.Host.Api.Health;
using Hyperspace.Host.Common;
using Hyperspace.Host.Endpoints.Remoting;
using Hyperspace.Tests.CommandLine;

namespace Hyperspace.Tests.Clusters;

/// <summary>Tests the files that control the access of other actor systems.</summary>
public sealed class AkkaCommandTests : IDisposable
{
    private readonly string _data = Directory.CreateTempSubdirectory("hyperspace-akka-").FullName;

    public void Dispose() => Directory.Delete(_data, recursive: true);

    [Fact]
    public async Task Withdraw_fails_on_a_follower_and_a_stopped_process_and_succeeds_on_the_leader()
    {
        var clients = new RemoteClientAllowlist(_data);
        clients.Allow("orders");
        foreach (var name in (string[])[DatabaseOptions.MarkerFileName, PeerLocation.UrlFileName])
        {
            await File.WriteAllTextAsync(Path.Combine(_data, name), "");
        }

        await AssertRefusedAsync();
        using var running = DataDirectoryLock.Acquire(_data);
        await File.WriteAllTextAsync(Path.Combine(_data, ApiPort.StandbyFileName), "1");
        await AssertRefusedAsync();

        File.Delete(Path.Combine(_data, ApiPort.StandbyFileName));
        Assert.Equal(0, (await WithdrawAsync()).ExitCode);
        Assert.Empty(clients.Read());

        Task<CliResult> WithdrawAsync() => Cli.RunAsync(null, "akka", "withdraw", "orders", "--data", _data);

        async Task AssertRefusedAsync()
        {
            var result = await WithdrawAsync();
            Assert.Equal(1, result.ExitCode);
            Assert.Contains("Run the command on the leader's data directory.", result.Errors, StringComparison.Ordinal);
            Assert.Single(clients.Read());
        }
    }

    [Fact]
    public void Missing_certificate_is_not_replaced_while_clients_depend_on_it()
    {
        var clients = new RemoteClientAllowlist(_data);
        clients.Allow("orders");
        File.Delete(Path.Combine(_data, RemoteClientAllowlist.CertificateFile));

        Assert.Throws<CommandException>(clients.LoadOrCreateLocalCertificate);
        Assert.EndsWith("akka.pfx is missing.", DirectoryFindings.CheckLostKeys(_data, RemoteClientAllowlist.Manifest)?.Problem, StringComparison.Ordinal);
    }
}

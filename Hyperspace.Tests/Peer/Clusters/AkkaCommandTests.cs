using Hyperspace.Actors.Configuration;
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
    public async Task Withdraw_fails_if_the_list_is_in_a_database_that_is_not_configured()
    {
        var clients = new RemoteClientAllowlist(_data);
        clients.Allow("orders");
        await File.WriteAllTextAsync(Path.Combine(_data, DatabaseOptions.MarkerFileName), "");
        var result = await Cli.RunAsync(null, "akka", "withdraw", "orders", "--data", _data);
        Assert.Equal(1, result.ExitCode);
        Assert.Contains("Specify the database with --database", result.Errors, StringComparison.Ordinal);
        Assert.Single(clients.Read());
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

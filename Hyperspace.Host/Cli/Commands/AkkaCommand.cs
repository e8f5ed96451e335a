using System.CommandLine;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Configuration;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Cli.Options;
using Hyperspace.Host.Common;
using Hyperspace.Host.Common.Configuration;
using Hyperspace.Host.Endpoints.Remoting;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>
/// The <c>hyperspace akka</c> command, which controls which actor systems may call the peer over Akka.Remote. Changes take effect immediately, even while the
/// peer is running.
/// </summary>
internal static class AkkaCommand
{
    public static Command Create() =>
        new Command("akka", "Allow your Akka.NET actor systems to call this peer. Requires a peer started with --akka-listen.")
        {
            Allow(),
            Withdraw(),
            List(),
        }.WithSettings([PeerSettings.Database]);

    private static Command Allow()
    {
        var name = new Argument<string>("NAME") { Description = "A name for the actor system." };
        var file = new Argument<string>("FILE") { Description = "The PKCS #12 key file to create. The file must not exist yet." };
        return new Command("allow", "Grant an Akka.NET actor system access to this peer, and create a key for that system.") { name, file }.Runs(async cli =>
        {
            var client = cli.Get(name)!;
            var target = cli.Get(file)!;
            if (Path.Exists(target))
            {
                throw new CommandException($"{target} already exists and will not be overwritten. Specify another file.");
            }

            var clients = OpenRemoteClients(cli.Parsed);
            var key = clients.Allow(client);
            try
            {
                PrivateFiles.Write(target, key);
            }
            catch (Exception e) when (e is IOException or UnauthorizedAccessException)
            {
                clients.Revoke(client);
                throw new CommandException($"Cannot write the key file, so '{client}' was not granted access. Specify another file. Reason: {e.Message}");
            }

            await cli.ReportAsync(
                new { name = client },
                $"Granted '{client}' access and wrote its key to {target}. Anyone with this file can spend this peer's funds. "
                    + $"To revoke access, run 'hyperspace akka withdraw {client}'."
            );
        });
    }

    private static Command Withdraw()
    {
        var name = new Argument<string>("NAME") { Description = "The name of the actor system." };
        return new Command("withdraw", "Revoke an actor system's access. Its connections are closed within a second.") { name }.Runs(async cli =>
        {
            var client = cli.Get(name)!;
            OpenRemoteClients(cli.Parsed).Revoke(client);
            await cli.ReportAsync(new { name = client }, $"Revoked access for '{client}'.");
        });
    }

    private static Command List() =>
        new Command("list", "List the actor systems that have access.").Runs(async cli =>
        {
            var names = OpenRemoteClients(cli.Parsed).Read().Keys;
            await cli.ReportAsync(names, names.DefaultIfEmpty("none"));
        });

    private static RemoteClientAllowlist OpenRemoteClients(ParseResult parsed)
    {
        var data = parsed.GetValue(CommonOptions.Data)!.FullName;
        PrivateFiles.CreateDirectory(data);

        // Until the peer first starts with its database, the list is a file.
        return new RemoteClientAllowlist(
            data,
            !File.Exists(Path.Combine(data, DatabaseOptions.MarkerFileName))
                ? null
                : Settings.For(parsed).ReadDatabase()
                    ?? throw new CommandException(
                        "The access list is stored in the peer's database, but no database is configured. Nothing was changed. "
                            + "Specify the database with --database, HYPERSPACE_DATABASE or 'database' in config.json."
                    )
        );
    }
}

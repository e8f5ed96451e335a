using System.CommandLine;
using System.Text;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Client.Api;
using Hyperspace.Client.Remoting;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>The <c>hyperspace akka</c> command. A key is a scoped token, so <c>hyperspace token</c> lists, updates and revokes it.</summary>
internal static class AkkaCommand
{
    public static Command Create()
    {
        var file = new Argument<string>("FILE") { Description = "The key file to create. The file must not exist yet." };
        var scope = new Option<string>("--scope") { Description = "The key's purpose. A provider can also offer actors.", DefaultValueFactory = _ => "agent" };
        scope.AcceptOnlyFromAmong("agent", "provider", "search");
        var allow = new ApiCommand<TokenCreate>("allow", "Create a key for an Akka.NET application. Manage keys with 'hyperspace token'.") { scope }
            .With(r => r.TaskTypes, r => r.Tools)
            .Option(r => r.Limit, "--limit", "The maximum amount that the key can spend in total, in USDC (default: 0).")
            .Option(r => r.ExpiresInSeconds, "--expires", "The key's lifetime, such as 30m, 12h or 7d (default: 90d).", Values.Seconds)
            .Runs((cli, request) => AllowAsync(cli, request with { Scope = cli.Parsed.GetRequiredValue(scope), Remote = true }, cli.Get(file)));
        allow.Add(file);
        return new("akka", "Allow your Akka.NET actor systems to call this peer. Requires a peer started with --akka-listen.") { allow };
    }

    private static async Task AllowAsync(CommandContext cli, TokenCreate request, string file)
    {
        if (Path.Exists(file))
        {
            throw new CommandException($"{file} already exists and will not be overwritten. Specify another file.");
        }

        if (request.Scope != "search")
        {
            request = request with { Limit = request.Limit ?? 0 };
        }

        var listener = (await cli.CallAsync(new NodeInfo())).Akka
            ?? throw new CommandException("The peer accepts no actor systems. Run 'hyperspace config set akka-listen HOST:PORT', then 'hyperspace restart'.");
        var (token, secret) = await cli.CallAsync(TokenCommand.BindToCircle(cli, request));
        try
        {
            PrivateFiles.Write(file, Encoding.ASCII.GetBytes(ClientKey.Format(secret, listener.Fingerprint)));
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            await cli.CallAsync(new TokenRevoke(token.Name));
            throw new CommandException($"Cannot write the key file, so '{token.Name}' was not granted access. Specify another file. Reason: {e.Message}");
        }

        await cli.ReportAsync(
            token,
            $"Wrote the key '{token.Name}' to {file}. It is valid at {listener.Address} until {token.ExpiresAt?.ToLocalTime():yyyy-MM-dd HH:mm}.",
            token.Limit > 0 ? $"It can spend {token.Limit} USDC in total." : "It cannot spend. To allow payments, use 'hyperspace token update'.",
            string.Join('\n', TokenCommand.DescribeAccess(token)),
            $"To revoke it, run 'hyperspace token revoke {token.Name}'."
        );
    }
}

using System.CommandLine;
using Hyperspace.Client.Api;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Cli.Common;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>The <c>hyperspace token</c> command.</summary>
internal static class TokenCommand
{
    public static Command Create() =>
        new("token", "Give other programs limited access to the local API.")
        {
            new ApiCommand<TokenCreate>("create", "Create a token, and print its secret once. In a bound project, it can use only that circle.")
                .With(r => r.Scope, r => r.Limit)
                .Option(r => r.ExpiresInSeconds, "--expires", "The token's lifetime, such as 30m, 12h or 7d (default: 90d).", Values.Seconds)
                .Runs(CreateAsync),
            new ApiCommand<TokenList>("list", "List the tokens and dashboard sessions, and their spending in USDC.").ShowsTable(),
            new ApiCommand<TokenRevoke>("revoke", "Revoke a token, and close its connections.").Shows(token => $"Revoked the token '{token.Name}'."),
        };

    private static Task CreateAsync(CommandContext cli, TokenCreate request) =>
        cli.ShowAsync(request with { Audience = cli.Get(CommonOptions.Circle) is not RequestScope.AllCircles and var circle ? circle : null }, created =>
        {
            // Only the secret goes to stdout, so that a shell can capture the output.
            var (token, expiry) = (created.Token, created.Token.ExpiresAt?.ToLocalTime());
            Print.Notices($"Created the {token.Scope} token '{token.Name}', valid until {expiry:yyyy-MM-dd HH:mm}. It is shown only once.");
            Print.Notices(token.Limit is null ? null : $"The token can spend {token.Limit} USDC in total.");
            return token.Limit is null ? created.Secret : ModelsCommand.FormatEnvironment(cli, created.Secret);
        });
}

using System.CommandLine;
using System.Text.Json.Nodes;
using Hyperspace.Client.Api;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Cli.Help;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>The <c>hyperspace token</c> command.</summary>
internal static class TokenCommand
{
    public static Command Create() => new("token", "Give other programs limited access to the local API.") { CreateToken(), List(), Revoke() };

    private static Command CreateToken()
    {
        var name = new Argument<string>("NAME") { Description = ApiHelp.For<TokenCreate>(nameof(TokenCreate.Name)) };
        var scope = new Option<string?>("--scope") { Description = "The token's purpose: agent, models, metrics or search (default: agent)." };
        var expires = new Option<string?>("--expires") { Description = "The token's lifetime, such as 30m, 12h or 7d (default: 90d)." };
        var limit = ModelsCommand.CreateAmountOption("--limit", "The total amount that a models token can spend, in USDC (default: 1).");
        return new Command("create", "Create a token, and print its secret once. In a bound project, it can use only that circle.")
        {
            name,
            scope,
            expires,
            limit,
        }.WithApiCall(
            (parsed, client, ct) =>
                client.CallAsync(
                    "token.create",
                    new JsonObject
                    {
                        ["name"] = parsed.GetValue(name),
                        ["scope"] = parsed.GetValue(scope),
                        ["expiresInSeconds"] = parsed.GetValue(expires) is { } text ? CircleCommand.ParseSeconds(text) : null,
                        ["audience"] = parsed.GetValue(CommonOptions.Circle) is not RequestScope.AllCircles and var circle ? circle : null,
                        ["limit"] = parsed.GetValue(limit),
                    },
                    ct
                ),
            (parsed, created) =>
            {
                // Only the secret goes to stdout, so that a shell can capture the output.
                var (token, secret) = (created!["token"]!, $"{created["secret"]}");
                var expiry = token["expiresAt"]!.GetValue<DateTimeOffset>().ToLocalTime();
                Console.Error.WriteLine($"Created the {token["scope"]} token '{token["name"]}', valid until {expiry:yyyy-MM-dd HH:mm}. It is shown only once.");
                if (token["limit"] is { } usdc)
                {
                    Console.Error.WriteLine($"The token can spend {usdc} USDC in total.");
                    ModelsCommand.PrintEnvironment(parsed, secret);
                }
                else
                {
                    Print.Lines(secret);
                }
            }
        );
    }

    private static Command List() =>
        new Command("list", "List the tokens and dashboard sessions, and their spending on models in USDC.").WithApiCall(
            (_, client, ct) => client.CallAsync("token.list", null, ct),
            tokens => Print.Table(tokens, ["name", "scope", "audience", "limit", "spent", "reserved", "expiresAt"])
        );

    private static Command Revoke()
    {
        var name = new Argument<string>("NAME") { Description = ApiHelp.For<TokenRevoke>(nameof(TokenRevoke.Name)) };
        return new Command("revoke", "Revoke a token, and close its connections.") { name }.WithApiCall(
            (parsed, client, ct) => client.CallAsync("token.revoke", new JsonObject { ["name"] = parsed.GetValue(name) }, ct),
            token => Print.Lines($"Revoked the token '{token!["name"]}'.")
        );
    }
}

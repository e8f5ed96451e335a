using System.CommandLine;
using Hyperspace.Client.Api;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Common;
using Hyperspace.Host.Common.Configuration;
using Hyperspace.Host.Endpoints.Dashboard;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>The <c>hyperspace token</c> command.</summary>
internal static class TokenCommand
{
    private static readonly Option<string?> Url = new("--url") { Description = "The remote listener's public URL, for the link of the scope 'review'." };

    public static Command Create() =>
        new("token", "Give programs and reviewers limited access to the peer.")
        {
            new ApiCommand<TokenCreate>("create", "Create a token, and print its secret once. In a bound project, it can use only that circle.") { Url }
                .With(r => r.Scope, r => r.Limit, r => r.TaskTypes, r => r.Tools, r => r.Remote)
                .Option(r => r.ExpiresInSeconds, "--expires", "The token's lifetime, such as 30m, 12h or 7d (default: 90d).", Values.Seconds)
                .Runs((cli, r) => r.Scope == "review" || cli.Get(Url) is not null ? CreateLinkAsync(cli, r) : CreateAsync(cli, r)),
            new ApiCommand<TokenList>("list", "List the tokens and dashboard sessions, and their spending in USDC.").ShowsTable(
                new Table<TokenInfo>("There are no tokens. To create one, run 'hyperspace token create NAME'.")
                    .Label("NAME", token => token.Name)
                    .Label("SCOPE", token => token.Scope)
                    .Label("REMOTE", token => token.Remote ? "yes" : null)
                    .Label("CIRCLE", token => token.Audience)
                    .Label("TASK TYPES", token => token.TaskTypes is { } types ? string.Join(',', types) : null)
                    .Number("SPENT", token => token.Spent)
                    .Number("RESERVED", token => token.Reserved > 0 ? token.Reserved : null)
                    .Number("LIMIT", token => token.Limit)
                    .Label("EXPIRES", token => token.ExpiresAt)
            ),
            new ApiCommand<TokenUpdate>("update", "Change a token's limit or expiry, and keep its secret. --circle moves a review link or a remote token.")
                .With(r => r.Limit)
                .Option(r => r.ExpiresInSeconds, "--expires", "The token's new lifetime from now, such as 30m, 12h or 7d.", Values.Seconds)
                .Runs((cli, r) => cli.ShowAsync(r with { Audience = GetCircle(cli) }, FormatUpdated)),
            new ApiCommand<TokenRevoke>("revoke", "Revoke a token, and close its connections.").Shows(DescribeRevoked),
        };

    /// <summary>Limits a new token to the circle of the <c>--circle</c> option.</summary>
    public static TokenCreate BindToCircle(CommandContext cli, TokenCreate request) => request with { Audience = GetCircle(cli) };

    private static string DescribeRevoked(TokenInfo token)
    {
        const string Kept = "These lessons came from its reviewer, and stay. Read one with 'hyperspace lessons show ID', or remove it with 'lessons takedown':";
        var revoked = $"Revoked the token '{token.Name}'.";
        return token.Lessons is [_, ..] ids ? string.Join('\n', [revoked, Kept, .. ids.Select(id => $"  {id[..8]}")]) : revoked;
    }

    /// <summary>Returns the sentences that name a new token's task types and warnings.</summary>
    public static IEnumerable<string> DescribeAccess(TokenInfo token) =>
        token.TaskTypes is { } types
            ? [$"Its runs and lessons have the task type {string.Join(" or ", types)}. To choose others, pass --task-type.", .. token.Warnings ?? []]
            : token.Warnings ?? [];

    private static string? GetCircle(CommandContext cli) => cli.Get(CommonOptions.Circle) is not RequestScope.AllCircles and var circle ? circle : null;

    private static string FormatUpdated(TokenInfo token) =>
        $"The token '{token.Name}' is valid until {token.ExpiresAt?.ToLocalTime():yyyy-MM-dd HH:mm}."
        + (token.Limit is null ? "" : $" It has spent {token.Spent} of {token.Limit} USDC.")
        + (token.Audience is null ? "" : $" Its audience is '{token.Audience}'.")
        + string.Concat((token.Warnings ?? []).Select(warning => $"\n{warning}"));

    private static async Task CreateLinkAsync(CommandContext cli, TokenCreate request)
    {
        var url = ModelEndpointOption.ParseUrl(cli.Get(Url) ?? "");
        if (request.Scope != "review" || url is not ({ AbsolutePath: "/" } and ({ Scheme: "https" } or { IsLoopback: true })))
        {
            throw CommandException.Usage(
                "A link needs --scope review, and the remote listener's https URL without a path, such as --url https://peer.example:8443."
            );
        }

        // A browser sends no fragment, so the secret stays out of a proxy's log.
        var (token, secret) = await cli.CallAsync(BindToCircle(cli, request));
        var link = $"{new Uri(url, DashboardEndpoint.ReviewPath)}#{secret}";
        await cli.PrintAsync(
            new
            {
                token,
                secret,
                link,
            },
            _ =>
            {
                Print.Notices($"Send this link only to {token.Name}. It opens the runs of {string.Join(", ", token.TaskTypes!)} in '{token.Audience}'.");
                Print.Notices($"It is valid until {token.ExpiresAt?.ToLocalTime():yyyy-MM-dd HH:mm}, or until you run 'hyperspace token revoke {token.Name}'.");
                Print.Notices(token.Warnings ?? []);
                Print.Verbatim(link);
            }
        );
    }

    private static Task CreateAsync(CommandContext cli, TokenCreate request) => cli.ShowAsync(BindToCircle(cli, request), created =>
        {
            // Only the secret goes to stdout, so that a shell can capture the output.
            var token = created.Token;
            var expiry = token.ExpiresAt?.ToLocalTime();
            Print.Notices($"Created the {token.Scope} token '{token.Name}', valid until {expiry:yyyy-MM-dd HH:mm}. It is shown only once.");
            Print.Notices(token.Limit is null ? null : $"The token can spend {token.Limit} USDC in total.");
            Print.Notices([.. DescribeAccess(token)]);
            Print.Notices(token.Scope != "remote" ? null : $"The audience of its lessons is '{token.Audience}'. To choose another, pass --circle.");
            Print.Verbatim(token.Scope == "models" ? ModelsCommand.FormatEnvironment(cli, created.Secret) : created.Secret);
        });
}

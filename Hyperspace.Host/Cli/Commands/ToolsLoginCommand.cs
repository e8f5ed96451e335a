using System.CommandLine;
using System.Net;
using System.Web;
using Hyperspace.Actors.Tools.Mcp;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Host.Api;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Common;
using Hyperspace.Libp2p;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using ModelContextProtocol.Authentication;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>The <c>hyperspace tools login</c> command, which logs in to a remote MCP server in a browser and passes the tokens to the peer.</summary>
internal static class ToolsLoginCommand
{
    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(5);

    public static Command Create()
    {
        var url = new Argument<string>("URL") { Description = "The MCP server's URL." };
        var clientId = new Option<string?>("--client-id") { Description = "The ID of a registered OAuth client (default: register a new client)." };
        var clientSecret = new Option<string?>("--client-secret") { Description = "The secret of the registered OAuth client, if it has one." };
        var port = new Option<ushort>("--callback-port")
        {
            Description = "The port of the redirect URI, http://127.0.0.1:PORT/callback (default: any free port).",
        };
        var scope = new Option<string?>("--scope")
        {
            Description = "Request exactly these scopes, separated by spaces (default: those of the current login, and those that the server demands).",
        };
        var noOpen = new Option<bool>("--no-open") { Description = "Print the link without opening a browser." };
        return new Command("login", "Log in to a remote MCP server that uses OAuth.") { url, clientId, clientSecret, port, scope, noOpen }.Runs(async cli =>
        {
            var settings = new LoginSettings(cli.Get(clientId), cli.Get(clientSecret), cli.Get(port), cli.Get(scope));
            if (settings is { ClientId: null, ClientSecret: not null })
            {
                throw CommandException.Usage("--client-secret requires --client-id.");
            }

            var result = await LogInAsync(cli.Api, cli.Get(url)!, settings, link => ShowLink(link, open: !cli.Get(noOpen)), cli.Token);
            await cli.ReportAsync(
                result,
                result.Servers is [_, ..] servers
                    ? $"Logged in. Reconnecting {string.Join(", ", servers)}."
                    : "Logged in. Import the server's tools with 'hyperspace tools import'."
            );
        });
    }

    /// <summary>Prints the link to a login page, and optionally opens it.</summary>
    public static void ShowLink(Uri link, bool open)
    {
        var isOpened = open && Browser.TryOpen(link.AbsoluteUri);
        var advice = isOpened ? "Log in with the page that opened in your browser" : "Open this link in a browser on this machine";
        Terminal.Error.WriteLine($"{advice}:{Environment.NewLine}{link.AbsoluteUri}");
    }

    /// <summary>Logs in to a server and stores the login on the peer. Returns the result of <c>bridge.storeMCPLogin</c>.</summary>
    /// <exception cref="CommandException">The login failed or timed out.</exception>
    public static async Task<StoredLogin> LogInAsync(
        ApiClient client,
        string url,
        LoginSettings settings,
        Action<Uri> showLink,
        CancellationToken cancellationToken
    )
    {
        if (!Uri.TryCreate(url, UriKind.Absolute, out var server))
        {
            throw CommandException.Usage("Invalid server URL: expected https://….");
        }

        var (scopes, resourceMetadata) = await client.CallAsync(new BridgePrepareMcpLogin(url), cancellationToken);
        using var deadline = new TimedCancellation(Timeout, RealTime.Clock, cancellationToken);
        var redirected = new TaskCompletionSource<AuthorizationResult?>(TaskCreationOptions.RunContinuationsAsynchronously);
        string? state = null;
        var builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
        builder.WebHost.UseKestrelCore().ConfigureKestrel(kestrel => kestrel.Listen(IPAddress.Loopback, settings.Port));
        builder.Services.AddSingleton<IHostLifetime, NoOpHostLifetime>();
        await using var listener = builder.Build();
        listener.Run(context => ServeRedirectAsync(context, state, redirected));
        try
        {
            await listener.StartAsync(deadline.Token);
            var options = new ClientOAuthOptions
            {
                RedirectUri = new Uri($"{listener.Urls.Single()}/callback"),
                ClientId = settings.ClientId,
                ClientSecret = settings.ClientSecret,
                ScopeSelector = settings.Scope is { } exact ? _ => exact.Split(' ', StringSplitOptions.RemoveEmptyEntries) : null,
                DynamicClientRegistration = new DynamicClientRegistrationOptions { ClientName = "Hyperspace" },
                AuthorizationCallbackHandler = (context, token) =>
                {
                    state = HttpUtility.ParseQueryString(context.AuthorizationUri.Query)["state"];
                    showLink(context.AuthorizationUri);
                    return redirected.Task.WaitAsync(token);
                },
            };
            var login = StrictJson.ParseNode(await McpAuthorization.LogInAsync(server, new(scopes, resourceMetadata), options, deadline.Token));
            return await client.CallAsync(new BridgeStoreMcpLogin(url, Values.ToElement(login)), cancellationToken);
        }
        catch (IOException e)
        {
            var advice = state is null ? " If the server needs a registered client, pass --client-id. If it uses an API key, import it with --header." : "";
            throw new CommandException($"The login failed: {e.Message.TrimEnd('.')}.{advice}", ErrorCodes.LoginRequired);
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            throw new CommandException($"The login was not completed within {Timeout.TotalMinutes:0} minutes. Run the command again.", ErrorCodes.Timeout);
        }
    }

    // Any web page can reach this port, so a request with the wrong state must not end the login.
    private static async Task ServeRedirectAsync(HttpContext context, string? state, TaskCompletionSource<AuthorizationResult?> redirected)
    {
        var query = context.Request.Query;
        var isExpected = state is not null && query["state"] == state;
        var error = (string?)query["error"];
        context.Response.StatusCode = isExpected ? StatusCodes.Status200OK : StatusCodes.Status400BadRequest;
        context.Response.ContentType = "text/plain";
        await context.Response.WriteAsync(isExpected ? "You can close this page and return to the terminal." : "This link belongs to another login.");
        await context.Response.CompleteAsync();
        if (!isExpected)
        {
            return;
        }

        if (error is not null)
        {
            redirected.TrySetException(new IOException($"The authorization server returned '{error}'. {query["error_description"]}".TrimEnd()));
        }
        else
        {
            redirected.TrySetResult(
                new AuthorizationResult
                {
                    Code = query["code"],
                    State = state,
                    Iss = query["iss"],
                }
            );
        }
    }

    /// <summary>The settings of a login.</summary>
    /// <param name="ClientId">The ID of a registered client, or null to register one.</param>
    /// <param name="ClientSecret">The registered client's secret, or null if it has none.</param>
    /// <param name="Port">The port of the redirect URI, or 0 for any free port.</param>
    /// <param name="Scope">The scopes to request, separated by spaces, or null for those that the server needs.</param>
    internal sealed record LoginSettings(string? ClientId = null, string? ClientSecret = null, int Port = 0, string? Scope = null);
}

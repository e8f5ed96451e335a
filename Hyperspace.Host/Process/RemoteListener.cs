using System.Net;
using System.Net.Security;
using Hyperspace.Actors.Guard.Tokens;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Host.Api.Health;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Common;
using Hyperspace.Host.Common.Telemetry;
using Hyperspace.Host.Endpoints.Dashboard;
using Hyperspace.Host.Endpoints.Files;
using Hyperspace.Host.Endpoints.Inference;
using Hyperspace.Host.Endpoints.RemoteAgents;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.AspNetCore.Server.Kestrel.Https;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Host.Process;

/// <summary>
/// Serves POST <c>/rpc</c>, <c>/files</c> and <c>/v1</c> to remote tokens, and GET <c>/readyz</c> to load balancers. It is a web server of its own, so no other
/// endpoint can be reached through it, and it never learns the API token.
/// </summary>
internal sealed partial class RemoteListener(PeerOptions options, IServiceProvider services, ILogger<RemoteListener> logger) : IHostedService, IAsyncDisposable
{
    // The limiter runs timers, which a peer without this listener must not pay for.
    private readonly Lazy<RemoteLimiter> _limiter = new();
    private WebApplication? _app;
    private ListenOptions? _forwarded;
    private volatile bool _isLimitingFailures;

    /// <summary>The URL that the listener is bound to, or null if it is disabled.</summary>
    public Uri? Url => _app is null ? null : new(_app.Urls.First());

    /// <summary>Checks the options before the peer starts, so that a follower does not fail only when it is elected.</summary>
    /// <exception cref="CommandException">Tokens would be sent unencrypted, or the certificate is invalid.</exception>
    public static void Validate(RemoteListenerOptions listener) => _ = LoadCertificate(listener);

    public async Task StartAsync(CancellationToken cancellationToken)
    {
        if (options.RemoteListener is not { } listener)
        {
            return;
        }

        var builder = WebServer.CreateBuilder();

        // The environment's settings for ASP.NET Core could add a plain HTTP endpoint.
        builder.Configuration.Sources.Clear();
        builder.Configuration.AddInMemoryCollection();
        builder.Logging.ClearProviders();
        builder.Services.AddSingleton(services.GetRequiredService<ILoggerFactory>());
        builder.WebHost.ConfigureKestrel(kestrel => Configure(kestrel, listener));
        _app = builder.Build();
        _app.Use(RequestTraces.TracePublicRequestAsync);
        _app.Run(GetHandler());
        try
        {
            await _app.StartAsync(cancellationToken);
            options.Database?.Status.Agents = _forwarded?.IPEndPoint;
        }
        catch (Exception e) when (e is IOException or System.Net.Sockets.SocketException)
        {
            throw new CommandException($"Cannot listen on {listener.Listen} for remote agents ({e.Message}). Pass another address with --remote-listen.");
        }
    }

    public Task StopAsync(CancellationToken cancellationToken) => _app?.StopAsync(cancellationToken) ?? Task.CompletedTask;

    public async ValueTask DisposeAsync()
    {
        await (_app?.DisposeAsync() ?? ValueTask.CompletedTask);
        await (_limiter.IsValueCreated ? _limiter.Value.DisposeAsync() : ValueTask.CompletedTask);
    }

    /// <summary>Returns a request's token, or an empty string.</summary>
    public static string GetSecret(HttpRequest request) => ApiAuthentication.FindScopedSecret(request.HttpContext) ?? "";

    /// <summary>Returns whether a proxy received a request over plain HTTP.</summary>
    public static bool IsUnencrypted(HttpRequest request) =>
        request.Headers["X-Forwarded-Proto"].ToString().Split(',')[0].Trim().Equals("http", StringComparison.OrdinalIgnoreCase);

    /// <summary>Serves a valid token's request, unless that exceeds the token's limits.</summary>
    public static async Task LimitAsync(HttpContext context, RemoteLimiter limiter, string tokenId, Func<Task> serve)
    {
        // A follower admits a large request before its body, and again after it.
        context.Features.Get<RemoteLimiter.Admission>()?.Dispose();
        using var lease = await limiter.AdmitAsync(tokenId, context.Features.GetRequiredFeature<RemoteLimiter.TrackedConnection>(), IsForModels(context));
        if (!lease.IsAcquired)
        {
            context.Response.Headers.RetryAfter = "1";
            var maxInFlight = IsForModels(context) ? RemoteLimits.MaxModelRequests : RemoteLimits.MaxConcurrentRequests;
            var limits = $"{RemoteLimits.RequestsPerSecond} requests per second on a busy peer, or {maxInFlight} in flight";
            await RejectAsync(context, HttpStatusCode.TooManyRequests, $"The token exceeds {limits}. Retry in one second, or use more tokens.");
            return;
        }

        context.Features.Set(lease);
        await serve();
    }

    /// <summary>Serves an admitted call of a token that can delegate or serve work. Its long-running calls have a limit of their own.</summary>
    public static async Task LimitServiceAsync(HttpContext context, ReadOnlyMemory<byte> call, Func<Task> serve)
    {
        if (CallScanner.IsLongRunning(call.Span) && !await context.Features.GetRequiredFeature<RemoteLimiter.Admission>().TryProlongAsync(call))
        {
            context.Response.Headers.RetryAfter = "1";
            var limit = $"{RemoteLimits.MaxLongRequests} calls, tasks and offers in flight";
            await RejectAsync(context, HttpStatusCode.TooManyRequests, $"The token exceeds {limit}. Retry when one has ended, or use more tokens.");
            return;
        }

        await serve();
    }

    private static CertificateFiles? LoadCertificate(RemoteListenerOptions listener) =>
        listener switch
        {
            { CertificateFile: { } file } => new CertificateFiles(file, listener.KeyFile),
            { IsBehindProxy: true } => null,
            _ => throw CommandException.Usage(
                "--remote-listen would receive tokens unencrypted. Pass --tls-certificate FILE, or --behind-proxy if a proxy ends TLS."
            ),
        };

    private static Task RejectAsync(HttpContext context, HttpStatusCode status, string message) => ApiServer.WriteErrorAsync(context, status, message);

    private static bool IsForModels(HttpContext context) => context.Request.Path.StartsWithSegments(ModelApiEndpoint.BasePath);

    private RequestDelegate GetHandler()
    {
        if (services.GetService<FollowerListener>() is { } member)
        {
            return context => member.ServeAsync(context, _limiter.Value);
        }

        return services.GetService<LeaderProxy>() is { } leader ? context => leader.ServeAsync(context, _limiter.Value) : ServeAsync;
    }

    private void Configure(KestrelServerOptions kestrel, RemoteListenerOptions listener)
    {
        kestrel.AddServerHeader = false;
        kestrel.Limits.DrainOversizedBodies();
        kestrel.Limits.MaxRequestHeadersTotalSize = RemoteLimits.MaxHeaderBytes;
        kestrel.Limits.RequestHeadersTimeout = RemoteLimits.HandshakeTimeout;
        kestrel.Listen(listener.Listen, endpoint =>
        {
            endpoint.Protocols = HttpProtocols.Http1;
            endpoint.Use(next => connection => _limiter.Value.TrackAsync(connection, next));
            if (LoadCertificate(listener) is { } certificate)
            {
                endpoint.UseHttps(
                    new TlsHandshakeCallbackOptions
                    {
                        HandshakeTimeout = RemoteLimits.HandshakeTimeout,
                        OnConnection = _ => new(new SslServerAuthenticationOptions { ServerCertificateContext = certificate.GetCurrent(LogWarning) }),
                    }
                );
            }
        });

        // Followers forward through the cluster port, which has its own TLS.
        if (options is { Cluster: not null, Leader: null })
        {
            kestrel.Listen(IPAddress.Loopback, 0, endpoint => _forwarded = endpoint);
            _forwarded!.Use(next => connection => _limiter.Value.TrackAsync(connection, next));
        }
    }

    private async Task ServeAsync(HttpContext context)
    {
        var request = context.Request;
        context.Response.Headers.CacheControl = "no-store";
        if (!services.GetRequiredService<PeerHealth>().HasStarted)
        {
            await RejectAsync(context, HttpStatusCode.ServiceUnavailable, "The peer is still starting. Retry in a few seconds.");
        }
        else if (request.Path == "/readyz")
        {
            // The reason names the database, and this route needs no token.
            if (await services.GetRequiredService<PeerHealth>().FindUnreadinessAsync() is not null)
            {
                await RejectAsync(context, HttpStatusCode.ServiceUnavailable, "The peer's database is not writable. 'hyperspace status' shows the reason.");
            }
        }
        else if (DashboardEndpoint.FindReviewFile(request) is { } sendFile)
        {
            await sendFile(context);
        }
        else if (!IsForModels(context) && !FileEndpoint.Serves(request) && (request.Path != "/rpc" || !HttpMethods.IsPost(request.Method)))
        {
            await RejectAsync(context, HttpStatusCode.NotFound, "Not found. This listener serves only POST /rpc, /files and the model API under /v1.");
        }
        else if (IsUnencrypted(request))
        {
            await RejectAsync(context, HttpStatusCode.Forbidden, "The proxy received the token over plain HTTP. Revoke the token, and use an https URL.");
        }
        else
        {
            await ServeCallAsync(context);
        }
    }

    // The token is checked before any limit, so that failed attempts cannot lock out a valid one.
    private async Task ServeCallAsync(HttpContext context)
    {
        var tokens = services.GetRequiredService<ScopedTokens>();
        if (await tokens.AuthenticateAsync(GetSecret(context.Request)) is not { IsRemote: true } token)
        {
            await RejectTokenAsync(context);
            return;
        }

        RequestScope.Begin(ApiCaller.ForRemote(token));
        if (!RequestScope.Caller.MayOpen(context.Request.Path))
        {
            await RejectAsync(context, HttpStatusCode.Forbidden, "The token's scope does not allow this endpoint. Create a token with another --scope.");
            return;
        }

        await LimitAsync(context, _limiter.Value, token.Id, () => ApiAuthentication.ServeUntilRevokedAsync(context, tokens, token, _ => context switch
                {
                    _ when IsForModels(context) => services.GetRequiredService<ModelApiEndpoint>().ServeAsync(context),
                    _ when FileEndpoint.Serves(context.Request) => services.GetRequiredService<FileEndpoint>().ServeAsync(context),
                    _ => ApiServer.ReadCallAsync(context, call => DispatchAsync(context, call)),
                }));
    }

    private Task DispatchAsync(HttpContext context, ReadOnlyMemory<byte> call)
    {
        return RequestScope.Caller.MayCall(Client.Api.Allow.Agent) ? LimitServiceAsync(context, call, RespondAsync) : RespondAsync();

        Task RespondAsync() => ApiServer.DispatchAsync(context, services.GetRequiredService<JsonRpcDispatcher>(), call, _app!.Lifetime.ApplicationStopping);
    }

    private Task RejectTokenAsync(HttpContext context)
    {
        // The new leader may have created the token.
        if (options.Database is { Status.Availability.MayBeReplaced: true })
        {
            return LeaderProxy.RejectAsync(context);
        }

        var wasLimiting = _isLimitingFailures;
        _isLimitingFailures = !_limiter.Value.AdmitFailure();
        if (_isLimitingFailures && !wasLimiting)
        {
            LogWarning($"More than {RemoteLimits.FailedAttemptsPerMinute} remote requests in a minute had no valid token. Check 'hyperspace token list'.");
        }

        // A follower's connection also carries valid requests.
        context.Response.Headers.Connection = context.Connection.LocalPort == _forwarded?.IPEndPoint?.Port ? "keep-alive" : "close";
        context.Response.Headers.WWWAuthenticate = "Bearer";
        return RejectAsync(
            context,
            _isLimitingFailures ? HttpStatusCode.TooManyRequests : HttpStatusCode.Unauthorized,
            "The token is missing, expired, revoked or not a remote token. Create one with 'hyperspace token create NAME --remote'."
        );
    }

    [LoggerMessage(EventId = 4060, Level = LogLevel.Warning, Message = "{Warning}")]
    private partial void LogWarning(string warning);
}

using System.Net;
using System.Net.Sockets;
using System.Text;
using System.Text.Json.Nodes;
using System.Text.Unicode;
using System.Web;
using Hyperspace.Actors.Inference.Sales;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Tools.Followers;
using Hyperspace.Actors.Tools.Shop;
using Hyperspace.Host.Common;
using Hyperspace.Host.Common.Telemetry;
using Hyperspace.Libp2p;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Cors.Infrastructure;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Host.Endpoints.Pay;

/// <summary>
/// Sells priced tools at <c>/pay/{toolId}</c> and models under <c>/v1</c> to any HTTP client, without the API token. The server has its own listener, so
/// overloading it does not block the local API. It limits request sizes, durations, connections and the request rate per IP address.
/// </summary>
internal sealed class PayServer : IAsyncDisposable
{
    private readonly WebApplication _app;
    private readonly PayRateLimiter _limiter;

    private PayServer(WebApplication app, PayRateLimiter limiter)
    {
        _app = app;
        _limiter = limiter;
    }

    /// <summary>The URL that the server listens on.</summary>
    public Uri Url => new(_app.Urls.First());

    /// <summary>Binds the listen address. Call this method before starting anything else, so that an address conflict is reported immediately.</summary>
    public static Socket Bind(PeerOptions options)
    {
        var listen = options.Pay!.Listen;
        if (options.Chains.Count == 0)
        {
            throw CommandException.Usage(
                "--pay-listen requires a chain for token payments, but no chain is configured. Configure one with --chains FILE, or remove --pay-listen."
            );
        }

        var socket = new Socket(listen.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
        try
        {
            socket.Bind(listen);

            // Until a socket listens, another process can bind the same port.
            socket.Listen();
            return socket;
        }
        catch (SocketException e)
        {
            socket.Dispose();
            throw new CommandException(
                $"Cannot listen on {listen} to sell tools ({e.Message}). Pass another address with --pay-listen, or port 0 for a free port."
            );
        }
    }

    /// <summary>The loopback endpoint for requests that followers forward, or null. The followers have already applied the rate limit.</summary>
    public IPEndPoint? ForwardedEndpoint { get; private init; }

    /// <summary>Starts the leader's server on a socket that is already bound.</summary>
    public static Task<PayServer> StartAsync(
        Socket socket,
        PayOptions options,
        ToolSales sales,
        ModelSales models,
        TimeProvider time,
        ILoggerFactory loggers,
        CancellationToken cancellationToken,
        bool hasFollowers = false
    ) =>
        StartAsync(
            socket,
            hasFollowers ? new ClusterEndpoint("127.0.0.1", 0).Bind() : null,
            options,
            loggers,
            _ => { },
            app => new Handlers(
                async (_, request, stop) => await sales.ServeAsync(request, stop),
                new PayModelEndpoint(models, time, app.Lifetime.ApplicationStopping).ServeAsync
            ),
            cancellationToken
        );

    /// <summary>Starts a follower's server, which forwards the requests that it cannot serve to the leader.</summary>
    public static Task<PayServer> StartFollowerAsync(Socket socket, PayOptions options, FollowerToolSales sales, ILoggerFactory loggers) =>
        StartAsync(
            socket,
            forwardedSocket: null,
            options,
            loggers,
            services => services.AddHttpForwarder().AddSingleton(sales).AddSingleton<PayForwarder>(),
            app =>
            {
                var forwarder = app.Services.GetRequiredService<PayForwarder>();
                return new Handlers(forwarder.ServeOrForwardAsync, async context =>
                {
                    // Only the leader sells models, so the follower has no response of its own.
                    await forwarder.ForwardAsync(context);
                    return null;
                });
            },
            CancellationToken.None
        );

    /// <summary>Closes the listener, and aborts the requests that do not finish within the timeout.</summary>
    public async Task StopAsync(TimeSpan timeout)
    {
        using var abort = new CancellationTokenSource(timeout, RealTime.Clock);
        await _app.StopAsync(abort.Token);
    }

    private static async Task<PayServer> StartAsync(
        Socket publicSocket,
        Socket? forwardedSocket,
        PayOptions options,
        ILoggerFactory loggers,
        Action<IServiceCollection> configure,
        Func<WebApplication, Handlers> createHandlers,
        CancellationToken cancellationToken
    )
    {
        var builder = WebServer.CreateBuilder();
        builder.Logging.ClearProviders();
        builder.Services.AddSingleton(loggers);
        builder.Services.AddCors();
        configure(builder.Services);
        Socket[] sockets = forwardedSocket is null ? [publicSocket] : [publicSocket, forwardedSocket];
        builder.WebHost.UseUrls([.. sockets.Select(socket => $"http://{socket.LocalEndPoint}")]);
        builder.WebHost.UseSockets(o =>
            o.CreateBoundListenSocket = endpoint => endpoint.Equals(forwardedSocket?.LocalEndPoint) ? forwardedSocket : publicSocket
        );
        builder.WebHost.ConfigureKestrel(ConfigureLimits);
        var app = builder.Build();
        var server = new PayServer(app, new PayRateLimiter(options.RequestsPerSecond, PayLimits.MaxConcurrentRequests))
        {
            ForwardedEndpoint = (IPEndPoint?)forwardedSocket?.LocalEndPoint,
        };
        try
        {
            app.Use(RequestTraces.TracePublicRequestAsync);
            app.UseCors(ConfigureCors);
            var handlers = createHandlers(app);
            app.Run(context => server.ServeAsync(context, handlers));
            await app.StartAsync(cancellationToken);
            return server;
        }
        catch
        {
            await server.DisposeAsync();
            throw;
        }
    }

    public async ValueTask DisposeAsync()
    {
        await _app.StopAsync(CancellationToken.None);
        await _app.DisposeAsync();
        await _limiter.DisposeAsync();
    }

    // Pages from any origin can buy tools, because this server does not use a browser's login state.
    private static void ConfigureCors(CorsPolicyBuilder cors) =>
        cors.AllowAnyOrigin()
            .AllowAnyHeader()
            .WithMethods("GET", "POST")
            .WithExposedHeaders("WWW-Authenticate", "Payment-Receipt", "PAYMENT-REQUIRED", "PAYMENT-RESPONSE", "X-PAYMENT-RESPONSE", "Retry-After")
            .SetPreflightMaxAge(TimeSpan.FromDays(1));

    private static void ConfigureLimits(KestrelServerOptions kestrel)
    {
        kestrel.AddServerHeader = false;
        kestrel.Limits.MaxConcurrentConnections = PayLimits.MaxConnections;
        kestrel.Limits.DrainOversizedBodies();
        kestrel.Limits.MaxRequestHeadersTotalSize = PayLimits.MaxHeaderBytes;
        kestrel.Limits.MaxRequestHeaderCount = 64;
        kestrel.Limits.MaxRequestLineSize = 8 * 1024;
        kestrel.Limits.RequestHeadersTimeout = TimeSpan.FromSeconds(10);
        kestrel.Limits.KeepAliveTimeout = TimeSpan.FromSeconds(60);
    }

    private async Task ServeAsync(HttpContext context, Handlers handlers)
    {
        var connection = context.Connection;
        var isForwarded = connection.LocalPort == ForwardedEndpoint?.Port && ForwardedEndpoint.Address.Equals(connection.LocalIpAddress);
        using var lease = isForwarded ? _limiter.AttemptAcquireForwarded() : _limiter.AttemptAcquire(connection.RemoteIpAddress);
        if (!lease.IsAcquired)
        {
            context.Response.Headers.RetryAfter = "1";
            await WriteProblemAsync(
                context,
                HttpStatusCode.TooManyRequests,
                "Too many requests from your IP address, or the server is at capacity. Retry in one second."
            );
            return;
        }

        if (context.Request.Path.StartsWithSegments("/v1"))
        {
            if (await handlers.Model(context) is { } challenge)
            {
                await WriteResponseAsync(context, challenge, CancellationToken.None);
            }

            return;
        }

        if (!PayPath.TryParseToolName(context.Request.Path.Value, out var tool))
        {
            await WriteProblemAsync(context, HttpStatusCode.NotFound, "Not found. Tools are available at /pay/{toolId}, and models at /v1/chat/completions.");
            return;
        }

        if (!HttpMethods.IsPost(context.Request.Method) && !HttpMethods.IsGet(context.Request.Method))
        {
            context.Response.Headers.Allow = "GET, POST";
            await WriteProblemAsync(
                context,
                HttpStatusCode.MethodNotAllowed,
                "Method not allowed. POST the tool's parameters as JSON, or GET with the parameters in the query string."
            );
            return;
        }

        await ServeToolAsync(context, handlers, tool);
    }

    private static async Task ServeToolAsync(HttpContext context, Handlers handlers, string tool)
    {
        using var timeout = new TimedCancellation(PayLimits.RequestTimeout, RealTime.Clock, context.RequestAborted);
        try
        {
            var request = await ReadAsync(context, tool, timeout.Token);
            if (request is null)
            {
                return;
            }

            var response = await handlers.Tool(context, request, timeout.Token);
            if (response is null)
            {
                return;
            }

            using var inFlight = response.ResponseLease;
            if (response.Stream is not null)
            {
                timeout.Restart(PayLimits.StreamTimeout);
            }

            await WriteResponseAsync(context, response, timeout.Token);
        }
        catch (OperationCanceledException) when (!context.RequestAborted.IsCancellationRequested && !context.Response.HasStarted)
        {
            await WriteProblemAsync(
                context,
                HttpStatusCode.GatewayTimeout,
                "The request timed out, but the tool is still running. To get the result, resend the request with the same payment credential. "
                    + "You will not be charged again."
            );
        }
        catch (OperationCanceledException)
        {
            // The client disconnected. The paid call keeps running.
        }
    }

    private static async Task<SaleRequest?> ReadAsync(HttpContext context, string tool, CancellationToken cancellationToken)
    {
        var headers = context.Request.Headers;
        var (body, errorStatus) = await RequestBody.ReadAsync(context.Request, PayLimits.MaxRequestBytes, cancellationToken);
        if (body is null)
        {
            await WriteProblemAsync(context, errorStatus, $"The request body exceeds {PayLimits.MaxRequestBytes} bytes or was not received in time.");
            return null;
        }

        var isGet = HttpMethods.IsGet(context.Request.Method);
        if (!Utf8.IsValid(body.GetBuffer().AsSpan(0, (int)body.Length)) || !Utf8.IsValid(HttpUtility.UrlDecodeToBytes(context.Request.QueryString.Value)))
        {
            await WriteProblemAsync(context, HttpStatusCode.BadRequest, "The request body or query string is not valid UTF-8.");
            return null;
        }

        return new SaleRequest($"/pay/{tool}{context.Request.QueryString.Value}", body.GetBuffer().AsMemory(0, (int)body.Length), name => Values(headers[name]))
        {
            Tool = tool,
            QueryParameters = isGet ? [.. context.Request.Query.Select(p => KeyValuePair.Create(p.Key, Values(p.Value)))] : null,
        };
    }

    private static async Task WriteResponseAsync(HttpContext context, SaleResponse response, CancellationToken cancellationToken)
    {
        context.Response.StatusCode = response.Status;
        context.Response.ContentType = response.ContentType;
        if (response.Stream is null)
        {
            context.Response.ContentLength = response.Body.Length;
        }

        foreach (var (name, value) in response.Headers)
        {
            context.Response.Headers.Append(name, value);
        }

        if (response.Stream is not { } chunks)
        {
            await context.Response.Body.WriteAsync(response.Body, cancellationToken);
            return;
        }

        // Flush the headers immediately, because the first token may have to wait for a voucher.
        await context.Response.Body.FlushAsync(cancellationToken);
        await foreach (var chunk in chunks.WithCancellation(cancellationToken))
        {
            await context.Response.WriteAsync(chunk, cancellationToken);
            await context.Response.Body.FlushAsync(cancellationToken);
        }
    }

    internal static Task WriteProblemAsync(HttpContext context, HttpStatusCode status, string detail)
    {
        var problem = new JsonObject
        {
            ["type"] = "about:blank",
            ["title"] = status.ToString(),
            ["status"] = (int)status,
            ["detail"] = detail,
        };
        context.Response.StatusCode = (int)status;
        context.Response.ContentType = "application/problem+json";
        return context.Response.WriteAsync(problem.ToJsonString(JsonText.Plain));
    }

    internal static IReadOnlyList<string> Values(Microsoft.Extensions.Primitives.StringValues values) => [.. values.OfType<string>()];

    /// <summary>The handlers for tools and for models. Each returns the response to send, or null if it has already sent one.</summary>
    private sealed record Handlers(Func<HttpContext, SaleRequest, CancellationToken, Task<SaleResponse?>> Tool, Func<HttpContext, Task<SaleResponse?>> Model);
}

using System.Net;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;

namespace Hyperspace.Benchmarks.Distance;

/// <summary>The HTTP server behind the tools of <see cref="ToolCatalog"/>. The request path names a <see cref="CatalogToolKind"/>.</summary>
internal sealed class ToolServer(WebApplication application) : IAsyncDisposable
{
    /// <summary>The size of the result of a <see cref="CatalogToolKind.Large"/> tool.</summary>
    public const int LargeBytes = 4_000_000;

    private static readonly byte[] Small = "One entry matches.\n"u8.ToArray();
    private static readonly byte[] Large = Encoding.ASCII.GetBytes(new Random(1).GetString("abcdefghijklmnopqrstuvwxyz0123456789 ,", LargeBytes));

    public Uri Url => new(application.Urls.Single());

    /// <summary>Starts a server on a host's loopback address, or an HTTPS server on its public address if a certificate is given.</summary>
    public static async Task<ToolServer> StartAsync(LinkHost host, X509Certificate2? certificate, CancellationToken cancellationToken)
    {
        var builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
        builder
            .WebHost.UseKestrel(kestrel =>
            {
                if (certificate is null)
                {
                    kestrel.Listen(IPAddress.Loopback, 0);
                }
                else
                {
                    kestrel.Listen(host.Address, 0, listener => listener.UseHttps(certificate));
                }
            })
            .UseSockets(sockets =>
                sockets.CreateBoundListenSocket = endpoint =>
                {
                    var socket = host.CreateSocket();
                    socket.Bind(endpoint);
                    return socket;
                }
            );
        var application = builder.Build();
        application.Run(RespondAsync);
        await application.StartAsync(cancellationToken);
        return new ToolServer(application);
    }

    public ValueTask DisposeAsync() => application.DisposeAsync();

    private static async Task RespondAsync(HttpContext context)
    {
        var body = context.Request.Path == $"/{CatalogToolKind.Large}" ? Large : Small;
        context.Response.ContentType = "text/plain";
        context.Response.ContentLength = body.Length;
        await context.Response.Body.WriteAsync(body, context.RequestAborted);
    }
}

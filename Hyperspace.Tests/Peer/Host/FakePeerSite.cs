using System.Security.Cryptography;
using Hyperspace.Client;
using Microsoft.AspNetCore.Builder;

namespace Hyperspace.Tests.Host;

/// <summary>A web server that passes the clients' identity check for the token "token".</summary>
internal static class FakePeerSite
{
    public static Task<WebApplication> StartAsync(Action<WebApplication> map) =>
        LoopbackSite.StartAsync(app =>
        {
            app.MapGet(ListenerProof.Path, context =>
            {
                var address = $"127.0.0.1:{context.Connection.LocalPort}";
                context.Response.Headers[ListenerProof.Header] = ListenerProof.Compute(SHA256.HashData("token"u8), address, context.Request.Query["nonce"]!);
                return Task.CompletedTask;
            });
            map(app);
        });
}

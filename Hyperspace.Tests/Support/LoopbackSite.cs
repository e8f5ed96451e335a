using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Tests;

/// <summary>Starts web applications on a free loopback port, with logging disabled.</summary>
internal static class LoopbackSite
{
    /// <summary>
    /// Starts an application with the endpoints that <paramref name="map"/> registers. <see cref="WebApplication.Urls"/> contains its only address.
    /// </summary>
    public static async Task<WebApplication> StartAsync(Action<WebApplication> map, Action<IServiceCollection>? configureServices = null)
    {
        var builder = WebApplication.CreateSlimBuilder();
        builder.Logging.ClearProviders();
        builder.WebHost.UseUrls("http://127.0.0.1:0");
        configureServices?.Invoke(builder.Services);
        var site = builder.Build();
        map(site);
        await site.StartAsync();
        return site;
    }
}

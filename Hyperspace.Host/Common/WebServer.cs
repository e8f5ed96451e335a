using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace Hyperspace.Host.Common;

/// <summary>Setup that is shared by the program's web servers.</summary>
internal static class WebServer
{
    /// <summary>
    /// Creates a web application builder with configuration reload disabled. Reloading would start a file watcher that scans every folder below the working
    /// directory.
    /// </summary>
    public static WebApplicationBuilder CreateBuilder()
    {
        var builder = WebApplication.CreateSlimBuilder(new WebApplicationOptions { Args = ["--hostBuilder:reloadConfigOnChange=false"] });
        builder.Services.AddSingleton<IHostLifetime, NoOpHostLifetime>();
        return builder;
    }
}

using Microsoft.AspNetCore.Builder;

namespace Hyperspace.Host.Common;

/// <summary>What this program's web servers have in common.</summary>
internal static class WebServer
{
    /// <summary>Begins a server that does not watch its settings files: that would go through all folders below the working directory.</summary>
    public static WebApplicationBuilder CreateBuilder() =>
        WebApplication.CreateSlimBuilder(new WebApplicationOptions { Args = ["--hostBuilder:reloadConfigOnChange=false"] });
}

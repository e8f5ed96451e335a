using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Tools.Builtin;
using Hyperspace.Actors.Tools.Builtin.Review;
using Hyperspace.Actors.Tools.Runners;
using Microsoft.Extensions.DependencyInjection;

namespace Hyperspace.Actors.Tools;

/// <summary>Extension methods that add the built-in tools to a peer.</summary>
internal static class BuiltinExtensions
{
    /// <summary>Registers the built-in tools and their runner.</summary>
    public static IServiceCollection AddBuiltinTools(this IServiceCollection services, PeerOptions options) =>
        services
            .AddSingleton(new ToolFolders(options.LocalTools?.Folders ?? [], options.DataDirectory))
            .AddSingleton<DocumentIndexCache>()
            .AddSingleton<FetchPageTool>()
            .AddSingleton<IBuiltinTool, DocsSearchTool>()
            .AddSingleton<IBuiltinTool, DocsReadTool>()
            .AddAlias<IBuiltinTool, FetchPageTool>()
            .AddSingleton<IBuiltinTool>(s => new WebResearchTool(
                s.GetRequiredService<FetchPageTool>(),
                options.LocalTools?.Search,
                s.GetRequiredService<TimeProvider>(),
                options.SearchContact
            ))
            .AddSingleton<IBuiltinTool, CodeReviewTool>()
            .AddSingleton<IBuiltinTool, MemoryStorageTool>()
            .AddSingleton<BuiltinRunner>()
            .AddAlias<IToolRunner, BuiltinRunner>();
}

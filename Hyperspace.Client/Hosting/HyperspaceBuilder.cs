using Hyperspace.Client.Serving;
using Microsoft.Extensions.DependencyInjection;

namespace Hyperspace.Client.Hosting;

/// <summary>Adds the tools and workers that a host serves while it runs. Each call or task has its own scope of services.</summary>
public sealed class HyperspaceBuilder
{
    internal HyperspaceBuilder(IServiceCollection services) => Services = services;

    /// <summary>The host's services.</summary>
    public IServiceCollection Services { get; }

    /// <summary>Offers a function as a tool.</summary>
    /// <inheritdoc cref="HyperspaceClient.OfferAsync" path="/param"/>
    public HyperspaceBuilder AddTool(
        string name,
        string description,
        Delegate function,
        decimal? price = null,
        string? audience = null,
        int atOnce = 100,
        bool shareLessons = false
    )
    {
        Services.AddSingleton(provider =>
            FunctionHandler.ForTool(function, new(name, description, default, price, AtOnce: atOnce, Audience: audience, ShareLessons: shareLessons), provider)
        );
        return this;
    }

    /// <summary>Serves the tasks of one type.</summary>
    /// <inheritdoc cref="HyperspaceClient.ServeAsync" path="/param"/>
    public HyperspaceBuilder AddWorker(
        string taskType,
        Delegate handler,
        decimal? price = null,
        string? audience = null,
        int atOnce = 1,
        string description = "",
        bool shareLessons = false
    )
    {
        Services.AddSingleton(provider =>
            FunctionHandler.ForTasks(handler, new(taskType, description, price, AtOnce: atOnce, Audience: audience, ShareLessons: shareLessons), provider)
        );
        return this;
    }
}

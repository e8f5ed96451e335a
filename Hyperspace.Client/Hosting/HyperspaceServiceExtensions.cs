using Hyperspace.Client;
using Hyperspace.Client.Hosting;
using Hyperspace.Client.Transport;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Options;

#pragma warning disable IDE0130 // A host finds its registration methods in this namespace.
namespace Microsoft.Extensions.DependencyInjection;

#pragma warning restore IDE0130

/// <summary>Adds Hyperspace to a .NET host.</summary>
public static class HyperspaceServiceExtensions
{
    private const string SectionName = "Hyperspace";

    /// <summary>
    /// Registers one <see cref="HyperspaceClient"/>, with the options of the configuration section "Hyperspace", and the health check "hyperspace". The host
    /// starts even if its peer is down. When it stops, the running work of its tools and workers finishes first.
    /// </summary>
    /// <param name="services">The host's services.</param>
    /// <param name="configure">Changes the options after they were read from the configuration.</param>
    public static HyperspaceBuilder AddHyperspace(this IServiceCollection services, Action<HyperspaceClientOptions>? configure = null)
    {
        if (!services.Any(service => service.ServiceType == typeof(HostedOffers)))
        {
            services
                .AddOptions<HyperspaceClientOptions>()
                .Configure<IServiceProvider>((options, provider) => Bind(options, provider.GetService<IConfiguration>()));
            services.TryAddSingleton(provider => new HyperspaceClient(provider.GetRequiredService<IOptions<HyperspaceClientOptions>>().Value, provider));
            services.TryAddSingleton<IHyperspaceApi>(provider => provider.GetRequiredService<HyperspaceClient>());
            services.TryAddSingleton<IHyperspaceFiles>(provider => provider.GetRequiredService<HyperspaceClient>());
            services.AddSingleton<HostedOffers>();
            services.AddHostedService(provider => provider.GetRequiredService<HostedOffers>());
            services.AddHealthChecks().AddCheck<HostedOffers>("hyperspace", tags: ["ready"]);
        }

        return new(configure is null ? services : services.Configure(configure));
    }

    private static void Bind(HyperspaceClientOptions options, IConfiguration? configuration)
    {
        options.ConnectTimeout ??= ClientConnection.DefaultConnectTimeout;
        configuration?.GetSection(SectionName).Bind(options, binder => binder.ErrorOnUnknownConfiguration = true);
    }
}

using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Identity;
using Hyperspace.Contracts.Inference;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Actors.Inference.Checks;

/// <summary>Extension methods that add spot checks to a peer.</summary>
internal static class CheckExtensions
{
    /// <summary>Adds the <see cref="ModelChecker"/>, and <typeparamref name="T"/> as the <see cref="IInference"/>, with background checks if enabled.</summary>
    public static IServiceCollection AddCheckedInference<T>(this IServiceCollection services)
        where T : IInference =>
        services
            .AddSingleton(s => new ModelChecker(
                s.GetRequiredService<T>(),
                result => s.GetRequiredService<IReadOnlyActorRegistry>().Get<ActorKeys.Reputation>().Tell(result),
                Random.Shared,
                s.GetRequiredService<TimeProvider>()
            ))
            .AddSingleton<IInference>(s =>
                s.GetRequiredService<PeerOptions>().Models.CheckRate is > 0 and var rate
                    ? new SpotCheckedInference(
                        s.GetRequiredService<T>(),
                        s.GetRequiredService<ModelChecker>(),
                        rate,
                        s.GetRequiredService<PeerIdentity>().PeerId.ToString(),
                        Random.Shared,
                        s.GetRequiredService<TimeProvider>(),
                        s.GetRequiredService<ILogger<SpotCheckedInference>>()
                    )
                    : s.GetRequiredService<T>()
            );
}

using Akka.Hosting;
using Hyperspace.Actors.Cluster.Sharding;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Persistence.Journal;
using Microsoft.Extensions.DependencyInjection;

namespace Hyperspace.Actors.Inference.Keys;

/// <summary>Extension methods that add inference keys to a peer.</summary>
internal static class KeysExtensions
{
    /// <summary>Registers the <see cref="InferenceKeys"/> and <see cref="IKeyBudgets"/> services.</summary>
    public static IServiceCollection AddInferenceKeys(this IServiceCollection services) =>
        services.AddSingleton<InferenceKeys>().AddSingleton<IKeyBudgets>(s => s.GetRequiredService<InferenceKeys>());

    /// <summary>Starts the actor that persists the keys. The peer's start does not wait for its recovery.</summary>
    public static AkkaConfigurationBuilder WithInferenceKeys(this AkkaConfigurationBuilder builder) =>
        builder
            .WithJournalFormat("hyperspace-inference-keys", SerializerIds.InferenceKeys, KeysJournal.Format)
            .WithLocalSingleton<KeysActor>(KeysActor.Id, (_, _, resolver) =>
            {
                var keys = resolver.GetService<InferenceKeys>();
                return Supervision.RestartAfterStop(ActorProps.Create(() => new KeysActor(keys.Publish)), "keys", KeysActor.JournalFailed);
            });
}

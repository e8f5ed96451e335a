using Akka.Hosting;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Persistence.Journal;

namespace Hyperspace.Actors.Guard.Tokens;

/// <summary>Extension methods that add scoped tokens to a peer.</summary>
internal static class TokensExtensions
{
    /// <summary>Starts the actor that persists the tokens. The peer's start does not wait for its recovery.</summary>
    public static AkkaConfigurationBuilder WithScopedTokens(this AkkaConfigurationBuilder builder, Predicate<string> mayClaim, ulong dailyLimitMicro) =>
        builder
            .WithJournalFormat("hyperspace-inference-keys", SerializerIds.ScopedTokens, TokensJournal.Format)
            .WithLocalSingleton<ActorKeys.Tokens>(Component.Api, TokensActor.Id, (system, _, resolver) =>
            {
                var tokens = resolver.GetService<ScopedTokens>();
                return Supervision.RestartAfterStop(
                    system,
                    ActorProps.Create(() => new TokensActor(tokens.Publish, mayClaim, dailyLimitMicro)),
                    "tokens",
                    TokensActor.JournalFailed
                );
            });
}

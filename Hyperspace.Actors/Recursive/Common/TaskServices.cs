using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts;
using Hyperspace.Contracts.State;

namespace Hyperspace.Actors.Recursive.Common;

/// <summary>The peer services that tasks depend on.</summary>
internal sealed record TaskServices(IReadOnlyActorRegistry Registry, IPeerDirectory Directory, TimeProvider Time, OutcomeLog Outcomes)
{
    private static readonly TimeSpan SessionAskTimeout = TimeSpan.FromSeconds(20);

    /// <summary>Sends a request to a registered actor and returns its reply. A timeout is returned as a refusal.</summary>
    public async Task<Reply<TReply>> AskAsync<TKey, TReply>(object message, TimeSpan timeout)
        where TReply : class
    {
        if (!Registry.TryGet<TKey>(out var actor))
        {
            return new Refusal(ErrorCodes.Internal, $"The {typeof(TKey).Name} component is not running on this peer.");
        }

        try
        {
            return await actor.AskEntityAsync<TReply>(message, timeout).ConfigureAwait(false);
        }
        catch (AskTimeoutException)
        {
            return new Refusal(ErrorCodes.Timeout, $"The {message.GetType().Name} request timed out after {timeout.TotalSeconds:0} seconds.");
        }
    }

    /// <summary>Sends a request to a session and returns its reply.</summary>
    public Task<Reply<TReply>> AskSessionAsync<TReply>(ISessionMessage message)
        where TReply : class => AskAsync<ActorKeys.Sessions, TReply>(message, SessionAskTimeout);
}

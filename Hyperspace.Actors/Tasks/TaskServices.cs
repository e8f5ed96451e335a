using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Cluster.Sharding;
using Hyperspace.Actors.Engine;
using Hyperspace.Contracts;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tasks;

namespace Hyperspace.Actors.Tasks;

/// <summary>What tasks need of the peer around them.</summary>
internal sealed record TaskServices(IReadOnlyActorRegistry Registry, TimeProvider Time)
{
    private static readonly TimeSpan SessionTimeout = TimeSpan.FromSeconds(20);

    /// <summary>Asks another part of this peer; no answer in time is a refusal too.</summary>
    public async Task<object> AskAsync<TKey>(object message, TimeSpan timeout)
    {
        if (!Registry.TryGet<TKey>(out var actor))
        {
            return new Refusal(ErrorCodes.Internal, $"This peer runs without {typeof(TKey).Name}.");
        }

        try
        {
            return await actor.AskEntityAsync(message, timeout).ConfigureAwait(false);
        }
        catch (AskTimeoutException)
        {
            return new Refusal(ErrorCodes.Timeout, $"{message.GetType().Name} was not answered within {timeout.TotalSeconds:0} seconds.");
        }
    }

    /// <summary>Asks a session.</summary>
    public Task<object> AskSessionAsync(ISessionMessage message) => AskAsync<ActorKeys.Sessions>(message, SessionTimeout);

    /// <summary>The session that has a task's budget.</summary>
    public static SessionId SessionOf(TaskId task) => new($"ses_{task}");
}

using Akka.Actor;
using Hyperspace.Actors.Engine;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.State;

namespace Hyperspace.Actors.Cluster.Sharding;

/// <summary>Extension methods that send requests to sessions and channels, which may run in another process.</summary>
public static class EntityAskExtensions
{
    /// <summary>
    /// Sends a command to a local actor or region and waits for the reply. In a cluster, an idempotent command is resent each time a member is removed. For
    /// other commands to a payer channel, the channel is pinned to its process until it replies.
    /// </summary>
    /// <exception cref="AskTimeoutException">No reply arrived within the timeout.</exception>
    public static Task<object> AskEntityAsync(this IActorRef actor, object command, TimeSpan timeout, CancellationToken cancellationToken = default) =>
        (actor is ActorRefWithCell local ? PeerCluster.For(local.Underlying.System) : null) switch
        {
            { } cluster when IsIdempotent(command) => AskWithRetryAsync(cluster, actor, command, timeout, cancellationToken),
            { } cluster when command is IPayerChannelMessage paying and not MeteringCommands.Raise => AskPinnedAsync(
                cluster,
                actor,
                paying,
                timeout,
                cancellationToken
            ),
            _ => actor.Ask<object>(command, timeout, cancellationToken),
        };

    private static bool IsIdempotent(object command) =>
        command
            is ISessionMessage
                or PayeeChannelCommands.Get
                or PayerChannelCommands.Get
                or PayerChannelCommands.GetHistory
                or PayerChannelCommands.Pay
                or PayerChannelCommands.GetVoucher
                or PayerChannelCommands.ReportOutcome
                or PayerChannelCommands.Resolve
                or PayerChannelCommands.ApplyRefund
                or MeteringCommands.EndStream;

    private static async Task<object> AskPinnedAsync(
        PeerCluster cluster,
        IActorRef region,
        IPayerChannelMessage command,
        TimeSpan timeout,
        CancellationToken cancellationToken
    )
    {
        using var pin = await cluster.GetShardUsage<ActorKeys.PayerChannels>().PinAsync(command.ChannelKey.ToString(), cancellationToken).ConfigureAwait(false);
        return await region.Ask<object>(command, timeout, cancellationToken).ConfigureAwait(false);
    }

    private static async Task<object> AskWithRetryAsync(
        PeerCluster cluster,
        IActorRef region,
        object command,
        TimeSpan timeout,
        CancellationToken cancellationToken
    )
    {
        var (removal, replyTo) = (cluster.NextRemoval, (IActorRef?)null);
        var reply = region.Ask<object>(CaptureReplyTo, timeout, cancellationToken);
        while (await Task.WhenAny(reply, removal).ConfigureAwait(false) != reply)
        {
            removal = cluster.NextRemoval;
            region.Tell(command, replyTo);
        }

        return await reply.ConfigureAwait(false);

        object CaptureReplyTo(IActorRef caller)
        {
            replyTo = caller;
            return command;
        }
    }
}

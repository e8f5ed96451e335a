using Akka.Actor;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.State;

namespace Hyperspace.Actors.Runtime.Cluster.Sharding;

/// <summary>Extension methods that send requests to sessions and channels, which may run in another process.</summary>
public static class EntityAskExtensions
{
    /// <summary>
    /// Sends a command to a local actor or shard region and waits for the reply. In a cluster, the command may be lost when a follower is removed. An
    /// idempotent command is therefore resent after each removal, but other commands are not.
    /// </summary>
    /// <typeparam name="T">The type of a successful reply. A reply of another type is returned as an INTERNAL refusal.</typeparam>
    /// <param name="actor">The actor or region.</param>
    /// <param name="command">The command to send.</param>
    /// <param name="timeout">The maximum time to wait for the reply.</param>
    /// <param name="onTimeout">Creates the refusal to return on timeout, from the command and the timeout.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <exception cref="AskTimeoutException">No reply arrived within the timeout, and <paramref name="onTimeout"/> is null.</exception>
    public static async Task<Reply<T>> AskEntityAsync<T>(
        this IActorRef actor,
        object command,
        TimeSpan timeout,
        Func<object, TimeSpan, Refusal>? onTimeout = null,
        CancellationToken cancellationToken = default
    )
        where T : class
    {
        var cluster = actor is ActorRefWithCell local ? PeerCluster.For(local.Underlying.System) : null;
        try
        {
            if (cluster is not null && IsIdempotent(command))
            {
                return await AskWithRetryAsync<T>(cluster, actor, command, timeout, cancellationToken).ConfigureAwait(false);
            }

            return Reply<T>.FromMessageOrRefuse(await actor.AskAsync<object>(command, timeout, cancellationToken).ConfigureAwait(false));
        }
        catch (AskTimeoutException) when (onTimeout is not null)
        {
            return onTimeout(command, timeout);
        }
    }

    private static bool IsIdempotent(object command) =>
        command
            is ISessionMessage
                or PayeeChannelCommands.Get
                or PayeeChannelCommands.Open
                or PayeeChannelCommands.Accept
                or PayeeChannelCommands.Delivered
                or PayeeChannelCommands.Refund
                or PayeeChannelCommands.Resolve
                or PayerChannelCommands.Get
                or PayerChannelCommands.GetHistory
                or PayerChannelCommands.Pay
                or PayerChannelCommands.GetVoucher
                or PayerChannelCommands.ReportOutcome
                or PayerChannelCommands.Resolve
                or PayerChannelCommands.Abandon
                or PayerChannelCommands.ApplyRefund
                or MeteringCommands.AbandonStream
                or MeteringCommands.EndStream;

    private static async Task<Reply<T>> AskWithRetryAsync<T>(
        PeerCluster cluster,
        IActorRef region,
        object command,
        TimeSpan timeout,
        CancellationToken cancellationToken
    )
        where T : class
    {
        var removal = cluster.NextRemoval;
        IActorRef? replyTo = null;
        var reply = region.AskAsync<object>(CaptureReplyTo, timeout, cancellationToken);
        while (await Task.WhenAny(reply, removal).ConfigureAwait(false) != reply)
        {
            removal = cluster.NextRemoval;
            region.Tell(command, replyTo);
        }

        return Reply<T>.FromMessageOrRefuse(await reply.ConfigureAwait(false));

        object CaptureReplyTo(IActorRef caller)
        {
            replyTo = caller;
            return command;
        }
    }
}

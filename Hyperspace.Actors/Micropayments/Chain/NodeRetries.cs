using Hyperspace.Actors.Runtime.Models;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Micropayments.Chain;

/// <summary>Repeats requests to a chain's node. That is always safe, because a request either reads, or sends the same signed transaction again.</summary>
internal static class NodeRetries
{
    private static readonly TimeSpan FirstCatchUpDelay = TimeSpan.FromMilliseconds(75);

    /// <summary>Repeats a request while the node is busy. Throws the last <see cref="NodeBusyException"/> if the next wait would end too late.</summary>
    public static Task<T> WhileBusyAsync<T>(Func<Task<T>> send, TimeSpan maxWait, CancellationToken cancellationToken) =>
        RunAsync(send, e => e is NodeBusyException, maxWait, cancellationToken);

    /// <summary>
    /// Repeats a read of a known block while it fails. The servers behind one URL differ in the blocks that they have, and in their words for a missing one.
    /// </summary>
    public static Task<T> WhileBehindAsync<T>(Func<Task<T>> read, CancellationToken cancellationToken) =>
        RunAsync(read, e => e is NodeBehindException or EvmRpcException { IsRevert: false }, ChainLimits.MaxLag, cancellationToken);

    /// <summary>Waits for a share of the time that a lagging server may need to catch up.</summary>
    public static Task LetCatchUpAsync(double share) => Task.Delay(ChainLimits.MaxLag * share, RealTime.Clock);

    private static async Task<T> RunAsync<T>(Func<Task<T>> send, Predicate<IOException> isTransient, TimeSpan maxWait, CancellationToken cancellationToken)
    {
        IOException? last = null;
        var catchUp = FirstCatchUpDelay;
        try
        {
            return await new ModelRetries(Timeout.InfiniteTimeSpan, maxWait, RealTime.Clock).RunAsync(_ => AttemptAsync(), cancellationToken);
        }
        catch (ProviderException)
        {
            throw last!;
        }

        async Task<T> AttemptAsync()
        {
            try
            {
                return await send();
            }
            catch (IOException e) when (isTransient(e))
            {
                last = e;
                var wait = e is NodeBusyException busy ? busy.RetryAfter : catchUp;
                catchUp = ExponentialBackoff.GetNext(catchUp, maxWait);
                throw new ProviderException(new(FaultKind.Busy, 0, e.Message) { RetryAfter = wait });
            }
        }
    }
}

/// <summary>The exception that is thrown when a node declines requests for now.</summary>
/// <param name="message">The cause and the remedy, without any part of the node's URL.</param>
/// <param name="retryAfter">The time for which the node asks this peer to wait, or null.</param>
internal sealed class NodeBusyException(string message, TimeSpan? retryAfter) : IOException(message)
{
    public TimeSpan? RetryAfter => retryAfter;
}

/// <summary>The exception that is thrown when a node lacks a block that exists.</summary>
internal sealed class NodeBehindException(string message) : IOException(message);

namespace Hyperspace.Libp2p.Switch;

/// <summary>
/// Races several attempts with staggered starts, based on Happy Eyeballs (RFC 8305). The next attempt starts when an attempt fails or the stagger delay
/// elapses. The first success cancels the remaining attempts.
/// </summary>
internal static class StaggeredRace
{
    /// <summary>Runs the attempts and returns the first successful result.</summary>
    /// <param name="attempts">The attempts, in order. Each must finish promptly after its token is canceled.</param>
    /// <param name="stagger">The delay before the next attempt starts.</param>
    /// <param name="time">The time provider.</param>
    /// <param name="discard">Disposes the result of an attempt that succeeds after the race was won.</param>
    /// <param name="cancellationToken">Cancels all attempts.</param>
    /// <exception cref="IOException">All attempts failed. The message includes each attempt's error.</exception>
    public static async Task<T> RunAsync<T>(
        IReadOnlyList<Func<CancellationToken, Task<T>>> attempts,
        TimeSpan stagger,
        TimeProvider time,
        Action<T> discard,
        CancellationToken cancellationToken
    )
    {
        using var raceCancellation = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var running = new List<Task<T>>();
        var failures = new List<string>();
        var next = 0;
        try
        {
            while (true)
            {
                if (next < attempts.Count)
                {
                    running.Add(attempts[next++](raceCancellation.Token));
                }
                else if (running.Count == 0)
                {
                    throw new IOException(string.Join("; ", failures));
                }

                while (running.Count > 0)
                {
                    var first = Task.WhenAny(running);
                    if (next < attempts.Count)
                    {
                        using var staggerCancellation = new CancellationTokenSource();
                        var staggerDelay = Task.Delay(stagger, time, staggerCancellation.Token);
                        var due = await Task.WhenAny(first, staggerDelay).ConfigureAwait(false) == staggerDelay;
                        await staggerCancellation.CancelAsync().ConfigureAwait(false);
                        if (due)
                        {
                            break;
                        }
                    }

                    var ended = await first.ConfigureAwait(false);
                    running.Remove(ended);
                    try
                    {
                        return await ended.ConfigureAwait(false);
                    }
                    catch (IOException e)
                    {
                        failures.Add(e.Message);
                        if (next < attempts.Count)
                        {
                            break;
                        }
                    }
                }
            }
        }
        finally
        {
            await raceCancellation.CancelAsync().ConfigureAwait(false);
            foreach (var loser in running)
            {
                _ = DiscardAsync(loser, discard);
            }
        }
    }

    private static async Task DiscardAsync<T>(Task<T> loser, Action<T> discard)
    {
        await ((Task)loser).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (loser.IsCompletedSuccessfully)
        {
            discard(await loser.ConfigureAwait(false));
        }
    }
}

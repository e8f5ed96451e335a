using Hyperspace.Client.Api;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Client.Transport;

/// <summary>A task or a tool call that ends if its request is interrupted. Exactly one of the first four members is set.</summary>
/// <param name="TaskKey">The generated idempotency key of a task.</param>
/// <param name="TaskId">The ID of a task.</param>
/// <param name="ResumedId">The ID of the task that a new task resumes.</param>
/// <param name="Call">A tool call with a generated key.</param>
/// <param name="IsInHandler">Whether a worker's handler waits. Ctrl-C lets a worker finish its tasks, or pass them to another.</param>
internal sealed record Interruptible(
    string? TaskKey = null,
    string? TaskId = null,
    string? ResumedId = null,
    AbortedCall? Call = null,
    bool IsInHandler = false
);

/// <summary>The work for which a client waits, and which it cancels after a cancellation or Ctrl-C. This type is thread-safe.</summary>
/// <param name="send">Sends a request to the peer.</param>
/// <param name="log">Receives a warning if the peer does not confirm a cancellation.</param>
internal sealed class AwaitedWork(Func<IRequest, CancellationToken, Task> send, ILogger log)
{
    private static readonly TimeSpan AbortTimeout = TimeSpan.FromSeconds(2);

    private readonly LinkedList<Wait> _waits = [];

    /// <summary>Runs a request. If its token is canceled, cancels its task together with the others of that token.</summary>
    public async Task<T> RunAsync<T>(Interruptible? work, Func<Task<T>> request, CancellationToken cancellationToken)
    {
        if (work is null)
        {
            return await request().ConfigureAwait(false);
        }

        await InterruptSignal.Resumed.ConfigureAwait(false);
        cancellationToken.ThrowIfCancellationRequested();
        var wait = new LinkedListNode<Wait>(new(work, cancellationToken));
        lock (_waits)
        {
            _waits.AddLast(wait);
        }

        InterruptSignal.Add(this);
        try
        {
            return await request().ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested && work.Call is null)
        {
            _ = AbortAsync(other => other.Token.IsCancellationRequested && other.Work.Call is null);
            await wait.Value.Abortion!.ConfigureAwait(false);
            throw;
        }
        finally
        {
            lock (_waits)
            {
                _waits.Remove(wait);
            }

            InterruptSignal.Remove(this);
            await InterruptSignal.Resumed.ConfigureAwait(false);
        }
    }

    /// <summary>Notes the work for which the program waits at Ctrl-C.</summary>
    public void MarkInterrupted()
    {
        lock (_waits)
        {
            _waits.ToList().ForEach(wait => wait.IsInterrupted = !wait.Work.IsInHandler);
        }
    }

    /// <summary>Cancels the noted work. It never fails.</summary>
    public Task AbortInterruptedAsync() => AbortAsync(wait => wait.IsInterrupted);

    private Task AbortAsync(Func<Wait, bool> isAborted)
    {
        lock (_waits)
        {
            var aborted = _waits.Where(isAborted).ToList();
            var unsent = aborted.FindAll(wait => wait.Abortion is null);
            var abortion = unsent.Count == 0 ? null : Task.Run(() => SendAsync(unsent.ConvertAll(wait => wait.Work)));
            unsent.ForEach(wait => wait.Abortion = abortion);
            return Task.WhenAll(aborted.Select(wait => wait.Abortion!).Distinct());
        }
    }

    private async Task SendAsync(List<Interruptible> work)
    {
        var request = new RecursiveAbort(
            [.. work.Select(item => item.TaskKey).OfType<string>()],
            [.. work.Select(item => item.TaskId).OfType<string>()],
            [.. work.Select(item => item.ResumedId).OfType<string>()],
            [.. work.Select(item => item.Call).OfType<AbortedCall>()]
        );
        using var timeout = new CancellationTokenSource(AbortTimeout, ClientConnection.Clock);
        try
        {
            await send(request, timeout.Token).ConfigureAwait(false);
        }
        catch (Exception e) when (e is HyperspaceException or OperationCanceledException or ObjectDisposedException)
        {
            log.AbortUnconfirmed(e.Message);
        }
    }

    private sealed class Wait(Interruptible work, CancellationToken token)
    {
        public Interruptible Work => work;

        public CancellationToken Token => token;

        public bool IsInterrupted { get; set; }

        public Task? Abortion { get; set; }
    }
}

using Hyperspace.Contracts.Money;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>
/// The limit on how much of a payment channel's balance one stream may spend. The limit is needed because other requests share that balance. The payer sends
/// the limit with each voucher. This type is thread-safe.
/// </summary>
/// <param name="limit">The allowance that the first voucher grants.</param>
internal sealed class StreamAllowance(Amount limit)
{
    private readonly Lock _gate = new();
    private TaskCompletionSource _raised = NewSignal();

    /// <summary>The maximum total cost of the stream.</summary>
    public Amount Limit { get; private set; } = limit;

    /// <summary>Raises the spending limit. A lower value is ignored.</summary>
    public void Raise(Amount limit)
    {
        TaskCompletionSource raised;
        lock (_gate)
        {
            if (limit <= Limit)
            {
                return;
            }

            Limit = limit;
            (raised, _raised) = (_raised, NewSignal());
        }

        raised.SetResult();
    }

    /// <summary>Waits until the payer has raised the stream's spending limit to at least the specified amount. Returns false on timeout.</summary>
    public async Task<bool> WaitAsync(Amount limit, TimeSpan timeout, TimeProvider time, CancellationToken cancellationToken)
    {
        var deadline = Task.Delay(timeout, time, cancellationToken);
        while (true)
        {
            Task raised;
            lock (_gate)
            {
                if (Limit >= limit)
                {
                    return true;
                }

                raised = _raised.Task;
            }

            if (await Task.WhenAny(raised, deadline).ConfigureAwait(false) == deadline)
            {
                await deadline.ConfigureAwait(false);
                return false;
            }
        }
    }

    private static TaskCompletionSource NewSignal() => new(TaskCreationOptions.RunContinuationsAsynchronously);
}

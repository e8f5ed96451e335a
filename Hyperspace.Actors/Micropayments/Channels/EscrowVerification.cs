using Hyperspace.Contracts;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>Caches the check of an escrow's contracts. Concurrent callers share one check. This type is thread-safe.</summary>
/// <param name="check">Returns the reason why the escrow is unusable, or null. Throws <see cref="IOException"/> if the chain cannot be queried.</param>
/// <param name="time">The time provider.</param>
internal sealed class EscrowVerification(Func<CancellationToken, Task<string?>> check, TimeProvider time)
{
    // A missing contract can be deployed later.
    private static readonly TimeSpan MismatchLifetime = TimeSpan.FromSeconds(30);

    private readonly Lock _gate = new();
    private Task<Refusal?>? _result;
    private long _startedAt;

    /// <summary>Returns the verification result, as documented for <see cref="IEscrow.VerifyAsync"/>.</summary>
    public async Task<Refusal?> GetAsync(CancellationToken cancellationToken)
    {
        try
        {
            return await Start().WaitAsync(cancellationToken).ConfigureAwait(false);
        }
        catch (OperationCanceledException)
        {
            return Unreachable("The request timed out.");
        }
    }

    /// <summary>Returns null if the escrow is verified. Otherwise returns a failed or pending result for the deposit.</summary>
    public async Task<EscrowResult?> RefuseDepositAsync() =>
        await GetAsync(CancellationToken.None).ConfigureAwait(false) switch
        {
            null => null,
            { Code: ErrorCodes.ChannelRefused } mismatch => EscrowResult.Failed($"{mismatch.Message} Nothing was deposited."),
            var unknown => EscrowResult.Pending($"The deposit is waiting for the chain. {unknown.Message}"),
        };

    private Task<Refusal?> Start()
    {
        lock (_gate)
        {
            if (_result is null || (_result.IsCompleted && IsExpired(_result)))
            {
                _result = Task.Run(CheckAsync);
                _startedAt = time.GetTimestamp();
            }

            return _result;
        }
    }

    private bool IsExpired(Task<Refusal?> completed)
    {
        if (!completed.IsCompletedSuccessfully)
        {
            return true;
        }

        return completed.Result switch
        {
            null => false,
            { Code: ErrorCodes.ChannelRefused } => time.GetElapsedTime(_startedAt) > MismatchLifetime,
            _ => true,
        };
    }

    private async Task<Refusal?> CheckAsync()
    {
        try
        {
            var mismatch = await check(CancellationToken.None).ConfigureAwait(false);
            return mismatch is null ? null : new Refusal(ErrorCodes.ChannelRefused, mismatch);
        }
        catch (IOException e)
        {
            return Unreachable(e.Message);
        }
    }

    private static Refusal Unreachable(string reason) => new(ErrorCodes.PeerUnreachable, $"Could not check the escrow contract. {reason}");
}

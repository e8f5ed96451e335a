namespace Hyperspace.Host.Endpoints.AgentProtocol;

/// <summary>Serializes asynchronous operations that have the same key, using a fixed number of locks.</summary>
internal sealed class StripedLock
{
    private const int StripeCount = 64;
    private readonly SemaphoreSlim[] _stripes = [.. Enumerable.Range(0, StripeCount).Select(_ => new SemaphoreSlim(1))];

    /// <summary>Runs an operation after the earlier operations with the same key have ended.</summary>
    public async Task<T> RunAsync<T>(string key, Func<Task<T>> operation, CancellationToken cancellationToken)
    {
        var stripe = _stripes[(uint)key.GetHashCode(StringComparison.Ordinal) % StripeCount];
        await stripe.WaitAsync(cancellationToken);
        try
        {
            return await operation();
        }
        finally
        {
            stripe.Release();
        }
    }
}

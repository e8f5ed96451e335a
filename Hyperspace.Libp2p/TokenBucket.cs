namespace Hyperspace.Libp2p;

/// <summary>A token bucket that starts full. A clock that moves backward neither adds tokens nor delays them. This type is not thread-safe.</summary>
/// <param name="capacity">The maximum number of tokens.</param>
/// <param name="refillTime">The time in which an empty bucket becomes full.</param>
public sealed class TokenBucket(double capacity, TimeSpan refillTime)
{
    private double _spent;
    private DateTimeOffset _updatedAt;

    /// <summary>Returns the share of the capacity that is spent: 0 if the bucket is full, and above 1 if it is overdrawn.</summary>
    public double GetUsage(DateTimeOffset now) => Refill(now) / capacity;

    /// <summary>Returns whether the bucket holds an amount.</summary>
    public bool Covers(double amount, DateTimeOffset now) => Refill(now) + amount <= capacity;

    /// <summary>Takes an amount, even if that overdraws the bucket. A negative amount is a refund.</summary>
    public void Spend(double amount, DateTimeOffset now)
    {
        _spent = Math.Max(0, Refill(now) + amount);
        _updatedAt = now;
    }

    /// <summary>Takes an amount if the bucket holds it, and returns whether it did.</summary>
    public bool TryTake(DateTimeOffset now, double amount = 1)
    {
        var isCovered = Covers(amount, now);
        if (isCovered)
        {
            Spend(amount, now);
        }

        return isCovered;
    }

    private double Refill(DateTimeOffset now)
    {
        if (now < _updatedAt)
        {
            _updatedAt = now;
        }

        return Math.Max(0, _spent - ((now - _updatedAt).Ticks * capacity / refillTime.Ticks));
    }
}

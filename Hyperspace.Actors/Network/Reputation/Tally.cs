namespace Hyperspace.Actors.Network.Reputation;

/// <summary>The counts of positive and negative outcomes. Counts can be fractional because they decay over time.</summary>
internal readonly record struct Tally(double For, double Against)
{
    /// <summary>Creates a tally with a single outcome.</summary>
    public static Tally FromOutcome(bool good) => good ? new Tally(1, 0) : new Tally(0, 1);

    /// <summary>The total number of outcomes.</summary>
    public double Count => For + Against;

    /// <summary>
    /// Returns the lower bound of the Wilson score interval for the share of positive outcomes, at <paramref name="z"/> standard deviations. Returns 0 for an
    /// empty tally.
    /// </summary>
    public double LowerBound(double z) => Count > 0 ? Math.Max(0, Center(z) - HalfWidth(z)) : 0;

    /// <summary>Returns the upper bound of the Wilson score interval for the share of positive outcomes. Returns 1 for an empty tally.</summary>
    public double UpperBound(double z) => Count > 0 ? Math.Min(1, Center(z) + HalfWidth(z)) : 1;

    /// <summary>Adds two tallies.</summary>
    public static Tally operator +(Tally left, Tally right) => new(left.For + right.For, left.Against + right.Against);

    /// <summary>Multiplies both counts by <paramref name="factor"/>.</summary>
    public static Tally operator *(Tally tally, double factor) => new(tally.For * factor, tally.Against * factor);

    /// <summary>Scales the tally down to at most <paramref name="count"/> outcomes, preserving the share of positive outcomes.</summary>
    public Tally CappedAt(double count) => Count > count ? this * (count / Count) : this;

    /// <summary>Turns up to <paramref name="count"/> positive outcomes into negative ones, or the reverse if the count is negative.</summary>
    public Tally Overturn(double count)
    {
        var moved = Math.Max(-Against, Math.Min(count, For));
        return new(For - moved, Against + moved);
    }

    private double Center(double z) => ((For / Count) + (z * z / (2 * Count))) / (1 + (z * z / Count));

    private double HalfWidth(double z)
    {
        var rate = For / Count;
        return z / (1 + (z * z / Count)) * Math.Sqrt((rate * (1 - rate) / Count) + (z * z / (4 * Count * Count)));
    }
}

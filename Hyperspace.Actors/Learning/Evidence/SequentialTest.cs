namespace Hyperspace.Actors.Learning.Evidence;

/// <summary>A number of trials, and the sum of their rewards, each from 0 to 1.</summary>
public readonly record struct Sample(long Trials, double Successes)
{
    /// <summary>The mean reward, or 0 without trials.</summary>
    public double Rate => Trials == 0 ? 0 : Successes / Trials;

    /// <summary>Adds up samples.</summary>
    public static Sample Sum(IEnumerable<Sample> samples) =>
        samples.Aggregate(default(Sample), (sum, sample) => new(sum.Trials + sample.Trials, sum.Successes + sample.Successes));
}

/// <summary>
/// Compares the mean rewards of two groups with a mixture sequential probability ratio test (Johari et al., arXiv:1512.04922). Unlike an ordinary test, it
/// keeps its error rate when it is repeated after every trial.
/// </summary>
/// <param name="Treated">The mean reward of the treated group.</param>
/// <param name="Control">The mean reward of the control group.</param>
/// <param name="Variance">The variance of their difference.</param>
public sealed record SequentialTest(double Treated, double Control, double Variance)
{
    /// <summary>The number of trials that each group needs before the normal approximation holds.</summary>
    public const int MinTrials = 10;

    // The test is most sensitive to differences of about 20 points.
    private const double PriorVariance = 0.2 * 0.2;

    /// <summary>The treated group's rate minus the control group's.</summary>
    public double Difference => Treated - Control;

    /// <summary>Compares groups within each stratum, and combines the results. Returns null if the groups are too small.</summary>
    public static SequentialTest? Compare(params IEnumerable<(Sample Treated, Sample Control)> strata)
    {
        var usable = strata.Where(stratum => Math.Min(stratum.Treated.Trials, stratum.Control.Trials) >= MinTrials).ToList();
        if (usable.Count == 0)
        {
            return null;
        }

        // Mantel-Haenszel weights.
        var weights = usable.ConvertAll(stratum => 1 / ((1.0 / stratum.Treated.Trials) + (1.0 / stratum.Control.Trials)));
        var weighted = usable.Zip(weights, (stratum, weight) => (stratum.Treated, stratum.Control, Weight: weight / weights.Sum())).ToList();
        return new(
            weighted.Sum(stratum => stratum.Weight * stratum.Treated.Rate),
            weighted.Sum(stratum => stratum.Weight * stratum.Control.Rate),
            weighted.Sum(stratum => stratum.Weight * stratum.Weight * GetVariance(stratum.Treated, stratum.Control))
        );
    }

    /// <summary>Returns the radius of an interval that holds the true difference at all times, except with a probability of <paramref name="alpha"/>.</summary>
    public double GetMargin(double alpha)
    {
        var total = Variance + PriorVariance;
        return Math.Sqrt(Variance * total / PriorVariance * (Math.Log(total / Variance) - (2 * Math.Log(alpha))));
    }

    /// <summary>Returns 1 if the treated group is significantly better, -1 if it is significantly worse, and otherwise 0.</summary>
    public int Decide(double alpha) => Math.Abs(Difference) > GetMargin(alpha) ? Math.Sign(Difference) : 0;

    // Near 0 % or 100 %, either estimate alone can be far too small for the smaller group.
    private static double GetVariance(Sample treated, Sample control)
    {
        var pooled = GetSpread(Sample.Sum([treated, control])) * ((1.0 / treated.Trials) + (1.0 / control.Trials));
        return Math.Max(pooled, (GetSpread(treated) / treated.Trials) + (GetSpread(control) / control.Trials));
    }

    // No rewards from 0 to 1 vary more than verdicts with the same mean.
    private static double GetSpread(Sample sample)
    {
        var rate = (sample.Successes + 1.0) / (sample.Trials + 2);
        return rate * (1 - rate);
    }
}

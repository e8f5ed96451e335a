namespace Hyperspace.Actors.Learning.Privacy;

/// <summary>Limits of the failed calls that a model reads.</summary>
public static class MaskingLimits
{
    /// <summary>The number of characters of recent free-text arguments whose echoes are recognized in later tasks.</summary>
    public const int MaxRecentWording = 250_000;

    /// <summary>The number of such characters of all tenants together. Beyond it, the tenant with the most loses its older half.</summary>
    public const int MaxWordingOfAllTenants = 64_000_000;

    /// <summary>The maximum number of calls that are read from one run, around its first failure.</summary>
    public const int MaxCalls = 32;

    /// <summary>The maximum number of argument values that a model sees of one call.</summary>
    public const int MaxArguments = 24;

    /// <summary>The maximum number of characters that are read from an error.</summary>
    public const int MaxErrorLength = 800;
}

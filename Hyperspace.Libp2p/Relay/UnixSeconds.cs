namespace Hyperspace.Libp2p.Relay;

/// <summary>Converts the relay protocol's Unix timestamps, which are in seconds.</summary>
internal static class UnixSeconds
{
    private static readonly ulong MaxSeconds = (ulong)DateTimeOffset.MaxValue.ToUnixTimeSeconds();

    /// <summary>Converts Unix seconds to a time. Returns false if the value is out of range.</summary>
    public static bool TryRead(ulong seconds, out DateTimeOffset time)
    {
        time = seconds <= MaxSeconds ? DateTimeOffset.FromUnixTimeSeconds((long)seconds) : default;
        return seconds <= MaxSeconds;
    }
}

using System.Diagnostics;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Libp2p.Keys;

namespace Hyperspace.Benchmarks.Loop;

/// <summary>Measures the cost of signature verification in a tight loop.</summary>
internal static class SignatureFigures
{
    private const int Warmup = 500;

    /// <summary>Measures the verification of a signed envelope, which wraps every stored or relayed record.</summary>
    public static Figure MeasureEnvelope(TimeSpan duration)
    {
        using var keys = KeyPair.Generate();
        var now = DateTimeOffset.UtcNow;
        var envelope = SignedEnvelope.Seal(keys, "bench", new byte[1024], new HybridTime((ulong)now.ToUnixTimeMilliseconds(), 0)).Bytes;
        return new Figure("verify a 1 KiB envelope", MeasureMicroseconds(duration, () => SignedEnvelope.Open(envelope, now, out _) is not null), "µs");
    }

    /// <summary>Returns the mean time per verification, in microseconds. Every verification must succeed.</summary>
    public static double MeasureMicroseconds(TimeSpan duration, Func<bool> verify)
    {
        for (var i = 0; i < Warmup; i++)
        {
            Verify();
        }

        var count = 0;
        var clock = Stopwatch.StartNew();
        for (; clock.Elapsed < duration; count++)
        {
            Verify();
        }

        return clock.Elapsed.TotalMicroseconds / count;

        void Verify()
        {
            if (!verify())
            {
                throw new InvalidOperationException("A valid signature was rejected.");
            }
        }
    }
}

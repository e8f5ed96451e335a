namespace Hyperspace.Fuzz.Engine;

/// <summary>Shrinks an input while preserving the finding or coverage that it produces.</summary>
internal static class Reduction
{
    /// <summary>Removes progressively smaller chunks (delta debugging), and then zeroes each remaining byte that does not affect the result.</summary>
    public static byte[] Shrink(byte[] input, Func<byte[], bool> stillShows)
    {
        for (var piece = Math.Max(1, input.Length / 2); piece > 0; piece /= 2)
        {
            for (var at = 0; at < input.Length; )
            {
                byte[] without = [.. input.AsSpan(0, at), .. input.AsSpan(Math.Min(input.Length, at + piece))];
                if (stillShows(without))
                {
                    input = without;
                }
                else
                {
                    at += piece;
                }
            }
        }

        for (var at = 0; at < input.Length; at++)
        {
            var zeroed = (byte[])input.Clone();
            zeroed[at] = 0;
            if (input[at] != 0 && stillShows(zeroed))
            {
                input = zeroed;
            }
        }

        return input;
    }
}

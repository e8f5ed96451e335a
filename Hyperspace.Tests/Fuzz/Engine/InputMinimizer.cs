namespace Hyperspace.Fuzz.Engine;

/// <summary>Shrinks an input while preserving the finding or coverage that it produces.</summary>
internal static class InputMinimizer
{
    /// <summary>Removes progressively smaller chunks (delta debugging), and then zeroes each remaining byte that does not affect the result.</summary>
    public static byte[] Shrink(byte[] input, Func<byte[], bool> stillReproduces)
    {
        for (var chunkSize = Math.Max(1, input.Length / 2); chunkSize > 0; chunkSize /= 2)
        {
            for (var at = 0; at < input.Length; )
            {
                byte[] without = [.. input.AsSpan(0, at), .. input.AsSpan(Math.Min(input.Length, at + chunkSize))];
                if (stillReproduces(without))
                {
                    input = without;
                }
                else
                {
                    at += chunkSize;
                }
            }
        }

        for (var at = 0; at < input.Length; at++)
        {
            var zeroed = (byte[])input.Clone();
            zeroed[at] = 0;
            if (input[at] != 0 && stillReproduces(zeroed))
            {
                input = zeroed;
            }
        }

        return input;
    }
}

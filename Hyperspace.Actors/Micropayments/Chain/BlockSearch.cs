namespace Hyperspace.Actors.Micropayments.Chain;

/// <summary>Finds blocks by their timestamps. It needs only headers, which every node keeps, and assumes no block interval.</summary>
internal static class BlockSearch
{
    private const ulong FirstStep = 64;
    private const ulong StepFactor = 8;

    // Interpolation finds a block of a steady chain at once, but crawls across a gap in time.
    private const int InterpolatedRounds = 2;

    /// <summary>Returns a block of a second, or else the newest block before that second. The result is within the bounds.</summary>
    /// <param name="read">Reads a block by its number.</param>
    /// <param name="time">The second, in Unix seconds.</param>
    /// <param name="lower">The oldest block to return, or null for the chain's first block.</param>
    /// <param name="upper">The newest block to return.</param>
    public static async Task<EvmBlock> FindAsync(Func<ulong, Task<EvmBlock>> read, ulong time, EvmBlock? lower, EvmBlock upper)
    {
        if (upper.Time <= time)
        {
            return upper;
        }

        for (var step = FirstStep; lower is null; step *= StepFactor)
        {
            var block = await read(upper.Number - Math.Min(step, upper.Number));
            (lower, upper) = block.Time <= time || block.Number == 0 ? (block, upper) : (null, block);
        }

        for (var round = 0; lower.Time < time && upper.Number - lower.Number > 1; round++)
        {
            var gap = upper.Number - lower.Number;
            var share = round < InterpolatedRounds ? (time - lower.Time + 0.5) / (upper.Time - lower.Time) : 0.5;
            var block = await read(lower.Number + Math.Clamp((ulong)(share * gap), 1, gap - 1));
            (lower, upper) = block.Time <= time ? (block, upper) : (lower, block);
        }

        return lower;
    }
}

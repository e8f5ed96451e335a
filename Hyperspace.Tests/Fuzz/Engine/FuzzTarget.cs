namespace Hyperspace.Fuzz.Engine;

/// <summary>Passes an input to a decoder and checks the result. Throws <see cref="BrokenInvariantException"/> if the result is wrong.</summary>
public delegate void FuzzBody(ReadOnlySpan<byte> input);

/// <summary>A decoder under test, with the invariants that must hold for any input.</summary>
/// <param name="Name">The target's name on the command line, which is also the name of its corpus folder.</param>
/// <param name="Run">Executes one input. The behavior must depend only on the input.</param>
/// <param name="Seeds">Returns valid inputs to start from, in addition to the corpus.</param>
public sealed record FuzzTarget(string Name, FuzzBody Run, Func<IEnumerable<byte[]>> Seeds)
{
    /// <summary>The maximum input length, in bytes.</summary>
    public int MaxLength { get; init; } = 4096;

    /// <summary>The bytes that the decoder and its checks may allocate for any input, regardless of its length.</summary>
    public long AllocationConstant { get; init; } = 96 * 1024;

    /// <summary>The additional bytes that may be allocated for each byte of input.</summary>
    public long AllocationPerByte { get; init; } = 128;

    /// <summary>Returns whether an exception is the protocol's normal response to invalid input. Every other exception is a finding.</summary>
    public required Func<Exception, bool> IsExpectedException { get; init; }

    /// <summary>Byte sequences that are meaningful in the protocol, for use in mutations.</summary>
    public IReadOnlyList<byte[]> Dictionary { get; init; } = [];
}

/// <summary>The exception that is thrown when a decoder violates an invariant of its fuzz target.</summary>
public sealed class BrokenInvariantException(string message) : Exception(message);

/// <summary>Assertions that fuzz targets make about decoder results.</summary>
internal static class Invariant
{
    /// <exception cref="BrokenInvariantException">The condition is false.</exception>
    public static void Assert(bool condition, string message)
    {
        if (!condition)
        {
            throw new BrokenInvariantException(message);
        }
    }
}

using System.Runtime.InteropServices;
using SharpFuzz.Common;

namespace Hyperspace.Fuzz.Engine;

/// <summary>
/// Tracks the edges covered by the current execution and by all executions so far. Instrumented code counts hits in one byte per edge, hashed into 64 Ki
/// entries. As in AFL, hit counts fall into eight buckets, and a new bucket counts as new coverage.
/// </summary>
internal sealed unsafe class CoverageMap
{
    private const int Size = 1 << 16;
    private static readonly byte[] Buckets = BuildBuckets();
    private readonly byte[] _seen = new byte[Size];

    public CoverageMap() => EnsureAllocated();

    /// <summary>
    /// Allocates the map in which instrumented code counts hits. The map lives as long as the process, because instrumented code may run on any thread at any
    /// time.
    /// </summary>
    public static void EnsureAllocated()
    {
        if (Trace.SharedMem is null)
        {
            Trace.SharedMem = (byte*)NativeMemory.AllocZeroed(Size);
        }
    }

    /// <summary>The number of edges covered so far.</summary>
    public int Edges { get; private set; }

    /// <summary>Clears the hit counts before an execution.</summary>
    public void Begin()
    {
        new Span<byte>(Trace.SharedMem, Size).Clear();
        Trace.PrevLocation = 0;
    }

    /// <summary>Records the coverage of an execution. Returns true if it covered a new edge or a new hit count bucket.</summary>
    public bool End()
    {
        var hasNewCoverage = false;
        var words = new ReadOnlySpan<ulong>(Trace.SharedMem, Size / sizeof(ulong));
        for (var word = 0; word < words.Length; word++)
        {
            if (words[word] == 0)
            {
                continue;
            }

            for (var edge = word * sizeof(ulong); edge < (word + 1) * sizeof(ulong); edge++)
            {
                var newBits = Buckets[Trace.SharedMem[edge]] & ~_seen[edge];
                if (newBits != 0)
                {
                    Edges += _seen[edge] == 0 ? 1 : 0;
                    _seen[edge] |= (byte)newBits;
                    hasNewCoverage = true;
                }
            }
        }

        return hasNewCoverage;
    }

    /// <summary>Returns the edges covered by the last execution.</summary>
    public HashSet<int> GetCoveredEdges()
    {
        var edges = new HashSet<int>();
        for (var edge = 0; edge < Size; edge++)
        {
            if (Trace.SharedMem[edge] != 0)
            {
                edges.Add(edge);
            }
        }

        return edges;
    }

    private static byte[] BuildBuckets()
    {
        var buckets = new byte[256];
        for (var count = 1; count < buckets.Length; count++)
        {
            buckets[count] = count switch
            {
                <= 3 => (byte)(1 << (count - 1)),
                < 8 => 8,
                < 16 => 16,
                < 32 => 32,
                < 128 => 64,
                _ => 128,
            };
        }

        return buckets;
    }
}

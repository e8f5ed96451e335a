using System.Runtime.CompilerServices;
using System.Runtime.Intrinsics.X86;

namespace Hyperspace.Actors.Runtime.Search;

/// <summary>Issues CPU prefetch hints, so that memory loads overlap instead of stalling one at a time.</summary>
internal static class CpuCache
{
    /// <summary>Prefetches an array element into the CPU cache. Does nothing on CPUs without SSE.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static unsafe void Prefetch<T>(ref readonly T element)
    {
        if (Sse.IsSupported)
        {
            // If the GC moves the array, the prefetch is merely wasted, because the pointer is never dereferenced.
            Sse.Prefetch0(Unsafe.AsPointer(ref Unsafe.AsRef(in element)));
        }
    }
}

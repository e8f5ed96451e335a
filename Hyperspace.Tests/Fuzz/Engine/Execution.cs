using System.Diagnostics;

namespace Hyperspace.Fuzz.Engine;

/// <summary>A defect that an input revealed.</summary>
/// <param name="Kind">The kind of finding, as one word: the exception's type name, <c>allocation</c> or <c>slow</c>.</param>
/// <param name="Detail">A description of the failure.</param>
public sealed record Finding(string Kind, string Detail);

/// <summary>Executes an input and checks it against the target's invariants and resource limits.</summary>
public static class Execution
{
    /// <summary>
    /// The maximum time for one input, measured as the fastest of <see cref="MaxAttempts"/> attempts. It is far above the time of any legitimate input, so
    /// machine load does not cause false findings.
    /// </summary>
    public static readonly TimeSpan MaxDuration = TimeSpan.FromSeconds(2);

    /// <summary>
    /// The number of times that an input must exceed the allocation or time limit to count as a finding. The first execution may initialize types, and a later
    /// one may be preempted.
    /// </summary>
    private const int MaxAttempts = 4;

    /// <summary>Executes an input and returns the finding, or null if all invariants and limits held.</summary>
    public static Finding? Check(FuzzTarget target, byte[] input)
    {
        var bound = target.AllocationConstant + (target.AllocationPerByte * input.Length);
        for (var attempt = 1; ; attempt++)
        {
            var (finding, allocated, elapsed) = RunOnce(target, input);
            if (finding is not null)
            {
                return finding;
            }

            if (allocated <= bound && elapsed <= MaxDuration)
            {
                return null;
            }

            if (attempt == MaxAttempts)
            {
                return allocated > bound
                    ? new Finding("allocation", $"A {input.Length}-byte input allocated {allocated} bytes; the maximum is {bound}.")
                    : new Finding("slow", $"A {input.Length}-byte input took {elapsed.TotalSeconds:F1} s.");
            }
        }
    }

    private static (Finding? Finding, long Allocated, TimeSpan Elapsed) RunOnce(FuzzTarget target, byte[] input)
    {
        var start = Stopwatch.GetTimestamp();
        var before = GC.GetAllocatedBytesForCurrentThread();
        Finding? finding = null;
        try
        {
            target.Run(input);
        }
        catch (Exception e) when (e is not BrokenInvariantException && target.IsExpectedException(e))
        {
            // The protocol's own error is the expected result of invalid input.
        }
        catch (Exception e)
        {
            finding = new Finding(e.GetType().Name, e.ToString());
        }

        return (finding, GC.GetAllocatedBytesForCurrentThread() - before, Stopwatch.GetElapsedTime(start));
    }
}

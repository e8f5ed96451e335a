using Hyperspace.Fuzz.Engine;

namespace Hyperspace.Fuzz;

/// <summary>
/// Extension methods that return the results of asynchronous decoders synchronously. The fuzzer's streams never block, so each task must already be complete.
/// </summary>
internal static class Waiting
{
    public static T Now<T>(this ValueTask<T> task)
    {
        Invariant.Holds(task.IsCompleted, "A decoder did not complete synchronously although all bytes were available.");
        return task.GetAwaiter().GetResult();
    }

    public static T Now<T>(this Task<T> task) => Now(new ValueTask<T>(task));
}

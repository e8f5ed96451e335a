using Hyperspace.Fuzz.Engine;

namespace Hyperspace.Fuzz;

/// <summary>
/// Extension methods that return the results of asynchronous decoders synchronously. The fuzzer's streams never block, so each task must already be complete.
/// </summary>
internal static class CompletedTaskExtensions
{
    public static T GetCompletedResult<T>(this ValueTask<T> task)
    {
        Invariant.Assert(task.IsCompleted, "A decoder did not complete synchronously although all bytes were available.");
        return task.GetAwaiter().GetResult();
    }

    public static T GetCompletedResult<T>(this Task<T> task) => GetCompletedResult(new ValueTask<T>(task));
}

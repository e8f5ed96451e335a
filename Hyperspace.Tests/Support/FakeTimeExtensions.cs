using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests;

internal static class FakeTimeExtensions
{
    /// <summary>Advances fake time in steps until the task completes. A single step could come before the product has started its timer.</summary>
    public static async Task AdvanceUntilAsync(this FakeTimeProvider time, Task task, TimeSpan step)
    {
        await Eventually.TrueAsync(
            () =>
            {
                time.Advance(step);
                return task.IsCompleted;
            },
            what: "the task completes as fake time advances"
        );
        await task;
    }
}

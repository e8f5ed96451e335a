using System.Diagnostics;
using System.Runtime.CompilerServices;

namespace Hyperspace.Tests;

/// <summary>The real-time limits that all tests share. They detect hangs and do not measure speed.</summary>
internal static class HangGuard
{
    /// <summary>The time that a test waits for an expected event. It is shorter than the product's idle timeouts, so they cannot make a test pass.</summary>
    public const int Seconds = 60;

    /// <summary><see cref="Seconds"/> in milliseconds, for the API's <c>timeoutMs</c> parameters.</summary>
    public const int Milliseconds = Seconds * 1000;

    /// <inheritdoc cref="Seconds"/>
    public static readonly TimeSpan Timeout = TimeSpan.FromSeconds(Seconds);

    /// <summary>The time that a test waits for another program or a long computation. Beside other tests, either may get a tenth of a core.</summary>
    public static readonly TimeSpan Program = TimeSpan.FromMinutes(10);

    /// <summary>The value for a product timeout or interval that must not elapse during a test.</summary>
    public static readonly TimeSpan Never = TimeSpan.FromHours(1);
}

/// <summary>Polls with exponential backoff for conditions that no event signals.</summary>
internal static class Eventually
{
    private static readonly TimeSpan MinPollInterval = TimeSpan.FromMilliseconds(2);
    private static readonly TimeSpan MaxPollInterval = TimeSpan.FromMilliseconds(64);

    /// <summary>Waits until the condition is true.</summary>
    /// <exception cref="TimeoutException">The condition did not become true in time. The message includes <paramref name="what"/>.</exception>
    public static Task TrueAsync(
        Func<bool> condition,
        int timeoutSeconds = HangGuard.Seconds,
        [CallerArgumentExpression(nameof(condition))] string what = ""
    ) => TrueAsync(() => Task.FromResult(condition()), timeoutSeconds, what);

    /// <inheritdoc cref="TrueAsync(Func{bool}, int, string)"/>
    public static Task TrueAsync(
        Func<Task<bool>> condition,
        int timeoutSeconds = HangGuard.Seconds,
        [CallerArgumentExpression(nameof(condition))] string what = ""
    ) => PollAsync(condition, holds => holds, timeoutSeconds, what);

    /// <summary>Calls <paramref name="look"/> until its result satisfies the predicate, and returns that result.</summary>
    /// <exception cref="TimeoutException">No result satisfied the predicate in time. The message includes the last result.</exception>
    public static async Task<T> PollAsync<T>(
        Func<Task<T>> look,
        Func<T, bool> wanted,
        int timeoutSeconds = HangGuard.Seconds,
        [CallerArgumentExpression(nameof(wanted))] string what = ""
    )
    {
        var (waiting, pause) = (Stopwatch.StartNew(), MinPollInterval);
        while (true)
        {
            var seen = await look();
            if (wanted(seen))
            {
                return seen;
            }

            if (waiting.Elapsed.TotalSeconds > timeoutSeconds)
            {
                throw new TimeoutException($"Timed out after {timeoutSeconds} s waiting for: {what}. Last value: {seen}.");
            }

            await Task.Delay(pause);
            pause = pause * 2 < MaxPollInterval ? pause * 2 : MaxPollInterval;
        }
    }
}

using System.Text;
using Hyperspace.Contracts.State;

namespace Hyperspace.Actors.State;

/// <summary>The size limits of a session. Byte counts refer to UTF-8.</summary>
internal static class SessionLimits
{
    /// <summary>
    /// The maximum length, in characters, of an operation name. The limit also applies to the ids of sessions, agents, reservations and channels.
    /// </summary>
    public const int MaxNameLength = 256;

    /// <summary>The maximum size of a session's context text, in bytes. The same limit applies to the session's final result.</summary>
    public const int MaxContextBytes = 64 * 1024;

    /// <summary>The maximum number of steps in a session's trace, which is the list of its completed operations.</summary>
    public const int MaxSteps = 10_000;

    /// <summary>The maximum number of adapters and recorded runs that can report outside costs to one session.</summary>
    public const int MaxMeters = 10_000;

    /// <summary>The maximum number of budget reservations that a session can have open at the same time.</summary>
    public const int MaxOpenReservations = 1024;

    /// <summary>The maximum number of bytes of an operation's input or output that are stored in the session's trace.</summary>
    public const int MaxStepTextBytes = 16 * 1024;

    /// <summary>The maximum number of bytes of an operation's error message that are stored in the session's trace.</summary>
    public const int MaxErrorBytes = 2 * 1024;

    /// <summary>
    /// The maximum total size of the inputs and outputs in a session's trace, in bytes. This limit ensures that a complete view of the session fits in one
    /// message between processes.
    /// </summary>
    public const int MaxTraceTextBytes = 4 * 1024 * 1024;

    /// <summary>The maximum size of one result that is cached for idempotent retries, in bytes.</summary>
    public const int MaxCachedResultBytes = 256 * 1024;

    /// <summary>The maximum total size of a session's cached results, in bytes. The oldest results are evicted first.</summary>
    public const int MaxResultCacheBytes = 2 * 1024 * 1024;

    /// <summary>The maximum number of callers that can wait for in-flight operations at the same time.</summary>
    public const int MaxWaiters = 1024;

    /// <summary>The placeholder that replaces an input or output once the trace has reached <see cref="MaxTraceTextBytes"/>.</summary>
    public const string OmittedPlaceholder = "[left out: the session's trace is full]";

    /// <summary>The placeholder that replaces an input or output after the retention period.</summary>
    public const string ExpiredPlaceholder = "[deleted after the retention period]";

    /// <summary>
    /// Truncates the text of one step in the session's trace to the size limits. If the step's input and output still exceed
    /// <paramref name="remainingTextBytes"/> bytes, both are replaced with a placeholder.
    /// </summary>
    public static TraceStep TruncateStep(TraceStep step, int remainingTextBytes)
    {
        var truncated = step with
        {
            Index = 0,
            Kind = Truncate(step.Kind, MaxNameLength)!,
            Name = Truncate(step.Name, MaxNameLength)!,
            Error = Truncate(step.Error, MaxErrorBytes),
            Input = Truncate(step.Input, MaxStepTextBytes),
            Output = Truncate(step.Output, MaxStepTextBytes),
        };
        if (GetTextBytes(truncated) <= remainingTextBytes)
        {
            return truncated;
        }

        return truncated with
        {
            Input = truncated.Input is null ? null : OmittedPlaceholder,
            Output = truncated.Output is null ? null : OmittedPlaceholder,
        };
    }

    /// <summary>Returns the size of a step's input and output in bytes, as counted against <see cref="MaxTraceTextBytes"/>.</summary>
    public static int GetTextBytes(TraceStep step) => GetByteCount(step.Input) + GetByteCount(step.Output);

    /// <summary>Returns the UTF-8 size of a string, or 0 for null and for a placeholder.</summary>
    public static int GetByteCount(string? text) => text is null or OmittedPlaceholder or ExpiredPlaceholder ? 0 : Encoding.UTF8.GetByteCount(text);

    /// <summary>
    /// Truncates <paramref name="text"/> to at most <paramref name="bytes"/> bytes at a character boundary and appends a marker with the number of bytes
    /// removed.
    /// </summary>
    private static string? Truncate(string? text, int bytes)
    {
        var totalBytes = GetByteCount(text);
        if (text is null || totalBytes <= bytes)
        {
            return text;
        }

        const int markerBytes = 48;
        var keptChars = 0;
        var used = 0;
        foreach (var rune in text.EnumerateRunes())
        {
            if (used + rune.Utf8SequenceLength > bytes - markerBytes)
            {
                break;
            }

            used += rune.Utf8SequenceLength;
            keptChars += rune.Utf16SequenceLength;
        }

        return $"{text.AsSpan(0, keptChars)}… [truncated: {totalBytes - used} of {totalBytes} bytes]";
    }
}

using System.Text;
using Hyperspace.Actors.Guard;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.State;

namespace Hyperspace.Actors.State;

/// <summary>Measures and truncates the text in a session's trace.</summary>
internal static class TraceText
{
    private const int MaxRecoveredLineBytes = 320;

    /// <summary>Truncates the text of one step to the size limits.</summary>
    public static TraceStep TruncateStep(TraceStep step) =>
        step with
        {
            // The journal does not store the index, so it is cleared to match a replayed event. Applying the event assigns the index.
            Index = 0,
            Kind = Truncate(step.Kind, SessionLimits.MaxStepNameBytes)!,
            Name = Truncate(step.Name, SessionLimits.MaxStepNameBytes)!,
            Error = Truncate(step.Error, SessionLimits.MaxErrorBytes),
            Input = Truncate(step.Input, SessionLimits.MaxStepTextBytes),
            Output = Truncate(step.Output, SessionLimits.MaxStepTextBytes),
        };

    /// <summary>Replaces a step's input and output with a placeholder. The line that names a recovered result stays, because the result was paid for.</summary>
    public static TraceStep DropText(TraceStep step)
    {
        var output = IsRecovered(step) ? Truncate(step.Output!.Split('\n')[0], MaxRecoveredLineBytes) : Drop(step.Output);
        return step with { Input = Drop(step.Input), Output = output };

        static string? Drop(string? text) => GetByteCount(text) == 0 ? text : TraceContent.Omitted;
    }

    /// <summary>Returns whether a step's output names a result that was lost, and that the seller sent instead of a refund.</summary>
    public static bool IsRecovered(TraceStep step) => step.Output?.StartsWith(TraceStep.RecoveredPrefix, StringComparison.Ordinal) == true;

    /// <summary>Removes recognized credentials from a text.</summary>
    public static string? Redact(string? text) => text is null or TraceStep.TaskReference ? text : Redactor.Apply(text, Audience.Private);

    /// <summary>Returns the size of a step's input and output in bytes, as counted against <see cref="SessionLimits.MaxTraceTextBytes"/>.</summary>
    public static int GetTextBytes(TraceStep step) => GetByteCount(step.Input) + GetByteCount(step.Output);

    /// <summary>Returns the UTF-8 size of a string, or 0 for null and for a placeholder.</summary>
    public static int GetByteCount(string? text) => TraceContent.IsAbsent(text) ? 0 : Encoding.UTF8.GetByteCount(text);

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

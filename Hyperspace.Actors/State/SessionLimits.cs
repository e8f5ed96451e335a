using System.Text;
using Hyperspace.Contracts.State;

namespace Hyperspace.Actors.State;

/// <summary>The size limits of a session. Byte counts refer to UTF-8.</summary>
internal static class SessionLimits
{
    /// <summary>The maximum length, in characters, of an operation name or of a session, agent, reservation or channel id.</summary>
    public const int NameCharacters = 256;

    /// <summary>The maximum size of a session's context and of its result, in bytes.</summary>
    public const int ContextBytes = 64 * 1024;

    /// <summary>The maximum number of steps in a trace.</summary>
    public const int Steps = 10_000;

    /// <summary>The maximum number of reservations that can be open at the same time.</summary>
    public const int OpenReservations = 1024;

    /// <summary>The maximum number of bytes that a trace stores for one input or output.</summary>
    public const int StepTextBytes = 16 * 1024;

    /// <summary>The maximum number of bytes that a trace stores for one error.</summary>
    public const int ErrorBytes = 2 * 1024;

    /// <summary>
    /// The maximum total size of the inputs and outputs in a trace, in bytes. This limit keeps a complete session view within one inter-process frame.
    /// </summary>
    public const int TraceTextBytes = 4 * 1024 * 1024;

    /// <summary>The maximum size of one result that is cached for idempotent retries, in bytes.</summary>
    public const int AnswerBytes = 256 * 1024;

    /// <summary>The maximum total size of a session's cached results, in bytes. The oldest results are evicted first.</summary>
    public const int AnswersBytes = 2 * 1024 * 1024;

    /// <summary>The maximum number of callers that can wait for in-flight operations at the same time.</summary>
    public const int Waiting = 1024;

    /// <summary>The placeholder that replaces an input or output once the trace has reached <see cref="TraceTextBytes"/>.</summary>
    public const string LeftOut = "[left out: the session's trace is full]";

    /// <summary>
    /// Truncates a step to the limits. If its input and output still exceed <paramref name="textLeft"/> bytes, both are replaced with a placeholder.
    /// </summary>
    public static TraceStep Fit(TraceStep step, int textLeft)
    {
        var fitted = step with
        {
            Index = 0,
            Kind = Cut(step.Kind, NameCharacters)!,
            Name = Cut(step.Name, NameCharacters)!,
            Error = Cut(step.Error, ErrorBytes),
            Input = Cut(step.Input, StepTextBytes),
            Output = Cut(step.Output, StepTextBytes),
        };
        return TextBytes(fitted) <= textLeft
            ? fitted
            : fitted with
            {
                Input = fitted.Input is null ? null : LeftOut,
                Output = fitted.Output is null ? null : LeftOut,
            };
    }

    /// <summary>Returns the number of bytes that a step counts toward <see cref="TraceTextBytes"/>.</summary>
    public static int TextBytes(TraceStep step) => BytesOf(step.Input) + BytesOf(step.Output);

    /// <summary>Returns the UTF-8 size of a string, or 0 for null and for <see cref="LeftOut"/>.</summary>
    public static int BytesOf(string? text) => text is null or LeftOut ? 0 : Encoding.UTF8.GetByteCount(text);

    /// <summary>
    /// Truncates <paramref name="text"/> to at most <paramref name="bytes"/> bytes at a character boundary and appends a marker with the number of bytes
    /// removed.
    /// </summary>
    private static string? Cut(string? text, int bytes)
    {
        if (text is null || BytesOf(text) is var all && all <= bytes)
            return text;
        const int mark = 48;
        var (kept, used) = (0, 0);
        foreach (var rune in text.EnumerateRunes())
        {
            if (used + rune.Utf8SequenceLength > bytes - mark)
                break;
            used += rune.Utf8SequenceLength;
            kept += rune.Utf16SequenceLength;
        }

        return $"{text.AsSpan(0, kept)}… [truncated: {all - used} of {all} bytes]";
    }
}

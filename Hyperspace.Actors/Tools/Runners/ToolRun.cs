using System.Text;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Tools.Runners;

/// <summary>The size-limited result of a tool run.</summary>
/// <param name="Ok">Whether the tool succeeded.</param>
/// <param name="Content">The result as text for a model or a person.</param>
/// <param name="Structured">The structured result as JSON text, or null if the tool returned none.</param>
/// <param name="Error">The error code and message, or null if the tool succeeded.</param>
internal sealed record ToolRun(bool Ok, string Content, string? Structured, string? Error)
{
    /// <summary>The maximum number of content blocks in a result.</summary>
    public const int MaxBlocks = 1000;

    private const int MaxSentence = 2000;
    private const int MaxNamed = 5;

    /// <summary>The result as content blocks. Empty if <see cref="Content"/> is the complete result.</summary>
    public IReadOnlyList<ContentBlock> Blocks { get; init; } = [];

    /// <summary>A sentence that describes the omitted parts of the result, or null if the result is complete.</summary>
    public string? LeftOut { get; init; }

    /// <summary>
    /// Creates a successful result. Parts that exceed the limits are omitted and listed in a note. If nothing remains, the result is a failure instead.
    /// </summary>
    /// <param name="content">The result as text for a model or a person.</param>
    /// <param name="structured">The structured result as JSON text.</param>
    /// <param name="blocks">The result as content blocks, if the text is not the complete result.</param>
    public static ToolRun Success(string content, string? structured = null, IReadOnlyList<ContentBlock>? blocks = null)
    {
        var run = Bounded(new ToolRun(true, content, structured, null) { Blocks = blocks ?? [] });
        var hasText = blocks is null or [] ? content.Length > 0 : blocks.Any(b => !string.IsNullOrWhiteSpace(ContentBlocks.TextOf(b)));
        return run is { LeftOut: { } leftOut, Structured: null, Blocks: [] } && !hasText
            ? run with
            {
                Ok = false,
                Error = $"{ErrorCodes.TooLarge}: {leftOut}",
            }
            : run;
    }

    /// <summary>Creates a failed result, including any output that the tool produced.</summary>
    public static ToolRun Failure(string code, string message, string content = "", string? structured = null, IReadOnlyList<ContentBlock>? blocks = null) =>
        Bounded(new ToolRun(false, content, structured, $"{code}: {Truncation.ToLength(message, MaxSentence)}") { Blocks = blocks ?? [] });

    /// <summary>Converts an outcome from another peer to a result, skipping parts that cannot be parsed.</summary>
    public static ToolRun Of(ToolOutcome outcome)
    {
        var structured = outcome.Structured.Length > 0 ? UntrustedJson.Sanitize(outcome.Structured) : null;
        var blocks = outcome.Blocks.Take(MaxBlocks).Select(ContentBlocks.Clean).OfType<ContentBlock>().ToList();
        var isWhole = blocks.Count == outcome.Blocks.Count && (structured is not null || outcome.Structured.Length == 0);
        return new ToolRun(
            outcome.Ok,
            outcome.Content,
            structured,
            outcome.Ok ? null
                : outcome.Error.Length > 0 ? Truncation.ToLength(outcome.Error, MaxSentence)
                : ErrorCodes.ToolFailed
        )
        {
            Blocks = blocks,
            LeftOut =
                outcome.LeftOut.Length > 0 ? Truncation.ToLength(outcome.LeftOut, MaxSentence)
                : isWhole ? null
                : "Parts of the provider's result could not be parsed.",
        };
    }

    /// <summary>Converts the result to its wire format.</summary>
    /// <param name="duration">The duration of the run.</param>
    public ToolOutcome ToOutcome(TimeSpan duration) =>
        new()
        {
            Ok = Ok,
            Content = Content,
            Structured = Structured ?? "",
            Error = Error ?? "",
            Blocks = { Blocks },
            LeftOut = LeftOut ?? "",
            DurationUs = (ulong)duration.TotalMicroseconds,
        };

    private static ToolRun Bounded(ToolRun run)
    {
        if (run.Blocks.Count == 0 && Encoding.UTF8.GetByteCount(run.Content) <= ToolLimits.ResultBytes - Encoding.UTF8.GetByteCount(run.Structured ?? ""))
        {
            return run;
        }

        var (room, leftOut) = (ToolLimits.ResultBytes, new List<string>());
        var content = Truncation.ToBytes(run.Content, room);
        room -= Encoding.UTF8.GetByteCount(content);
        if (content.Length < run.Content.Length)
        {
            leftOut.Add($"the text after the first {content.Length} of {run.Content.Length} characters");
        }

        // Keep images and files first, because some servers repeat them in the structured result. Keep text blocks last, because the content already has their
        // text.
        var isText = run.Blocks.ToLookup(ContentBlocks.IsPlainText);
        var files = isText[false].Take(MaxBlocks).Where(b => Fits(b.CalculateSize())).ToList();
        var structured = run.Structured is { } json && Fits(Encoding.UTF8.GetByteCount(json)) ? json : null;
        var texts = isText[true].Take(MaxBlocks - files.Count).Where(b => Fits(b.CalculateSize())).ToList();
        var carried = files.Concat(texts).ToHashSet<object>(ReferenceEqualityComparer.Instance);
        if (carried.Count == run.Blocks.Count || !isText[false].Any())
        {
            // A text-only result does not need blocks.
            run = run with { Blocks = carried.Count == run.Blocks.Count ? run.Blocks : [] };
        }
        else
        {
            leftOut.AddRange(run.Blocks.Where(b => !carried.Contains(b)).Select(ContentBlocks.Name));
            run = run with { Blocks = [.. run.Blocks.Where(carried.Contains)] };
        }

        // Do not append a note to the text if only the structured result is dropped. The text may be the same JSON.
        var note = leftOut.Count > 0;
        if (structured != run.Structured)
        {
            leftOut.Add($"the structured result of {run.Structured!.Length} characters");
        }

        if (leftOut.Count == 0)
        {
            return run;
        }

        var names = string.Join("; ", leftOut.Take(MaxNamed)) + (leftOut.Count > MaxNamed ? $"; {leftOut.Count - MaxNamed} more" : "");
        var sentence = $"The result exceeds the limit of {ToolLimits.ResultBytes} bytes or {MaxBlocks} blocks. Omitted: {names}. Request less data per call.";
        return run with { Content = note ? $"{content}\n[{sentence}]" : content, Structured = structured, LeftOut = sentence };

        bool Fits(int bytes)
        {
            var fits = bytes <= room;
            room -= fits ? bytes : 0;
            return fits;
        }
    }
}

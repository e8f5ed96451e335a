using System.Text;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Tools.Runners;

/// <summary>What a run gave, bounded.</summary>
/// <param name="Ok">Whether the tool did what was asked.</param>
/// <param name="Content">Text for a model or a person.</param>
/// <param name="Structured">JSON, when the tool gives some.</param>
/// <param name="Error">A code and a sentence when it failed.</param>
internal sealed record ToolRun(bool Ok, string Content, string? Structured, string? Error)
{
    /// <summary>Most content blocks.</summary>
    public const int MaxBlocks = 1000;

    private const int MaxSentence = 2000;
    private const int MaxNamed = 5;

    /// <summary>The result as content blocks; empty when <see cref="Content"/> is all of it.</summary>
    public IReadOnlyList<ContentBlock> Blocks { get; init; } = [];

    /// <summary>What the result had and this one has not, in a sentence; null when it is whole.</summary>
    public string? LeftOut { get; init; }

    /// <summary>A success. What is over the limits is left out, by name; when nothing else was there it is a failure.</summary>
    /// <param name="content">Text for a model or a person.</param>
    /// <param name="structured">JSON text.</param>
    /// <param name="blocks">The result as content blocks, when the text is not all of it.</param>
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

    /// <summary>A failure, with what the tool gave nevertheless.</summary>
    public static ToolRun Failure(string code, string message, string content = "", string? structured = null, IReadOnlyList<ContentBlock>? blocks = null) =>
        Bounded(new ToolRun(false, content, structured, $"{code}: {CutText.ToLength(message, MaxSentence)}") { Blocks = blocks ?? [] });

    /// <summary>What another peer says that a run gave, as far as it can be read.</summary>
    public static ToolRun Of(ToolOutcome outcome)
    {
        var structured = outcome.Structured.Length > 0 ? OutsideJson.Clean(outcome.Structured) : null;
        var blocks = outcome.Blocks.Take(MaxBlocks).Select(ContentBlocks.Clean).OfType<ContentBlock>().ToList();
        var isWhole = blocks.Count == outcome.Blocks.Count && (structured is not null || outcome.Structured.Length == 0);
        return new ToolRun(
            outcome.Ok,
            outcome.Content,
            structured,
            outcome.Ok ? null
                : outcome.Error.Length > 0 ? CutText.ToLength(outcome.Error, MaxSentence)
                : ErrorCodes.ToolFailed
        )
        {
            Blocks = blocks,
            LeftOut =
                outcome.LeftOut.Length > 0 ? CutText.ToLength(outcome.LeftOut, MaxSentence)
                : isWhole ? null
                : "The provider sent parts of the result that can't be read.",
        };
    }

    /// <summary>As it is told to another process.</summary>
    /// <param name="duration">How long it took.</param>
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
        var content = CutText.ToBytes(run.Content, room);
        room -= Encoding.UTF8.GetByteCount(content);
        if (content.Length < run.Content.Length)
        {
            leftOut.Add($"the text after the first {content.Length} of {run.Content.Length} characters");
        }

        // Pictures and files first: some servers repeat them in the structured result. Texts last: they are in the content too.
        var isText = run.Blocks.ToLookup(ContentBlocks.IsPlainText);
        var files = isText[false].Take(MaxBlocks).Where(b => Fits(b.CalculateSize())).ToList();
        var structured = run.Structured is { } json && Fits(Encoding.UTF8.GetByteCount(json)) ? json : null;
        var texts = isText[true].Take(MaxBlocks - files.Count).Where(b => Fits(b.CalculateSize())).ToList();
        var carried = files.Concat(texts).ToHashSet<object>(ReferenceEqualityComparer.Instance);
        if (carried.Count == run.Blocks.Count || !isText[false].Any())
        {
            // Texts alone need no blocks.
            run = run with { Blocks = carried.Count == run.Blocks.Count ? run.Blocks : [] };
        }
        else
        {
            leftOut.AddRange(run.Blocks.Where(b => !carried.Contains(b)).Select(ContentBlocks.Name));
            run = run with { Blocks = [.. run.Blocks.Where(carried.Contains)] };
        }

        // A text that is all there stays as it is without the structured result: it may be the same JSON.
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
        var sentence = $"A result has at most {ToolLimits.ResultBytes} bytes and {MaxBlocks} blocks; left out: {names}. Ask the tool for less at a time.";
        return run with { Content = note ? $"{content}\n[{sentence}]" : content, Structured = structured, LeftOut = sentence };

        bool Fits(int bytes)
        {
            var fits = bytes <= room;
            room -= fits ? bytes : 0;
            return fits;
        }
    }
}

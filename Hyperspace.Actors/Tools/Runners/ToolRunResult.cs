using System.Text;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Tools.Runners;

/// <summary>The size-limited result of a tool run.</summary>
/// <param name="Ok">Whether the tool succeeded.</param>
/// <param name="Content">The result as text for a model or a person.</param>
/// <param name="Structured">The structured result as JSON text, or null if the tool returned none.</param>
/// <param name="Error">The error code and message, or null if the tool succeeded.</param>
internal sealed record ToolRunResult(bool Ok, string Content, string? Structured, string? Error)
{
    /// <summary>The maximum number of content blocks in a result.</summary>
    public const int MaxBlocks = 1000;

    /// <summary>The maximum size of the description that replaces a block in the text.</summary>
    public const int MaxOmissionBytes = 350;

    private const int MaxRunIdLength = 64;
    private const int MaxMessageLength = 2000;
    private const int MaxRepeatedLength = 64 * 1024;
    private const int MaxListedOmissions = 5;
    private const string OverLimit = "The result exceeds the limit";

    /// <summary>The result of a run that its caller stopped.</summary>
    public static ToolRunResult Canceled { get; } =
        Failure(ErrorCodes.Timeout, "The tool was stopped, because the call timed out or was canceled. To run it again, make a new call.");

    /// <summary>The error of a paid run whose seller restarted before it had the result.</summary>
    public static string LostError { get; } = ErrorText.Format(ErrorCodes.ToolFailed, "The call failed, or its result was lost. The payment was refunded.");

    /// <summary>The state in which the call found the tool's backend.</summary>
    public BackendStatus Backend { get; init; }

    /// <summary>Whether the backend reported that it rejected the arguments.</summary>
    public bool IsRejected { get; init; }

    /// <inheritdoc cref="Contracts.Tools.InvocationResult.RunId"/>
    public string? RunId { get; init; }

    /// <inheritdoc cref="Contracts.Tools.InvocationResult.RelaysStranger"/>
    public bool RelaysStranger { get; init; }

    /// <summary>Whether the tool's server refused the connection or returned status 429, so that the tool has certainly not run.</summary>
    public bool IsUnsent { get; init; }

    /// <summary>The time after which a busy server may accept the call, or null.</summary>
    public TimeSpan? RetryAfter { get; init; }

    /// <summary>The result as content blocks. Empty if <see cref="Content"/> is the complete result.</summary>
    public IReadOnlyList<ContentBlock> Blocks { get; init; } = [];

    /// <summary>A sentence that describes the omitted parts of the result, or null if the result is complete.</summary>
    public string? TruncationNote { get; init; }

    // An endpoint's JSON is both the text and the structured result. A large result is sent and stored only once.
    private bool IsLargeJson => Content.Length > MaxRepeatedLength && Content == Structured;

    /// <summary>
    /// Creates a successful result. Parts of the output that exceed the limits are omitted and listed in a note. If all of the output has to be omitted,
    /// returns a failed result instead.
    /// </summary>
    /// <param name="content">The result as text for a model or a person.</param>
    /// <param name="structured">The structured result as JSON text.</param>
    /// <param name="blocks">The result as content blocks, if the text is not the complete result.</param>
    public static ToolRunResult Success(string content, string? structured = null, IReadOnlyList<ContentBlock>? blocks = null)
    {
        var complete = new ToolRunResult(Ok: true, content, structured, Error: null) { Blocks = blocks ?? [] };
        var run = Truncate(AdjustText(complete));

        var hasText = blocks is null or [] ? content.Length > 0 : blocks.Any(b => !string.IsNullOrWhiteSpace(ContentBlocks.GetText(b)));
        var isEmpty = !hasText && run.Structured is null && run.Blocks.Count == 0;
        if (isEmpty && run.TruncationNote is { } omitted)
        {
            return run with { Ok = false, Error = ErrorText.Format(ErrorCodes.TooLarge, omitted) };
        }
        return run;
    }

    /// <summary>Creates a failed result, including any output that the tool produced.</summary>
    public static ToolRunResult Failure(string code, string message, string content = "", string? structured = null, IReadOnlyList<ContentBlock>? blocks = null)
    {
        var error = ErrorText.Format(code, Truncation.ToLength(message, MaxMessageLength));
        return Truncate(new ToolRunResult(Ok: false, content, structured, error) { Blocks = blocks ?? [] });
    }

    /// <summary>
    /// Returns an error if the size limit truncated a result, or null otherwise. A result still counts as complete if the tool paginated it, or if only a
    /// structured duplicate of the text was dropped.
    /// </summary>
    /// <param name="content">The result's text, which ends with the note if text or files were omitted.</param>
    /// <param name="note">The result's <see cref="TruncationNote"/>.</param>
    public static Refusal? CheckComplete(string content, string? note)
    {
        if (note is null || !note.StartsWith(OverLimit, StringComparison.Ordinal))
        {
            return null;
        }

        var isContentTruncated = content.EndsWith($"[{note}]", StringComparison.Ordinal);
        return isContentTruncated || IsTooShortForDuplicate() ? new Refusal(ErrorCodes.TooLarge, note) : null;

        bool IsTooShortForDuplicate() => Encoding.UTF8.GetByteCount(content) < ToolLimits.MaxResultBytes / 2;
    }

    /// <summary>Converts an outcome from another peer to a result, skipping parts that cannot be parsed.</summary>
    public static ToolRunResult FromOutcome(ToolOutcome outcome)
    {
        var json = GetStructured(outcome);
        var structured = UntrustedJson.Sanitize(json);
        var blocks = outcome.Blocks.Take(MaxBlocks).Select(ContentBlocks.Sanitize).OfType<ContentBlock>().ToList();
        var isComplete = blocks.Count == outcome.Blocks.Count && (structured is not null || json.Length == 0);
        var error = outcome.Error.Length > 0 ? Truncation.ToLength(outcome.Error, MaxMessageLength) : ErrorCodes.ToolFailed;
        var parseNote = isComplete ? null : "Parts of the provider's result could not be parsed.";
        return new ToolRunResult(outcome.Ok, outcome.Content, structured, outcome.Ok ? null : error)
        {
            Blocks = blocks,
            IsRejected = outcome.Rejected,
            RetryAfter = outcome.RetryAfterS > 0 ? TimeSpan.FromSeconds(outcome.RetryAfterS) : null,
            RunId = outcome.RunId.Length is > 0 and <= MaxRunIdLength ? outcome.RunId : null,
            RelaysStranger = outcome.RelaysStranger,
            TruncationNote = outcome.LeftOut.Length > 0 ? Truncation.ToLength(outcome.LeftOut, MaxMessageLength) : parseNote,
        };
    }

    /// <summary>Returns an outcome's structured result as unvalidated JSON text, or an empty string if it has none.</summary>
    public static string GetStructured(ToolOutcome outcome) => outcome.ContentIsStructured ? outcome.Content : outcome.Structured;

    /// <summary>Masks the provider's credentials. Servers echo rejected credentials, and some also echo accepted credentials.</summary>
    public ToolRunResult Mask(CredentialMask mask)
    {
        if (mask.IsEmpty)
        {
            return this;
        }

        return this with
        {
            Error = Error is null ? null : mask.Apply(Error),
            Content = Content == Structured ? mask.ApplyToJson(Content) : mask.Apply(Content),
            Structured = Structured is null ? null : mask.ApplyToJson(Structured),
            Blocks = [.. Blocks.Select(b => new ContentBlock { Json = mask.ApplyToJson(b.Json), Data = b.Data })],
        };
    }

    /// <summary>Converts the result to its wire format.</summary>
    /// <param name="duration">The duration of the run.</param>
    public ToolOutcome ToOutcome(TimeSpan duration) =>
        new()
        {
            Ok = Ok,
            Content = Content,
            Structured = IsLargeJson ? "" : Structured ?? "",
            ContentIsStructured = IsLargeJson,
            Error = Error ?? "",
            Rejected = IsRejected || ErrorText.HasCode(Error ?? "", ErrorCodes.InvalidParams),
            NotRun = IsUnsent,
            RetryAfterS = (uint)(RetryAfter?.TotalSeconds ?? 0),
            RunId = RunId ?? "",
            RelaysStranger = RelaysStranger,
            Blocks = { Blocks },
            LeftOut = TruncationNote ?? "",
            DurationUs = (ulong)duration.TotalMicroseconds,
        };

    /// <summary>
    /// Adjusts a result's text before truncation. Structured data becomes the text if there is no other content. If the result is too large, embedded files
    /// are replaced in the text by short descriptions, so that the duplicate text does not displace the files.
    /// </summary>
    private static ToolRunResult AdjustText(ToolRunResult run)
    {
        if (run is { Content: "", Blocks: [], Structured: { } data })
        {
            return Encoding.UTF8.GetByteCount(data) <= ToolLimits.MaxResultBytes / 2 ? run with { Content = data } : run;
        }

        var blockBytes = run.Blocks.Sum(block => (long)block.CalculateSize());
        if (
            blockBytes is 0 or > ToolLimits.MaxResultBytes
            || blockBytes + Encoding.UTF8.GetByteCount(run.Content) <= ToolLimits.MaxResultBytes
            || run.Content != ContentBlocks.ToText(run.Blocks)
        )
        {
            return run;
        }

        var lines = run.Blocks.Select(block => ContentBlocks.IsResource(block) ? $"[{ContentBlocks.Describe(block)}]" : ContentBlocks.ToText([block]));
        return run with { Content = string.Join('\n', lines) };
    }

    private static ToolRunResult Truncate(ToolRunResult run)
    {
        if (run.Blocks.Count == 0 && Encoding.UTF8.GetByteCount(run.Content) <= ToolLimits.MaxResultBytes - Encoding.UTF8.GetByteCount(run.Structured ?? ""))
        {
            return run;
        }

        var remainingBytes = ToolLimits.MaxResultBytes;
        var omitted = new List<string>();
        var content = Truncation.ToBytes(run.Content, remainingBytes);
        remainingBytes -= Encoding.UTF8.GetByteCount(content);
        if (content.Length < run.Content.Length)
        {
            omitted.Add($"the text after the first {content.Length} of {run.Content.Length} characters");
        }

        // Keep images and files first, because some servers repeat them in the structured result. Keep text blocks last, because the content already has their
        // text.
        var allFiles = run.Blocks.Where(block => !ContentBlocks.IsPlainText(block)).ToList();
        var files = ReserveBlocks(allFiles.Take(MaxBlocks));
        var structured = run.Structured is { } json && TryReserve(Encoding.UTF8.GetByteCount(json)) ? json : null;
        var texts = ReserveBlocks(run.Blocks.Where(ContentBlocks.IsPlainText).Take(MaxBlocks - files.Count));
        var retained = files.Concat(texts).ToHashSet<object>(ReferenceEqualityComparer.Instance);
        if (retained.Count == run.Blocks.Count || allFiles.Count == 0)
        {
            // A text-only result does not need blocks.
            run = run with { Blocks = retained.Count == run.Blocks.Count ? run.Blocks : [] };
        }
        else
        {
            omitted.AddRange(run.Blocks.Where(b => !retained.Contains(b)).Select(b => Truncation.ToBytes(ContentBlocks.Describe(b), MaxOmissionBytes)));
            run = run with { Blocks = [.. run.Blocks.Where(retained.Contains)] };
        }

        // Do not append a note to the text if only the structured result is dropped. The text may be the same JSON.
        var appendNote = omitted.Count > 0;
        if (structured != run.Structured)
        {
            omitted.Add($"the structured result of {run.Structured!.Length} characters");
        }

        if (omitted.Count == 0)
        {
            return run;
        }

        var truncationNote = DescribeOmissions(omitted);
        return run with { Content = appendNote ? $"{content}\n[{truncationNote}]" : content, Structured = structured, TruncationNote = truncationNote };

        bool TryReserve(int bytes)
        {
            if (bytes > remainingBytes)
            {
                return false;
            }

            remainingBytes -= bytes;
            return true;
        }

        List<ContentBlock> ReserveBlocks(IEnumerable<ContentBlock> candidates)
        {
            var reserved = new List<ContentBlock>();
            foreach (var block in candidates)
            {
                if (TryReserve(block.CalculateSize()))
                {
                    reserved.Add(block);
                }
            }

            return reserved;
        }
    }

    private static string DescribeOmissions(List<string> omitted)
    {
        var names = string.Join("; ", omitted.Take(MaxListedOmissions));
        if (omitted.Count > MaxListedOmissions)
        {
            names += $"; {omitted.Count - MaxListedOmissions} more";
        }

        return $"{OverLimit} of {ToolLimits.MaxResultBytes} bytes or {MaxBlocks} content blocks. Request less data per call. Omitted: {names}.";
    }
}

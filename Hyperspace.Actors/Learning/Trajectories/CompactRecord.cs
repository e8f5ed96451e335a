using System.Security.Cryptography;
using System.Text;
using Google.Protobuf;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Trajectories;

/// <summary>
/// Creates the compact record that is signed and gossiped in place of a large run. The record contains truncated text fields and the hash of the full run.
/// </summary>
internal static class CompactRecord
{
    /// <summary>The maximum size in bytes of a run that is gossiped in full. The resulting envelope is at most 16 KiB.</summary>
    public const int MaxBytes = 15 * 1024;

    /// <summary>
    /// The maximum length of the input in a compact record, in UTF-8 bytes. The limit is the same for every run, because the input identifies the goal.
    /// </summary>
    public const int MaxInputBytes = 4 * 1024;

    /// <summary>The maximum length of every other text field in a compact record, in UTF-8 bytes. The limit is lowered when a run has many fields.</summary>
    public const int MaxHeadBytes = 512;

    private const string Ellipsis = "…";
    private const int EllipsisBytes = 3;

    // Space for the fields that are set after truncation: the body hash and size (32 + 2 + 4) and the attempt counters (2 × 4).
    private const int AddedLater = 46;

    /// <summary>Returns a run of at most <see cref="MaxBytes"/> unchanged. For a larger run, returns its compact record and the full run as the body.</summary>
    public static (Trajectory Record, RunBody? Body) Of(Trajectory run)
    {
        if (!run.BodyHash.IsEmpty || run.CalculateSize() <= MaxBytes)
        {
            return (run, null);
        }

        var whole = run.ToByteArray();
        var hash = SHA256.HashData(whole);
        var record = Shorten(run);
        record.BodyHash = ByteString.CopyFrom(hash);
        record.BodyBytes = (ulong)whole.Length;
        return (record, new RunBody(Convert.ToHexStringLower(hash), whole));
    }

    /// <summary>Returns the SHA-256 hash of the full run as lowercase hex, or null if <paramref name="run"/> is not a compact record.</summary>
    public static string? BodyHashOf(Trajectory run) => run.BodyHash.IsEmpty ? null : Convert.ToHexStringLower(run.BodyHash.Span);

    /// <summary>
    /// Truncates a string at a character boundary to at most <paramref name="maxBytes"/> UTF-8 bytes, including a trailing ellipsis. A string that fits is
    /// returned unchanged.
    /// </summary>
    public static string Head(string text, int maxBytes)
    {
        if (text.Length <= maxBytes && Encoding.UTF8.GetByteCount(text) <= maxBytes)
        {
            return text;
        }

        var left = maxBytes - EllipsisBytes;
        var length = 0;
        foreach (var rune in text.EnumerateRunes())
        {
            left -= rune.Utf8SequenceLength;
            if (left < 0)
            {
                break;
            }

            length += rune.Utf16SequenceLength;
        }

        return maxBytes < EllipsisBytes ? "" : text[..length] + Ellipsis;
    }

    private static Trajectory Shorten(Trajectory run)
    {
        var record = run.Clone();
        for (var head = MaxHeadBytes; ; head /= 2)
        {
            Cut(record, head);
            if (record.CalculateSize() <= MaxBytes - AddedLater)
            {
                return record;
            }

            if (head == 0)
            {
                break;
            }
        }

        // The step names alone exceed the limit. Remove steps from the middle to keep the start and the end of the run.
        while (record.CalculateSize() > MaxBytes - AddedLater)
        {
            record.Steps.RemoveAt(record.Steps.Count / 2);
        }

        return record;
    }

    private static void Cut(Trajectory record, int head)
    {
        record.Input = Head(record.Input, MaxInputBytes);
        record.Output = Head(record.Output, head);
        foreach (var step in record.Steps)
        {
            step.Thought = Head(step.Thought, head);
            step.Input = Head(step.Input, head);
            step.Output = Head(step.Output, head);
            step.Error = Head(step.Error, head);
        }
    }
}

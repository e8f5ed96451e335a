using System.Security.Cryptography;
using System.Text;
using Google.Protobuf;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Sharing;

/// <summary>
/// Creates the compact record of a large run: a copy with truncated text fields and the hash of the full run. The compact record is signed and gossiped instead
/// of the full run.
/// </summary>
internal static class RunCompaction
{
    /// <summary>The maximum size, in bytes, of a run that is gossiped without truncation. With its signed envelope, such a run takes at most 16 KiB.</summary>
    public const int MaxBytes = 15 * 1024;

    /// <summary>
    /// The length to which the input of a large run is truncated, in UTF-8 bytes. The limit is fixed, so that runs with the same input can still be grouped
    /// together after truncation.
    /// </summary>
    public const int MaxInputBytes = 4 * 1024;

    /// <summary>
    /// The size, in UTF-8 bytes, to which a large run's text fields are truncated. This limit does not apply to the run's input. A lower limit is used when a
    /// run has many fields.
    /// </summary>
    public const int MaxFieldBytes = 512;

    private const string Ellipsis = "…";
    private const int EllipsisBytes = 3;

    // Space for the fields that are set after truncation: the body hash and size (32 + 2 + 4) and the attempt counters (2 × 4).
    private const int ReservedBytes = 46;

    /// <summary>Truncates a run that is larger than <see cref="MaxBytes"/>. A smaller run is returned unchanged.</summary>
    public static Trajectory Compact(Trajectory run)
    {
        if (!run.BodyHash.IsEmpty || run.CalculateSize() <= MaxBytes)
        {
            return run;
        }

        var whole = run.ToByteArray();
        var record = Shorten(run);
        record.BodyHash = ByteString.CopyFrom(SHA256.HashData(whole));
        record.BodyBytes = (ulong)whole.Length;
        return record;
    }

    /// <summary>
    /// Truncates a string at a character boundary to at most <paramref name="maxBytes"/> UTF-8 bytes, including a trailing ellipsis. A string that fits is
    /// returned unchanged.
    /// </summary>
    public static string Truncate(string text, int maxBytes)
    {
        if (text.Length <= maxBytes && Encoding.UTF8.GetByteCount(text) <= maxBytes)
        {
            return text;
        }

        var remainingBytes = maxBytes - EllipsisBytes;
        var length = 0;
        foreach (var rune in text.EnumerateRunes())
        {
            remainingBytes -= rune.Utf8SequenceLength;
            if (remainingBytes < 0)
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
        for (var maxFieldBytes = MaxFieldBytes; ; maxFieldBytes /= 2)
        {
            TruncateFields(record, maxFieldBytes);
            if (record.CalculateSize() <= MaxBytes - ReservedBytes)
            {
                return record;
            }

            if (maxFieldBytes == 0)
            {
                break;
            }
        }

        // The step names alone exceed the limit. Remove steps from the middle to keep the start and the end of the run.
        while (record.CalculateSize() > MaxBytes - ReservedBytes)
        {
            record.Steps.RemoveAt(record.Steps.Count / 2);
        }

        return record;
    }

    private static void TruncateFields(Trajectory record, int maxFieldBytes)
    {
        record.Input = Truncate(record.Input, MaxInputBytes);
        record.Output = Truncate(record.Output, maxFieldBytes);
        foreach (var step in record.Steps)
        {
            step.Thought = Truncate(step.Thought, maxFieldBytes);
            step.Input = Truncate(step.Input, maxFieldBytes);
            step.Output = Truncate(step.Output, maxFieldBytes);
            step.Error = Truncate(step.Error, maxFieldBytes);
        }
    }
}

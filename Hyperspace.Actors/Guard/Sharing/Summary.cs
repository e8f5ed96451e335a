using Hyperspace.Actors.Guard;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Contracts.Circles;

namespace Hyperspace.Actors.Guard.Sharing;

/// <summary>The kind, text and ID under which a message is listed.</summary>
internal sealed record Summary(string Kind, string Text, string Id = "")
{
    // Redaction reads beyond the displayed part, so that it recognizes a secret that the truncation would split.
    private const int ScannedLength = 4_096;

    /// <summary>Creates a summary of text that a user or an agent wrote. Secrets are masked, and the text is shortened to one line.</summary>
    public static Summary FromContent(string kind, string text, string id = "")
    {
        var scanned = Shorten(text, ScannedLength);
        var masked = Redactor.Apply(scanned, Audience.Private);

        // Without the remark, the reader would assume that the recipient also saw the masked text.
        return FromNames(kind, masked == scanned ? scanned : "(masked in this list only) " + masked, id);
    }

    /// <summary>Creates a summary of text that cannot contain secrets. The text is shortened to one line.</summary>
    public static Summary FromNames(string kind, string text, string id = "") =>
        new(kind, Shorten(UntrustedText.ToLine(text, int.MaxValue), SharingLimits.MaxSummaryLength), Shorten(UntrustedText.ToLine(id, int.MaxValue), 128));

    private static string Shorten(string text, int maxLength)
    {
        if (text.Length <= maxLength)
        {
            return text;
        }

        return text[..(maxLength - (char.IsHighSurrogate(text[maxLength - 2]) ? 2 : 1))] + "…";
    }
}

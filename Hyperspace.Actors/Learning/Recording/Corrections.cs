using System.Text.Encodings.Web;
using System.Text.Json;
using Hyperspace.Actors.Guard;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;

namespace Hyperspace.Actors.Learning.Recording;

/// <summary>The rules for storing a correction: it is stored whole or refused, and only its redacted text reaches a model or another peer.</summary>
internal static class Corrections
{
    private static readonly JsonSerializerOptions Compact = new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping };

    /// <summary>Returns a refusal if a correction is too long to store, or else null.</summary>
    public static Refusal? Validate(string? correction) =>
        Math.Max(ToTyped(correction).Length, ToStored(correction).Length) is > RunFeedback.MaxCorrectionLength and var length
            ? new(
                ErrorCodes.TooLarge,
                $"The feedback was not saved, because its correction has {length} characters; the maximum is {RunFeedback.MaxCorrectionLength}. "
                    + "Shorten it, or describe the change in a remark."
            )
            : null;

    /// <summary>Returns a correction without credentials.</summary>
    public static string ToStored(string? correction) => Redactor.Apply(ToTyped(correction), Audience.Private);

    /// <summary>Returns a correction as it was typed. A JSON value that is too long loses its indentation.</summary>
    public static string ToTyped(string? correction) =>
        correction is { Length: > RunFeedback.MaxCorrectionLength } ? RemoveIndentation(correction) : correction ?? "";

    /// <summary>Returns the notice for a correction that redaction changes, or null.</summary>
    public static string? DescribeRedaction(string? correction) =>
        Redactor.FindCredential(correction ?? "") is { } kind
            ? $"A part of the correction looks like a credential ({kind}). Models and other peers receive [redacted:{kind}] in its place."
            : null;

    private static string RemoveIndentation(string text)
    {
        try
        {
            return JsonSerializer.Serialize(JsonElement.Parse(text), Compact);
        }
        catch (JsonException)
        {
            // Any other text keeps its spaces.
            return text;
        }
    }
}

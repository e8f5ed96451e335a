using System.Text.Encodings.Web;
using System.Text.Json;
using Hyperspace.Actors.Guard;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;

namespace Hyperspace.Actors.Learning.Recording;

/// <summary>The rule for a correction's size: it is stored whole, or refused.</summary>
internal static class Corrections
{
    private static readonly JsonSerializerOptions Compact = new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping };

    /// <summary>Returns a refusal if a correction is too long to store, or else null.</summary>
    public static Refusal? Validate(string? correction) =>
        ToStored(correction).Length is > RunFeedback.MaxCorrectionLength and var length
            ? new(
                ErrorCodes.TooLarge,
                $"The feedback was not saved, because its correction has {length} characters; the maximum is {RunFeedback.MaxCorrectionLength}. "
                    + "Shorten it, or describe the change in a remark."
            )
            : null;

    /// <summary>Returns a correction without credentials. The Review page indents a JSON answer, so a long JSON value loses its indentation.</summary>
    public static string ToStored(string? correction)
    {
        var text = correction ?? "";
        return Redactor.Apply(text.Length > RunFeedback.MaxCorrectionLength ? RemoveIndentation(text) : text, Audience.Private);
    }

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

using System.Text.Json;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Client.Agents;
using Hyperspace.Contracts.Inference;
using Microsoft.AspNetCore.Http;

namespace Hyperspace.Host.Endpoints.Inference.Common;

/// <summary>A parsed request to the model API. Forwarding disposes the document and the buffer as early as it can.</summary>
internal sealed record GatewayRequest(HttpContext Context, ModelRoute Route, BufferedRequest Buffer, JsonDocument Document, InferenceOptions Options)
{
    /// <summary>The maximum length of an end user's, a rater's or a conversation's ID.</summary>
    public const int MaxIdLength = 256;

    private const string ConversationHeader = "Hyperspace-Conversation";
    private const string LessonsHeader = "Hyperspace-Lessons";
    private const string RecordHeader = "Hyperspace-Record";

    /// <summary>Whether the request is part of a run. A client whose middleware records its runs says that it is not.</summary>
    /// <exception cref="ModelRequestException">A header is invalid.</exception>
    public bool IsRecorded => Route.IsTurn && ReadFlag(RecordHeader) != false;

    /// <summary>Whether another provider can take the request if this one fails.</summary>
    public bool MayFailOver { get; init; }

    public JsonElement Json => Document.RootElement;

    public string Model => Route.Deployment ?? Json.At("model").Text();

    /// <summary>Returns the end user, or null. Programs also pass IDs as numbers.</summary>
    public string? ReadUser()
    {
        string[] ids = [Json.At("user").Text(), Json.At("safety_identifier").Text(), Json.At("metadata").At("user_id").Text()];
        return Array.Find(ids, id => id.Length > 0) is { } user ? Truncation.ToLength(user, MaxIdLength) : null;
    }

    /// <exception cref="ModelRequestException">A header is invalid.</exception>
    public RunOptions ReadRunOptions(string? user) =>
        new(user, ValidateId(Context.Request.Headers[ConversationHeader].ToString(), ConversationHeader), ReadFlag(LessonsHeader));

    /// <summary>Returns an ID, or null if it is empty.</summary>
    /// <exception cref="ModelRequestException">The ID is too long.</exception>
    public static string? ValidateId(string id, string name) =>
        id.Length switch
        {
            0 => null,
            <= MaxIdLength => id,
            _ => throw ModelRequestException.Invalid($"Invalid {name}: expected at most {MaxIdLength} characters."),
        };

    private bool? ReadFlag(string header) =>
        Context.Request.Headers[header].ToString() switch
        {
            "" => null,
            var text when bool.TryParse(text, out var value) => value,
            _ => throw ModelRequestException.Invalid($"Invalid {header}: expected true or false."),
        };
}

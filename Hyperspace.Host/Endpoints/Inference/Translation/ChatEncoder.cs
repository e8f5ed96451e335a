using System.Text.Json.Nodes;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Inference;
using Hyperspace.Host.Endpoints.Inference.Common;

namespace Hyperspace.Host.Endpoints.Inference.Translation;

/// <summary>
/// Encodes one response in the format of one API. For a stream, pass each event to <see cref="Write"/>. For a whole response, add each fragment to
/// <see cref="Answer"/> and then call <see cref="CreateResponse"/>.
/// </summary>
/// <param name="model">The requested model.</param>
internal abstract class ChatEncoder(string model)
{
    /// <summary>The model that the response names. Set it from <see cref="ChatEvent.Started"/>.</summary>
    public string Model { get; set; } = model;

    /// <summary>The output so far. It stays empty if the format's stream never repeats earlier output.</summary>
    public ChatAnswer Answer { get; } = new();

    /// <summary>Writes the stream's events for one chat event.</summary>
    public abstract void Write(ChatEvent chatEvent, EventStreamWriter stream);

    /// <summary>Writes an event that has no content and resets the client's idle timer.</summary>
    public abstract void WriteKeepAlive(EventStreamWriter stream);

    /// <summary>Returns the body of a response that is not streamed.</summary>
    public abstract JsonObject CreateResponse(ChatEvent.Finished end);

    /// <summary>Returns the body of an error response.</summary>
    public virtual JsonObject CreateError(ModelError error) => error.ToOpenAiJson();

    /// <summary>Returns an amount in USDC, for the <c>cost</c> field of the usage.</summary>
    public static decimal ToUsdc(ulong micro) => micro / 1_000_000m;

    /// <summary>Concatenates JSON arrays of logprobs.</summary>
    protected static JsonArray JoinLogprobs(IEnumerable<string> arrays) =>
        [.. arrays.SelectMany(array => StrictJson.ParseNode(array) as JsonArray ?? []).Select(entry => entry?.DeepClone())];
}

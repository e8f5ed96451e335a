namespace Hyperspace.Contracts.Inference;

/// <summary>
/// An event of a chat completion, independent of any HTTP API. A stream ends with exactly one <see cref="Finished"/> or <see cref="Failed"/> event.
/// </summary>
public abstract record ChatEvent
{
    /// <summary>Precedes the first output. Names the model that serves the request, which matters if the request was for <c>auto</c>.</summary>
    /// <param name="Model">The backend's name for the model.</param>
    /// <param name="Seller">The seller's peer ID.</param>
    public sealed record Started(string Model, string Seller) : ChatEvent
    {
        /// <summary>Whether the backend is known to ignore <c>tool_choice</c>.</summary>
        public bool IgnoresToolChoice { get; init; }

        /// <summary>Those of <see cref="ChatRequest.OptionalFields"/> that the model refuses, and did not receive.</summary>
        public IReadOnlyList<string> OmittedFields { get; init; } = [];
    }

    /// <summary>A fragment of the model's output.</summary>
    public abstract record Output : ChatEvent
    {
        /// <summary>A lower bound of the usage so far. It never decreases and never exceeds the final usage. Unknown counts are 0.</summary>
        public TokenUsage UsageSoFar { get; init; }
    }

    /// <summary>A fragment of the visible text.</summary>
    /// <param name="Value">The text, in whole characters.</param>
    /// <param name="Logprobs">The JSON array of the chat API's <c>logprobs.content</c> for this fragment, or null.</param>
    public sealed record Text(string Value, string? Logprobs = null) : Output;

    /// <summary>A fragment of the model's reasoning.</summary>
    /// <param name="Value">The text, in whole characters.</param>
    /// <param name="Logprobs">The JSON array of the chat API's <c>logprobs.content</c> for this fragment, or null.</param>
    public sealed record Reasoning(string Value, string? Logprobs = null) : Output;

    /// <summary>A fragment of a tool call.</summary>
    /// <param name="Index">The call's position in the response: 0, 1, 2 and so on, in order of first appearance.</param>
    /// <param name="Id">The call's ID. Set in the first fragment of a call, and null in later fragments.</param>
    /// <param name="Name">The tool's name. Set in the first fragment of a call, and null in later fragments.</param>
    /// <param name="Arguments">The next part of the arguments' JSON text. May be empty.</param>
    public sealed record ToolCall(int Index, string? Id, string? Name, string Arguments) : Output;

    /// <summary>A message of the payment protocol, such as a receipt. It occurs only in sales over HTTP 402.</summary>
    /// <param name="Frame">The message as a complete server-sent event or comment.</param>
    /// <param name="Header">The header to send instead if the response has not started, or null to start a stream with the frame.</param>
    public sealed record Payment(string Frame, (string Name, string Value)? Header = null) : ChatEvent
    {
        /// <summary>Creates a message that is a header, or else a comment of the same form. Clients that know only the chat API ignore comments.</summary>
        public static Payment FromHeader(string name, string value) => new($": {name}: {value}\n\n", (name, value));
    }

    /// <summary>Ends a complete response.</summary>
    /// <param name="Reason">The chat API's finish reason: <c>stop</c>, <c>length</c>, <c>tool_calls</c> or <c>content_filter</c>.</param>
    /// <param name="Usage">The usage that the backend reported.</param>
    public sealed record Finished(string Reason, TokenUsage Usage) : ChatEvent
    {
        /// <summary>The amount that the buyer paid, in micro-USDC.</summary>
        public ulong CostMicro { get; init; }

        /// <summary>The fields that the provider needs back with this answer.</summary>
        public IReadOnlyList<ProviderState> State { get; init; } = [];
    }

    /// <summary>Ends a response that was rejected or interrupted.</summary>
    public sealed record Failed(ModelError Error) : ChatEvent;
}

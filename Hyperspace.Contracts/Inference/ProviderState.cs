namespace Hyperspace.Contracts.Inference;

/// <summary>A field of an answer that its provider needs back unchanged in the conversation's next request, such as a thought signature.</summary>
/// <param name="Call">The position of the tool call that has the field, or null if the message has it.</param>
/// <param name="Name">One of <see cref="Names"/>.</param>
/// <param name="Json">The field's value as JSON.</param>
public sealed record ProviderState(int? Call, string Name, string Json)
{
    /// <summary>
    /// The state's fields at Gemini, OpenRouter, GitHub Copilot and Volcengine. Not every unknown field can pass, because some make a server fetch a URL.
    /// </summary>
    public static IReadOnlyList<string> Names { get; } = ["extra_content", "reasoning_details", "reasoning_opaque", "encrypted_content"];
}

using Hyperspace.Contracts.Inference;

namespace Hyperspace.Actors.Runtime.Models.Chat;

/// <summary>A model's answer, and how it ended.</summary>
/// <param name="Text">The answer. It is empty after a fault.</param>
public sealed record Completion(string Text)
{
    /// <summary>Whether the output limit or the model's context ended the answer.</summary>
    public bool IsCutOff { get; init; }

    /// <summary>The reason that there is no answer, or null.</summary>
    public ProviderFault? Fault { get; init; }

    /// <summary>The reported usage of the last attempt. Unknown counts are 0.</summary>
    public TokenUsage Usage { get; init; }

    /// <summary>The reported input and output tokens of all attempts.</summary>
    public long Tokens { get; init; }

    /// <summary>Returns the result of a request without an answer.</summary>
    public static Completion Failed(ProviderFault fault) => new("") { Fault = fault };
}
